package fleet

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

func TestPauseOfOMIsNoSilenceOfDatanodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var paused atomic.Int64
		cfg := DefaultConfig()
		v := NewView(cfg, func() time.Time { return time.Now().Add(time.Duration(paused.Load())) })
		go v.WatchPauses(t.Context())
		synctest.Wait()
		want := func(id string, health Health) {
			t.Helper()
			if got := v.Health(id); got != health {
				t.Errorf("%s is %s, want %s", id, got, health)
			}
		}
		v.Heartbeat(&dnpb.Heartbeat{Node: &commonpb.Node{Id: "heard"}})
		paused.Add(int64(time.Hour))
		want("heard", Healthy)
		want("unheard", Stale)
		time.Sleep(cfg.DeadAfter)
		want("heard", Dead)
		paused.Add(int64(time.Hour))
		want("heard", Dead)
		want("unheard", Dead)
	})
}
