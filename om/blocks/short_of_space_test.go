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

// The history gives way in steps, and the first one may be too small. A writer must not get 507 before the next one.
func TestWritersWaitWhileSpaceIsFreed(t *testing.T) {
	const never, s = time.Hour, time.Second
	for name, c := range map[string]struct {
		freeingFor, givingWayFor, roomAfter, patience time.Duration
		want                                          error
		within                                        time.Duration
	}{
		"nothing is freed":             {0, 0, never, never, ozerr.DiskFull, 7 * s},
		"tiny blocks are freed":        {never, 0, never, never, ozerr.DiskFull, 13 * s},
		"the second step is enough":    {13 * s, 16 * s, 14 * s, never, nil, 15 * s},
		"the client asks again":        {never, never, never, 15 * s, ozerr.Timeout, 16 * s},
		"the last step was not enough": {13 * s, 14 * s, never, never, ozerr.DiskFull, 15 * s},
	} {
		synctest.Test(t, func(t *testing.T) {
			m, began := &Manager{gc: &collector{short: true}}, time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), c.patience)
			defer cancel()
			givingWay := func() bool { return time.Since(began) < c.givingWayFor }
			_, err := m.awaitSpace(ctx, givingWay, func() (*ompb.BlockLeases, error) {
				if time.Since(began) < c.freeingFor {
					m.gc.noteFreeing()
				}
				if time.Since(began) < c.roomAfter {
					return nil, ozerr.New(ozerr.DiskFull, "full")
				}
				return &ompb.BlockLeases{}, nil
			})
			if took := time.Since(began); !errors.Is(err, c.want) || took > c.within {
				t.Errorf("%s: %v after %v, want %v within %v", name, err, took, c.want, c.within)
			}
		})
	}
}

func TestTinyDeletionsDoNotHideAFullStore(t *testing.T) {
	m := &Manager{gc: &collector{short: true}}
	m.gc.noteFreeing()
	for full, want := range map[time.Duration]bool{time.Second: true, time.Minute: false} {
		m.fullSince.Store(new(time.Now().Add(-full)))
		if m.Freeing() != want {
			t.Errorf("full for %v: want %v", full, want)
		}
	}
}

func TestWritersAfterAFullStoreWaitForAllDatanodes(t *testing.T) {
	for name, c := range map[string]struct {
		wasFull          bool
		lastReport, want time.Duration
	}{
		"a datanode reports late":  {true, 2 * time.Second, 2 * time.Second},
		"a datanode stays full":    {true, time.Hour, spaceNoticed},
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
