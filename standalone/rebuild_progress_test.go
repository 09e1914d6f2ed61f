package standalone

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/system/dirsize"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

func TestProgressFollowsTheFilesOfTheNewDisk(t *testing.T) {
	testenv.Long(t)
	const objects, objectSize = 30, 1 << 20
	const total = objects * objectSize
	m := newMachine(t, 3, func(o *Options) {
		if err := o.Conf.Set("mini.datanode.copy.bytes.per.second", "1MB", "test"); err != nil {
			t.Fatal(err)
		}
	})
	data := make([]byte, objectSize)
	rand.Read(data)
	for i := range objects {
		do(t, http.MethodPut, fmt.Sprintf("%s/bucket/large%d", m.Endpoint(), i), data)
	}
	swapped := m.disksWithoutTables()[0]
	m.unplug(swapped)
	m.must(os.Remove(swapped))

	predictions := map[time.Time]time.Duration{}
	testenv.EventuallyWithin(t, 3*time.Minute, "the disk is rebuilt", func() (any, bool) {
		status, err := m.client.Status(t.Context())
		written := dirsize.Of(swapped + "/datanode-1")
		if err != nil || len(status.Work) == 0 {
			return err, err == nil && written >= total
		}
		work := status.Work[0]
		if gap := max(written, work.Done) - min(written, work.Done); gap > total/4 {
			t.Fatalf("the new disk has %d bytes, but the status says %q", written, work.Summary)
		}
		if work.SecondsLeft >= 5 { // the last seconds depend on the timing of rounds
			predictions[time.Now()] = time.Duration(work.SecondsLeft) * time.Second
		}
		return work, false
	})
	if len(predictions) == 0 {
		t.Error("the status has never shown a time left")
	}
	for at, predicted := range predictions {
		if took := time.Since(at); max(took, predicted) > 2*min(took, predicted) {
			t.Fatalf("%v left took %v", predicted, took)
		}
	}
}
