package blocks

import (
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/security/blocktoken"
	"github.com/mini-ozone/mini-ozone/om/raftnode/nodetest"
	"github.com/mini-ozone/mini-ozone/om/secrets"
	"github.com/mini-ozone/mini-ozone/om/truetime"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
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
