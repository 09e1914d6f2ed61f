package datanode_test

import (
	"bytes"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
)

// restartUnread restarts a datanode whose logs cannot be read during the start.
func restartUnread(t *testing.T, r *rig, i int) {
	r.stop(i)
	var hasStarted atomic.Bool
	disk := vfstest.NewFault(vfs.Disk{}, func(op vfstest.Op) error {
		if op.Kind == vfstest.OpRead && strings.HasSuffix(op.Name, ".log") && !hasStarted.Load() {
			return syscall.EIO
		}
		return nil
	})
	s, err := datanode.Open(withFiles(r.cfg[i], disk), []datanode.OM{r.ask[i]}, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	hasStarted.Store(true)
	r.dn[i], r.down[i] = s, false
}

func TestUnreadLogIsReplacedOnlyByACompleteOne(t *testing.T) {
	r, data := newRig(t, 3), blockData(1, 1000)
	r.om.know(1, data)
	for i := range 3 {
		putBig(t, r.dn[i], 1, data)
		r.closeContainer(i)
	}
	restartUnread(t, r, 0)
	restartUnread(t, r, 1)
	for _, sources := range [][]int{{1}, {}, {1, 2}} {
		err := r.reconcile(0, nil, sources...)
		if hasGoodSource := len(sources) == 2; (err == nil) != hasGoodSource {
			t.Errorf("the repair from %v: %v", sources, err)
		}
		if len(logs(r.cfg[0])) == 0 || !bytes.Contains(r.logContent(0), data) {
			t.Fatalf("the repair from %v has erased the block", sources)
		}
	}
}
