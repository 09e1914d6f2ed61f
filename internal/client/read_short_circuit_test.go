package client

import (
	"bytes"
	"context"
	"io"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// nearNode is the only datanode of a world, and has a short circuit.
type nearNode struct {
	Blocks
	serve                   func(payload []byte) (io.Reader, error)
	opened, closed, network atomic.Int32
}

func (n *nearNode) Node(*commonpb.Node) Blocks { return n }

func (n *nearNode) Read(ctx context.Context, req *dnpb.ReadRequest, buf []byte) (*dnpb.ReadResponse, []byte, error) {
	n.network.Add(1)
	return n.Blocks.Read(ctx, req, buf)
}

func (n *nearNode) OpenShortCircuit(ctx context.Context, req *dnpb.ReadRequest,
	_ time.Duration) (*dnpb.ReadResponse, io.ReadCloser, error) {
	resp, payload, err := n.Blocks.Read(ctx, req, nil)
	if err != nil {
		return nil, nil, err
	}
	stream, err := n.serve(bytes.Clone(payload))
	if err != nil {
		return nil, nil, err
	}
	n.opened.Add(1)
	return resp, struct {
		io.Reader
		io.Closer
	}{stream, n}, nil
}

// Close counts the end of a stream.
func (n *nearNode) Close() error {
	n.closed.Add(1)
	return nil
}

func (n *nearNode) wantCounts(t *testing.T, streams, network int32) {
	t.Helper()
	got := [...]int32{n.opened.Swap(0), n.closed.Swap(0), n.network.Swap(0)}
	if want := [...]int32{streams, streams, network}; got != want {
		t.Errorf("streams opened, streams closed and reads over the network: got %v, want %v", got, want)
	}
}

func intactStream(payload []byte) (io.Reader, error) { return bytes.NewReader(payload), nil }

// nearDatanode runs f with a client that has stored data as "k", in blocks of 8 MiB.
func nearDatanode(t *testing.T, data []byte, f func(*testing.T, *Client, *nearNode)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(1, 1, 1)
		w.blockSize = 8 << 20
		w.unit = checksumUnit
		node := &nearNode{Blocks: w.nodes[0], serve: intactStream}
		c := New(w, node, DefaultConfig())
		defer c.Close()
		mustPut(t, c, "k", data)
		f(t, c, node)
		synctest.Wait()
		if len(w.reports) > 0 {
			t.Errorf("reports of bad replicas: got %v, want none", w.reports)
		}
	})
}

// Whatever goes wrong in a short circuit, the reader gets the right bytes, and no replica is blamed.
func TestShortCircuitFallsBack(t *testing.T) {
	data := testBytes(4<<20-12345, 3)
	for _, row := range []struct {
		name             string
		serve            func([]byte) (io.Reader, error)
		streams, network int32
	}{
		{"intact", intactStream, 1, 0},
		{"no socket", func([]byte) (io.Reader, error) { return nil, os.ErrNotExist }, 0, 4},
		{"no answer", func([]byte) (io.Reader, error) { return nil, os.ErrDeadlineExceeded }, 0, 4},
		{"early end", func(p []byte) (io.Reader, error) { return intactStream(p[:2<<20+5]) }, 1, 2},
		{"shifted", func(p []byte) (io.Reader, error) { return intactStream(p[checksumUnit:]) }, 1, 4},
		{"wrong byte", func(p []byte) (io.Reader, error) {
			p[1<<20] ^= 1
			return intactStream(p)
		}, 1, 3},
	} {
		t.Run(row.name, func(t *testing.T) {
			nearDatanode(t, data, func(t *testing.T, c *Client, node *nearNode) {
				node.serve = row.serve
				mustHave(t, c, "k", data)
				node.wantCounts(t, row.streams, row.network)
			})
		})
	}
}

func TestShortCircuitRanges(t *testing.T) {
	data := testBytes(11<<20+12345, 3)
	nearDatanode(t, data, func(t *testing.T, c *Client, node *nearNode) {
		for _, row := range []struct {
			off, n           int64
			streams, network int32
		}{
			{0, int64(len(data)), 2, 0},
			{777_777, 2 << 20, 1, 0},
			{6<<20 + 77, 4 << 20, 2, 0},
			{77, 100_000, 0, 1},
		} {
			got, err := get(c, "k", row.off, row.n)
			if err != nil || !bytes.Equal(got, data[row.off:][:row.n]) {
				t.Errorf("%+v: got %d other bytes and the error %v", row, len(got), err)
			}
			node.wantCounts(t, row.streams, row.network)
		}
	})
}

func TestPausedDownloadHoldsNoShortCircuit(t *testing.T) {
	data := testBytes(8<<20, 3)
	nearDatanode(t, data, func(t *testing.T, c *Client, node *nearNode) {
		o, err := c.GetObject(t.Context(), keyNamed("k"), "")
		if err != nil {
			t.Fatal(err)
		}
		r := c.ReadObject(t.Context(), o, 0, -1)
		defer r.Close()
		if err := r.Ready(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * pauseAfter)
		node.wantCounts(t, 1, 0)

		if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, data) {
			t.Errorf("after the pause: got %d other bytes and the error %v", len(got), err)
		}
		node.wantCounts(t, 1, 0)
	})
}
