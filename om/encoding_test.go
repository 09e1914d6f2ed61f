package om

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func nodeNamed(all []*fakeNode, id string) *fakeNode {
	return all[slices.IndexFunc(all, func(n *fakeNode) bool { return n.beat.Node.Id == id })]
}

type bodySize int

const (
	smallBody bodySize = iota
	largeBody
)

// stripeLease asks for a block of a large or a small object with the scheme auto.
func stripeLease(t *testing.T, s *Server, body bodySize, exclude ...string) (*ompb.BlockLease, error) {
	resp, err := s.Submit(testContext(t), ompb.New(&ompb.AllocateBlocks{Replication: "THREE", Scheme: "auto", Small: body == smallBody,
		ExcludeNodes: exclude}))
	if err != nil {
		return nil, err
	}
	return resp.GetLeases().GetLeases()[0], nil
}

// TestStripesNarrow: missing and full datanodes cost data shards, never parity.
func TestStripesNarrow(t *testing.T) {
	testenv.Long(t)
	const large, small = largeBody, smallBody
	cfg, _ := testConfig(t, t.TempDir())
	s := openServer(t, cfg)
	t.Cleanup(func() { closeServer(t, s) })
	all := startNodes(t, s, 6)
	want := func(scheme string, nodes, least int, body bodySize, exclude ...string) {
		t.Helper()
		l, err := stripeLease(t, s, body, exclude...)
		if err != nil {
			t.Fatalf("got %v, want a lease for %s", err, scheme)
		}
		if got := ompb.SchemeOf(l.Encoding).String(); !strings.Contains(got, scheme) {
			t.Fatalf("got the scheme %s, want %s", got, scheme)
		}
		if len(l.Replicas) != nodes {
			t.Fatalf("got %d datanodes, want %d", len(l.Replicas), nodes)
		}
		if int(l.MinReplicas) != least {
			t.Fatalf("the lease needs %d acknowledgements, want %d", l.MinReplicas, least)
		}
	}
	fill := func(nodes ...*fakeNode) {
		for _, n := range nodes {
			n.beat = proto.CloneOf(n.beat)
			n.beat.Remaining = 0
			n.heartbeat()
		}
	}
	refused := func() {
		t.Helper()
		for _, body := range []bodySize{large, small} {
			if l, err := stripeLease(t, s, body); !errors.Is(err, ozerr.DiskFull) {
				t.Fatalf("%v, %v; want that the disks are full", l, err)
			}
		}
	}
	want("4-2", 6, 5, large)
	want("none", 3, 2, small)
	want("3-2", 5, 4, large, "dn1")
	want("none", 2, 2, large, "dn1", "dn2", "dn3", "dn4") // failed disks alone are a reason for two copies
	fill(all[:2]...)
	want("2-2", 4, 3, large)
	fill(all[2])
	want("none", 3, 2, large)
	fill(all[3])
	refused()

	all = startNodes(t, s, 9)
	want("6-3", 9, 7, large)
	want("1-3", 4, 2, small)
	fill(all[:5]...)
	want("1-3", 4, 2, large)
	fill(all[5])
	refused()
}

func TestOpenContainersUseAllDisks(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	s := openServer(t, cfg)
	t.Cleanup(func() { closeServer(t, s) })
	startNodes(t, s, 24)
	used := map[string]bool{}
	op := &ompb.AllocateBlocks{Count: 200, Scheme: "rs-4-2-1024k"}
	for _, l := range submit(t, s, ompb.New(op)).GetLeases().GetLeases() {
		for _, n := range l.Replicas {
			used[n.Id] = true
		}
	}
	if len(used) != 24 {
		t.Errorf("%d of 24 datanodes get blocks", len(used))
	}
}

