package restore

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
)

// slowCopy is a store that needs two minutes for a copy, and then has the given safety.
type slowCopy struct {
	began time.Time
	then  client.Safety
}

func (c slowCopy) Status(context.Context) (client.ClusterStatus, error) {
	if time.Since(c.began) < 2*time.Minute {
		return client.ClusterStatus{Copies: 1, Safety: client.Safety{IncompleteContainers: 1}}, nil
	}
	return client.ClusterStatus{Safety: c.then}, nil
}

func TestWaitSucceedsOnlyWithAllCopies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for then, succeeds := range map[client.Safety]bool{{}: true, {IncompleteContainers: 1}: false, {Unknown: true}: false} {
			store := slowCopy{time.Now(), then}
			err := awaitCopies(t.Context(), io.Discard, store)
			took := time.Since(store.began)
			if (err == nil) != succeeds {
				t.Errorf("with %+v: got error %v, want success: %v", then, err, succeeds)
			}
			if took < 2*time.Minute {
				t.Errorf("with %+v: duration of the wait: got %v, want at least %v", then, took, 2*time.Minute)
			}
		}
	})
}

func TestWaitGivesUpWithoutSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var space spaceWatch
		store := slowCopy{began: time.Now()}
		for minute, left := range []uint64{9, 9, 8, 8} { // at first a copy is under way, and then it has arrived
			if err := space.failIfOutOfSpace(t.Context(), store, left); (err != nil) != (minute == 3) {
				t.Errorf("after %d minutes: %v", minute, err)
			}
			time.Sleep(time.Minute)
		}
	})
}
