package disks

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// turnReadOnly makes ext4 find an error in the file system at dir, after which it refuses all writes.
func turnReadOnly(t *testing.T, dir string) {
	t.Helper()
	check(t, harness.RunProgram(t.Context(), "mount", "-o", "remount,errors=remount-ro", dir))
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
	testenv.Long(t)
	t.Parallel()
	if harness.InOwnMounts(t) {
		return
	}
	dir, stored := t.TempDir(), s3raw.Objects{}
	disk := func(n int) string { return fmt.Sprintf("%s/disk%d", dir, n) }
	for n := 1; n <= 9; n++ {
		harness.MountPowerDisk(t, disk(n))
	}
	store := harness.StartServer(t, dir+"/disk{1...6}/store", "-D", "mini.om.replication.settle=0s",
		"-D", "hdds.scm.replication.thread.interval=500ms")
	admin := store.Admin(t)
	s3 := s3raw.New(store.Endpoint)
	s3.MustPut(t, "/bucket", nil)
	stored.Put(t, s3, "/bucket/", 12)

	for n := 1; n <= 3; n++ {
		turnReadOnly(t, disk(n))
		admin.Await("the disk is lost", func() bool {
			_, _ = s3.Put("/bucket/meanwhile", s3raw.RandomBytes(1_500_001)) // only a write finds that out
			list, _ := admin.Try("admin disk list")
			return strings.Count(list, " lost") == n
		})
		stored.Put(t, s3, fmt.Sprintf("/bucket/after%d-", n), 4)
	}
	admin.AwaitStatus("3 disks lost", "Keep these disks")
	stored.Verify(t, s3)

	for n := 1; n <= 3; n++ {
		admin.Run(fmt.Sprintf("admin disk replace %s/store %s/store --force", disk(n), disk(n+6)))
	}
	for n := 1; n <= 3; n++ {
		admin.Await("the old disk is released", func() bool { return !isOpenIn(store.Server.PID(), disk(n)) })
	}
	stored.Verify(t, s3)
	check(t, store.Stop())
}

// TestRemovedReadOnlyDisksAreDrained: the other disks have too few shards, and no disk can take a further shard.
func TestRemovedReadOnlyDisksAreDrained(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	if harness.InOwnMounts(t) {
		return
	}
	dir, stored := t.TempDir(), s3raw.Objects{}
	disk := func(n int) string { return fmt.Sprintf("%s/disk%d", dir, n) }
	for n := 1; n <= 6; n++ {
		harness.MountPowerDisk(t, disk(n))
	}
	store := harness.StartServer(t, dir+"/disk{1...6}/store")
	admin, s3 := store.Admin(t), s3raw.New(store.Endpoint)
	s3.MustPut(t, "/bucket", nil)
	stored.Put(t, s3, "/bucket/", 12)
	for n := 1; n <= 3; n++ {
		turnReadOnly(t, disk(n))
		admin.Await("the disk is lost", func() bool {
			_, _ = s3.Put("/bucket/meanwhile", s3raw.RandomBytes(1_500_001)) // only a write finds that out
			list, _ := admin.Try("admin disk list")
			return strings.Count(list, " lost") == n
		})
	}
	for n := 1; n <= 3; n++ {
		admin.Run("admin disk remove " + disk(n) + "/store")
	}
	admin.AwaitStatus("Survives the loss of any 2 disks")
	check(t, store.Stop())

	store = harness.StartServer(t, dir+"/disk{4...6}/store")
	stored.Verify(t, s3raw.New(store.Endpoint))
	check(t, store.Stop())
}

// TestDisksAreReadOnlyAtTheStart: the server crashes, and starts with two of six disks read-only. A third disk has lost
// its data, so the objects cannot be read without those two.
func TestDisksAreReadOnlyAtTheStart(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	if harness.InOwnMounts(t) {
		return
	}
	dir, stored := t.TempDir(), s3raw.Objects{}
	disk := func(n int) string { return fmt.Sprintf("%s/disk%d", dir, n) }
	store := harness.StartServer(t, dir+"/disk{1...6}")
	s3 := s3raw.New(store.Endpoint)
	s3.MustPut(t, "/bucket", nil)
	stored.Put(t, s3, "/bucket/", 12)
	store.Kill()
	for n := 1; n <= 2; n++ {
		check(t, syscall.Mount(disk(n), disk(n), "", syscall.MS_BIND, ""))
		t.Cleanup(func() { check(t, syscall.Unmount(disk(n), syscall.MNT_DETACH)) })
		check(t, syscall.Mount("", disk(n), "", syscall.MS_BIND|syscall.MS_REMOUNT|syscall.MS_RDONLY, ""))
	}
	check(t, os.RemoveAll(disk(3)+"/datanode-1/containers"))

	store = harness.StartServer(t, dir+"/disk{1...6}")
	s3.Endpoint = store.Endpoint
	stored.Verify(t, s3)
	stored.Put(t, s3, "/bucket/after-", 4)
	store.Admin(t).AwaitStatus("2 disks lost")
	stored.Verify(t, s3)
	check(t, store.Stop())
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
