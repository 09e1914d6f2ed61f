package chaos

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TestSpaceComesBack leaves garbage behind: PUTs whose client or gateway died half way, aborted and
// expired uploads, and overwritten and deleted objects. Without manual cleanup, the datanodes' disks
// must shrink to what om refers to.
func TestSpaceComesBack(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := t.TempDir()
	c, s := start(t, harness.Options{Dir: dir, Datanodes: 3, Gateways: 2, Conf: map[string]string{
		"ozone.scm.block.size": "8MB",
		// Usually these take days.
		"mini.om.container.open.max": "5s", "ozone.om.open.key.expire.threshold": "5s", "mini.datanode.quarantine": "3s",
		"ozone.om.open.mpu.expire.threshold": "8s", "ozone.om.open.mpu.cleanup.service.interval": "1s",
		"ozone.om.block.deleting.grace": "2s", "ozone.block.deleting.service.interval": "1s",
		"mini.om.undo.window":                  "0s",
		"hdds.scm.replication.thread.interval": "1s", "mini.om.replication.settle": "1s",
	}})
	st := behind(t, c)
	written := 0
	put := func(key string, size int) {
		written += 3 * size
		mustDo(t, s, request{method: http.MethodPut, path: objectPath(key), body: noise(size)})
	}
	for i := range 6 {
		put(fmt.Sprint("kept", i), 3_000_000)
		put(fmt.Sprint("overwritten", i), 5_000_000)
		put(fmt.Sprint("deleted", i), 2_000_000)
	}
	for i := range 6 {
		put(fmt.Sprint("overwritten", i), 100_000)
		mustDo(t, s, request{method: http.MethodDelete, path: objectPath(fmt.Sprint("deleted", i))})
	}
	abandonUpload(t, s, "aborted", true)
	abandonUpload(t, s, "expired", false)
	halfPut(t, s, 0, objectPath("client died"), 16<<20, func() {})
	halfPut(t, s, 1, objectPath("gateway died"), 16<<20, c.S3Gs[1].Kill)
	// Replication ONE uses other containers, so there is nothing in them but half a block.
	one := &ompb.CreateBucket{Volume: "s3v", Bucket: "alone", S3: true, Replication: "ONE"}
	if _, err := st.change(t.Context(), &ompb.Request{Op: &ompb.Request_CreateBucket{CreateBucket: one}}); err != nil {
		t.Fatal(err)
	}
	halfPut(t, s, 0, "/alone/half a block", 14<<20, func() {})

	began, before := time.Now(), onDisk(t, dir)
	var found *copies
	wait(t, "space comes back", func(ctx context.Context) (why string, err error) {
		if found, err = st.look(ctx, false); err != nil || found.exact() != "" {
			return found.exact(), err
		}
		if found.bytes > 6*(3_000_000+100_000) {
			return fmt.Sprintf("om lists %d bytes, so the abandoned upload has not expired", found.bytes), nil
		}
		// For pages at the edge of deleted data, headers of records, and checkpoints.
		const rest = 2 << 20
		if now := onDisk(t, dir); now > int64(3*found.bytes)+rest {
			return fmt.Sprintf("%d bytes on the disks for 3 x %d", now, found.bytes), nil
		}
		return "", nil
	})
	after := onDisk(t, dir)
	t.Logf("FIGURE space came back after %v: %.1f MB on the disks became %.1f, for 3 x %.1f MB of objects",
		time.Since(began).Round(time.Second), float64(before)/1e6, float64(after)/1e6, float64(found.bytes)/1e6)
	// Some of the space may be freed before the last PUT.
	if int64(written) < after+100e6 {
		t.Errorf("%d bytes were written, and %d are on the disks now", written, after)
	}
	for i := range 6 {
		if a := s.do(t.Context(), 0, request{method: http.MethodGet, path: objectPath(fmt.Sprint("kept", i))}); !a.OK() {
			t.Errorf("GET kept%v: got %v, want success", i, a)
		} else if want := noise(3_000_000); !bytes.Equal(a.Body, want) {
			t.Errorf("GET kept%v: got %d bytes that differ from the %d wanted", i, len(a.Body), len(want))
		}
	}
}

