package integration

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestSeveralDisks runs a store with one folder on each of four disks. It must work without any one of them, also
// without one that has om's metadata, and fill a new disk in its place. It must not start as an empty store if too
// many are missing.
func TestSeveralDisks(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	disk := func(i int) string { return fmt.Sprintf("%s/disk%d", dir, i) }
	large, written := bytes.Repeat([]byte("disk"), 1<<20), 0
	var store *localRun
	s3 := &plainS3{http: &http.Client{Timeout: requestTimeout}}
	restart := func(change func()) {
		t.Helper()
		if store != nil {
			check(t, store.interrupt())
		}
		change()
		store = startLocal(t, dir+"/disk{1...4}", "-D", "hdds.heartbeat.interval=1s", "-D", "ozone.scm.stale.node.interval=3s", "-D", "ozone.scm.dead.node.interval=5s",
			"-D", "hdds.scm.replication.thread.interval=1s", "-D", "mini.om.replication.settle=1s")
		if s3.endpoint == "" {
			mustPut(t, &plainS3{endpoint: store.endpoint, http: s3.http}, "/bucket", nil)
		}
		s3.endpoint = store.endpoint
		for i := range written {
			mustGet(t, s3, fmt.Sprintf("/bucket/%d", i), large)
		}
		mustPut(t, s3, fmt.Sprintf("/bucket/%d", written), large)
		written++
	}
	restart(func() {})
	for _, lost := range []int{1, 4} {
		restart(func() { // nothing can be written to a file in place of the folder
			check(t, os.RemoveAll(disk(lost)))
			check(t, os.WriteFile(disk(lost), nil, 0o600))
		})
		newOperator(t, "--om", store.om).awaitStatus(disk(lost)+": ", "1 disk lost")
		restart(func() {
			check(t, os.Remove(disk(lost)))
			check(t, os.Mkdir(disk(lost), 0o700))
		})
		waitWhole(t, store.om)
	}
	check(t, store.interrupt())
	store = nil
	refuses := func(data, why string) {
		t.Helper()
		out, err := exec.Command(filepath.Join(programs(t), "ozone"), "local", "run", "--data-dir", data,
			"--s3g-port", "0", "--om-port", "0").CombinedOutput()
		if err == nil || !strings.Contains(string(out), why) {
			t.Errorf("%s: %v %s", data, err, out)
		}
	}
	refuses(disk(3), "belongs to a store on several disks")
	check(t, startLocal(t, dir+"/other").interrupt())
	check(t, os.Rename(disk(1), disk(1)+".right"))
	check(t, os.Rename(dir+"/other", disk(1)))
	refuses(dir+"/disk{1...4}", fmt.Sprintf("%s has data of another store than %s %s %s", disk(1), disk(2), disk(3), disk(4)))
	check(t, os.RemoveAll(disk(1)))
	check(t, os.Rename(disk(1)+".right", disk(1)))
	refuses(dir+"/disk{2...4}", "in this order")
	for i := 1; i <= 3; i++ {
		check(t, os.Rename(disk(i), disk(i)+".gone"))
	}
	refuses(dir+"/disk{1...4}", "3 of 4 copies of the metadata are missing")
	restart(func() {
		// Without --om the command would find the stores of other tests.
		out, err := exec.Command(filepath.Join(programs(t), "ozone"), "admin", "om", "recover", "--dir", disk(4)+"/om",
			"--yes", "--om", "127.0.0.1:1").CombinedOutput()
		if err != nil {
			t.Fatalf("recover: %v %s", err, out)
		}
		for i := 1; i <= 3; i++ { // the disks are back, without their metadata
			check(t, os.RemoveAll(disk(i)))
			check(t, os.Rename(disk(i)+".gone", disk(i)))
			check(t, os.RemoveAll(disk(i)+"/om"))
		}
	})
}

// waitWhole waits until four oms vote, and until the datanode of a replaced disk is forgotten, because everything that
// it had has been copied.
func waitWhole(t *testing.T, om string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	ozone := func(args ...string) string {
		out, _ := exec.CommandContext(ctx, filepath.Join(programs(t), "ozone"), append(args, "--om", om)...).CombinedOutput()
		return string(out)
	}
	for {
		oms, datanodes := ozone("admin", "om", "roles"), ozone("admin", "datanode", "list")
		if strings.Count(oms, "FOLLOWER") == 3 && strings.Count(datanodes, "Datanode:") == 4 && !strings.Contains(datanodes, "DEAD") {
			return
		}
		select {
		case <-ctx.Done():
			t.Fatalf("the store is not whole:\n%s\n%s", oms, datanodes)
		case <-time.After(500 * time.Millisecond):
		}
	}
}

// A datanode starts before its disk is mounted, and the disk appears over its folder. What the datanode would write
// from then on would damage the data there.
func TestDiskMountedOverADatanode(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := Start(t, Options{Bin: programs(t), Dir: dir, Datanodes: 1})
	node := c.Datanodes[0]
	place, disk := filepath.Join(dir, node.Name), filepath.Join(dir, "disk")
	check(t, node.Stop())
	check(t, os.Rename(place, disk))
	start(t, node)
	check(t, os.Rename(place, place+".below"))
	check(t, os.Rename(disk, place))
	if err := <-node.done; exitCode(err) != 1 || !strings.Contains(node.Tail(2<<10), place+" is another directory now") {
		t.Errorf("it ended with %v:\n%s", err, node.Tail(2<<10))
	}
	node.cmd = nil
	start(t, node)
}
