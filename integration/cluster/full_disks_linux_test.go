package cluster

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"golang.org/x/sys/unix"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/table"
)

// Another program takes every byte of every disk, and takes the free space again before each start.
func TestClusterWorksWithoutAFreeByte(t *testing.T) {
	testenv.Long(t)
	testenv.NeedPatch(t, table.Patched())
	t.Parallel()
	if harness.InOwnMounts(t) {
		return
	}
	c := newServerCluster(t, 2, 2, 2)
	everywhere := func(steps ...func(*serverMachine)) {
		for _, step := range steps {
			for _, m := range c.all {
				step(m)
			}
		}
	}
	start := func(m *serverMachine) { m.start(c.line()) }
	refuses := func(m *serverMachine) { m.awaitUploadStatus(http.StatusInsufficientStorage) }
	everywhere(start)
	c.wantServing(c.all...)
	c.all[0].createUserAndBucket()
	everywhere((*serverMachine).write, (*serverMachine).fillDisks, refuses, (*serverMachine).readAll)

	crash, stop := func() { everywhere((*serverMachine).Crash) }, func() { c.stopTogether(c.all...) }
	for _, end := range []func(){crash, stop, crash} {
		end()
		everywhere((*serverMachine).fillDisks, start)
		c.wantServing(c.all...)
		everywhere(refuses, (*serverMachine).readAll)
	}

	accepts := func(m *serverMachine) { m.awaitUploadStatus(http.StatusOK) }
	everywhere((*serverMachine).freeDisks, accepts, (*serverMachine).readAll)
}

// fillDisks allocates all free blocks to a file.
func (m *serverMachine) fillDisks() {
	for _, d := range m.Disks {
		f, err := os.OpenFile(filepath.Join(d.Dir(), "filler"), os.O_CREATE|os.O_WRONLY, 0o600)
		check(m.t, err)
		check(m.t, unix.Syncfs(int(f.Fd()))) // ext4 gives out the blocks of deleted files only after a commit
		if err := syscall.Fallocate(int(f.Fd()), 0, 0, m.diskBytes); !errors.Is(err, syscall.ENOSPC) {
			m.t.Fatalf("%s has not become full: %v", d.Dir(), err)
		}
		check(m.t, f.Close())
	}
}

func (m *serverMachine) freeDisks() {
	for _, d := range m.Disks {
		check(m.t, os.Remove(filepath.Join(d.Dir(), "filler")))
	}
}

// awaitUploadStatus repeats an upload until it gets the HTTP status.
func (m *serverMachine) awaitUploadStatus(want int) {
	m.t.Helper()
	testenv.EventuallyWithin(m.t, time.Minute, m.Name+" answers "+http.StatusText(want), func() (any, bool) {
		_, err := m.s3().PutObject(m.t.Context(), "bucket", "new", strings.NewReader("x"), 1, minio.PutObjectOptions{})
		if err == nil {
			return "success", want == http.StatusOK
		}
		return err, minio.ToErrorResponse(err).StatusCode == want
	})
}
