package store_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
)

// A sync covers only what was written before the sync began, whether the sync has one step or several.
func TestBlockAppendedDuringASyncGetsAnotherSync(t *testing.T) {
	for _, size := range []int{100, len(pool)} {
		synctest.Test(t, func(t *testing.T) {
			disk := vfstest.NewFault(vfstest.NewMem(0), nil)
			s := memSet(t, disk)
			keep(t, s, block(1, 1), pool[:100])
			turns := make(chan struct{})
			disk.SetHook(func(op vfstest.Op) error {
				if op.Kind == vfstest.OpSync {
					<-turns
				}
				return nil
			})
			var writers sync.WaitGroup
			var acknowledged atomic.Int32
			for i, data := range [][]byte{pool[:size], pool[:100]} {
				writers.Go(func() {
					if err := s.Write(ctx, commitReq(block(1, uint64(2+i)), 0, data, data), data); err != nil {
						t.Error(err)
					}
					acknowledged.Add(1)
				})
				synctest.Wait()
			}
			turns <- struct{}{}
			synctest.Wait()
			if acknowledged.Load() > 1 {
				t.Errorf("after %d bytes: the second block was acknowledged without a sync", size)
			}
			close(turns)
			writers.Wait()
		})
	}
}
