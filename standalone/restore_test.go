package standalone

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/check"
	"github.com/mini-ozone/mini-ozone/om/membership"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// hasty returns settings with which the garbage collector runs as soon as possible.
func hasty(t *testing.T) map[string]string {
	return map[string]string{
		"ozone.om.open.key.expire.threshold": "1ms", "hdds.scm.replication.thread.interval": "50ms",
		"mini.om.container.check.interval": "100ms", "mini.om.replication.settle": "10ms",
		"mini.datanode.quarantine": "1ms",
	}
}

// backUp copies the metadata of a running cluster, as ozone admin om backup does.
func backUp(t *testing.T, c *Cluster, dir string) (string, ombackup.Header) {
	t.Helper()
	sources, atLeast, led := ombackup.Sources(t.Context(), []ombackup.Source{c.om})
	if !led {
		t.Fatal("no om leads")
	}
	path, h, err := ombackup.Fetch(t.Context(), sources[0], &ompb.GetBackup{AtLeast: atLeast}, dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	return path, h
}

// restore replaces the metadata of a stopped cluster by a backup. It returns the path of the old
// metadata.
func restore(t *testing.T, from, dataDir string) (old string) {
	t.Helper()
	old = filepath.Join(t.TempDir(), "old")
	if err := os.Rename(filepath.Join(dataDir, "om"), old); err != nil {
		t.Fatal(err)
	}
	path, _, _, err := ombackup.Find(from)
	if err != nil {
		t.Fatal(err)
	}
	_, stream, err := ombackup.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	if err := raftnode.Restore(filepath.Join(dataDir, "om"), "om1", stream, time.Now()); err != nil {
		t.Fatal(err)
	}
	return old
}

func keys(t *testing.T, c *Cluster, bucket client.BucketRef) map[string]client.ObjectInfo {
	t.Helper()
	out := map[string]client.ObjectInfo{}
	for after := ""; ; {
		l, err := c.Client().ListObjects(t.Context(), bucket, client.ListOptions{After: after, Limit: 1000})
		if err != nil {
			t.Fatal(err)
		}
		for _, o := range l.Objects {
			out[o.Key], after = o, o.Key
		}
		if !l.Truncated {
			return out
		}
	}
}

// block returns the id of the first block of a key.
func block(t *testing.T, c *Cluster, key string) *commonpb.BlockID {
	t.Helper()
	resp, err := c.om.Submit(t.Context(), &ompb.Request{Op: &ompb.Request_GetKey{GetKey: &ompb.GetKey{
		Ref: &ompb.BucketRef{Bucket: "bucket"}, Key: key}}})
	if err != nil {
		t.Fatal(err)
	}
	return resp.GetKey().GetKey().GetBlocks()[0].GetId()
}

func mustRead(t *testing.T, c *Cluster, name string, o client.Object, want []byte) {
	t.Helper()
	r := c.Client().ReadObject(t.Context(), o, 0, -1)
	defer r.Close()
	if got, err := io.ReadAll(r); err != nil {
		t.Errorf("%s: %v", name, err)
	} else if !bytes.Equal(got, want) {
		t.Errorf("%s: got %d bytes that differ from the %d wanted", name, len(got), len(want))
	}
}

// TestRestoreOlderMetadata backs up under load, restores when the datanodes have newer blocks,
// and finds exactly the keys of the backup. The garbage collector does not delete the newer
// blocks, their ids are not reused, and new objects can be stored.
func TestRestoreOlderMetadata(t *testing.T) {
	testenv.Medium(t)
	dir, backups := t.TempDir(), t.TempDir()
	c := start(t, Options{DataDir: dir})
	bucket := openBucket(t, c)
	body := func(key string) []byte { return []byte(strings.Repeat(key, 1000)) }
	put := func(c *Cluster, key string) {
		t.Helper()
		do(t, "PUT", c.Endpoint()+"/bucket/"+key, body(key))
	}
	var acked atomic.Int64
	ctx, stop := context.WithCancel(t.Context())
	loaded := make(chan error, 1)
	go func() {
		for i := 0; ctx.Err() == nil; i++ {
			key := fmt.Sprintf("load-%06d", i)
			ref := client.KeyRef{BucketRef: bucket, Key: key}
			_, err := c.Client().PutObject(t.Context(), ref, bytes.NewReader(body(key)), client.PutOptions{})
			if err != nil {
				loaded <- err
				return
			}
			acked.Add(1)
		}
		loaded <- nil
	}()
	testenv.Eventually(t, "some load", func() bool { return acked.Load() > 20 })
	before := acked.Load()
	_, h := backUp(t, c, backups)
	after := acked.Load()
	stop()
	if err := <-loaded; err != nil {
		t.Fatal(err)
	}
	put(c, "later")
	later, err := c.Client().GetObject(t.Context(), client.KeyRef{BucketRef: bucket, Key: "later"}, "")
	if err != nil {
		t.Fatal(err)
	}
	oldBlock := block(t, c, "later")
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}

	restore(t, backups, dir)
	c = start(t, Options{DataDir: dir, Conf: set(t, hasty(t))})
	have := keys(t, c, bucket)
	if n := int64(len(have)); n < before || n > after+1 {
		t.Errorf("%d keys at entry %d; %d were acknowledged before the backup, %d after it", n, h.Index, before, after)
	}
	for i := range len(have) { // the keys were written one after the other, so none is missing in between
		key := fmt.Sprintf("load-%06d", i)
		o, err := c.Client().GetObject(t.Context(), client.KeyRef{BucketRef: bucket, Key: key}, "")
		if err != nil {
			t.Fatal(err)
		}
		mustRead(t, c, key, o, body(key))
	}

	put(c, "new")
	fresh, err := c.Client().GetObject(t.Context(), client.KeyRef{BucketRef: bucket, Key: "new"}, "")
	if err != nil {
		t.Fatal(err)
	}
	newBlock := block(t, c, "new")
	if newBlock.Container <= oldBlock.Container {
		t.Errorf("newBlock.Container = %v, want more than %v", newBlock.Container, oldBlock.Container)
	}
	if newBlock.Local <= oldBlock.Local {
		t.Errorf("newBlock.Local = %v, want more than %v", newBlock.Local, oldBlock.Local)
	}
	// When a container that closed later is fenced, om has also checked the old one.
	if err := c.Client().CloseContainer(t.Context(), newBlock.Container); err != nil {
		t.Fatal(err)
	}
	testenv.Eventually(t, "the new container is fenced", func() bool {
		info, err := c.Client().GetContainer(t.Context(), newBlock.Container)
		return err == nil && info.Fenced
	})
	if old, err := c.Client().GetContainer(t.Context(), oldBlock.Container); err != nil {
		t.Errorf("the container with unknown blocks: %v", err)
	} else if old.Fenced {
		t.Errorf("the container with unknown blocks: got %+v, want it not fenced", old)
	}
	mustRead(t, c, "an object that the backup does not know", later, body("later"))
	mustRead(t, c, "new", fresh, body("new"))
	mustPassCheck(t, c)
}

