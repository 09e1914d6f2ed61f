package dnclient

import (
	"bytes"
	"context"
	"errors"
	"net"
	"strconv"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"go.uber.org/goleak"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// startNode starts a datanode that stores one chunk per block.
func startNode(t *testing.T) (addr string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := rpc.NewServer(zerolog.Nop())
	s.Grace = 0
	stored := make(chan []byte, 1)
	s.Bulk("dn.Write", func(ctx context.Context, r *dnpb.WriteRequest, in []byte) (*dnpb.WriteResponse, rpc.Payload, error) {
		if r.Block.GetLocal() == 0 { // hangs
			<-ctx.Done()
			return nil, rpc.Payload{}, ctx.Err()
		}
		if r.Block.GetLocal() == 99 {
			return nil, rpc.Payload{}, ozerr.New(ozerr.ContainerClosed, "closed")
		}
		stored <- bytes.Clone(in)
		return &dnpb.WriteResponse{}, rpc.Payload{}, nil
	})
	s.Bulk("dn.Read", func(_ context.Context, r *dnpb.ReadRequest, _ []byte) (*dnpb.ReadResponse, rpc.Payload, error) {
		b := <-stored
		return &dnpb.ReadResponse{BlockLength: uint64(len(b))}, rpc.Payload{Bytes: b}, nil
	})
	s.Unary("dn.ListBlocks", func(_ context.Context, r *dnpb.ListBlocksRequest) (*dnpb.ListBlocksResponse, error) {
		return &dnpb.ListBlocksResponse{Blocks: []*dnpb.StoredBlock{{Local: r.AfterLocal + 1}}}, nil
	})
	served := make(chan struct{})
	go func() {
		defer close(served)
		_ = s.Serve(l)
	}()
	t.Cleanup(func() {
		_ = s.Close()
		<-served
	})
	return l.Addr().String()
}

func TestCalls(t *testing.T) {
	addr := startNode(t)
	p := NewPool(Options{})
	defer p.Close()
	n := p.Node(&commonpb.Node{Address: addr})
	if got := p.At(addr); got != n {
		t.Fatalf("two connection sets to one address: got %p, want %p", got, n)
	}
	for _, size := range []int{10, 1 << 20} {
		data := bytes.Repeat([]byte{5}, size)
		if err := n.Write(context.Background(), &dnpb.WriteRequest{Block: &commonpb.BlockID{Local: 1}}, data); err != nil {
			t.Fatal(err)
		}
		buf := make([]byte, size)
		resp, got, err := n.Read(context.Background(), &dnpb.ReadRequest{}, buf)
		switch {
		case err != nil:
			t.Fatalf("Read: %v", err)
		case !bytes.Equal(got, data):
			t.Fatalf("the %d bytes read differ from the %d written", len(got), len(data))
		case resp.BlockLength != uint64(size):
			t.Fatalf("block length: got %v, want %v", resp.BlockLength, uint64(size))
		case &got[0] != &buf[0]:
			t.Fatal("the payload is not in the caller's buffer")
		}
	}
	list, err := p.At(addr).ListBlocks(context.Background(), &dnpb.ListBlocksRequest{AfterLocal: 4})
	if err != nil {
		t.Fatalf("ListBlocks: got %v, want no error", err)
	}
	if list.Blocks[0].Local != 5 {
		t.Fatalf("the first block: got %v, want 5", list.Blocks[0].Local)
	}
	err = n.Write(context.Background(), &dnpb.WriteRequest{Block: &commonpb.BlockID{Local: 99}}, nil)
	if !errors.Is(err, ozerr.ContainerClosed) {
		t.Fatal(err)
	}
}

func TestCallsHaveADeadline(t *testing.T) {
	p := NewPool(Options{Timeout: 50 * time.Millisecond})
	defer p.Close()
	err := p.At(startNode(t)).Write(context.Background(), &dnpb.WriteRequest{}, nil) // hangs
	if !errors.Is(err, ozerr.Timeout) {
		t.Fatalf("a call without deadline ended with %v", err)
	}
}

func TestNodeDown(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	_ = l.Close()
	p := NewPool(Options{})
	defer p.Close()
	n := p.At(l.Addr().String())
	if err := n.Write(t.Context(), &dnpb.WriteRequest{}, nil); !errors.Is(err, ozerr.Unavailable) {
		t.Fatal(err)
	}
	if _, _, err := n.Read(t.Context(), &dnpb.ReadRequest{}, nil); !errors.Is(err, ozerr.Unavailable) {
		t.Fatal(err)
	}
}

// The pool removes datanodes that are not used for a long time.
func TestPoolForgetsIdleNodes(t *testing.T) {
	p := NewPool(Options{})
	defer p.Close()
	now := time.Now()
	p.now = func() time.Time { return now }
	for i := range 10 {
		p.Node(&commonpb.Node{Id: "a", Address: net.JoinHostPort("127.0.0.1", strconv.Itoa(1+i))})
		now = now.Add(idleAfter/2 + time.Second)
	}
	if len(p.nodes) > 2 {
		t.Errorf("%d nodes are kept", len(p.nodes))
	}
}
