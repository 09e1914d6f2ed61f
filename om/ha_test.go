package om

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// leaderOf repeats a request for blocks until a server grants leases, and returns both.
func leaderOf(t *testing.T, servers []*Server, beat func()) (*Server, []*ompb.BlockLease) {
	t.Helper()
	ctx := testContext(t)
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		beat()
		for _, s := range servers {
			try, cancel := context.WithTimeout(ctx, 5*time.Second)
			resp, err := s.Submit(try, allocate(20, "THREE"))
			cancel()
			if err == nil {
				return s, resp.GetLeases().GetLeases()
			}
			if c := ozerr.CodeOf(err); c != ozerr.NotLeader && c != ozerr.Unavailable && c != ozerr.Timeout {
				t.Fatalf("%s answers %v", s.cfg.ID, err)
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			t.Fatal("no leader gives leases")
		}
	}
}

// The next leader knows the nodes, the containers and the used ids. Clients get no error but NotLeader,
// with its address.
func TestFailOver(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		servers := threeServers(t, func(*Config) {})
		beats := map[string]*dnpb.Heartbeat{}
		for i := range 3 {
			n := newNode(t, nil, fmt.Sprintf("dn%d", i+1))
			beats[n.beat.Node.Id] = n.beat
		}
		alive := servers
		beat := func() {
			for _, hb := range beats {
				for _, s := range alive {
					ctx, cancel := context.WithTimeout(context.Background(), time.Second)
					response, err := s.Heartbeat(ctx, hb)
					cancel()
					if err == nil && response.ClusterId != "" {
						hb.ClusterId = response.ClusterId
					}
				}
			}
		}
		leader, first := leaderOf(t, alive, beat)
		used := map[uint64]bool{}
		containers := map[uint64]bool{}
		for _, l := range first {
			used[l.Id.Local], containers[l.Id.Container] = true, true
		}
		for _, s := range servers {
			if s == leader {
				continue
			}
			_, err := s.Submit(testContext(t), allocate(1, "THREE"))
			var e *ozerr.Error
			if !errors.As(err, &e) {
				t.Fatalf("%s answers %v, want an *ozerr.Error", s.cfg.ID, err)
			}
			if e.Code != ozerr.NotLeader {
				t.Fatalf("%s answers %v, want NOT_LEADER", s.cfg.ID, err)
			}
			if want := leader.cfg.ID + ":9862"; e.Detail != want {
				t.Errorf("%s names the leader %q, want %q", s.cfg.ID, e.Detail, want)
			}
		}
		beat() // the followers know the nodes by now
		closeServer(t, leader)
		alive = nil
		for _, s := range servers {
			if s != leader {
				alive = append(alive, s)
			}
		}
		_, second := leaderOf(t, alive, beat)
		for _, l := range second {
			if used[l.Id.Local] {
				t.Errorf("block %d was leased by both leaders", l.Id.Local)
			}
			if !containers[l.Id.Container] && len(containers) >= 4 {
				t.Errorf("container %d is new although %v were open", l.Id.Container, containers)
			}
		}
	})
}