// TestRestoreNewerMetadata: the datanode was restored from a copy that is older than the backup,
// so it lacks the bytes of an object. The object is listed, and reading it returns an error.
// Everything else works.
func TestRestoreNewerMetadata(t *testing.T) {
	testenv.Medium(t)
	dir, backups := t.TempDir(), t.TempDir()
	c := start(t, Options{DataDir: dir})
	bucket := openBucket(t, c)
	do(t, "PUT", c.Endpoint()+"/bucket/old", []byte("old"))
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	datanode, older := filepath.Join(dir, "datanode-1"), filepath.Join(t.TempDir(), "older")
	if err := os.CopyFS(older, os.DirFS(datanode)); err != nil {
		t.Fatal(err)
	}
	c = start(t, Options{DataDir: dir})
	do(t, "PUT", c.Endpoint()+"/bucket/lost", []byte("lost"))
	backUp(t, c, backups)
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.RemoveAll(datanode), os.CopyFS(datanode, os.DirFS(older))); err != nil {
		t.Fatal(err)
	}
	restore(t, backups, dir)
	c = start(t, Options{DataDir: dir, Conf: set(t, hasty(t))})
	do(t, "PUT", c.Endpoint()+"/bucket/new", []byte("new"))
	for key, want := range map[string]string{"old": "old", "new": "new"} {
		if got := do(t, "GET", c.Endpoint()+"/bucket/"+key, nil); string(got) != want {
			t.Errorf("%s is %q", key, got)
		}
	}
	if listed := keys(t, c, bucket); len(listed) != 3 {
		t.Errorf("the bucket lists %v, want three keys", listed)
	}
	if err := stored(t.Context(), c, client.KeyRef{BucketRef: bucket, Key: "lost"}, []byte("lost")); err == nil {
		t.Error("the lost object was read")
	}
	testenv.Eventually(t, "the lost object is listed by name", func() bool {
		var missing []string
		err := c.Client().MissingObjects(t.Context(), func(o client.MissingObject) error {
			missing = append(missing, o.Key)
			return nil
		})
		return err == nil && len(missing) == 1 && missing[0] == "lost"
	})
	wantFinding(t, runCheck(t, c, client.CheckOptions{}), check.KindLostBlocks, "lost")
}

