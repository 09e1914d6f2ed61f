package blocks

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// A writer must not get 507 while space is expected, however long that takes.
func TestWritersWaitWhileSpaceIsFreed(t *testing.T) {
	const never, s, tiny, much = time.Hour, time.Second, 4000, 10 << 20
	for name, c := range map[string]struct {
		expected                          uint64
		expectedFor, spaceAfter, patience time.Duration
		want                              error
		within                            time.Duration
	}{
		"nothing is freed":             {0, 0, never, never, ozerr.DiskFull, 7 * s},
		"om notices the shortage late": {0, 0, 5 * s, never, nil, 6 * s},
		"tiny blocks are freed":        {tiny, never, never, never, ozerr.DiskFull, 7 * s},
		"the second step is enough":    {much, 16 * s, 14 * s, never, nil, 15 * s},
		"the client asks again":        {much, never, never, 15 * s, ozerr.Timeout, 16 * s},
		"the last step was not enough": {much, 14 * s, never, never, ozerr.DiskFull, 15 * s},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := &Manager{cfg: DefaultConfig(), gc: &collector{}}
			began := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), c.patience)
			defer cancel()
			expected := func() uint64 {
				if time.Since(began) < c.expectedFor {
					return c.expected
				}
				return 0
			}
			_, err := m.awaitSpace(ctx, expected, func() (*ompb.BlockLeases, error) {
				if time.Since(began) < c.spaceAfter {
					return nil, ozerr.New(ozerr.DiskFull, "full")
				}
				return &ompb.BlockLeases{}, nil
			})
			took := time.Since(began)
			if !errors.Is(err, c.want) {
				t.Errorf("%s: got %v, want %v", name, err, c.want)
			}
			if took > c.within {
				t.Errorf("%s: took %v, want at most %v", name, took, c.within)
			}
		})
	}
}

func TestTinyDeletionsDoNotHideAFullStore(t *testing.T) {
	for bytes, want := range map[uint64]bool{4000: false, 10 << 20: true} {
		synctest.Test(t, func(t *testing.T) {
			m := &Manager{cfg: DefaultConfig(), gc: &collector{}}
			m.gc.flow.noteCollected(nil, 0, []*pendingDelete{{row: &ompb.DeletedBlock{Length: bytes}}})
			if got := m.IsFreeing(0); got != want {
				t.Errorf("after a deletion of %d bytes: got %v, want %v", bytes, got, want)
			}
			time.Sleep(time.Minute)
			if m.IsFreeing(0) {
				t.Errorf("a deletion of %d bytes still counts after a minute", bytes)
			}
		})
	}
}

func TestWritersAfterAFullStoreWaitForAllDatanodes(t *testing.T) {
	for name, c := range map[string]struct {
		wasFull          bool
		lastReport, want time.Duration
	}{
		"a datanode reports late":  {true, 2 * time.Second, 2 * time.Second},
		"a datanode stays full":    {true, time.Hour, maxReportWait},
		"only a datanode was full": {false, time.Hour, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			m, began := &Manager{}, time.Now()
			if c.wasFull {
				m.fullSince.Store(&began)
			}
			m.awaitAllReports(t.Context(), func() bool { return time.Since(began) < c.lastReport })
			if waited := time.Since(began); waited != c.want {
				t.Errorf("%s: waited %v, want %v", name, waited, c.want)
			}
		})
	}
}
