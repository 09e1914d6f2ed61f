package disks

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// TestSeveralDisks runs a store with one folder on each of four disks. It must work without any one of them, also
// without one that has om's metadata, and fill a new disk in its place. It must not start as an empty store if too
// many are missing.
func TestSeveralDisks(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := t.TempDir()
	disk := func(i int) string { return fmt.Sprintf("%s/disk%d", dir, i) }
	large, written := bytes.Repeat([]byte("disk"), 1<<20), 0
	var store *harness.Store
	s3 := s3raw.New("")
	restart := func(change func()) {
		t.Helper()
		if store != nil {
			check(t, store.Stop())
		}
		change()
		store = harness.StartServer(t, dir+"/disk{1...4}", "-D", "hdds.heartbeat.interval=1s", "-D",
			"ozone.scm.stale.node.interval=3s", "-D", "ozone.scm.dead.node.interval=5s",
			"-D", "hdds.scm.replication.thread.interval=1s", "-D", "mini.om.replication.settle=1s")
		if s3.Endpoint == "" {
			s3raw.New(store.Endpoint).MustPut(t, "/bucket", nil)
		}
		s3.Endpoint = store.Endpoint
		for i := range written {
			s3.MustGet(t, fmt.Sprintf("/bucket/%d", i), large)
		}
		s3.MustPut(t, fmt.Sprintf("/bucket/%d", written), large)
		written++
	}
	restart(func() {})
	for _, lost := range []int{1, 4} {
		restart(func() { // nothing can be written to a file in place of the folder
			check(t, os.RemoveAll(disk(lost)))
			check(t, os.WriteFile(disk(lost), nil, 0o600))
		})
		store.Admin(t).AwaitStatus(disk(lost)+": ", "1 disk lost")
		restart(func() {
			check(t, os.Remove(disk(lost)))
			check(t, os.Mkdir(disk(lost), 0o700))
		})
		waitWhole(t, store.OMAddress)
	}
	check(t, store.Stop())
	store = nil
	refuses := func(data, why string) {
		t.Helper()
		out, err := exec.Command(filepath.Join(harness.Programs(t), "ozone"), "server", data,
			"--address", "127.0.0.1:0", "-D", "ozone.om.address=127.0.0.1:0", "-D", "ozone.security.enabled=false").CombinedOutput()
		if err == nil {
			t.Errorf("%v: got no error, want one\n%s", data, out)
		} else if !strings.Contains(string(out), why) {
			t.Errorf("%v: output: got %q, want it to contain %q", data, out, why)
		}
	}
	refuses(disk(3), "belongs to a store on several disks")
	check(t, harness.StartServer(t, dir+"/other").Stop())
	check(t, os.Rename(disk(1), disk(1)+".right"))
	check(t, os.Rename(dir+"/other", disk(1)))
	refuses(dir+"/disk{1...4}", fmt.Sprintf("%s has data of another store than %s %s %s", disk(1), disk(2), disk(3), disk(4)))
	check(t, os.RemoveAll(disk(1)))
	check(t, os.Rename(disk(1)+".right", disk(1)))
	for i := 1; i <= 3; i++ {
		check(t, os.Rename(disk(i), disk(i)+".gone"))
	}
	refuses(dir+"/disk{1...4}", "3 of 4 disks are missing")
	restart(func() {
		for i := 1; i <= 3; i++ { // the disks are back, at other paths
			check(t, os.Rename(disk(i)+".gone", disk(i%3+1)))
		}
	})
	admin := store.Admin(t)
	admin.Run("admin disk add "+disk(5), disk(5))
	admin.Run("admin disk remove "+disk(1), "leaving")
	admin.AwaitOutput("admin disk list", "its disk was removed from the store")
	admin.AwaitStatus("4 of 4 working")
	admin.Run("admin om backup " + dir + "/backup")
	restart(func() { // every copy of the metadata is lost
		for i := 2; i <= 5; i++ {
			check(t, os.RemoveAll(disk(i)+"/journal"))
			check(t, os.RemoveAll(disk(i)+"/datanode-1/om-backup"))
		}
		refuses(dir+"/disk{1...4}", "restore a backup")
		admin.Run("admin om restore " + dir + "/backup --to " + dir + "/restored")
		admin.Run("admin disk recover --yes --metadata " + dir + "/restored " + dir + "/disk{2...5}")
	})
	store.Admin(t).AwaitPassedCheck()
}

// waitWhole waits until four disks work, and until the datanode of a replaced disk is forgotten, because everything
// that it had has been copied.
func waitWhole(t *testing.T, om string) {
	t.Helper()
	admin := harness.NewOperator(t, "--om", om)
	admin.Await("the store is whole", func() bool {
		disks, _ := admin.Try("admin disk list")
		datanodes, _ := admin.Try("admin datanode list")
		return strings.Count(disks, " ok\n") == 4 && strings.Count(disks, " yes ") >= 3 &&
			strings.Count(datanodes, "Datanode:") == 4 && !strings.Contains(datanodes, "DEAD")
	})
}

// A datanode starts before its disk is mounted, and the disk appears over its folder. What the datanode would write
// from then on would damage the data there.
func TestDiskMountedOverADatanode(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := t.TempDir()
	c := harness.Start(t, harness.Options{Kind: harness.Separate, Dir: dir, Datanodes: 1})
	node := c.Datanodes[0]
	mountPoint, disk := filepath.Join(dir, node.Name), filepath.Join(dir, "disk")
	check(t, node.Stop())
	check(t, os.Rename(mountPoint, disk))
	node.MustStart(t)
	check(t, os.Rename(mountPoint, mountPoint+".below"))
	check(t, os.Rename(disk, mountPoint))
	if err := node.Wait(); harness.ExitCode(err) != 1 {
		t.Errorf("exit code: got %v (%v), want 1\n%s", harness.ExitCode(err), err, node.Tail(2<<10))
	} else if tail := node.Tail(2 << 10); !strings.Contains(tail, mountPoint+" is another directory now") {
		t.Errorf("log: got %q, want it to contain %q", tail, mountPoint+" is another directory now")
	}
	node.MustStart(t)
}
