package client

import (
	"context"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// sleepingDisk delays the writes to the second datanode until a certain time.
type sleepingDisk struct {
	Nodes
	until time.Time
}

type sleepingNode struct {
	Blocks
	until time.Time
}

func (d sleepingDisk) Node(n *commonpb.Node) Blocks {
	if n.Id == "node1" {
		return sleepingNode{d.Nodes.Node(n), d.until}
	}
	return d.Nodes.Node(n)
}

func (n sleepingNode) Write(ctx context.Context, req *dnpb.WriteRequest, data []byte) error {
	if !ticks.Sleep(ctx, time.Until(n.until)) {
		return ozerr.Ended(ctx, "spinning up")
	}
	return n.Blocks.Write(ctx, req, data)
}

func TestWritesWaitForDisksToSpinUp(t *testing.T) {
	for name, tc := range map[string]struct {
		idle, silent time.Duration
		reported     bool
	}{
		"a disk spins up":    {time.Hour, 15 * time.Second, false},
		"an idle disk hangs": {time.Hour, time.Hour, true},
		"a busy disk hangs":  {time.Second, 15 * time.Second, true},
	} {
		w := newWorld(3, 3, 2)
		inWorld(t, w, func(t *testing.T, c *Client) {
			c.cfg.SpinUp = 20 * time.Second
			time.Sleep(tc.idle)
			began := time.Now()
			c.nodes = sleepingDisk{w, began.Add(tc.silent)}
			mustPut(t, c, "k", testBytes(60, 1))
			if took := time.Since(began); took > 21*time.Second {
				t.Errorf("%s: the write took %v", name, took)
			}
			time.Sleep(time.Second) // reports are sent in the background
			if reasons := w.reasons(); (reasons != "") != tc.reported {
				t.Errorf("%s: reported %q", name, reasons)
			}
		})
	}
}
