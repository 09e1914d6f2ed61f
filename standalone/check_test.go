package standalone

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/om/check"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

func runCheck(t *testing.T, c *Cluster, o client.CheckOptions) *ompb.CheckReport {
	t.Helper()
	report, err := c.Client().Check(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	return report
}

// isWhole reports whether a check has passed, and has seen every copy.
func isWhole(r *ompb.CheckReport) bool {
	return r.Passed && !slices.ContainsFunc(r.Findings, func(f *ompb.Finding) bool { return f.Kind == check.KindRepairing })
}

func mustPassCheck(t *testing.T, c *Cluster) {
	t.Helper()
	if r := runCheck(t, c, client.CheckOptions{ReadData: true}); !isWhole(r) {
		t.Errorf("the check has failed: %v", r)
	}
}

// wantFinding fails the test unless a finding of this kind names exactly one object.
func wantFinding(t *testing.T, r *ompb.CheckReport, kind, key string) {
	t.Helper()
	if r.Passed || !slices.ContainsFunc(r.Findings, func(f *ompb.Finding) bool {
		return f.Kind == kind && len(f.Objects) == 1 && strings.HasSuffix(f.Objects[0], "/bucket/"+key)
	}) {
		t.Errorf("no finding of the kind %s names %s: %v", kind, key, r)
	}
}

// logWith returns the file of a container that has these bytes, and their offset.
func logWith(t *testing.T, dir string, text []byte) (path string, offset int64) {
	t.Helper()
	paths, _ := filepath.Glob(filepath.Join(dir, "datanode-*", "containers", "*.log"))
	for _, path := range paths {
		if content, err := os.ReadFile(path); err == nil && bytes.Contains(content, text) {
			return path, int64(bytes.Index(content, text))
		}
	}
	t.Fatal("no log has the bytes")
	return "", 0
}

// awaitMark waits for the record that ends an idle log. Before it, the datanode still looks at the file, so it could
// find damage and have it repaired before a check begins.
func awaitMark(t *testing.T, path string) {
	t.Helper()
	testenv.Eventually(t, "the log ends with a mark", func() bool {
		content, _ := os.ReadFile(path)
		last := content[max(len(content)-format.RecordHeaderSize, 0):]
		return bytes.HasPrefix(last, []byte("mOzR")) && format.Type(last[8]) == format.Mark
	})
}

func flipBit(path string, offset int64) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	var b [1]byte
	_, errRead := f.ReadAt(b[:], offset)
	_, errWrite := f.WriteAt([]byte{b[0] ^ 1}, offset)
	return errors.Join(errRead, errWrite, f.Close())
}

// replaceByCopy leaves the datanode with an open file that the next start would not find.
func replaceByCopy(path string, _ int64) error {
	content, err := os.ReadFile(path)
	return errors.Join(err, os.Remove(path), os.WriteFile(path, content, 0o600))
}

// Each kind of damage is done to a running store. The check names the object, and has the damage repaired.
func TestCheckFindsDamagedFiles(t *testing.T) {
	testenv.Long(t)
	for name, damage := range map[string]struct {
		do       func(path string, payload int64) error
		readData bool
	}{
		"payload":       {flipBit, true},
		"record header": {func(path string, payload int64) error { return flipBit(path, payload-12) }, true},
		"file header":   {func(path string, _ int64) error { return flipBit(path, 20) }, false},
		"truncated":     {os.Truncate, false},
		"replaced":      {replaceByCopy, false},
		"deleted":       {func(path string, _ int64) error { return os.Remove(path) }, false},
	} {
		for _, scheme := range []string{"none", "rs-2-1-1024k"} {
			if scheme != "none" && name != "payload" && name != "deleted" {
				continue
			}
			t.Run(name+", "+scheme, func(t *testing.T) {
				t.Parallel()
				dir, body := t.TempDir(), randomBody(1, 2<<20+77)
				c := start(t, Options{DataDir: dir, Datanodes: 3, Conf: set(t, map[string]string{
					"mini.om.encoding.default": scheme, "mini.om.replication.settle": "0s",
					"hdds.scm.replication.thread.interval": "200ms",
				})})
				openBucket(t, c)
				do(t, "PUT", c.Endpoint()+"/bucket/victim", body)
				path, payload := logWith(t, dir, body[:64])
				awaitMark(t, path)
				if err := damage.do(path, payload); err != nil {
					t.Fatal(err)
				}
				r := runCheck(t, c, client.CheckOptions{ReadData: damage.readData})
				wantFinding(t, r, check.KindDamagedCopy, "victim")
				if r.DeletionsStopped {
					t.Error("one damaged copy has stopped the deletions")
				}
				testenv.Eventually(t, "the check passes again", func() bool {
					return isWhole(runCheck(t, c, client.CheckOptions{ReadData: true}))
				})
			})
		}
	}
}

