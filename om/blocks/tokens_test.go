package blocks

import (
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/security/blocktoken"
	"github.com/mini-ozone/mini-ozone/om/raftnode/nodetest"
	"github.com/mini-ozone/mini-ozone/om/secrets"
	"github.com/mini-ozone/mini-ozone/om/truetime"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// After days without power, om cannot be sure that its last token key has expired, but datanodes go by the date.
func TestTokensAfterALongStop(t *testing.T) {
	const day = 24 * time.Hour
	cfg := TokenConfig{Expiry: time.Hour, TokenKeyRotation: day, TokenKeyExpiry: 9 * day}
	sealer, err := secrets.NewSealer(make([]byte, 32))
	if err != nil {
		t.Fatal(err)
	}
	for _, stop := range []time.Duration{3 * day, 9*day - 10*time.Minute, 10 * day} {
		now := truetime.Certain(time.Now())
		keys := NewTokenKeys(cfg, time.Second, zerolog.Nop(), nodetest.Open(t), sealer, func() truetime.Reading { return now })
		if err := keys.Tokens().Renew(t.Context()); err != nil {
			t.Fatal(err)
		}
		now.Date, now.Latest = now.Date.Add(stop), now.Latest.Add(stop)
		tokens, b := keys.Tokens(), &commonpb.Block{Id: &commonpb.BlockID{Container: 1, Local: 1}}
		if err := tokens.Renew(t.Context()); err != nil {
			t.Fatal(err)
		}
		tokens.SignBlocks([]*commonpb.Block{b}, "alice")
		valid, err := keys.Valid()
		if err != nil {
			t.Fatal(err)
		}
		for _, at := range []time.Time{now.Date, now.Date.Add(cfg.Expiry)} {
			var datanode blocktoken.Keys
			datanode.Add(valid, at)
			if err := datanode.Verify(b.Token, blocktoken.Use{Block: b.Id}, at); err != nil {
				t.Errorf("after a stop of %v and %v more: %v", stop, at.Sub(now.Date), err)
			}
		}
	}
}

// tokenConfig has the default lifetimes.
func tokenConfig() TokenConfig {
	return TokenConfig{Expiry: time.Hour, TokenKeyRotation: 24 * time.Hour, TokenKeyExpiry: 9 * 24 * time.Hour}
}

func newTokenKeys(t *testing.T, now *truetime.Reading) *TokenKeys {
	sealer, err := secrets.NewSealer(make([]byte, 32))
	if err != nil {
		t.Fatal(err)
	}
	clock := func() truetime.Reading { return *now }
	return NewTokenKeys(tokenConfig(), time.Second, zerolog.Nop(), nodetest.Open(t), sealer, clock)
}

func TestTokensAllowOnlyWhatTheyAreFor(t *testing.T) {
	t.Parallel()
	now := truetime.Certain(time.Now().Truncate(time.Second))
	keys := newTokenKeys(t, &now)
	tokens := keys.Tokens()
	if err := tokens.Renew(t.Context()); err != nil {
		t.Fatal(err)
	}
	valid, err := keys.Valid()
	if err != nil {
		t.Fatal(err)
	}
	var datanode blocktoken.Keys
	datanode.Add(valid, now.Date)

	first := inContainer1(1)
	last := inContainer1(2)
	blocks := []*commonpb.Block{{Id: first}, {Id: last}}
	tokens.SignBlocks(blocks, "alice")
	leases := &ompb.BlockLeases{BlockSize: 100, Leases: []*ompb.BlockLease{{Id: first}, {Id: last}}}
	tokens.SignLeases(leases, "alice")
	reconcile := &dnpb.ReconcileContainer{Container: 1}
	queued := &dnpb.Order{What: &dnpb.Order_ReconcileContainer{ReconcileContainer: reconcile}}
	orders := []*dnpb.Order{{}, queued}
	tokens.SignOrders(orders)
	if got := queued.GetReconcileContainer().Token; got != nil {
		t.Errorf("the order in the queue has the token %x, want none", got)
	}

	reader := blocks[1].Token
	writer := leases.Leases[1].Token
	repairer := orders[1].GetReconcileContainer().Token
	read := blocktoken.Use{Block: last}
	write := blocktoken.Use{Block: last, Write: true, Length: 100}
	lifetime := keys.cfg.Expiry + blocktoken.Skew
	for _, c := range []struct {
		name    string
		token   []byte
		use     blocktoken.Use
		after   time.Duration
		allowed bool
	}{
		{"a reader reads the first block", blocks[0].Token, blocktoken.Use{Block: first}, 0, true},
		{"a reader reads the last block", reader, read, lifetime - time.Second, true},
		{"a reader reads too late", reader, read, lifetime + time.Second, false},
		{"a reader reads another block", reader, blocktoken.Use{Block: first}, 0, false},
		{"a reader writes", reader, write, 0, false},
		{"a writer fills the block", writer, write, lifetime - time.Second, true},
		{"a writer writes too late", writer, write, lifetime + time.Second, false},
		{"a writer writes too much", writer, blocktoken.Use{Block: last, Write: true, Length: 101}, 0, false},
		{"a writer writes another block", leases.Leases[0].Token, write, 0, false},
		{"a repair reads its container", repairer, read, 24 * time.Hour, true},
		{"a repair reads too late", repairer, read, 24*time.Hour + blocktoken.Skew + time.Second, false},
		{"a repair reads another container", repairer, blocktoken.Use{Block: &commonpb.BlockID{Container: 2}}, 0, false},
		{"a repair writes", repairer, write, 0, false},
	} {
		if err := datanode.Verify(c.token, c.use, now.Date.Add(c.after)); (err == nil) != c.allowed {
			t.Errorf("%s: got %v, want it allowed: %t", c.name, err, c.allowed)
		}
	}
}

func TestTokenKeysAreRotated(t *testing.T) {
	t.Parallel()
	start := time.Now()
	var now truetime.Reading
	keys := newTokenKeys(t, &now)
	tokens := keys.Tokens()
	rotation := keys.cfg.TokenKeyRotation
	var newestID uint64
	for _, c := range []struct {
		name       string
		at         time.Duration
		newLeader  bool
		wantKeys   int
		wantSigner int // its position among these keys
	}{
		{"the first key", 0, false, 1, 0},
		{"a new leader just before the rotation", rotation - 1, true, 1, 0},
		{"the rotation", rotation, false, 2, 0},
		{"the datanodes may still lack the new key", rotation + tokenKeySettle - 1, true, 2, 0},
		{"the datanodes have the new key", rotation + tokenKeySettle, false, 2, 1},
		{"the first key is about to expire", keys.cfg.TokenKeyExpiry - 1, false, 3, 1},
		{"the first key has expired", keys.cfg.TokenKeyExpiry, false, 2, 0},
		{"the clock is set back before all keys", -rotation, false, 1, 0},
	} {
		now = truetime.Certain(start.Add(c.at))
		if c.newLeader {
			tokens = keys.Tokens()
		}
		if err := tokens.Renew(t.Context()); err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		valid, err := keys.Valid()
		if err != nil {
			t.Fatal(err)
		}
		if len(valid) != c.wantKeys {
			t.Fatalf("%s: got %d valid keys, want %d", c.name, len(valid), c.wantKeys)
		}
		if got := valid[len(valid)-1].Id; got < newestID {
			t.Errorf("%s: the newest key has the id %d, want at least %d", c.name, got, newestID)
		}
		newestID = valid[len(valid)-1].Id

		b := &commonpb.Block{Id: inContainer1(1)}
		tokens.SignBlocks([]*commonpb.Block{b}, "alice")
		var datanode blocktoken.Keys
		datanode.Add(valid[c.wantSigner:c.wantSigner+1], now.Date)
		if err := datanode.Verify(b.Token, blocktoken.Use{Block: b.Id}, now.Date); err != nil {
			t.Errorf("%s: got %v, want a token of key %d", c.name, err, c.wantSigner)
		}
	}
}

// While om is unsure of the time, it gives up only the keys that are invalid by every clock.
func TestWhichTokenKeysAreUsable(t *testing.T) {
	t.Parallel()
	now := truetime.Reading{Earliest: time.Unix(100, 0), Date: time.Unix(200, 0), Latest: time.Unix(300, 0)}
	keys := newTokenKeys(t, &now)
	for _, c := range []struct {
		name  string
		alter func(*ompb.SealedTokenKey)
		want  int
	}{
		{"expired by every clock", func(k *ompb.SealedTokenKey) { k.ExpiresNs = 100e9 }, 0},
		{"expired by some clocks", func(k *ompb.SealedTokenKey) { k.ExpiresNs = 100e9 + 1 }, 1},
		{"made by a clock that is a little ahead", func(k *ompb.SealedTokenKey) { k.CreatedNs = 301e9 }, 1},
		{"made in the future", func(k *ompb.SealedTokenKey) { k.CreatedNs = 301e9 + 1 }, 0},
		{"sealed for another id", func(k *ompb.SealedTokenKey) { k.Id++ }, 0},
	} {
		row, _ := keys.generate(0, now.Date)
		good, _ := keys.generate(row.Id, now.Date)
		c.alter(row)
		if _, got := keys.usable([]*ompb.SealedTokenKey{row, good}); len(got) != c.want+1 {
			t.Errorf("%s: got %d usable keys, want %d and the good one", c.name, len(got), c.want)
		}
	}
}

func TestLifetimeOfTokenKeysHasLimits(t *testing.T) {
	t.Parallel()
	cfg := tokenConfig()
	shortest := cfg.TokenKeyRotation + cfg.Expiry
	longest := 60 * cfg.TokenKeyRotation
	accepted := map[time.Duration]bool{shortest - 1: false, shortest: true, longest: true, longest + 1: false}
	for lifetime, want := range accepted {
		cfg.TokenKeyExpiry = lifetime
		if err := cfg.Validate(); (err == nil) != want {
			t.Errorf("%v: got %v, want it accepted: %t", lifetime, err, want)
		}
	}
}

func TestNoTokenReachesTheLog(t *testing.T) {
	t.Parallel()
	for signed := range 2 {
		blocks := []*commonpb.Block{{}, {}}
		blocks[signed].Token = []byte("token")
		for _, req := range []*ompb.Request{
			ompb.New(&ompb.CommitKey{Blocks: blocks}), ompb.New(&ompb.CommitPart{Blocks: blocks}),
		} {
			if got := WithoutTokens(req); strings.Contains(got.String(), "token") {
				t.Errorf("got %v, want no token", got)
			}
		}
	}
}
