package harness

import (
	"bytes"
	"cmp"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// InOwnMounts runs the test in a second process with its own mount namespace, and returns false there.
// In the first one, namespaces that other tests and containers create would get copies of the mounts.
// These would keep a file system alive that has lost its power.
func InOwnMounts(t *testing.T) bool {
	t.Helper()
	const mark = "MINI_OZONE_OWN_MOUNTS"
	if os.Getenv(mark) != "" {
		return false
	}
	testenv.NeedRoot(t)
	testenv.Need(t, "mkfs.ext4")
	args := append(os.Args[1:len(os.Args):len(os.Args)], "-test.run=^"+t.Name()+"$", "-test.v=true", "-test.testlogfile=")
	cmd := exec.CommandContext(t.Context(), "/proc/self/exe", args...)
	cmd.Env = append(os.Environ(), mark+"=true", "MINI_OZONE_BIN="+Programs(t))
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	out, err := cmd.CombinedOutput()
	switch {
	case errors.Is(err, syscall.EPERM):
		testenv.Unavailable(t, "cannot make a mount namespace: "+err.Error())
	case err != nil:
		t.Errorf("%v\n%s", err, out)
	case bytes.Contains(out, []byte("--- SKIP: "+t.Name())):
		t.Skipf("%s", out)
	default:
		t.Logf("%s", out)
	}
	return true
}

// MountPowerDisk mounts a power disk until the end of the test. It is in memory if possible, because the
// test is about which bytes are synced, not about speed. MINI_OZONE_POWER_FS can choose btrfs or xfs.
func MountPowerDisk(t *testing.T, dir string) *PowerDisk { return powerDiskOfSize(t, dir, 512<<20) }

func powerDiskOfSize(t *testing.T, dir string, size int64) *PowerDisk {
	t.Helper()
	image, err := os.CreateTemp("/dev/shm", "mini-ozone-power")
	if err != nil {
		image, err = os.CreateTemp(t.TempDir(), "power")
	}
	if err != nil {
		t.Fatal(err)
	}
	if err := image.Close(); err != nil {
		t.Fatal(err)
	}
	fsType := cmp.Or(os.Getenv("MINI_OZONE_POWER_FS"), "ext4")
	disk, err := NewPowerDiskOfType(t.Context(), fsType, dir, image.Name(), size)
	if errors.Is(err, ErrNoPowerDisk) {
		testenv.Unavailable(t, "cannot test power loss: "+err.Error())
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := disk.Close(); err != nil {
			t.Error(err)
		}
	})
	return disk
}

// InUse reports whether a process has a file open below dir.
func InUse(dir string) bool {
	files, _ := filepath.Glob("/proc/[0-9]*/fd/*")
	for _, file := range files {
		if target, err := os.Readlink(file); err == nil && strings.HasPrefix(target, dir+"/") {
			return true
		}
	}
	return false
}
