package omclient

import (
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestSlowElectionCountsAsProgress(t *testing.T) {
	checkProgressIsLearned(t, startOM(t, ok), "")
}

func TestSlowTransferCountsAsProgress(t *testing.T) {
	om := startOM(t, ok)
	checkProgressIsLearned(t, om, om.addr)
}

func checkProgressIsLearned(t *testing.T, om *fakeOM, leader string) {
	om.slow.Store(true)
	c := newClient(t, Options{AttemptTimeout: time.Second}, om.addr)
	om.set(func(req *ompb.Request) (*ompb.Response, error) {
		if c.SlowProgress().IsZero() {
			return failing(ozerr.NotLeader, leader)(req)
		}
		return ok(req)
	})
	req := &ompb.Request{Op: &ompb.Request_GetVolume{GetVolume: &ompb.GetVolume{Volume: "v"}}}
	if _, err := c.Submit(t.Context(), req); err != nil {
		t.Errorf("the client has not learned of the progress: %v", err)
	}
}
