package datanode_test

import (
	"bytes"
	"crypto/rand"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/internal/client/dnclient"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/security/blocktoken"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// socketConfig has a socket in a folder whose name is short enough.
func socketConfig(t *testing.T) datanode.Config {
	dir, err := os.MkdirTemp("/tmp", "socket")
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(dir)) })
	cfg := config(t)
	cfg.SocketPath = filepath.Join(dir, "dn")
	return cfg
}

// shortCircuit makes a short-circuit read of whole checksum units.
func shortCircuit(cfg datanode.Config, nodeID string, req *dnpb.ReadRequest,
	limit time.Duration) (*dnpb.ReadResponse, []byte, error) {
	pool := dnclient.NewPool(dnclient.Options{SocketPath: cfg.SocketPath})
	defer pool.Close()
	resp, stream, err := pool.Node(&commonpb.Node{Id: nodeID}).(*dnclient.Node).OpenShortCircuit(ctx, req, limit)
	if err != nil {
		return nil, nil, err
	}
	defer stream.Close()
	buf := make([]byte, req.Length)
	_, err = io.ReadFull(stream, buf)
	return resp, buf, err
}

func randomBytes(n int) []byte {
	data := make([]byte, n)
	_, _ = rand.Read(data) // never fails
	return data
}

func putInChunks(t *testing.T, s *datanode.Server, id *commonpb.BlockID, data []byte) {
	for off := 0; off < len(data); off += 1 << 20 {
		chunk := data[off:min(off+1<<20, len(data))]
		req := commitOf(id, data, nil)
		req.Offset = uint64(off)
		req.Crc32C = crc32c.Sum(chunk)
		req.Commit = off+len(chunk) == len(data)
		must(t, s.Write(ctx, req, chunk))
	}
}

// The answer is that of a read over the network, also across the records of a block, and beyond the socket's buffer.
func TestShortCircuitAnswersLikeRead(t *testing.T) {
	cfg := socketConfig(t)
	s := start(t, cfg, newOM())
	id := &commonpb.BlockID{Container: 1, Local: 1}
	data := randomBytes(9<<20 + 123)
	putInChunks(t, s, id, data)
	for _, req := range []*dnpb.ReadRequest{
		{Block: id, Length: 8 << 20, WantChecksums: true},
		{Block: id, Offset: 768 << 10, Length: 1 << 20},
		{Block: id, Offset: 9 << 20, Length: 123},
	} {
		want, _, err := s.Read(ctx, req, nil)
		must(t, err)
		got, payload, err := shortCircuit(cfg, s.ID(), req, time.Minute)
		must(t, err)
		if !proto.Equal(got, want) {
			t.Errorf("%v: got %v, want %v", req, got, want)
		}
		if !bytes.Equal(payload, data[req.Offset:][:req.Length]) {
			t.Errorf("%v: the payload differs", req)
		}
	}
	unknown := &dnpb.ReadRequest{Block: &commonpb.BlockID{Container: 1, Local: 2}, Length: 1}
	if _, _, err := shortCircuit(cfg, s.ID(), unknown, time.Minute); err == nil {
		t.Error("an unknown block was read")
	}
}

func TestShortCircuitInSecureMode(t *testing.T) {
	cfg := socketConfig(t)
	cfg.AdminKey = adminKey
	s := start(t, cfg, knowing(tokenKey(1)))
	om := blocktoken.NewMinter(tokenKey(1))
	valid := time.Now().Add(time.Hour)
	id := &commonpb.BlockID{Container: 1, Local: 1}
	neighbour := &commonpb.BlockID{Container: 1, Local: 2}
	data := []byte("hello")
	for _, block := range []*commonpb.BlockID{id, neighbour} {
		putInTime(t, s, commitOf(block, data, om.Write(block, 5, "u", valid)), data)
	}

	socket := dnclient.SocketOf(cfg.SocketPath, s.ID())
	info, err := os.Stat(socket)
	must(t, err)
	if got := info.Mode().Perm(); got != 0o600 {
		t.Errorf("the socket's permissions: got %o, want 600", got)
	}
	for name, token := range map[string][]byte{
		"valid": om.Read(id, "u", valid), "none": nil, "the neighbour's": om.Read(neighbour, "u", valid),
		"expired": om.Read(id, "u", time.Now().Add(-time.Hour)), "for writing": om.Write(id, 5, "u", valid),
	} {
		conn, err := net.Dial("unix", socket)
		must(t, err)
		_, err = protodelim.MarshalTo(conn, &dnpb.ReadRequest{Block: id, Length: 1 << 20, Token: token})
		must(t, err)
		answer, err := io.ReadAll(conn)
		must(t, err)
		must(t, conn.Close())
		if name == "valid" && !bytes.HasSuffix(answer, data) {
			t.Errorf("valid token: got %q, want it to end with the block", answer)
		}
		if name != "valid" && len(answer) > 0 {
			t.Errorf("token %q: got %q, want nothing", name, answer)
		}
	}
}

