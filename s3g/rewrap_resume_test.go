package s3g_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/s3g/encryption"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// interruptRewrap does the work of a gateway that is stopped after some data keys, and returns how many it has stored.
func (s *rekeyedStore) interruptRewrap(after int64, keys string) uint64 {
	ring, err := sse.ParseKeyring([]byte(strings.ReplaceAll(keys, "=", strings.Repeat("A", 42)+"=")))
	s.check(err)
	ctx, interrupt := context.WithCancel(s.t.Context())
	defer interrupt()
	var calls atomic.Int64
	rewrap := encryption.MasterKeys{ClusterKeys: ring}.Rewrapper()
	step := standalone.ClientOf(s.Cluster).RewrapStep(ctx, &ompb.DataKeyPosition{},
		func(ctx context.Context, key client.DataKey) (client.DataKey, error) {
			if calls.Add(1) > after {
				interrupt()
				return key, ctx.Err()
			}
			return rewrap(ctx, key)
		})
	return step.Rewrapped
}

func TestInterruptedRewrapIsResumedAndReportsItsProgress(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	const objects = 150 // more than a batch
	s, paths := startWithKeys(t, "old:A"), []string{}
	s.must("PUT", "/bucket", "")
	for i := range objects {
		paths = append(paths, fmt.Sprint("/bucket/", i))
		s.must("PUT", paths[i], paths[i], sseName, "AES256")
	}
	before := s.seen(paths)
	s.restart("new:B", "old:A")
	done := s.interruptRewrap(objects-1, "new:B=\nold:A=\n")
	switch {
	case done == 0 || done >= objects:
		t.Fatalf("interrupted after %d data keys, want 1 to %d", done, objects-1)
	case s.seen(paths) != before:
		t.Fatalf("after the interruption the objects are %.300v, want %.300v", s.seen(paths), before)
	}

	c, shown := standalone.ClientOf(s.Cluster), uint64(0)
	uses, err := c.CountKeyUses(t.Context())
	s.check(err)
	rest, _, err := c.Rewrap(t.Context(), uses, func(seen uint64) { shown = seen })
	s.check(err)
	if done+rest != objects {
		t.Errorf("%v and %v data keys were rewrapped, want %v in all", done, rest, objects)
	}
	if shown != objects {
		t.Errorf("final progress = %v, want %v", shown, objects)
	}
	s.restart("new:B")
	if got := s.seen(paths); got != before {
		t.Errorf("without the old key: objects = %v, want %v", got, before)
	}
}