// encodedServer returns a server with four datanodes, and a closed container with the keys a, b and c that is
// encoded as 2+2.
func encodedServer(t *testing.T) (*Server, []*fakeNode, *clock, *ompb.ContainerInfo) {
	cfg, clk := testConfig(t, t.TempDir())
	cfg.Repair.Interval, cfg.Repair.Settle, cfg.Repair.Scheme = 5*time.Millisecond, 0, "auto"
	s := openServer(t, cfg)
	t.Cleanup(func() { closeServer(t, s) })
	all, ref := startNodes(t, s, 4), makeBucket(t, s)
	submit(t, s, setScheme(ref, "", "auto"))
	op := &ompb.AllocateBlocks{Count: 100, Replication: "THREE"}
	blocks := submit(t, s, ompb.New(op)).GetLeases().GetLeases()
	id := blocks[0].Id.Container
	blocks = slices.DeleteFunc(blocks, func(l *ompb.BlockLease) bool { return l.Id.Container != id })[:3]
	for i, n := range blocks[0].Replicas {
		node := nodeNamed(all, n.Id)
		node.beat = proto.CloneOf(node.beat)
		node.beat.Shards = []*dnpb.ContainerReport{
			{Id: id, Shard: uint32(dnpb.NewShard(2, 2, i)), State: dnpb.ContainerState_CLOSED, UsedBytes: 15, Blocks: 3}}
		node.heartbeat()
	}
	for i, l := range blocks {
		commit(t, s, ref, "abc"[i:i+1], l, 10)
	}
	if err := s.currentTerm().blocks.CloseContainer(testContext(t), id); err != nil {
		t.Fatal(err)
	}
	until(t, all, "it is closed", func() bool {
		status, err := s.Status(testContext(t))
		return err == nil && status.Encoding.GetEncoded().GetDiskBytes() == 60 &&
			containerInfo(t, s, id).State == dnpb.ContainerState_CLOSED
	})
	return s, all, clk, containerInfo(t, s, id)
}

func TestAnEncodedContainer(t *testing.T) {
	s, all, _, c := encodedServer(t)
	ref := &ompb.BucketRef{Volume: "s3u", Bucket: "bucket"}
	key := submit(t, s, &ompb.Request{Op: &ompb.Request_GetKey{GetKey: &ompb.GetKey{Ref: ref, Key: "a"}}}).GetKey()
	info := submit(t, s, &ompb.Request{Op: &ompb.Request_GetContainer{GetContainer: &ompb.GetContainer{Container: c.Id}}}).GetContainer()
	where := key.Locations[c.Id]
	if len(where.Nodes) != 4 {
		t.Fatalf("the container is on %v, want 4 datanodes", where.Nodes)
	}
	if got := where.Encoding.GetData(); got != 2 {
		t.Fatalf("got %d data shards, want 2", got)
	}
	if info.WantedScheme != "rs-2-2-1024k" {
		t.Fatalf("WantedScheme is %q, want rs-2-2-1024k", info.WantedScheme)
	}
	if info.UsedBytes != 30 {
		t.Fatalf("got %d used bytes, want 30", info.UsedBytes)
	}
	for i, n := range where.Nodes {
		if shard := nodeNamed(all, n.Id).beat.Shards[0].Shard & 0xff; shard != uint32(i) {
			t.Errorf("%s has shard %d, want %d, for which it is named", n.Id, shard, i)
		} else if info.Replicas[i].GetShard() != shard {
			t.Errorf("%s is described as %v, want shard %d", n.Id, info.Replicas[i], shard)
		}
	}
	submit(t, s, &ompb.Request{User: "u", Op: &ompb.Request_DeleteKeys{DeleteKeys: &ompb.DeleteKeys{Ref: ref, Keys: []*ompb.KeyToDelete{{Key: "a"}}}}})
	until(t, all, "each member deletes the block", func() bool {
		return !slices.ContainsFunc(all, func(n *fakeNode) bool {
			return !slices.ContainsFunc(n.taken, func(o *dnpb.Order) bool { return o.GetDeleteBlocks() != nil })
		})
	})
}

func TestObjectsInLostShardsAreNamed(t *testing.T) {
	s, all, clk, c := encodedServer(t)
	has := func(title string, items ...string) func() bool {
		return func() bool {
			status, err := s.Status(testContext(t))
			return err == nil && slices.ContainsFunc(status.Problems, func(p *ompb.Problem) bool {
				return strings.Contains(p.Title, title) && slices.Equal(p.Items, items)
			})
		}
	}
	first, third := nodeNamed(all, c.Nodes[0]), nodeNamed(all, c.Nodes[2])
	clk.advance(fleet.DefaultConfig().DeadAfter)
	until(t, []*fakeNode{first, third}, "the shards wait for disks", has("1 container without a spare disk"))
	clk.advance(fleet.DefaultConfig().DeadAfter)
	until(t, []*fakeNode{first}, "all are missing", has("3 objects cannot be read", "/s3v/bucket/a", "/s3v/bucket/b", "/s3v/bucket/c"))
}

