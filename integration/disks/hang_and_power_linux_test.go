package disks

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// TestDisksHangAndLosePower writes to a store on four file systems. The one with om's tables hangs, and writes must go
// on while it does. Then the power fails several times, each time with the loss of two disks. The objects are empty,
// because this test is about the metadata.
func TestDisksHangAndLosePower(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	if harness.InOwnMounts(t) {
		return
	}
	dir, stored := t.TempDir(), s3raw.Objects{}
	var disks []*harness.PowerDisk
	for i := range 4 {
		disks = append(disks, harness.MountPowerDisk(t, fmt.Sprintf("%s/disk%d", dir, i+1)))
	}
	folders := dir + "/disk{1...4}/store"
	quick := []string{"-D", "ozone.scm.stale.node.interval=8s", "-D", "ozone.scm.dead.node.interval=10s"}
	store := harness.StartServer(t, folders, quick...)
	s3 := s3raw.New(store.Endpoint)
	s3.MustPut(t, "/bucket", nil)
	var names atomic.Int64
	// write returns after 50 acknowledged writes and the call of then, during which further ones are in progress.
	write := func(then func()) {
		t.Helper()
		ctx, stop := context.WithCancel(t.Context())
		var writers sync.WaitGroup
		var mu sync.Mutex
		var done atomic.Int64
		defer writers.Wait()
		defer stop()
		for range 4 {
			writers.Go(func() {
				for ctx.Err() == nil {
					name := fmt.Sprint("/bucket/", names.Add(1))
					if status, err := s3.Put(name, nil); err == nil && status == http.StatusOK {
						mu.Lock()
						stored[name] = nil
						mu.Unlock()
						done.Add(1)
					}
				}
			})
		}
		harness.NewOperator(t).Await("50 writes", func() bool { return done.Load() >= 50 })
		then()
	}

	tables, err := filepath.Glob(dir + "/disk?/store/tables-*")
	if err != nil {
		t.Fatalf("tables: got error %v, want none", err)
	}
	if len(tables) != 1 {
		t.Fatalf("tables: got %q, want one match", tables)
	}
	thaw := freeze(t, filepath.Dir(tables[0]))
	defer thaw()
	write(thaw)
	harness.NewOperator(t).Await("the old tables are deleted", func() bool { _, err := os.Stat(tables[0]); return err != nil })

	random := testenv.Rand(t)
	for range 2 {
		waitWhole(t, store.OMAddress)
		write(func() {
			check(t, store.Server.Freeze()) // or it would see its disks fail one after the other; see also powerRig.cut
			for _, d := range disks {
				check(t, d.Cut())
			}
			store.Kill()
		})
		harness.NewOperator(t).Await("om has ended", func() bool { return !harness.InUse(dir) })
		for _, d := range disks {
			check(t, d.Restore(t.Context()))
		}
		for _, lost := range random.Perm(4)[:2] {
			t.Log("losing", disks[lost].Dir())
			check(t, os.RemoveAll(disks[lost].Dir()+"/store"))
		}
		harness.NewOperator(t).Run(refusedWithHalfOfTheDisks(t, folders) + " --yes")
		store = harness.StartServer(t, folders, quick...)
		s3.Endpoint = store.Endpoint
		stored.Verify(t, s3)
	}
	check(t, store.Stop())
}

// freeze makes all writes to the file system of dir hang, until thaw is called or the test ends.
func freeze(t *testing.T, dir string) (thaw func()) {
	const fiFreeze, fiThaw = 0xc0045877, 0xc0045878 // see fsfreeze(8)
	frozen, err := os.Open(dir)
	check(t, err)
	check(t, unix.IoctlSetInt(int(frozen.Fd()), fiFreeze, 0))
	thaw = sync.OnceFunc(func() { check(t, errors.Join(unix.IoctlSetInt(int(frozen.Fd()), fiThaw, 0), frozen.Close())) })
	t.Cleanup(thaw)
	return thaw
}
