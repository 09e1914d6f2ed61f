package integration

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// turnReadOnly makes ext4 find an error in the file system at dir, after which it refuses all writes.
func turnReadOnly(t *testing.T, dir string) {
	t.Helper()
	check(t, runProgram(t.Context(), "mount", "-o", "remount,errors=remount-ro", dir))
	device, err := exec.CommandContext(t.Context(), "findmnt", "--noheadings", "--output", "SOURCE", dir).Output()
	check(t, err)
	trigger := filepath.Join("/sys/fs/ext4", filepath.Base(strings.TrimSpace(string(device))), "trigger_fs_error")
	if err := os.WriteFile(trigger, []byte("test"), 0); err != nil {
		t.Skip("ext4 takes no simulated error:", err)
	}
}

// TestReadOnlyDisksAreRead: three of six disks turn read-only, one more than the objects could do without. All objects
// can be read. The disks are replaced, and their data are saved before they are given up.
func TestReadOnlyDisksAreRead(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	if inOwnMounts(t) {
		return
	}
	dir, stored := t.TempDir(), objects{}
	disk := func(n int) string { return fmt.Sprintf("%s/disk%d", dir, n) }
	for n := 1; n <= 9; n++ {
		powerDisk(t, disk(n))
	}
	store := startLocal(t, dir+"/disk{1...6}/store", "-D", "mini.om.replication.settle=0s",
		"-D", "hdds.scm.replication.thread.interval=500ms")
	admin := newOperator(t, "--om", store.om)
	s3 := &plainS3{endpoint: store.endpoint, http: &http.Client{Timeout: requestTimeout}}
	mustPut(t, s3, "/bucket", nil)
	stored.put(t, s3, "/bucket/", 12)

	for n := 1; n <= 3; n++ {
		turnReadOnly(t, disk(n))
		admin.await("the disk is lost", func() bool {
			_, _ = s3.put("/bucket/meanwhile", randomBytes(1_500_001)) // only a write finds that out
			list, _ := admin.try("admin disk list")
			return strings.Count(list, " lost") == n
		})
		stored.put(t, s3, fmt.Sprintf("/bucket/after%d-", n), 4)
	}
	admin.awaitStatus("3 disks lost", "Keep these disks")
	stored.verify(t, s3)

	for n := 1; n <= 3; n++ {
		admin.run(fmt.Sprintf("admin disk replace %s/store %s/store --force", disk(n), disk(n+6)))
	}
	for n := 1; n <= 3; n++ {
		admin.await("the old disk is released", func() bool { return !isOpenIn(store.cmd.Process.Pid, disk(n)) })
	}
	stored.verify(t, s3)
	check(t, store.interrupt())
}

// TestDisksAreReadOnlyAtTheStart: the server crashes, and starts with two of six disks read-only. A third disk has lost
// its data, so the objects cannot be read without those two.
func TestDisksAreReadOnlyAtTheStart(t *testing.T) {
	t.Parallel()
	if inOwnMounts(t) {
		return
	}
	dir, stored := t.TempDir(), objects{}
	disk := func(n int) string { return fmt.Sprintf("%s/disk%d", dir, n) }
	store := startLocal(t, dir+"/disk{1...6}")
	s3 := &plainS3{endpoint: store.endpoint, http: &http.Client{Timeout: requestTimeout}}
	mustPut(t, s3, "/bucket", nil)
	stored.put(t, s3, "/bucket/", 12)
	store.kill()
	for n := 1; n <= 2; n++ {
		check(t, syscall.Mount(disk(n), disk(n), "", syscall.MS_BIND, ""))
		t.Cleanup(func() { check(t, syscall.Unmount(disk(n), syscall.MNT_DETACH)) })
		check(t, syscall.Mount("", disk(n), "", syscall.MS_BIND|syscall.MS_REMOUNT|syscall.MS_RDONLY, ""))
	}
	check(t, os.RemoveAll(disk(3)+"/datanode-1/containers"))

	store = startLocal(t, dir+"/disk{1...6}")
	s3.endpoint = store.endpoint
	stored.verify(t, s3)
	stored.put(t, s3, "/bucket/after-", 4)
	newOperator(t, "--om", store.om).awaitStatus("2 disks lost")
	stored.verify(t, s3)
	check(t, store.interrupt())
}

// isOpenIn reports whether a process has a file below dir open.
func isOpenIn(pid int, dir string) bool {
	links, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	for _, link := range links {
		if path, _ := os.Readlink(link); strings.HasPrefix(path, dir+"/") {
			return true
		}
	}
	return false
}
