package blocks

import (
	"slices"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// The datanode fails every order with a block of one container. Two blocks of another container are deleted too.
func TestUnwritableLogStopsNoOtherDeletion(t *testing.T) {
	const unwritable = 99
	shard := ompb.Scheme{Data: 2, Parity: 2}.Shard(1)
	for name, c := range map[string]struct {
		backlog    int
		shard      dnpb.Shard
		reportedIn int // the first step in which om knows of the damage
		wantLeft   int
	}{
		"the backlog has space":           {backlog: 10, wantLeft: 1},
		"the replica fills the backlog":   {backlog: 1},
		"the shard fills the backlog":     {backlog: 1, shard: shard},
		"a mixed order fills the backlog": {backlog: 3, reportedIn: 2},
	} {
		t.Run(name, func(t *testing.T) {
			g, node, blocks := freed(t)
			g.cfg.DeleteBacklog = c.backlog
			row := &ompb.DeletedBlock{Id: &commonpb.BlockID{Container: unwritable, Local: 1}}
			g.beginDeletions([]*pendingDelete{{row: row, awaitedNodes: map[string]bool{"dn1": true}}})
			deleted := 0
			for step := range 6 {
				hb := &dnpb.Heartbeat{Node: &commonpb.Node{Id: "dn1"}, FullReport: true}
				reports := []*dnpb.ContainerReport{
					{Id: unwritable, Shard: uint32(c.shard), State: dnpb.ContainerState_UNHEALTHY}}
				if c.shard != 0 {
					hb.Shards = reports
				} else if step >= c.reportedIn {
					hb.Containers = reports
				}
				g.view.Heartbeat(hb)
				now := time.Now().Add(time.Duration(2+step) * time.Hour)
				if err := g.step(t.Context(), now, node.View); err != nil {
					t.Fatal(err)
				}
				for _, o := range g.orders.Pending("dn1", now, 8) {
					if ordered := o.GetDeleteBlocks().Blocks; !slices.Contains(ordered, row.Id) {
						deleted += len(ordered)
						g.orders.Done("dn1", []uint64{o.Id})
					}
				}
			}
			if deleted != len(blocks) {
				t.Errorf("%d blocks are deleted, want %d", deleted, len(blocks))
			}
			if g.backlog != c.wantLeft {
				t.Errorf("%d rows are left, want %d", g.backlog, c.wantLeft)
			}
			if got := g.orders.Count(); got != c.wantLeft {
				t.Errorf("%d orders are left, want %d", got, c.wantLeft)
			}
		})
	}
}
