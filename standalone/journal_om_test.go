package standalone

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// The goroutine that keeps om running outlives an interrupted start, and must not panic before Close stops it.
func TestInterruptedStartOfJournalOM(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		c := newCluster(Options{})
		if _, err := startJournalOM(ctx, c, &disks.Set{}, nil); !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want %v", err, context.Canceled)
		}
		synctest.Wait()
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
}
