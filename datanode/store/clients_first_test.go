package store_test

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// Background work gets all of an idle disk's time, and about 40 % of it beside a client that never pauses.
func TestClientsFirst(t *testing.T) {
	data := bytesFor(1, 100)
	get := func(s *store.Set, background bool) error {
		_, _, err := read(ctx, s, &dnpb.ReadRequest{Block: block(1, 1), Length: 100, Background: background})
		return err
	}
	put := func(r *store.Repair, n uint64, fetch func() error) error {
		return r.Put(ctx, store.Block{Local: 1 + n, Length: 100, CRC: crc32c.Sum(data)},
			func(uint64, int) ([]byte, error) { return data, fetch() })
	}
	for name, c := range map[string]struct {
		workers int
		step    func(s *store.Set, r *store.Repair, n uint64) error
	}{
		"source": {4, func(s *store.Set, _ *store.Repair, _ uint64) error { return get(s, true) }},
		"verify": {4, func(_ *store.Set, r *store.Repair, _ uint64) error { return r.Verify(ctx, 1) }},
		"target": {4, func(_ *store.Set, r *store.Repair, n uint64) error { return put(r, n, func() error { return nil }) }},
		"ten copies": {40, func(s *store.Set, r *store.Repair, n uint64) error {
			return put(r, n, func() error { return get(s, true) })
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const access, period = 10 * time.Millisecond, 5 * time.Second
				head := make(chan struct{}, 1)
				disk := vfstest.NewFault(vfstest.NewMem(0), func(op vfstest.Op) error {
					if op.Kind == vfstest.OpRead || (op.Kind == vfstest.OpWrite && len(op.Data) >= len(data)) {
						head <- struct{}{}
						time.Sleep(access)
						<-head
					}
					return nil
				})
				opt := store.DefaultOptions()
				opt.MinFree, opt.ClientsFirst = 0, true
				s, err := store.Open([]store.Disk{{Dir: "/d1", FS: disk}}, opt)
				must(t, err)
				defer func() { must(t, s.Close(ctx)) }()
				keep(t, s, block(1, 1), data)
				repair, err := s.Repair(ctx, store.LogID{Container: 1}, unbounded)
				must(t, err)
				defer func() { must(t, repair.Finish(ctx)) }()

				var steps atomic.Uint64
				work := func() error { return c.step(s, repair, steps.Add(1)) }
				// percent repeats calls in parallel, and returns the share of the disk's time that each has got.
				percent := func(calls ...func() error) []time.Duration {
					running, stop := context.WithTimeout(ctx, period)
					defer stop()
					var wg sync.WaitGroup
					shares := make([]time.Duration, len(calls))
					for i, call := range calls {
						wg.Go(func() {
							for ; running.Err() == nil; shares[i] += 100 * access {
								if err := call(); err != nil {
									t.Error(err)
									return
								}
							}
							shares[i] /= period
						})
					}
					wg.Wait()
					return shares
				}
				client := func() error { return get(s, false) }
				must(t, client())
				left := percent(append(slices.Repeat([]func() error{work}, c.workers), client)...)[c.workers]
				if left < 55 || left > 88 {
					t.Errorf("background work leaves the client %d %%, want about 60 %%", left)
				}
				t.Logf("the client has %d %%", left)
				time.Sleep(period)
				began := time.Now()
				for range 100 { // each takes up to two accesses
					must(t, work())
				}
				if took := time.Since(began); took > 200*access {
					t.Errorf("without clients, 100 steps take %v", took)
				}
			})
		})
	}
}

// A reader with its own pauses learns of clients. It neither waits for them nor counts as one.
func TestThrottledReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		opt := store.DefaultOptions()
		opt.MinFree, opt.ClientsFirst = 0, true
		s, err := store.Open([]store.Disk{{Dir: "/d1", FS: vfstest.NewMem(0)}}, opt)
		must(t, err)
		defer func() { must(t, s.Close(ctx)) }()
		keep(t, s, block(1, 1), bytesFor(1, 100))
		for _, want := range []bool{true, true, false} {
			time.Sleep(900 * time.Millisecond)
			began := time.Now()
			resp, _, err := read(ctx, s, &dnpb.ReadRequest{Block: block(1, 1), Length: 100, Throttled: true})
			must(t, err)
			if resp.DiskHasClients != want {
				t.Errorf("DiskHasClients: got %v, want %v", resp.DiskHasClients, want)
			}
			if took := time.Since(began); took > 0 {
				t.Errorf("duration of the read: got %v, want 0", took)
			}
		}
	})
}