func TestNothingIsDeletedAfterAContradiction(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	o := Options{DataDir: t.TempDir(), Conf: set(t, map[string]string{
		"ozone.om.block.deleting.grace": "1ms", "ozone.block.deleting.service.interval": "100ms",
		"hdds.heartbeat.interval": "100ms",
	})}
	c, off := start(t, o), time.Duration(0)
	bucket := openBucket(t, c)
	if _, err := c.Client().SetBucket(t.Context(), bucket, client.BucketChange{UndoWindow: &off}, ""); err != nil {
		t.Fatal(err)
	}
	do(t, "PUT", c.Endpoint()+"/bucket/victim", randomBody(1, 1000))
	do(t, "PUT", c.Endpoint()+"/bucket/other", randomBody(2, 1000))
	if err := flipBit(logWith(t, o.DataDir, randomBody(1, 1000))); err != nil {
		t.Fatal(err)
	}
	wantFinding(t, runCheck(t, c, client.CheckOptions{ReadData: true}), check.KindLostBlocks, "victim")
	do(t, "PUT", c.Endpoint()+"/bucket/early", randomBody(3, 1000))
	id := block(t, c, "early")
	isStored := func() bool {
		_, _, err := c.nodes.all()[0].Read(t.Context(), &dnpb.ReadRequest{Block: id, Length: 1}, nil)
		return err == nil
	}
	do(t, "DELETE", c.Endpoint()+"/bucket/early", nil)
	testenv.Eventually(t, "a lost block holds back no other block", func() bool { return !isStored() })
	plantUnknownContainer(t, c)
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}

	c = start(t, o)
	other, err := c.Client().GetObject(t.Context(), client.KeyRef{BucketRef: bucket, Key: "other"}, "")
	if err != nil {
		t.Fatal(err)
	}
	id = block(t, c, "other")
	do(t, "DELETE", c.Endpoint()+"/bucket/other", nil)
	for range 4 { // each takes a round of om's tasks, and reads the damaged container although it is not asked to
		wantFinding(t, runCheck(t, c, client.CheckOptions{}), check.KindLostBlocks, "victim")
	}
	mustRead(t, c, "the deleted object", other, randomBody(2, 1000))
	status, err := c.Client().Status(t.Context())
	if text := fmt.Sprint(status.Problems); err != nil {
		t.Error(err)
	} else if !strings.Contains(text, "No bytes are deleted") {
		t.Errorf("problems = %q, want it to contain %q", text, "No bytes are deleted")
	}
	if r := runCheck(t, c, client.CheckOptions{ResumeDeletions: true}); r.Passed {
		t.Errorf("after the deletions were resumed: the check has passed, want it to fail: %v", r)
	} else if r.DeletionsStopped {
		t.Errorf("after the deletions were resumed: they are still stopped: %v", r)
	}
	testenv.Eventually(t, "the deleted block is gone", func() bool { return !isStored() })
	do(t, "DELETE", c.Endpoint()+"/bucket/victim", nil)
	if r := runCheck(t, c, client.CheckOptions{ReadData: true}); len(r.Findings) != 1 {
		t.Errorf("only the unknown container is left, but the check finds %v", r)
	}
}

func TestCheckRunsByItself(t *testing.T) {
	t.Parallel()
	c := start(t, Options{DataDir: t.TempDir(), Conf: set(t, map[string]string{"mini.om.check.interval": "100ms"})})
	testenv.Eventually(t, "the status says when a check has passed", func() bool {
		status, err := c.Client().Status(t.Context())
		return err == nil && !status.CheckPassed.IsZero() && status.DataCheckPassed.IsZero()
	})
}

func TestCheckOnSeveralDisks(t *testing.T) {
	testenv.Medium(t)
	m := newMachine(t, 4, nil)
	mustPassCheck(t, m.Cluster)
	for n := 1; n <= 4; n++ {
		if logs, _ := filepath.Glob(filepath.Join(m.disk(n), "datanode-1", "containers", "*.log")); len(logs) > 0 {
			m.must(flipBit(logWith(t, m.disk(n), content(0))))
			break
		}
	}
	wantFinding(t, runCheck(t, m.Cluster, client.CheckOptions{ReadData: true}), check.KindDamagedCopy, "0")

	tails, _ := filepath.Glob(filepath.Join(filepath.Dir(m.disk(1)), "*", "journal", "log-*"))
	label, key := filepath.Join(m.disk(2), "label"), filepath.Join(m.disk(3), disks.SSEKey)
	m.must(flipBit(tails[0], 30), flipBit(label, 64<<10+30), flipBit(key, 10))
	for _, want := range [][]string{{label, tails[0], key}, nil} {
		var got []string
		for _, f := range runCheck(t, m.Cluster, client.CheckOptions{ReadData: true}).Findings {
			if f.Kind == check.KindDamagedFile {
				got = append(got, f.Text)
			}
		}
		if !slices.EqualFunc(got, want, strings.Contains) {
			t.Errorf("the check finds %q, want %q", got, want)
		}
	}
}

