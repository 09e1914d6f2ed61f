package om

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/security/blocktoken"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func secureServer(t *testing.T, dir string) (*Server, *clock) {
	cfg, clk := testConfig(t, dir)
	cfg.Secure = true
	return openServer(t, cfg), clk
}

// om issues tokens that datanodes accept, only for the requested blocks. It stores no tokens, and its
// files have the keys only encrypted.
func TestTokens(t *testing.T) {
	testenv.Medium(t)
	dir := t.TempDir()
	s, clk := secureServer(t, dir)
	defer closeServer(t, s)
	n := newNode(t, s, "n1")
	response := n.heartbeat()
	if len(response.TokenKeys) != 1 {
		t.Fatalf("%d keys", len(response.TokenKeys))
	}
	var keys blocktoken.Keys
	keys.Add(response.TokenKeys, clk.now())
	notOnDisk(t, dir, string(response.TokenKeys[0].Secret))

	got := submit(t, s, allocate(2, "ONE")).GetLeases()
	l := got.Leases[0]
	write := blocktoken.Use{Block: l.Id, Write: true, Length: s.cfg.Blocks.BlockSize}
	if err := keys.Verify(l.Token, write, clk.now()); err != nil {
		t.Errorf("verifying the token: %v", err)
	} else if got.TokenValidNs != int64(time.Hour) {
		t.Errorf("the token is valid for %v, want 1h", time.Duration(got.TokenValidNs))
	}
	write.Length++
	for what, use := range map[string]blocktoken.Use{"longer": write, "another": {Block: got.Leases[1].Id, Write: true}, "reading": {Block: l.Id}} {
		if err := keys.Verify(l.Token, use, clk.now()); !errors.Is(err, ozerr.BlockTokenRefused) {
			t.Errorf("%s: %v", what, err)
		}
	}

	ref := makeBucket(t, s)
	key := &ompb.CommitKey{Ref: ref, Key: "k", Size: 5, Etag: "d41d8cd98f00b204e9800998ecf8427e",
		Blocks: []*commonpb.Block{{Id: l.Id, BlockLength: 5, Length: 5, Token: []byte("not for the log")}}}
	submit(t, s, &ompb.Request{User: "u", Op: &ompb.Request_CommitKey{CommitKey: key}})
	if len(key.Blocks[0].Token) == 0 {
		t.Error("the caller's request was changed")
	}
	b := submit(t, s, &ompb.Request{User: "u", Op: &ompb.Request_GetKey{GetKey: &ompb.GetKey{Ref: ref, Key: "k"}}}).GetKey().Key.Blocks[0]
	if err := keys.Verify(b.Token, blocktoken.Use{Block: l.Id}, clk.now()); err != nil {
		t.Error(err)
	}
	if err := keys.Verify(b.Token, blocktoken.Use{Block: l.Id, Write: true}, clk.now()); !errors.Is(err, ozerr.BlockTokenRefused) {
		t.Error(err)
	}
	clk.advance(time.Hour + 2*blocktoken.Skew)
	if err := keys.Verify(b.Token, blocktoken.Use{Block: l.Id}, clk.now()); !errors.Is(err, ozerr.BlockTokenRefused) {
		t.Error(err)
	}
	notOnDisk(t, dir, "not for the log")

	for _, sneaky := range []*ompb.Request{
		{Op: &ompb.Request_SetTokenKeys{SetTokenKeys: &ompb.SetTokenKeys{}}},
	} {
		wantError(t, s, sneaky, ozerr.PermissionDenied)
	}
}

// An order to read from another datanode has a token for the container.
func TestOrdersHaveTokens(t *testing.T) {
	s, clk := secureServer(t, t.TempDir())
	defer closeServer(t, s)
	n := newNode(t, s, "n1")
	n.lazy = true
	var keys blocktoken.Keys
	keys.Add(n.heartbeat().TokenKeys, clk.now())
	order := &dnpb.Order{What: &dnpb.Order_ReconcileContainer{ReconcileContainer: &dnpb.ReconcileContainer{Container: 7}}}
	if err := s.currentTerm().orders.Give(testContext(t), "n1", order, nil); err != nil {
		t.Fatal(err)
	}
	response := n.heartbeat()
	if len(response.Orders) != 1 {
		t.Fatalf("%d orders", len(response.Orders))
	}
	token := response.Orders[0].GetReconcileContainer().Token
	use := blocktoken.Use{Block: &commonpb.BlockID{Container: 7}, Container: true}
	if err := keys.Verify(token, use, clk.now()); err != nil {
		t.Error(err)
	}
	if len(order.GetReconcileContainer().Token) > 0 {
		t.Error("the order that is kept has a token, which will have expired when it is sent again")
	}
}