// TestRefusedPutsTakeNoSpace checks that the data of refused objects is deleted together with the next
// deletions. Its container stays open, so nothing else can find it.
func TestRefusedPutsTakeNoSpace(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c, s := start(t, harness.Options{Datanodes: 3, Conf: map[string]string{
		"ozone.scm.block.size": "2MB", "ozone.om.block.deleting.grace": "0s", "ozone.block.deleting.service.interval": "1s",
		"mini.om.undo.window": "0s",
	}})
	mustDo(t, s, request{method: http.MethodPut, path: objectPath("kept"), body: noise(3_000_000)})
	refused := request{method: http.MethodPut, path: objectPath("refused"), body: noise(9_000_000),
		header: map[string]string{"Content-MD5": "1B2M2Y8AsgTpgAmY7PhCfg=="}} // of nothing
	if a := s.do(t.Context(), 0, refused); a.Status != http.StatusBadRequest {
		t.Fatalf("wrong bytes: %v", a)
	}
	halfPut(t, s, 0, objectPath("client died"), 18<<20, func() {})
	st := behind(t, c)
	wait(t, "only what is referred to is stored", func(ctx context.Context) (string, error) {
		found, err := st.look(ctx, true)
		if err != nil {
			return "", err
		}
		return found.exact(), nil
	})
}

// behind returns a storage for a cluster, until the end of the test.
func behind(t *testing.T, c *harness.Store) *storage {
	t.Helper()
	st, err := newStorage(c.OMAddresses, rpc.ClientOptions{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := st.close(); err != nil {
			t.Error(err)
		}
	})
	return st
}

// wait waits until why returns "".
func wait(t *testing.T, what string, why func(context.Context) (string, error)) {
	t.Helper()
	testenv.EventuallyWithin(t, repairedWithin, what, func() (any, bool) {
		said, err := why(t.Context())
		return []any{said, err}, err == nil && said == ""
	})
}

// noise returns random bytes that are always the same for a size and differ between sizes.
func noise(size int) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(size), byte(size >> 8), byte(size >> 16), byte(size >> 24)}).Read(b) // never fails
	return b
}

// abandonUpload uploads two parts and does not complete them.
func abandonUpload(t *testing.T, s *s3, key string, abort bool) {
	t.Helper()
	path := objectPath(key)
	id, err := mustDo(t, s, request{method: http.MethodPost, path: path, query: "uploads"}).UploadID()
	if err != nil {
		t.Fatal(err)
	}
	for part := range 2 {
		mustDo(t, s, request{method: http.MethodPut, path: path, query: fmt.Sprintf("partNumber=%d&uploadId=%s", part+1, id), body: noise(partSize)})
	}
	if abort {
		mustDo(t, s, request{method: http.MethodDelete, path: path, query: "uploadId=" + id})
	}
}

// halfPut sends half of size bytes, calls then, and aborts the request.
func halfPut(t *testing.T, s *s3, gateway int, path string, size int64, then func()) {
	t.Helper()
	body, feed := io.Pipe()
	stored := make(chan bool, 1)
	go func() {
		stored <- s3raw.Read(s.gateway(gateway).Open(t.Context(), http.MethodPut, path, body, size)).Status/100 == 2
	}()
	if _, err := feed.Write(noise(int(size / 2))); err != nil {
		t.Errorf("%s: %v", path, err)
	}
	then()
	_ = feed.CloseWithError(errGivenUp) // never fails
	if <-stored {
		t.Errorf("%s: half a PUT was a success", path)
	}
}

// onDisk returns the disk space of the containers of all datanodes below dir, without holes.
func onDisk(t *testing.T, dir string) (n int64) {
	t.Helper()
	nodes, err := filepath.Glob(filepath.Join(dir, "datanode*", "containers"))
	if err != nil {
		t.Fatalf("container folders in %v: got error %v, want none", dir, err)
	}
	if len(nodes) == 0 {
		t.Fatalf("container folders in %v: got 0, want at least 1", dir)
	}
	for _, node := range nodes {
		_ = filepath.WalkDir(node, func(path string, _ fs.DirEntry, err error) error {
			var st syscall.Stat_t
			if err == nil && syscall.Stat(path, &st) == nil { // otherwise it has just been deleted
				n += st.Blocks * 512
			}
			return nil
		})
	}
	return n
}
