package cluster

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// Limits for the time from the end of a leader to the next acknowledged write, on a quiet machine. They
// apply from 20 rounds on. The usual form has two rounds, and checks only that writes continue.
const (
	failOverP50 = 1500 * time.Millisecond
	failOverP99 = 3 * time.Second
)

// failOverRounds returns the number of rounds: 2, or the value of MINI_OZONE_FAILOVERS.
func failOverRounds(t *testing.T) int {
	n, err := strconv.Atoi(os.Getenv("MINI_OZONE_FAILOVERS"))
	if err != nil {
		return 2
	}
	t.Logf("%d rounds of each", n)
	return n
}

// TestFailOver kills the leader, then freezes it, and measures how long it takes until a
// write is acknowledged. The default retries of AWS's SDK must be enough for that write.
func TestFailOver(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := harness.Start(t, harness.Options{Kind: harness.Separate, OMs: 3})
	s3 := s3raw.New(c.Endpoint)
	s3.MustPut(t, "/over", nil)
	sdk := newSDKBucket(c.Endpoint, "over")
	for _, way := range []struct {
		name       string
		take, give func(*harness.Process) error
	}{
		{"killed", func(p *harness.Process) error { p.Kill(); return nil }, (*harness.Process).Start},
		{"frozen", (*harness.Process).Freeze, (*harness.Process).Thaw},
	} {
		t.Run(way.name, func(t *testing.T) {
			var took []time.Duration
			for i := range failOverRounds(t) {
				quiet(t, c)
				leader, err := c.WaitLeader(t.Context())
				check(t, err)
				name := fmt.Sprintf("%s-%d", way.name, i)
				check(t, way.take(c.OMs[leader]))
				began := time.Now()
				check(t, sdk.put(t.Context(), name, []byte(name)))
				took = append(took, time.Since(began))
				check(t, way.give(c.OMs[leader]))
				s3.MustGet(t, "/over/"+name, []byte(name))
			}
			slices.Sort(took)
			p50, worst := took[len(took)/2], took[len(took)-1]
			p99 := took[(len(took)*99+99)/100-1] // of 100 the 99th
			t.Logf("leader %s → next acknowledged write: p50 %v, p99 %v, worst %v of %d: %v", way.name, p50, p99, worst, len(took), took)
			if len(took) >= 20 {
				if p50 > failOverP50 {
					t.Errorf("p50: got %v, want at most %v", p50, failOverP50)
				}
				if p99 > failOverP99 {
					t.Errorf("p99: got %v, want at most %v", p99, failOverP99)
				}
			}
		})
	}
}

// quiet waits until all oms are ready and follow the same log, so that each failover starts with a
// complete group.
func quiet(t *testing.T, c *harness.Store) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), harness.ReadyTimeout)
	defer cancel()
	check(t, c.WaitReady(ctx))
	tick := time.NewTicker(50 * time.Millisecond) // other processes can only be polled
	defer tick.Stop()
	for {
		leader, err := c.WaitLeader(ctx)
		check(t, err)
		want, err := c.OMs[leader].Metrics(ctx, "ozone_om_raft_applied_index")
		check(t, err)
		behind := 0
		for _, om := range c.OMs {
			m, err := om.Metrics(ctx, "ozone_om_raft_applied_index")
			if err != nil || m["ozone_om_raft_applied_index"] < want["ozone_om_raft_applied_index"] {
				behind++
			}
		}
		if behind == 0 {
			return
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			t.Fatal("the oms do not come to the same entry")
		}
	}
}

// waitVoters waits until every om reports n voters and follows the leader.
func waitVoters(t *testing.T, c *harness.Store, n float64) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), harness.ReadyTimeout)
	defer cancel()
	testenv.EventuallyWithin(t, harness.ReadyTimeout, fmt.Sprintf("all oms know of %v voters", n), func() (any, bool) {
		for _, om := range c.OMs {
			if m, err := om.Metrics(ctx, "ozone_om_peers"); err != nil || m["ozone_om_peers"] != n {
				return []any{om.Name, m, err}, false
			}
		}
		return nil, true
	})
	quiet(t, c)
}
