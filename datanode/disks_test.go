package datanode_test

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
	"github.com/mini-ozone/mini-ozone/internal/client/dnclient"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// startOn is like start, but uses the file system fsys.
func startOn(t *testing.T, fsys vfs.FS, cfg datanode.Config, oms ...datanode.OM) *datanode.Server {
	t.Helper()
	s, err := datanode.Open(withFiles(cfg, fsys), oms, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() }) // fails if the test broke the disk
	return s
}

func page(t *testing.T, s *datanode.Server, path string) string {
	t.Helper()
	resp, err := http.Get("http://" + s.HTTPAddr() + path)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

// A hanging disk is isolated. The datanode continues with the other disk, reports the failure in
// heartbeats and on its pages, and can still be closed.
func TestHungDisk(t *testing.T) {
	cfg, om := config(t), newOM()
	cfg.Heartbeat = 50 * time.Millisecond
	cfg.DiskCheckInterval, cfg.DiskCheck.Timeout = 10*time.Millisecond, 3*time.Second
	thaw := make(chan struct{})
	hang := func(op vfstest.Op) error {
		if strings.HasPrefix(op.Name, cfg.Dirs[0]) {
			<-thaw
		}
		return nil
	}
	fault := vfstest.NewFault(vfstest.NewMem(1<<30), nil) // in memory, because a real disk may be slow
	s := startOn(t, fault, cfg, om)
	defer close(thaw)
	data := []byte("some bytes")
	for c := uint64(1); c <= 20; c++ {
		put(t, s, &commonpb.BlockID{Container: c, Local: 1}, data)
	}
	fault.SetHook(hang)
	hb := om.until(t, "the failed disk and its containers", func(hb *dnpb.Heartbeat) bool {
		return hb.FullReport && len(hb.Disks) == 2 && hb.Disks[0].Failed
	})
	switch {
	case !strings.Contains(hb.Disks[0].Reason, "has not answered"):
		t.Fatalf("got %q, want it to contain %q", hb.Disks[0].Reason, "has not answered")
	case hb.Disks[1].Failed:
		t.Fatalf("second disk: got %v, want it to work", hb.Disks[1])
	case hb.Remaining != hb.Disks[1].Remaining:
		t.Fatalf("remaining bytes: got %v, want %v", hb.Remaining, hb.Disks[1].Remaining)
	}
	pool := dnclient.NewPool(dnclient.Options{})
	defer pool.Close()
	node := pool.Node(&commonpb.Node{Id: s.ID(), Address: s.RPCAddr()})
	lost := 0
	for _, r := range hb.Containers {
		req := &dnpb.ReadRequest{Block: &commonpb.BlockID{Container: r.Id, Local: 1}, Length: 10}
		_, got, err := node.Read(ctx, req, nil)
		switch {
		case r.State == dnpb.ContainerState_UNHEALTHY:
			lost++
			if !errors.Is(err, ozerr.DiskFailed) {
				t.Errorf("container %d: %v", r.Id, err)
			}
		case err != nil || !bytes.Equal(got, data):
			t.Errorf("container %d: %q %v", r.Id, got, err)
		}
	}
	switch {
	case lost == 0 || lost == 20:
		t.Errorf("%d of 20 containers are lost, want some but not all", lost)
	case len(hb.Containers) != 20:
		t.Errorf("reported containers: got %d, want 20", len(hb.Containers))
	}
	put(t, s, &commonpb.BlockID{Container: 50, Local: 1}, data)
	om.until(t, "heartbeats still", anyBeat)
	if body := page(t, s, "/"); !strings.Contains(body, "has not answered") {
		t.Error("the page doesn't say why the disk failed")
	}
	body := page(t, s, "/metrics")
	if !strings.Contains(body, `ozone_datanode_disk_failed{dir="`+cfg.Dirs[0]+`"} 1`) {
		t.Errorf("want the metric of the failed disk %v, got:\n%v", cfg.Dirs[0], body)
	}
	if !strings.Contains(body, "ozone_datanode_disk_checks_total") {
		t.Errorf("want the metric ozone_datanode_disk_checks_total, got:\n%v", body)
	}
	if err := s.Ready(); err != nil {
		t.Error(err)
	}
	select {
	case err := <-s.Failed():
		t.Fatalf("the node gives up: %v", err)
	default:
	}
	if err := s.Close(); !errors.Is(err, ozerr.DiskFailed) {
		t.Errorf("close: %v", err)
	}
}

// A disk that hangs when the first om answers does not delay heartbeats, because the cluster's
// id is written to the other disk.
func TestDiskHangsAtFirstContact(t *testing.T) {
	cfg, om := config(t), newOM()
	cfg.Heartbeat = 50 * time.Millisecond
	cfg.DiskCheck.Timeout = time.Second // Close waits this long for the disk
	thaw := make(chan struct{})
	disks := vfstest.NewMem(1 << 30)
	fault := vfstest.NewFault(disks, func(op vfstest.Op) error {
		if op.Kind == vfstest.OpCreate && strings.HasPrefix(op.Name, filepath.Join(cfg.Dirs[0], "cluster.id")) {
			<-thaw
		}
		return nil
	})
	s := startOn(t, fault, cfg, om)
	defer close(thaw)
	om.until(t, "the cluster", func(hb *dnpb.Heartbeat) bool { return hb.ClusterId != "" })
	om.until(t, "another one", anyBeat)
	if id, err := vfs.ReadFile(disks, filepath.Join(cfg.Dirs[1], "cluster.id"), 100); err != nil {
		t.Errorf("cluster.id on the other disk: got error %v, want none", err)
	} else if string(id) != "CID-1\n" {
		t.Errorf("cluster.id on the other disk: got %q, want %q", id, "CID-1\n")
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}

// The datanode retries until the cluster's id is written to a disk.
func TestFirstContactOnFullDisks(t *testing.T) {
	cfg, om := config(t), newOM()
	var hasSpace atomic.Bool
	fault := vfstest.NewFault(vfs.Disk{}, func(op vfstest.Op) error {
		if !hasSpace.Load() && strings.HasPrefix(filepath.Base(op.Name), "cluster.id") && op.Kind == vfstest.OpCreate {
			return syscall.ENOSPC
		}
		return nil
	})
	startOn(t, fault, cfg, om)
	for range 3 {
		if hb := om.until(t, "anything", anyBeat); hb.ClusterId != "" {
			t.Fatalf("it is of %q, and no disk says so", hb.ClusterId)
		}
	}
	hasSpace.Store(true)
	recorded := func(dir string) bool {
		_, err := os.Stat(filepath.Join(dir, "cluster.id"))
		return err == nil
	}
	testenv.Eventually(t, "a disk has the record", func() bool {
		return slices.ContainsFunc(cfg.Dirs, recorded)
	})
}

// The datanode stops when more disks fail than it tolerates.
func TestTooManyFailedDisks(t *testing.T) {
	for name, tc := range map[string]struct{ tolerated, broken int }{
		"none is tolerated": {0, 1},
		"one is tolerated":  {1, 2},
		"all":               {-1, 2},
	} {
		t.Run(name, func(t *testing.T) {
			cfg, om := config(t), newOM()
			cfg.FailedTolerated, cfg.DiskCheckInterval = tc.tolerated, 10*time.Millisecond
			fault := vfstest.NewFault(vfs.Disk{}, nil)
			s := startOn(t, fault, cfg, om)
			fault.SetHook(func(op vfstest.Op) error {
				for _, dir := range cfg.Dirs[:tc.broken] {
					if op.Kind == vfstest.OpSync && strings.HasPrefix(op.Name, dir) {
						return syscall.EIO
					}
				}
				return nil
			})
			select {
			case err := <-s.Failed():
				if !strings.Contains(err.Error(), "disks have failed") {
					t.Fatal(err)
				}
			case <-time.After(time.Minute):
				t.Fatal("the datanode has not failed within a minute, although too many disks have")
			}
		})
	}
}

// An empty directory that was in use means that its disk is not mounted. It is not a new
// directory, unless the operator marks it as new.
func TestMissingDisk(t *testing.T) {
	cfg, om := config(t), newOM()
	s, err := datanode.Open(cfg, []datanode.OM{om}, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	for c := uint64(1); c <= 20; c++ {
		put(t, s, &commonpb.BlockID{Container: c, Local: 1}, []byte("x"))
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	away := filepath.Join(t.TempDir(), "away")
	rename := func(from, to string) {
		t.Helper()
		if err := os.Rename(from, to); err != nil {
			t.Fatal(err)
		}
	}
	rename(cfg.Dirs[1], away)
	out := func(hb *dnpb.Heartbeat) bool {
		return slices.ContainsFunc(hb.Disks, func(d *dnpb.Disk) bool {
			return d.Path == cfg.Dirs[1] && d.Failed && strings.Contains(d.Reason, "is its disk mounted?")
		})
	}
	for range 2 { // files that the first start wrote must not change the result
		om := newOM()
		again, err := datanode.Open(cfg, []datanode.OM{om}, zerolog.Nop())
		if err != nil {
			t.Fatal(err)
		}
		if hb := om.until(t, "the missing disk", out); len(hb.Containers) == 0 {
			t.Error("with a missing disk: containers: got 0, want at least 1")
		} else if len(hb.Containers) == 20 {
			t.Error("with a missing disk: containers: got all 20, want fewer")
		}
		if again.ID() != s.ID() {
			t.Errorf("got datanode %s, want %s", again.ID(), s.ID())
		}
		if err := again.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.RemoveAll(cfg.Dirs[1]); err != nil {
		t.Fatal(err)
	}
	rename(away, cfg.Dirs[1])
	om = newOM()
	back, err := datanode.Open(cfg, []datanode.OM{om}, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	if hb := om.until(t, "anything", anyBeat); len(hb.Containers) != 20 {
		t.Errorf("mounted again: %d containers", len(hb.Containers))
	}
	if err := back.Close(); err != nil {
		t.Fatal(err)
	}
	rename(cfg.Dirs[1], away)
	if err := os.Mkdir(cfg.Dirs[1], 0o750); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(cfg.Dirs[1], "new"), nil, 0o640); err != nil {
		t.Fatal(err)
	}
	om = newOM()
	start(t, cfg, om)
	if hb := om.until(t, "anything", anyBeat); hb.Disks[0].Failed {
		t.Errorf("after a disk was said to be new: disk 0: got %v, want it not failed", hb.Disks[0])
	} else if hb.Disks[1].Failed {
		t.Errorf("after a disk was said to be new: disk 1: got %v, want it not failed", hb.Disks[1])
	}
	if _, err := os.Stat(filepath.Join(cfg.Dirs[1], "new")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the file that declares the disk new: got %v, want it to be removed", err)
	}
}

// If only new directories work, the id of the datanode is unknown. It must not generate a new one.
func TestOldDiskFailsBesideANewOne(t *testing.T) {
	cfg := config(t)
	two := cfg.Dirs
	cfg.Dirs = two[:1]
	s, err := datanode.Open(cfg, nil, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	cfg.Dirs = two
	fault := vfstest.NewFault(vfs.Disk{}, func(op vfstest.Op) error {
		if strings.HasPrefix(op.Name, two[0]) {
			return syscall.EIO
		}
		return nil
	})
	if s, err := datanode.Open(withFiles(cfg, fault), nil, zerolog.Nop()); err == nil {
		t.Errorf("it starts, as %s", s.ID())
		_ = s.Close()
	} else if !strings.Contains(err.Error(), "id of this datanode") {
		t.Error(err)
	}
}

// If disks were swapped between two datanodes, both refuse them.
func TestSwappedDisks(t *testing.T) {
	a, b := config(t), config(t)
	for _, cfg := range []datanode.Config{a, b} {
		s, err := datanode.Open(cfg, nil, zerolog.Nop())
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
	a.Dirs[1], b.Dirs[1] = b.Dirs[1], a.Dirs[1]
	for _, cfg := range []datanode.Config{a, b} {
		s, err := datanode.Open(cfg, nil, zerolog.Nop())
		if err == nil {
			_ = s.Close()
			t.Fatal("Open has accepted the directories, want an error")
		}
		if !strings.Contains(err.Error(), "belongs to datanode") {
			t.Error(err)
		}
	}
}

// A real disk fills up with blocks, and then with another file. Writes fail with DiskFull, no
// block is lost, and writes succeed again when there is space.
func TestRealFullDisk(t *testing.T) {
	testenv.Medium(t)
	disk := t.TempDir()
	testenv.MountTmpfs(t, disk, "32m")
	cfg, om := config(t), newOM()
	cfg.Dirs = []string{filepath.Join(disk, "data")}
	s, err := datanode.Open(cfg, []datanode.OM{om}, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	stored := map[uint64][]byte{}
	store := func(local uint64) error {
		data := bytes.Repeat([]byte{byte(local)}, 1<<20)
		sum := crc32c.Sum(data)
		req := &dnpb.WriteRequest{Block: &commonpb.BlockID{Container: 1, Local: local}, Crc32C: sum, Commit: true, BlockLength: 1 << 20, BlockCrc32C: sum}
		err := s.Write(ctx, req, data)
		if err == nil {
			stored[local] = data
		}
		return err
	}
	intact := func(when string) {
		t.Helper()
		for local, data := range stored {
			_, got, err := s.Read(ctx, &dnpb.ReadRequest{Block: &commonpb.BlockID{Container: 1, Local: local}, Length: 1 << 20}, nil)
			if err != nil {
				t.Fatalf("%v: block %v: got error %v, want none", when, local, err)
			}
			if !bytes.Equal(got, data) {
				t.Fatalf("%v: block %v: got %d bytes that differ from the %d wanted", when, local, len(got), len(data))
			}
		}
	}
	local := uint64(1)
	for err = nil; err == nil && local < 100; local++ {
		err = store(local)
	}
	if !errors.Is(err, ozerr.DiskFull) {
		t.Fatalf("after %v blocks: got error %v, want %v", len(stored), err, ozerr.DiskFull)
	}
	if len(stored) < 20 {
		t.Fatalf("stored blocks: got %v, want at least 20", len(stored))
	}
	intact("at the reserve")

	filler := filepath.Join(disk, "filler")
	f, err := os.Create(filler)
	if err != nil {
		t.Fatal(err)
	}
	for err = nil; err == nil; {
		_, err = f.Write(make([]byte, 4096))
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	om.answering(func(*dnpb.Heartbeat) (*dnpb.HeartbeatResponse, error) {
		return &dnpb.HeartbeatResponse{ClusterId: "CID-1", Leader: true}, nil
	})
	if err := store(200); !errors.Is(err, ozerr.DiskFull) {
		t.Fatalf("without a byte left: %v", err)
	}
	intact("without a byte left")
	if err := s.Close(); err != nil {
		t.Logf("close on a full disk: %v", err) // the checkpoint has no space; this loses no data
	}
	if s, err = datanode.Open(cfg, nil, zerolog.Nop()); err != nil {
		t.Fatalf("start on a full disk: %v", err)
	}
	defer func() { _ = s.Close() }()
	intact("after a restart on a full disk")
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	intact("with space again")
	deleted := &dnpb.Order{Id: 1, What: &dnpb.Order_DeleteBlocks{DeleteBlocks: &dnpb.DeleteBlocks{Blocks: []*commonpb.BlockID{
		{Container: 1, Local: 1}, {Container: 1, Local: 2}, {Container: 1, Local: 3}, {Container: 1, Local: 4}}}}}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	om = newOM()
	om.answering(func(hb *dnpb.Heartbeat) (*dnpb.HeartbeatResponse, error) {
		return &dnpb.HeartbeatResponse{ClusterId: "CID-1", Leader: true, Orders: []*dnpb.Order{deleted}}, nil
	})
	if s, err = datanode.Open(cfg, []datanode.OM{om}, zerolog.Nop()); err != nil {
		t.Fatal(err)
	}
	om.until(t, "the deletion", func(hb *dnpb.Heartbeat) bool { return slices.Contains(hb.DoneOrders, 1) })
	for i := uint64(1); i <= 4; i++ {
		delete(stored, i)
	}
	for i := uint64(300); i < 303; i++ {
		if err := store(i); err != nil {
			t.Fatalf("after deletions: %v", err)
		}
	}
	intact("at the end")
}

// The disk fails while only om's metadata changes. The next regular check is far away.
func TestFailedWriteOfOMStateChecksTheDisk(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	om, cfg := newOM(), config(t)
	cfg.DiskCheckInterval, cfg.Cluster = 24*time.Hour, onlyCluster("CID-1")
	om.answering(func(hb *dnpb.Heartbeat) (*dnpb.HeartbeatResponse, error) {
		return &dnpb.HeartbeatResponse{Leader: true, ClusterId: "CID-1", Acknowledged: hb.Acknowledged + 1}, nil
	})
	cfg.Dirs, cfg.Heartbeat = cfg.Dirs[:1], 50*time.Millisecond
	s := startOn(t, vfstest.NewFault(vfstest.NewMem(1<<30), func(op vfstest.Op) error {
		if strings.Contains(op.Name, "om-state.tmp") || strings.Contains(op.Name, "disk-check") {
			return syscall.EIO
		}
		return nil
	}), cfg, om)
	select {
	case <-s.Failed():
	case <-time.After(40 * time.Second):
		t.Error("the disk still counts as working")
	}
}

func withFiles(cfg datanode.Config, files vfs.FS) datanode.Config {
	cfg.Files = files
	return cfg
}
