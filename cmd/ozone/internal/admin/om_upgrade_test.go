package admin

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// upgradedOM is an om that is upgraded at a time; until then it has the last release. It does not respond if the
// time is zero.
type upgradedOM struct{ at time.Time }

func (o upgradedOM) Submit(context.Context, *ompb.Request) (*ompb.Response, error) {
	if o.at.IsZero() {
		return nil, ozerr.New(ozerr.Unavailable, "down")
	}
	level := uint32(ompb.FeatureLevel)
	if time.Now().Before(o.at) {
		level--
	}
	return &ompb.Response{Result: &ompb.Response_Group{Group: &ompb.GroupInfo{FeatureLevel: level}}}, nil
}

// TestAwaitUpgrade: the wait ends when the last om is upgraded. An om that is down does not prolong it, but without
// any om it goes on.
func TestAwaitUpgrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		oms := []upgradedOM{{start}, {}, {start.Add(time.Minute)}}
		if err := awaitUpgrade(t.Context(), oms); err != nil {
			t.Errorf("awaitUpgrade: got error %v, want none", err)
		} else if took := time.Since(start); took.Round(10*time.Second) != time.Minute {
			t.Errorf("the wait took %v, want about a minute", took)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := awaitUpgrade(ctx, []upgradedOM{{}}); ozerr.CodeOf(err) != ozerr.Timeout {
			t.Errorf("without oms: %v", err)
		}
	})
}
