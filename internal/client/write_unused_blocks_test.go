package client

import (
	"bytes"
	"context"
	"sync"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Many writers try to create a lock file (If-None-Match: *), or append at the same offset, and fail.
// Others append what cannot be appended. Their blocks are given back, and om still gets a report about a missing
// replica.
func TestRefusalsInCrowds(t *testing.T) {
	const losers = 20
	w := newWorld(3, 3, 2)
	w.releasing = 20 * time.Millisecond // duration of a raft log entry
	inWorld(t, w, func(t *testing.T, c *Client) {
		c.cfg.RetryPause = 0 // the missing replica is reported at once
		mustPut(t, c, "first", testBytes(50, 1))
		w.omFault = func(r *ompb.Request) error {
			switch r.GetCommitKey().GetKey() {
			case "lock":
				return ozerr.New(ozerr.PreconditionFailed, "it is there")
			case "log":
				return ozerr.New(ozerr.InvalidWriteOffset, "it is longer")
			case "tagged":
				return ozerr.New(ozerr.InvalidRequest, "an append cannot have tags")
			case "versions":
				return ozerr.New(ozerr.NotSupported, "versions never change")
			}
			return nil
		}
		var all sync.WaitGroup
		for i := range losers {
			key := []string{"lock", "log", "tagged", "versions"}[i%4]
			all.Go(func() {
				_, err := c.PutObject(t.Context(), keyNamed(key), bytes.NewReader(testBytes(50, 1)), PutOptions{})
				if err == nil {
					t.Errorf("the upload of %s succeeded, want a refusal", key)
				} else if ozerr.CodeOf(err) == ozerr.Unavailable {
					t.Errorf("the upload of %s: got %v, want a refusal with another code", key, err)
				}
			})
		}
		all.Wait()
		w.setFaults(func(n int, write bool) fault {
			if n == 0 && write {
				return failBefore
			}
			return healthy
		})
		mustPut(t, c, "two replicas", testBytes(50, 1))
		time.Sleep(10 * time.Second)
		w.mu.Lock()
		defer w.mu.Unlock()
		if len(w.released) != losers {
			t.Errorf("%d of %d refused objects were given back", len(w.released), losers)
		}
		if len(w.reports) == 0 {
			t.Error("om did not hear that a replica is missing")
		}
	})
}

// TestLeasesOfARestoredOM: om was restored from a backup that does not have the containers of
// the client's leases. Only one write must be repeated.
func TestLeasesOfARestoredOM(t *testing.T) {
	w := newWorld(3, 3, 2)
	inWorld(t, w, func(t *testing.T, c *Client) {
		mustPut(t, c, "before", testBytes(50, 1))
		restored := true
		w.omFault = func(r *ompb.Request) error {
			if r.GetAllocateBlocks() != nil {
				restored = false
			}
			if r.GetCommitKey() != nil && restored {
				return ozerr.New(ozerr.ContainerNotFound, "container 1 does not exist")
			}
			return nil
		}
		_, err := c.PutObject(t.Context(), keyNamed("first"), bytes.NewReader(testBytes(50, 1)), PutOptions{})
		if ozerr.CodeOf(err) != ozerr.Unavailable {
			t.Errorf("the first write: %v", err)
		}
		mustPut(t, c, "second", testBytes(50, 1))
	})
}

// A datanode can commit a block although the writer never hears of it: the caller gave up during the last write, or
// another replica refused it. No object owns such a block, so it must be given back.
func TestBlocksOfFailedWritesAreGivenBack(t *testing.T) {
	for name, suffer := range map[string]func(node, call int, giveUp func()) fault{
		"the caller gives up": func(_, _ int, giveUp func()) fault { giveUp(); return failAfter },
		"one replica has closed": func(node, call int, _ func()) fault {
			if node == 0 && call == 0 {
				return closedHere
			}
			return healthy
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(3, 3, 2)
			inWorld(t, w, func(t *testing.T, c *Client) {
				ctx, giveUp := context.WithCancel(t.Context())
				defer giveUp()
				var calls [3]int
				w.setFaults(func(node int, _ bool) fault {
					calls[node]++
					return suffer(node, calls[node]-1, giveUp)
				})
				_, _ = c.PutObject(ctx, keyNamed("key"), bytes.NewReader(testBytes(20, 1)), PutOptions{})
				time.Sleep(10 * time.Second)
				w.mu.Lock()
				defer w.mu.Unlock()
				known := map[[2]uint64]bool{}
				for _, k := range w.keys {
					w.released = append(w.released, k.Blocks...)
				}
				for _, b := range w.released {
					known[[2]uint64{b.Id.Container, b.Id.Local}] = true
				}
				if len(w.nodes[1].blocks) == 0 {
					t.Error("no block was stored")
				}
				for id := range w.nodes[1].blocks {
					if !known[id] {
						t.Errorf("block %v belongs to no object, and was not given back", id)
					}
				}
			})
		})
	}
}
