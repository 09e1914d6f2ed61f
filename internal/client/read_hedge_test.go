package client

import (
	"bytes"
	"context"
	"sync"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// narrowLinks gives each datanode a link that carries one payload at a time.
type narrowLinks struct {
	Nodes
	rate int      // bytes per second
	busy sync.Map // by node id: a channel that is full while the link is in use
}

type narrowLink struct {
	Blocks
	busy chan struct{}
	rate int
}

func (l *narrowLinks) Node(n *commonpb.Node) Blocks {
	busy, _ := l.busy.LoadOrStore(n.Id, make(chan struct{}, 1))
	return narrowLink{l.Nodes.Node(n), busy.(chan struct{}), l.rate}
}

func (l narrowLink) transfer(n uint64) {
	l.busy <- struct{}{}
	time.Sleep(time.Duration(n) * time.Second / time.Duration(l.rate))
	<-l.busy
}

func (l narrowLink) Read(ctx context.Context, req *dnpb.ReadRequest, buf []byte) (*dnpb.ReadResponse, []byte, error) {
	l.transfer(req.Length)
	return l.Blocks.Read(ctx, req, buf)
}

func readConcurrently(t *testing.T, c *Client, readers int, want []byte) {
	var wg sync.WaitGroup
	for range readers {
		wg.Go(func() {
			if got, err := get(c, "k", 0, -1); err != nil {
				t.Errorf("get: got %v, want no error", err)
			} else if !bytes.Equal(got, want) {
				t.Errorf("get: got %d bytes that differ from the %d wanted", len(got), len(want))
			}
		})
	}
	wg.Wait()
}

func TestHedgedReadsDoNotOverloadCongestedLinks(t *testing.T) {
	testenv.Long(t)
	const readers = 24
	data := testBytes(8*mib, 1)
	for _, nodes := range []int{3, 6} { // replicas and stripes
		inStripeWorld(t, nodes, nil, func(t *testing.T, w *stripeWorld, writer *Client) {
			mustPut(t, writer, "k", data)
			measure := func(cfg Config) time.Duration {
				c := New(w, &narrowLinks{Nodes: w, rate: 3 * mib}, cfg)
				defer c.Close()
				defer time.Sleep(time.Hour) // the links deliver the abandoned responses
				began := time.Now()
				readConcurrently(t, c, readers, data)
				return time.Since(began)
			}
			never := DefaultConfig()
			never.HedgeAfter = time.Hour
			with, without := measure(DefaultConfig()), measure(never)
			t.Logf("%d datanodes: %v with hedging, %v without", nodes, with, without)
			if with > without*5/4 {
				t.Errorf("with hedging it took %v, want at most a quarter more than the %v without", with, without)
			}
		})
	}
}

func TestManyReadsLeaveHangingDatanodesQuickly(t *testing.T) {
	data := testBytes(100_000, 1)
	for _, nodes := range []int{3, 6} {
		inStripeWorld(t, nodes, nil, func(t *testing.T, w *stripeWorld, c *Client) {
			mustPut(t, c, "k", data)
			w.fail(map[int]fault{0: hang, 1: hang})
			began := time.Now()
			readConcurrently(t, c, 100, data)
			if time.Since(began) > 5*c.cfg.HedgeAfter {
				t.Errorf("with %d datanodes, the reads took %v", nodes, time.Since(began))
			}
		})
	}
}
