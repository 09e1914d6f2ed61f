package datanode_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/rs/zerolog"
	"go.uber.org/goleak"

	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/client/dnclient"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var (
	ctx               = context.Background()
	_   client.Blocks = (*datanode.Server)(nil)
)

// fakeOM records heartbeats and answers them as a test specifies.
type fakeOM struct {
	mu     sync.Mutex
	answer func(hb *dnpb.Heartbeat) (*dnpb.HeartbeatResponse, error)
	beats  chan *dnpb.Heartbeat
}

func newOM() *fakeOM {
	return &fakeOM{beats: make(chan *dnpb.Heartbeat, 1000), answer: func(*dnpb.Heartbeat) (*dnpb.HeartbeatResponse, error) {
		return &dnpb.HeartbeatResponse{ClusterId: "CID-1", Leader: true}, nil
	}}
}

func (o *fakeOM) Heartbeat(_ context.Context, hb *dnpb.Heartbeat) (*dnpb.HeartbeatResponse, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	select {
	case o.beats <- hb:
	default: // the test does not read heartbeats
	}
	return o.answer(hb)
}

func (o *fakeOM) answering(f func(hb *dnpb.Heartbeat) (*dnpb.HeartbeatResponse, error)) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.answer = f
}

// until returns the first heartbeat from now on that ok accepts.
func (o *fakeOM) until(t *testing.T, what string, ok func(*dnpb.Heartbeat) bool) *dnpb.Heartbeat {
	t.Helper()
	late := time.After(time.Minute)
	for {
		select {
		case hb := <-o.beats:
			if ok(hb) {
				return hb
			}
		case <-late:
			t.Fatalf("no heartbeat with %s", what)
		}
	}
}

func anyBeat(*dnpb.Heartbeat) bool { return true }

func config(t testing.TB) datanode.Config {
	cfg := datanode.DefaultConfig()
	cfg.Dirs = []string{filepath.Join(t.TempDir(), "d1"), filepath.Join(t.TempDir(), "d2")}
	cfg.Address, cfg.HTTPAddress = "127.0.0.1:0", "127.0.0.1:0"
	cfg.Heartbeat = time.Minute // an earlier heartbeat was requested
	return cfg
}

