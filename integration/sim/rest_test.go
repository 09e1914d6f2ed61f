package sim

import (
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/om"
)

// rest leaves the cluster alone for longer than every grace period. A new leader deletes nothing for one such period,
// so most of what the faults and the clients have freed is deleted only now, rightly or not.
//
// Meanwhile two downloads of deleted objects must succeed. One takes longer than the grace period, so its client has
// to keep the blocks. The client of the other one is silent for nearly the whole period.
func (e *episode) rest() {
	e.note("the cluster rests")
	blocks := om.DefaultConfig().Blocks
	length := blocks.DeleteGrace + 2*blocks.DeleteInterval
	buckets := e.some([]string{stripedBucket, replicasBucket}, 2)
	mustRead := func(d *download, pause func(int)) {
		if err := d.read(pause); err != nil {
			e.t.Errorf("VIOLATION: an object was deleted after its download had begun, and cannot be read: %v", err)
		}
	}
	var reading sync.WaitGroup
	defer reading.Wait()
	long := e.beginDownload(buckets[0], blockSize+stripeSize+1)
	reading.Go(func() {
		mustRead(long, func(done int) {
			if done == 1<<20 {
				time.Sleep(length)
			}
		})
	})
	silence := blocks.DeleteGrace - 30*time.Second
	time.Sleep(length - silence)
	silent := e.beginDownload(buckets[1], 300<<10)
	time.Sleep(silence)
	mustRead(silent, func(int) {})
}