func TestShortCircuitLeavesTheDiskAlone(t *testing.T) {
	cfg := socketConfig(t)
	var fsStat unix.Statfs_t
	must(t, unix.Statfs(t.TempDir(), &fsStat))
	if fsStat.Type == unix.TMPFS_MAGIC {
		t.Skip("the files of tmpfs are always in memory")
	}
	s := start(t, cfg, newOM())
	req := &dnpb.ReadRequest{Block: &commonpb.BlockID{Container: 1, Local: 1}, Length: 1 << 20}
	put(t, s, req.Block, randomBytes(1<<20))
	_, _, err := shortCircuit(cfg, s.ID(), req, time.Minute)
	must(t, err)

	for _, dir := range cfg.Dirs {
		must(t, filepath.WalkDir(filepath.Join(dir, "containers"), func(path string, _ fs.DirEntry, _ error) error {
			if f, err := os.Open(path); err == nil { // a temporary file may be gone
				defer f.Close()
				_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
			}
			return nil
		}))
	}
	if _, _, err := shortCircuit(cfg, s.ID(), req, time.Minute); err == nil {
		t.Error("got bytes that were not in memory")
	}
	_, _, err = s.Read(ctx, req, nil)
	must(t, err)
	_, _, err = shortCircuit(cfg, s.ID(), req, time.Minute)
	must(t, err)
}

// A socket that is missing, silent or stale causes an error, and the next start replaces it.
func TestShortCircuitAcrossRestarts(t *testing.T) {
	cfg := socketConfig(t)
	s, err := datanode.Open(cfg, []datanode.OM{newOM()}, zerolog.Nop())
	must(t, err)
	req := &dnpb.ReadRequest{Block: &commonpb.BlockID{Container: 1, Local: 1}, Length: 5}
	put(t, s, req.Block, []byte("hello"))
	must(t, s.Close())
	wantError := func(state string) {
		if _, _, err := shortCircuit(cfg, s.ID(), req, time.Millisecond); err == nil {
			t.Errorf("a %s socket: got no error", state)
		}
	}
	wantError("missing")
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: dnclient.SocketOf(cfg.SocketPath, s.ID())})
	must(t, err)
	wantError("silent")
	l.SetUnlinkOnClose(false)
	must(t, l.Close())
	wantError("stale")

	_, _, err = start(t, cfg, newOM()).Read(ctx, req, nil) // loads the index
	must(t, err)
	_, got, err := shortCircuit(cfg, s.ID(), req, time.Minute)
	must(t, err)
	if string(got) != "hello" {
		t.Errorf("after the restart: got %q, want hello", got)
	}
}

// A gateway that has stopped reading delays no deletion, and holds no file.
func TestShortCircuitHoldsNoDeletedLog(t *testing.T) {
	cfg := socketConfig(t)
	cfg.Heartbeat = 10 * time.Millisecond
	om := newOM()
	s := start(t, cfg, om)
	req := &dnpb.ReadRequest{Block: &commonpb.BlockID{Container: 1, Local: 1}, Length: 8 << 20}
	putInChunks(t, s, req.Block, randomBytes(8<<20))
	conn, err := net.Dial("unix", dnclient.SocketOf(cfg.SocketPath, s.ID()))
	must(t, err)
	defer conn.Close()
	_, err = protodelim.MarshalTo(conn, req)
	must(t, err)
	_, err = io.ReadFull(conn, make([]byte, 4096))
	must(t, err)

	// A closed log is removed with its last block.
	for _, order := range []*dnpb.Order{
		{Id: 1, What: &dnpb.Order_CloseContainer{CloseContainer: &dnpb.CloseContainer{Container: 1}}},
		{Id: 2, What: &dnpb.Order_DeleteBlocks{DeleteBlocks: &dnpb.DeleteBlocks{Blocks: []*commonpb.BlockID{req.Block}}}},
	} {
		om.answering(func(*dnpb.Heartbeat) (*dnpb.HeartbeatResponse, error) {
			return &dnpb.HeartbeatResponse{ClusterId: "CID-1", Leader: true, Orders: []*dnpb.Order{order}}, nil
		})
		om.until(t, "the order done", func(hb *dnpb.Heartbeat) bool { return slices.Contains(hb.DoneOrders, order.Id) })
	}
	for _, dir := range cfg.Dirs {
		if logs, _ := filepath.Glob(dir + "/containers/*.log"); len(logs) > 0 {
			t.Fatalf("got the logs %v, want none", logs)
		}
	}

	descriptors, err := filepath.Glob("/proc/self/fd/*")
	must(t, err)
	for _, descriptor := range descriptors {
		target, _ := os.Readlink(descriptor) // it may be closed by now
		for _, dir := range cfg.Dirs {
			if held, _ := filepath.Match(dir+"/containers/* (deleted)", target); held {
				t.Errorf("%s is still open", target)
			}
		}
	}
}

func TestDatanodeStartsWithoutItsSocket(t *testing.T) {
	cfg := config(t)
	cfg.SocketPath = filepath.Join(t.TempDir(), "missing", "dn")
	put(t, start(t, cfg, newOM()), &commonpb.BlockID{Container: 1, Local: 1}, []byte("hello"))
}
