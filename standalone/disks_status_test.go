package standalone

import (
	"encoding/xml"
	"fmt"
	"io/fs"
	"math"
	"net/http"
	"syscall"
	"testing"

	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// Six folders of one file system store 4+2 shards, so two thirds of its space are usable for objects.
func TestVeeamAndTheStatusHaveTheSameSpace(t *testing.T) {
	m := newMachine(t, 6, func(o *Options) {
		if err := o.Conf.Set("mini.om.encoding.default", "rs-4-2", "test"); err != nil {
			t.Fatal(err)
		}
	})
	var veeam struct{ Available uint64 }
	document := do(t, http.MethodGet, m.Endpoint()+"/bucket/.system-d26a9498-cb7c-4a87-a44a-8ae204f5ba6c/capacity.xml", nil)
	status, err := m.client.Status(t.Context())
	m.must(err, xml.Unmarshal(document, &veeam))
	for name, usable := range map[string]uint64{"Veeam": veeam.Available, "the status": status.RoomBytes} {
		if share := float64(usable) / float64(status.FreeBytes); math.Abs(share-2./3) > 0.1 { // other tests use the disk too
			t.Errorf("%s has space for %d bytes, and %d are free", name, usable, status.FreeBytes)
		}
	}
}

func TestReasonOfALostDiskIsShort(t *testing.T) {
	failure := fmt.Errorf("open the datanode: %w", &fs.PathError{Op: "write", Path: "/disk1/a/b", Err: syscall.EROFS})
	disk := describeDisk(disks.Info{ID: "1", Trouble: failure}, nil)
	if disk.Reason != "read-only file system" {
		t.Error(disk.Reason)
	}
}

func TestOnlyAReadOnlyMirrorGetsTheAdviceToStopAndSwap(t *testing.T) {
	for trouble, want := range map[error]bool{syscall.EROFS: true, syscall.EIO: false} {
		now := disks.Status{ToleratedLosses: 1,
			Disks: []disks.Info{{ID: "1", Trouble: trouble}, {ID: "2"}}}
		if got := adviceForReadOnlyMirror(now); (got.Text != "") != want {
			t.Errorf("%v: %q", trouble, got)
		}
	}
}