func start(t *testing.T, cfg datanode.Config, oms ...datanode.OM) *datanode.Server {
	t.Helper()
	s, err := datanode.Open(cfg, oms, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	var once sync.Once
	t.Cleanup(func() {
		once.Do(func() {
			if err := s.Close(); err != nil {
				t.Error(err)
			}
		})
	})
	return s
}

func put(t testing.TB, s client.Blocks, id *commonpb.BlockID, data []byte) {
	t.Helper()
	if err := s.Write(ctx, commitOf(id, data, nil), data); err != nil {
		t.Fatal(err)
	}
}

// commitOf returns the request that writes a whole block.
func commitOf(id *commonpb.BlockID, data, token []byte) *dnpb.WriteRequest {
	sum := crc32c.Sum(data)
	return &dnpb.WriteRequest{Block: id, Crc32C: sum, Commit: true, BlockLength: uint64(len(data)), BlockCrc32C: sum, Token: token}
}

func TestHeartbeats(t *testing.T) {
	om, other := newOM(), newOM()
	other.answering(func(*dnpb.Heartbeat) (*dnpb.HeartbeatResponse, error) {
		return nil, ozerr.New(ozerr.Unavailable, "down")
	})
	cfg := config(t)
	cfg.Rack = "zone-a"
	s := start(t, cfg, om, other)
	hb := om.until(t, "anything", anyBeat)
	switch {
	case !hb.FullReport:
		t.Fatalf("the first heartbeat is %v, want a full report", hb)
	case hb.Node.Id != s.ID():
		t.Fatalf("id: got %v, want %v", hb.Node.Id, s.ID())
	case hb.Node.Address != s.RPCAddr():
		t.Fatalf("RPC address: got %v, want %v", hb.Node.Address, s.RPCAddr())
	case hb.Node.HttpAddress != s.HTTPAddr():
		t.Fatalf("HTTP address: got %v, want %v", hb.Node.HttpAddress, s.HTTPAddr())
	case hb.Node.Rack != "zone-a":
		t.Fatalf("rack: got %q, want %q", hb.Node.Rack, "zone-a")
	case hb.ClusterId != "":
		t.Fatalf("got cluster %q, want none before the first response", hb.ClusterId)
	}
	switch {
	case hb.Capacity == 0:
		t.Fatalf("got %v, want a capacity", hb)
	case hb.Remaining == 0:
		t.Fatalf("got %v, want remaining space", hb)
	case len(hb.Disks) != 2:
		t.Fatalf("disks: got %d, want 2", len(hb.Disks))
	}
	put(t, s, &commonpb.BlockID{Container: 5, Local: 1}, []byte("hello"))
	hb = om.until(t, "the new container", func(hb *dnpb.Heartbeat) bool { return len(hb.Containers) > 0 })
	switch {
	case hb.FullReport:
		t.Fatalf("after a write: got the full report %v, want only the changes", hb)
	case hb.Containers[0].Id != 5:
		t.Fatalf("container: got %d, want 5", hb.Containers[0].Id)
	case hb.ClusterId != "CID-1":
		t.Fatalf("cluster: got %q, want %q", hb.ClusterId, "CID-1")
	}
	om.answering(func(hb *dnpb.Heartbeat) (*dnpb.HeartbeatResponse, error) {
		return &dnpb.HeartbeatResponse{ClusterId: "CID-1", Leader: true, WantFullReport: !hb.FullReport}, nil
	})
	put(t, s, &commonpb.BlockID{Container: 6, Local: 1}, []byte("hello"))
	// The other om was down when both containers were created. Its first heartbeat lists both.
	other.answering(func(*dnpb.Heartbeat) (*dnpb.HeartbeatResponse, error) {
		return &dnpb.HeartbeatResponse{ClusterId: "CID-1"}, nil
	})
	hb = om.until(t, "the full report that was asked for", func(hb *dnpb.Heartbeat) bool { return hb.FullReport })
	if len(hb.Containers) != 2 {
		t.Fatalf("full report: %v", hb)
	}
	hb = other.until(t, "a report to the om that was down", func(hb *dnpb.Heartbeat) bool { return hb.FullReport && len(hb.Containers) == 2 })
	if hb.Node.Id != s.ID() {
		t.Fatalf("got a report of datanode %s, want %s", hb.Node.Id, s.ID())
	}
}

func TestOrders(t *testing.T) {
	om := newOM()
	s := start(t, config(t), om)
	a, b := &commonpb.BlockID{Container: 1, Local: 1}, &commonpb.BlockID{Container: 1, Local: 2}
	put(t, s, a, []byte("a"))
	put(t, s, b, []byte("b"))
	orders := []*dnpb.Order{
		{Id: 11, What: &dnpb.Order_DeleteBlocks{DeleteBlocks: &dnpb.DeleteBlocks{Blocks: []*commonpb.BlockID{a}}}},
		{Id: 12, What: &dnpb.Order_CloseContainer{CloseContainer: &dnpb.CloseContainer{Container: 1}}},
		{Id: 13}, // of an unknown kind
	}
	om.answering(func(hb *dnpb.Heartbeat) (*dnpb.HeartbeatResponse, error) {
		left := orders[:0:0]
		for _, o := range orders {
			if !contains(hb.DoneOrders, o.Id) {
				left = append(left, o)
			}
		}
		orders = left
		return &dnpb.HeartbeatResponse{ClusterId: "CID-1", Leader: true, Orders: left}, nil
	})
	put(t, s, &commonpb.BlockID{Container: 2, Local: 1}, nil) // a new container causes a heartbeat soon
	done := map[uint64]bool{}
	om.until(t, "both orders done", func(hb *dnpb.Heartbeat) bool {
		for _, id := range hb.DoneOrders {
			done[id] = true
		}
		return done[11] && done[12]
	})
	if done[13] {
		t.Error("an unknown order was reported done")
	}
	if _, _, err := s.Read(ctx, &dnpb.ReadRequest{Block: a}, nil); !errors.Is(err, ozerr.BlockNotFound) {
		t.Errorf("deleted block: %v", err)
	}
	if _, _, err := s.Read(ctx, &dnpb.ReadRequest{Block: b, Length: 1}, nil); err != nil {
		t.Error(err)
	}
	err := s.Write(ctx, &dnpb.WriteRequest{Block: &commonpb.BlockID{Container: 1, Local: 3}, Commit: true}, nil)
	if !errors.Is(err, ozerr.ContainerClosed) {
		t.Errorf("write to a closed container: %v", err)
	}
}

func contains(ids []uint64, id uint64) bool {
	return slices.Contains(ids, id)
}

// Only the leader may give orders.
func TestOrdersOfAFollowerAreIgnored(t *testing.T) {
	om := newOM()
	a := &commonpb.BlockID{Container: 1, Local: 1}
	om.answering(func(*dnpb.Heartbeat) (*dnpb.HeartbeatResponse, error) {
		return &dnpb.HeartbeatResponse{ClusterId: "CID-1", Orders: []*dnpb.Order{
			{Id: 1, What: &dnpb.Order_DeleteBlocks{DeleteBlocks: &dnpb.DeleteBlocks{Blocks: []*commonpb.BlockID{a}}}}}}, nil
	})
	s := start(t, config(t), om)
	put(t, s, a, []byte("a"))
	om.until(t, "the container", func(hb *dnpb.Heartbeat) bool { return len(hb.Containers) > 0 })
	put(t, s, &commonpb.BlockID{Container: 2, Local: 1}, []byte("a"))
	om.until(t, "another one", func(hb *dnpb.Heartbeat) bool { return len(hb.Containers) > 0 && len(hb.DoneOrders) == 0 })
	if _, _, err := s.Read(ctx, &dnpb.ReadRequest{Block: a, Length: 1}, nil); err != nil {
		t.Fatal(err)
	}
}

func TestOverTheNetwork(t *testing.T) {
	s := start(t, config(t), newOM())
	c := rpc.NewClient(s.RPCAddr(), rpc.ClientOptions{})
	defer c.Close()
	data := bytes.Repeat([]byte("0123456789"), 100_000)
	id := &commonpb.BlockID{Container: 3, Local: 9}
	req := &dnpb.WriteRequest{Block: id, Crc32C: crc32c.Sum(data), Commit: true, BlockLength: uint64(len(data)), BlockCrc32C: crc32c.Sum(data)}
	if _, err := c.CallBulk(ctx, "dn.Write", req, data, &dnpb.WriteResponse{}, nil); err != nil {
		t.Fatal(err)
	}
	var resp dnpb.ReadResponse
	got, err := c.CallBulk(ctx, "dn.Read", &dnpb.ReadRequest{Block: id, Offset: 300_000, Length: 10}, nil, &resp, nil)
	switch {
	case err != nil:
		t.Fatalf("dn.Read: %v", err)
	case len(got) != 256<<10:
		t.Fatalf("length: got %v, want %v", len(got), 256<<10)
	case resp.Checksums[0] != crc32c.Sum(got):
		t.Fatalf("checksum: got %v, want %v", resp.Checksums[0], crc32c.Sum(got))
	case !bytes.Equal(got, data[256<<10:512<<10]):
		t.Fatalf("the payload of %v differs from the second unit of the block", &resp)
	}
	_, err = c.CallBulk(ctx, "dn.Read", &dnpb.ReadRequest{Block: &commonpb.BlockID{Container: 3, Local: 1}}, nil, &resp, nil)
	if !errors.Is(err, ozerr.BlockNotFound) {
		t.Fatal(err)
	}
	var list dnpb.ListBlocksResponse
	switch err := c.Call(ctx, "dn.ListBlocks", &dnpb.ListBlocksRequest{Container: 3}, &list); {
	case err != nil:
		t.Fatalf("dn.ListBlocks: %v", err)
	case len(list.Blocks) != 1:
		t.Fatalf("blocks: got %d, want 1", len(list.Blocks))
	case list.Blocks[0].Length != uint64(len(data)):
		t.Fatalf("length: got %v, want %v", list.Blocks[0].Length, uint64(len(data)))
	}
}

// A client may know an address that now belongs to another datanode. It must not write a replica
// where om does not look for it.
func TestAnotherNodeAtTheAddress(t *testing.T) {
	s := start(t, config(t), newOM())
	pool := dnclient.NewPool(dnclient.Options{})
	defer pool.Close()
	data := []byte("for another")
	id := &commonpb.BlockID{Container: 3, Local: 9}
	req := &dnpb.WriteRequest{Block: id, Crc32C: crc32c.Sum(data), Commit: true, BlockLength: uint64(len(data)), BlockCrc32C: crc32c.Sum(data)}
	other := pool.Node(&commonpb.Node{Id: "gone", Address: s.RPCAddr()})
	if err := other.Write(ctx, req, data); !errors.Is(err, ozerr.WrongNode) {
		t.Fatal(err)
	}
	if _, _, err := other.Read(ctx, &dnpb.ReadRequest{Block: id, Length: 1}, nil); !errors.Is(err, ozerr.WrongNode) {
		t.Fatal(err)
	}
	this := pool.Node(&commonpb.Node{Id: s.ID(), Address: s.RPCAddr()})
	if _, _, err := this.Read(ctx, &dnpb.ReadRequest{Block: id, Length: 1}, nil); !errors.Is(err, ozerr.ContainerNotFound) && !errors.Is(err, ozerr.BlockNotFound) {
		t.Fatalf("the refused write left something: %v", err)
	}
	if err := this.Write(ctx, req, data); err != nil {
		t.Fatal(err)
	}
}

// An om that answers makes the datanode ready, but only the leader's word ends the wait for the rebuild.
func TestReadyIsNotRebuilt(t *testing.T) {
	om, cfg := newOM(), config(t)
	cfg.Heartbeat = 10 * time.Millisecond
	s := start(t, cfg, om)
	wantStatus := func(want int) {
		t.Helper()
		resp, err := http.Get("http://" + s.HTTPAddr() + "/readyz/rebuilt")
		if err != nil {
			t.Fatal(err)
		}
		if err := resp.Body.Close(); err != nil {
			t.Errorf("closing the body: got error %v, want none", err)
		} else if resp.StatusCode != want {
			t.Errorf("status: got %v, want %v", resp.StatusCode, want)
		}
	}
	om.until(t, "an answer before it", func(hb *dnpb.Heartbeat) bool { return hb.Sequence > 1 })
	wantStatus(http.StatusServiceUnavailable)
	om.answering(func(hb *dnpb.Heartbeat) (*dnpb.HeartbeatResponse, error) {
		return &dnpb.HeartbeatResponse{ClusterId: "CID-1", Leader: true, Rebuilt: hb.AwaitsRebuild}, nil
	})
	om.until(t, "no wait for the rebuild", func(hb *dnpb.Heartbeat) bool { return !hb.AwaitsRebuild })
	wantStatus(http.StatusOK)
}

func TestPages(t *testing.T) {
	om := newOM()
	s := start(t, config(t), om)
	om.until(t, "anything", anyBeat)
	put(t, s, &commonpb.BlockID{Container: 77, Local: 1}, []byte("hello"))
	om.until(t, "the container", func(hb *dnpb.Heartbeat) bool { return len(hb.Containers) > 0 })
	for path, want := range map[string]string{
		"/": s.ID(), "/healthz": "ok", "/readyz": "ready", "/metrics": "ozone_datanode_blocks 1", "/prom": "ozone_datanode_sync_commits_bucket",
	} {
		resp, err := http.Get("http://" + s.HTTPAddr() + path)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		if err := errors.Join(err, resp.Body.Close()); err != nil {
			t.Fatal(err)
		}
		if resp.StatusCode != 200 {
			t.Errorf("%v: status: got %v, want 200\n%s", path, resp.StatusCode, body)
		}
		if !strings.Contains(string(body), want) {
			t.Errorf("%v: body: got %q, want it to contain %q", path, body, want)
		}
	}
	http.DefaultClient.CloseIdleConnections()
}

func TestRestartKeepsIdentityAndBlocks(t *testing.T) {
	cfg, om := config(t), newOM()
	s, err := datanode.Open(cfg, []datanode.OM{om}, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	om.until(t, "anything", anyBeat)
	id := &commonpb.BlockID{Container: 1, Local: 1}
	put(t, s, id, []byte("hello"))
	om.until(t, "the cluster", func(hb *dnpb.Heartbeat) bool { return hb.ClusterId == "CID-1" })
	if _, err := datanode.Open(cfg, nil, zerolog.Nop()); err == nil {
		t.Fatal("two on one directory: got no error, want one")
	} else if !strings.Contains(err.Error(), "another datanode uses it") {
		t.Fatalf("two on one directory: got error %q, want it to contain %q", err, "another datanode uses it")
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	again := start(t, cfg, om)
	if again.ID() != s.ID() {
		t.Fatalf("id after the restart: got %v, want %v", again.ID(), s.ID())
	}
	_, p, err := again.Read(ctx, &dnpb.ReadRequest{Block: id, Length: 5}, nil)
	if err != nil {
		t.Fatalf("Read: got error %v, want none", err)
	}
	if string(p) != "hello" {
		t.Fatalf("Read: got %q, want %q", p, "hello")
	}
}

// TestSecondProcessEnds: a datanode whose directory was copied from a running datanode stops
// when the leader refuses it, and reports the reason.
func TestSecondProcessEnds(t *testing.T) {
	om := newOM()
	om.answering(func(*dnpb.Heartbeat) (*dnpb.HeartbeatResponse, error) {
		return nil, ozerr.New(ozerr.DuplicateNode, "runs twice, at a:1 and at b:1")
	})
	s := start(t, config(t), om)
	select {
	case err := <-s.Failed():
		if !strings.Contains(err.Error(), "at a:1 and at b:1") {
			t.Errorf("it ends with %q", err)
		}
	case <-time.After(time.Minute):
		t.Fatal("the datanode has not failed within a minute, although its id is in use twice")
	}
}

// majority is the cluster of most oms.
type majority struct {
	cluster string
	joined  chan string
}

func (m *majority) Cluster(context.Context) (string, error) { return m.cluster, nil }
func (m *majority) Join(id string)                          { m.joined <- id }

// A datanode ignores an om of another cluster, even if it is the first that a new datanode contacts.
func TestOneOMOfAnotherCluster(t *testing.T) {
	foreign, own := newOM(), newOM()
	foreign.answering(func(*dnpb.Heartbeat) (*dnpb.HeartbeatResponse, error) {
		return &dnpb.HeartbeatResponse{ClusterId: "CID-2", Leader: true}, nil
	})
	cfg, joined := config(t), make(chan string, 1)
	cfg.Cluster = &majority{"CID-1", joined}
	s := start(t, cfg, foreign, own)
	if id := <-joined; id != "CID-1" {
		t.Errorf("it joined %s", id)
	}
	put(t, s, &commonpb.BlockID{Container: 1, Local: 1}, nil)
	own.until(t, "the container", func(hb *dnpb.Heartbeat) bool { return len(hb.Containers) > 0 && hb.ClusterId == "CID-1" })
	foreign.until(t, "no containers", func(hb *dnpb.Heartbeat) bool { return hb.ClusterId == "CID-1" && len(hb.Containers) == 0 })
	if err := s.Ready(); err != nil {
		t.Error(err)
	}
	// The om is replaced by one of the own cluster, which gets all reports.
	foreign.answering(func(*dnpb.Heartbeat) (*dnpb.HeartbeatResponse, error) {
		return &dnpb.HeartbeatResponse{ClusterId: "CID-1"}, nil
	})
	foreign.until(t, "a full report", func(hb *dnpb.Heartbeat) bool { return hb.FullReport && len(hb.Containers) == 1 })
	select {
	case err := <-s.Failed():
		t.Errorf("it ended: %v", err)
	default:
	}
}

// A datanode stops if the om in the same process belongs to another cluster.
func TestOtherCluster(t *testing.T) {
	cfg, om := config(t), newOM()
	s := start(t, cfg, om)
	om.until(t, "anything", anyBeat)
	put(t, s, &commonpb.BlockID{Container: 1, Local: 1}, nil)
	om.until(t, "the cluster", func(hb *dnpb.Heartbeat) bool { return hb.ClusterId == "CID-1" })
	om.answering(func(*dnpb.Heartbeat) (*dnpb.HeartbeatResponse, error) {
		return &dnpb.HeartbeatResponse{ClusterId: "CID-2", Leader: true}, nil
	})
	put(t, s, &commonpb.BlockID{Container: 2, Local: 1}, nil)
	select {
	case err := <-s.Failed():
		if !strings.Contains(err.Error(), "CID-2") {
			t.Fatal(err)
		}
	case <-time.After(time.Minute):
		t.Fatal("the datanode has not failed within a minute, although om is of another cluster")
	}
}

func TestDirectoriesThatAreRefused(t *testing.T) {
	write := func(name, text string) func(t *testing.T, cfg datanode.Config) {
		return func(t *testing.T, cfg datanode.Config) { // as on another datanode's disk, or in a version without copies
			file := filepath.Join(cfg.Dirs[1], name)
			if err := errors.Join(os.Remove(file+".copy"), os.WriteFile(file, []byte(text), 0o600)); err != nil {
				t.Fatal(err)
			}
		}
	}
	remove := func(name string) func(t *testing.T, cfg datanode.Config) {
		return func(t *testing.T, cfg datanode.Config) {
			file := filepath.Join(cfg.Dirs[1], name)
			if err := errors.Join(os.Remove(file+".copy"), os.Remove(file)); err != nil {
				t.Fatal(err)
			}
		}
	}
	for name, damage := range map[string]func(t *testing.T, cfg datanode.Config){
		"empty id":         write("datanode.id", ""),
		"garbage id":       write("datanode.id", "\x00\x00\x00\x00"),
		"another node":     write("datanode.id", uuid.NewString()),
		"another version":  write("version", "3"),
		"no version":       remove("version"),
		"empty cluster id": write("cluster.id", " \n"),
		"another cluster":  write("cluster.id", "CID-9"),
		"lost id":          remove("datanode.id"),
	} {
		t.Run(name, func(t *testing.T) {
			cfg, om := config(t), newOM()
			s, err := datanode.Open(cfg, []datanode.OM{om}, zerolog.Nop())
			if err != nil {
				t.Fatal(err)
			}
			om.until(t, "anything", anyBeat)
			put(t, s, &commonpb.BlockID{Container: 1, Local: 1}, nil)
			om.until(t, "the cluster", func(hb *dnpb.Heartbeat) bool { return hb.ClusterId != "" })
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			damage(t, cfg)
			s, err = datanode.Open(cfg, nil, zerolog.Nop())
			if err == nil {
				_ = s.Close()
				t.Fatal("Open has accepted the directories, want an error")
			}
			if !strings.Contains(err.Error(), "refused") {
				t.Fatalf("Open: got error %q, want it to contain %q", err, "refused")
			}
			if !strings.Contains(err.Error(), cfg.Dirs[1]) {
				t.Fatalf("Open: got error %q, want it to contain %q", err, cfg.Dirs[1])
			}
		})
	}
}

// TestDamagedIDFilesAreRestored damages each of the files that identify a directory, and checks
// that the datanode keeps its id. A flipped bit can give another valid UUID, under which om
// would not know the blocks.
func TestDamagedIDFilesAreRestored(t *testing.T) {
	testenv.Medium(t)
	cfg, om := config(t), newOM()
	cfg.Dirs = cfg.Dirs[:1]
	s, err := datanode.Open(cfg, []datanode.OM{om}, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	om.until(t, "anything", anyBeat)
	put(t, s, &commonpb.BlockID{Container: 1, Local: 1}, nil)
	om.until(t, "the cluster", func(hb *dnpb.Heartbeat) bool { return hb.ClusterId != "" })
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	names, err := filepath.Glob(filepath.Join(cfg.Dirs[0], "*.copy"))
	if err != nil {
		t.Fatalf("copies: got error %v, want none", err)
	}
	if len(names) != 3 {
		t.Fatalf("copies: got %q, want 3", names)
	}
	for _, copied := range names {
		for _, name := range []string{copied, strings.TrimSuffix(copied, ".copy")} {
			was, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			damage := func(what string, b []byte) {
				err := os.Remove(name)
				if b != nil {
					err = os.WriteFile(name, b, 0o600)
				}
				if err != nil {
					t.Fatal(err)
				}
				again, err := datanode.Open(cfg, nil, zerolog.Nop())
				if err != nil {
					t.Fatalf("%s of %s: %v", what, name, err)
				}
				if err := again.Close(); err != nil {
					t.Fatal(err)
				}
				switch is, err := os.ReadFile(name); {
				case err != nil:
					t.Fatalf("%s of %s: %v", what, name, err)
				case !bytes.Equal(bytes.TrimSpace(is), bytes.TrimSpace(was)):
					t.Fatalf("%s of %s: got %q, want %q", what, name, is, was)
				case again.ID() != s.ID():
					t.Fatalf("%s of %s: got datanode %s, want %s", what, name, again.ID(), s.ID())
				}
			}
			for at := range was {
				flipped := bytes.Clone(was)
				flipped[at] ^= 1 << (at % 8)
				damage(fmt.Sprintf("flip at %d", at), flipped)
			}
			damage("deletion", nil)
			damage("cut to nothing", []byte{})
			damage("cut in half", was[:len(was)/2])
			if name == copied {
				damage("too long to be read", append(bytes.Clone(was), make([]byte, 64<<10)...))
			}
		}
	}
}

func TestNewDiskJoins(t *testing.T) {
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
	cfg.Dirs = []string{two[1], two[0]}
	if again := start(t, cfg); again.ID() != s.ID() {
		t.Fatalf("id after the restart: got %v, want %v", again.ID(), s.ID())
	}
}

func TestConfig(t *testing.T) {
	for name, change := range map[string]func(*datanode.Config){
		"no directory":    func(c *datanode.Config) { c.Dirs = nil },
		"directory twice": func(c *datanode.Config) { c.Dirs = []string{"/a", "/a"} },
		"no disk fails":   func(c *datanode.Config) { c.DiskCheck.Tolerated = c.DiskCheck.Tests },
	} {
		cfg := datanode.DefaultConfig()
		cfg.Dirs = []string{"/a"}
		if err := cfg.Validate(); err != nil {
			t.Fatal(err)
		}
		change(&cfg)
		if cfg.Validate() == nil {
			t.Errorf("%s passes", name)
		}
	}
}

// TestOMStateSurvivesRestart: a datanode changes to a later recovery only if it is adopted. After a restart, it still
// reports which one it follows, and how far that had got.
func TestOMStateSurvivesRestart(t *testing.T) {
	om, cfg := newOM(), config(t)
	cfg.Heartbeat, cfg.Cluster = 10*time.Millisecond, onlyCluster("CID-1")
	answers := []*dnpb.HeartbeatResponse{
		{Leader: true, Recovery: 5, Acknowledged: 100},
		{Recovery: 6, Adopt: true},
		{Leader: true, Recovery: 6, Acknowledged: 91},               // the recovery restored an older state
		{Leader: true, Recovery: 6, Acknowledged: 90},               // a new leader that has not applied everything yet
		{Leader: true, Recovery: 5, Acknowledged: 200, Adopt: true}, // an om from before the recovery
		{Leader: true, Recovery: 7, Acknowledged: 300},              // the copy from a test of a backup
	}
	for _, a := range answers {
		a.ClusterId = "CID-1"
	}
	om.answering(func(*dnpb.Heartbeat) (*dnpb.HeartbeatResponse, error) {
		if len(answers) == 0 {
			return &dnpb.HeartbeatResponse{}, nil
		}
		response := answers[0]
		answers = answers[1:]
		return response, nil
	})
	s, err := datanode.Open(cfg, []datanode.OM{om}, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	for i, led := range []bool{false, false, false, true, true, true, true} { // the last follows the last answer
		if hb := om.until(t, "anything", anyBeat); (hb.LedNs > 0) != led {
			t.Errorf("heartbeat %d: a leader answered %d ns ago", i, hb.LedNs)
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	later := newOM()
	start(t, cfg, later)
	if hb := later.until(t, "it reports", anyBeat); hb.Recovery != 6 {
		t.Errorf("after the restart: recovery: got %v, want 6", hb.Recovery)
	} else if hb.Acknowledged != 91 {
		t.Errorf("after the restart: acknowledged entry: got %v, want 91", hb.Acknowledged)
	}
}

// onlyCluster is the cluster of all configured oms.
type onlyCluster string

func (c onlyCluster) Cluster(context.Context) (string, error) { return string(c), nil }
func (onlyCluster) Join(string)                               {}