// TestRestoreFromDatanode: the disk of the only om is lost. The metadata is restored from the
// copy on the datanode.
func TestRestoreFromDatanode(t *testing.T) {
	testenv.Long(t)
	dir := t.TempDir()
	c := start(t, Options{DataDir: dir, Conf: set(t, map[string]string{"mini.datanode.om.backup.interval": "20ms"})})
	bucket := openBucket(t, c)
	do(t, "PUT", c.Endpoint()+"/bucket/kept", []byte("kept"))
	_, index, _ := ombackup.Sources(t.Context(), []ombackup.Source{c.om})
	copies := filepath.Join(dir, "datanode-1", "om-backup")
	testenv.Eventually(t, "the datanode copies the metadata", func() bool {
		_, h, _, err := ombackup.Find(copies)
		return err == nil && h.Index >= index
	})
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	restore(t, copies, dir)
	c = start(t, Options{DataDir: dir})
	if listed := keys(t, c, bucket); len(listed) != 1 {
		t.Errorf("the restored bucket lists %v, want one key", listed)
	}
	if got := do(t, "GET", c.Endpoint()+"/bucket/kept", nil); string(got) != "kept" {
		t.Errorf("got %q", got)
	}
	mustPassCheck(t, c)
}

func TestOlderBackupDoesNotSilentlyReplaceANewerOne(t *testing.T) {
	testenv.Medium(t)
	dir, older := t.TempDir(), t.TempDir()
	newer := filepath.Join(dir, "datanode-1", "om-backup")
	run := func(bucket string) {
		settings := set(t, map[string]string{"mini.datanode.om.backup.interval": "20ms"})
		c := start(t, Options{DataDir: dir, Conf: settings})
		_, h := backUp(t, c, older)
		do(t, "PUT", c.Endpoint()+"/"+bucket, nil)
		testenv.Eventually(t, "the datanode has a newer backup", func() bool {
			_, own, _, err := ombackup.Find(newer)
			return err == nil && own.Recovery == h.Recovery && own.Index > h.Index
		})
		if err := c.Close(); err != nil {
			t.Fatal(err)
		}
	}
	run("first")
	restore(t, older, dir)
	if _, err := Start(t.Context(), Options{DataDir: dir}); err == nil || !strings.Contains(err.Error(), newer) {
		t.Fatalf("the start does not name the newer backup: error = %v, want it to contain %q", err, newer)
	}
	if err := os.Rename(newer, newer+".old"); err != nil {
		t.Fatal(err)
	}
	run("second")
	run("third") // the backups of the restored store are no obstacle
	if err := os.Remove(filepath.Join(dir, "datanode-1", "om-state")); err != nil {
		t.Fatal(err)
	}
	run("fourth")
}

// TestOlderCopyOfOM: the directory of the only om is replaced by an older copy. The cluster stops
// and writes nothing. It works again with the newest directory.
func TestOlderCopyOfOM(t *testing.T) {
	testenv.Medium(t)
	dir := t.TempDir()
	c := start(t, Options{DataDir: dir})
	openBucket(t, c)
	do(t, "PUT", c.Endpoint()+"/bucket/old", []byte("old"))
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	om := filepath.Join(dir, "om")
	older, newest := filepath.Join(t.TempDir(), "older"), filepath.Join(t.TempDir(), "newest")
	if err := os.CopyFS(older, os.DirFS(om)); err != nil {
		t.Fatal(err)
	}
	c = start(t, Options{DataDir: dir, Conf: set(t, map[string]string{"hdds.heartbeat.interval": "10ms"})})
	for i := range 20 {
		do(t, "PUT", fmt.Sprintf("%s/bucket/new-%d", c.Endpoint(), i), []byte("new"))
	}
	if err := errors.Join(c.Close(), os.Rename(om, newest), os.Rename(older, om)); err != nil {
		t.Fatal(err)
	}
	c, err := Start(t.Context(), Options{DataDir: dir})
	if err == nil {
		err = errors.Join(<-c.Failed(), c.Close())
	}
	if !errors.Is(err, membership.ErrOutdated) {
		t.Errorf("with an older directory: %v", err)
	}
	if err := errors.Join(os.RemoveAll(om), os.Rename(newest, om)); err != nil {
		t.Fatal(err)
	}
	c = start(t, Options{DataDir: dir})
	if got := do(t, "GET", c.Endpoint()+"/bucket/new-19", nil); string(got) != "new" {
		t.Errorf("got %q", got)
	}
	mustPassCheck(t, c)
}