// answerProbes gives the datanode a data port at which it answers probes, and counts them.
func (n *fakeNode) answerProbes() *atomic.Int64 {
	var probes atomic.Int64
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		n.t.Fatal(err)
	}
	server := rpc.NewServer(zerolog.Nop())
	server.Key = n.s.adminKey
	server.Unary("dn.Probe", func(context.Context, *dnpb.ProbeRequest) (*dnpb.ProbeResponse, error) {
		probes.Add(1)
		return &dnpb.ProbeResponse{}, nil
	})
	go func() { _ = server.Serve(listener) }()
	n.t.Cleanup(func() { _ = server.Close() })
	n.beat = proto.CloneOf(n.beat)
	n.beat.Node.Address = listener.Addr().String()
	n.heartbeat()
	return &probes
}

func TestDatanodesThatDoNotAnswerTakeNoObjects(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	s := openServer(t, cfg)
	t.Cleanup(func() { closeServer(t, s) })
	startNodes(t, s, 3)[0].answerProbes()
	problems := fmt.Sprint(submit(t, s, ompb.New(&ompb.GetStatus{})).GetStatus().GetProblems())
	if !strings.Contains(problems, "safe-mode") {
		t.Errorf("the problems: got %q, want %q in it", problems, "safe-mode")
	}
	if !strings.Contains(problems, "2 datanodes not answering") {
		t.Errorf("the problems: got %q, want %q in it", problems, "2 datanodes not answering")
	}
}

// A datanode whose disks have all failed still sends heartbeats. It counts as failed, not as full.
func TestFailedDisksAreNotFull(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	s := openServer(t, cfg)
	t.Cleanup(func() { closeServer(t, s) })
	fail := func(n *fakeNode) {
		n.beat = proto.CloneOf(n.beat)
		n.beat.Capacity, n.beat.Remaining, n.beat.Disks = 0, 0, []*dnpb.Disk{{Path: "/d", Failed: true}}
		n.heartbeat()
	}
	all := startNodes(t, s, 3)
	for _, n := range all {
		n.answerProbes()
	}
	fail(all[0])
	if l, err := stripeLease(t, s, smallBody); err != nil {
		t.Errorf("a lease with two of three disks: got %v, want no error", err)
	} else if len(l.Replicas) != 2 {
		t.Errorf("with two of three disks: got the replicas %v, want two", l.Replicas)
	}
	problems := fmt.Sprint(submit(t, s, ompb.New(&ompb.GetStatus{})).GetStatus().GetProblems())
	if want := "too few copies"; !strings.Contains(problems, want) {
		t.Errorf("got the problems %s, want one with %q", problems, want)
	}
	for _, unwanted := range []string{"cannot be stored", "store-full"} {
		if strings.Contains(problems, unwanted) {
			t.Errorf("got the problems %s, want none with %q", problems, unwanted)
		}
	}
}

// A container would stay open for a week, and only closed ones get more parity.
func TestContainersCloseWhenMoreParityIsWanted(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	s := openServer(t, cfg)
	t.Cleanup(func() { closeServer(t, s) })
	startNodes(t, s, 6)
	containers := func() (ids []uint64) {
		for _, body := range []bodySize{smallBody, largeBody} {
			l, err := stripeLease(t, s, body)
			if err != nil {
				t.Fatal(err)
			}
			ids = append(ids, l.Id.Container)
		}
		return ids
	}
	isOpen := func(id uint64) bool { return containerInfo(t, s, id).State == dnpb.ContainerState_OPEN }
	before := containers()
	all := startNodes(t, s, 9)
	after := containers()
	until(t, all, "the old containers close", func() bool { return !slices.ContainsFunc(before, isOpen) })
	if err := s.currentTerm().blocks.CloseDueContainers(testContext(t)); err != nil {
		t.Fatal(err)
	}
	if !isOpen(after[0]) {
		t.Errorf("the first new container, %v, has closed, want it open", after[0])
	}
	if !isOpen(after[1]) {
		t.Errorf("the second new container, %v, has closed, want it open", after[1])
	}
}