// Keys are replaced in time, distributed before they are used, and removed when all tokens signed
// with them have expired.
func TestTokenKeysRotate(t *testing.T) {
	s, clk := secureServer(t, t.TempDir())
	defer closeServer(t, s)
	n := newNode(t, s, "n1")
	var keys blocktoken.Keys
	first := n.heartbeat().TokenKeys
	keys.Add(first, clk.now())
	known := func(l *ompb.BlockLease) bool {
		return !errors.Is(keys.Verify(l.Token, blocktoken.Use{Block: l.Id, Write: true}, clk.now()), blocktoken.ErrUnknownKey)
	}
	clk.advance(24 * time.Hour)
	testenv.Eventually(t, "a second key", func() bool { return len(n.heartbeat().TokenKeys) == 2 })
	testenv.Eventually(t, "the first key is still used", func() bool { return known(leaseBlocks(t, s, 1, "ONE")[0]) })
	clk.advance(2 * time.Minute)
	n.heartbeat()
	testenv.Eventually(t, "the second key is used", func() bool { return !known(leaseBlocks(t, s, 1, "ONE")[0]) })
	keys.Add(n.heartbeat().TokenKeys, clk.now())
	if !known(leaseBlocks(t, s, 1, "ONE")[0]) {
		t.Error("the current key is not distributed")
	}
	clk.advance(8 * 24 * time.Hour)
	testenv.Eventually(t, "the first key is no longer distributed", func() bool {
		keys := n.heartbeat().TokenKeys
		return keys[0].Id != first[0].Id && len(keys) == 2 // the second, and a third
	})
}

// Every om distributes the keys, so datanodes get them even if one om is unreachable. A new leader
// continues to use them.
func TestEveryOMDistributesTheTokenKeys(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		dir := t.TempDir()
		servers := threeServers(t, func(c *Config) {
			c.Secure, c.AdminKeyFile, c.SecretKeyFile = true, dir+"/admin.key", dir+"/secret.key"
		})
		var nodes []*dnpb.Heartbeat
		for i := range 3 {
			nodes = append(nodes, newNode(t, nil, fmt.Sprintf("n%d", i)).beat)
		}
		beat := func() {
			for _, s := range servers {
				for _, hb := range nodes {
					_, _ = s.Heartbeat(testContext(t), hb) // there may be no leader yet
				}
			}
		}
		_, list := leaderOf(t, servers, beat)
		for i, s := range servers {
			var keys blocktoken.Keys
			ctx := testContext(t)
			testenv.EventuallyWithin(t, patience, fmt.Sprintf("om%d has the key of the token", i+1), func() (any, bool) {
				response, err := s.Heartbeat(ctx, nodes[0])
				keys.Add(response.GetTokenKeys(), s.now().Date)
				return err, keys.Verify(list[0].Token, blocktoken.Use{Block: list[0].Id, Write: true}, s.now().Date) == nil
			})
		}
	})
}

// A leader that did not know the newest key cannot replace the list of keys.
func TestStaleTokenKeys(t *testing.T) {
	s, _ := secureServer(t, t.TempDir())
	defer closeServer(t, s)
	var rows []*ompb.SealedTokenKey
	if err := s.node.View(func(tx *table.Txn) error { rows = state.TokenKeys(tx); return nil }); err != nil {
		t.Fatal(err)
	}
	_, err := s.node.Change(testContext(t), &ompb.Request{Op: &ompb.Request_SetTokenKeys{SetTokenKeys: &ompb.SetTokenKeys{Keys: rows}}})
	if !errors.Is(err, ozerr.InvalidRequest) {
		t.Error(err)
	}
}

func TestOpenModeHasNoTokens(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	s := openServer(t, cfg)
	defer closeServer(t, s)
	n := newNode(t, s, "n1")
	if response := n.heartbeat(); len(response.TokenKeys) > 0 {
		t.Errorf("a datanode gets %d token keys in open mode, want none", len(response.TokenKeys))
	}
	got := submit(t, s, allocate(1, "ONE")).GetLeases()
	if len(got.Leases[0].Token) > 0 {
		t.Errorf("in open mode: bytes of the token: got %v, want 0", len(got.Leases[0].Token))
	}
	if got.TokenValidNs != 0 {
		t.Errorf("in open mode: validity of the token: got %v, want 0", got.TokenValidNs)
	}
}
