package fairqueue

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
)

// A caller who asks once waits for one turn of another who asks all the time.
func TestCallersTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q Queue
		done, err := q.Wait(t.Context(), "many")
		if err != nil {
			t.Fatal(err)
		}
		var order []string // only the request whose turn it is appends to it
		for _, caller := range []string{"many", "many", "many", "one", "other"} {
			go func() {
				done, err := q.Wait(t.Context(), caller)
				if err != nil {
					t.Error(err)
					return
				}
				order = append(order, caller)
				done()
			}()
			synctest.Wait()
		}
		done()
		synctest.Wait()
		if want := []string{"many", "one", "other", "many", "many"}; !slices.Equal(order, want) {
			t.Errorf("%v, want %v", order, want)
		}
	})
}

func TestLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q Queue
		done, err := q.Wait(t.Context(), "a")
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		for range maxWaiting {
			go func() {
				if _, err := q.Wait(ctx, "a"); !errors.Is(err, context.Canceled) {
					t.Errorf("error %v of a request that was canceled", err)
				}
			}()
		}
		synctest.Wait()
		if _, err := q.Wait(t.Context(), "a"); !errors.Is(err, ErrBusy) {
			t.Errorf("error %v, want ErrBusy", err)
		}
		cancel()
		synctest.Wait()
		done()
		for range 2 { // the turn is free
			done, err := q.Wait(t.Context(), "a")
			if err != nil {
				t.Fatal(err)
			}
			done()
		}
	})
}
