package store_test

import (
	"bytes"
	"context"
	"math"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

func TestBlockThatIsDeletedDuringACompactionIsErased(t *testing.T) {
	d, steps := newPagedDisk(t), 0
	always := store.Compaction{MinDead: math.MinInt64, Ratio: -1}
	_, err := d.Compact(ctx, "/d", always, func(context.Context, int) error {
		steps++
		if steps == 300 {
			return d.drop(20)
		}
		return nil
	})
	must(t, err)
	if bytes.Contains(d.file(firstLog+".log"), smallBlock(20)) {
		t.Error("the new log has the deleted bytes")
	}
}

// About one deletion in ten thousand asks for a sync just before its log is replaced.
func TestDeletionsDoNotWaitForAReplacedLog(t *testing.T) {
	testenv.Long(t)
	for round := 0; round < 500 && !t.Failed(); round++ {
		d := startOn(t, vfstest.NewMem(0))
		d.put(1)
		must(t, d.CloseContainer(ctx, 1))
		var done atomic.Bool
		var compactions sync.WaitGroup
		compactions.Go(func() {
			for !done.Load() {
				_ = d.compact()
			}
		})
		patience, cancel := context.WithTimeout(ctx, time.Minute)
		for local := uint64(2); local < 200 && !t.Failed(); local++ {
			if err := d.Delete(patience, []*commonpb.BlockID{block(1, local)}); err != nil {
				t.Error(err)
			}
		}
		cancel()
		done.Store(true)
		compactions.Wait()
	}
}