// The only om goes on, so that its metadata can still be backed up.
func TestCheckFindsADamagedManifest(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := start(t, Options{DataDir: t.TempDir()})
	if err := flipBit(filepath.Join(c.DataDir(), "om", "table", "MANIFEST"), 13); err != nil {
		t.Fatal(err)
	}
	for _, readData := range []bool{true, false} {
		r := runCheck(t, c, client.CheckOptions{ReadData: readData})
		if r.Passed {
			t.Errorf("the check has passed, want it to fail: %v", r)
		} else if r.Findings[0].Kind != check.KindDamagedFile {
			t.Errorf("first finding = %v, want %v", r.Findings[0].Kind, check.KindDamagedFile)
		}
	}
	backUp(t, c, t.TempDir())
}

// plantUnknownContainer gives the last datanode a block that is newer than the metadata, and has a check find it.
func plantUnknownContainer(t *testing.T, c *Cluster) (*commonpb.BlockID, *ompb.CheckReport) {
	t.Helper()
	id, body := &commonpb.BlockID{Container: 999, Local: 1}, []byte("unknown")
	sum, node := crc32c.Sum(body), c.nodes.all()[len(c.nodes.all())-1]
	req := &dnpb.WriteRequest{Block: id, Crc32C: sum, Commit: true, BlockLength: uint64(len(body)), BlockCrc32C: sum}
	if err := node.Write(t.Context(), req, body); err != nil {
		t.Fatal(err)
	}
	var r *ompb.CheckReport
	testenv.Eventually(t, "the check fails", func() bool {
		r = runCheck(t, c, client.CheckOptions{})
		return !r.Passed && r.Findings[0].Kind == check.KindUnknownContainer
	})
	return id, r
}

func TestCheckFindsAnUnknownContainer(t *testing.T) {
	t.Parallel()
	c := start(t, Options{DataDir: t.TempDir(), Conf: set(t, map[string]string{"hdds.heartbeat.interval": "100ms"})})
	id, r := plantUnknownContainer(t, c)
	if len(r.Findings) != 1 {
		t.Fatalf("the check finds %v, want one finding", r.Findings)
	}
	if kind := r.Findings[0].Kind; kind != check.KindUnknownContainer {
		t.Errorf("the check finds %v, want %v", kind, check.KindUnknownContainer)
	}
	if !r.DeletionsStopped {
		t.Error("the unknown container has not stopped the deletions")
	}
	if _, _, err := c.nodes.all()[0].Read(t.Context(), &dnpb.ReadRequest{Block: id, Length: 1}, nil); err != nil {
		t.Error(err)
	}
}

// Clients write, overwrite and delete, while om closes, fences, converts and empties small containers.
func TestCheckRaisesNoFalseAlarm(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	settings := hasty(t)
	maps.Copy(settings, map[string]string{
		"ozone.om.open.key.expire.threshold": "2s", "ozone.om.block.deleting.grace": "1ms",
		"ozone.block.deleting.service.interval": "100ms", "ozone.scm.block.size": "1MB", "ozone.scm.container.size": "4MB",
	})
	c, off := start(t, Options{DataDir: t.TempDir(), Datanodes: 4, Conf: set(t, settings)}), time.Duration(0)
	bucket := openBucket(t, c)
	if _, err := c.Client().SetBucket(t.Context(), bucket, client.BucketChange{UndoWindow: &off}, ""); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	var written atomic.Int64
	defer clients.Wait()
	defer stop()
	for n := range 3 {
		clients.Go(func() {
			body := randomBody(uint64(n), 2000<<(4*n))
			for i := 0; ticks.Sleep(ctx, time.Duration(5+100*n)*time.Millisecond); i++ {
				ref := client.KeyRef{BucketRef: bucket, Key: fmt.Sprint(n, "-", i%(1+i%23))}
				if _, err := c.Client().PutObject(ctx, ref, bytes.NewReader(body), client.PutOptions{}); err == nil {
					written.Add(1)
				}
			}
		})
	}
	for i := 0; i < testenv.Cases(6) || written.Load() < 200; i++ {
		r := runCheck(t, c, client.CheckOptions{ReadData: i == 0 || i == 3})
		if slices.ContainsFunc(r.Findings, func(f *ompb.Finding) bool { return f.Severity != ompb.Finding_NOTE }) {
			t.Fatalf("check %d: %v", i, r)
		}
	}
}
