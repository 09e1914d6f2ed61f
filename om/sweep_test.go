package om

import (
	"fmt"
	"testing"
	"time"
)

// TestDeadDatanodeHoldsUpNoDeletions: each of three datanodes has a replica of everything. While
// one is dead, the others must still delete freed blocks, however many there are.
func TestDeadDatanodeHoldsUpNoDeletions(t *testing.T) {
	cfg, clk := testConfig(t, t.TempDir())
	cfg.Blocks.DeleteGrace, cfg.Blocks.DeleteBacklog = time.Hour, 3
	cfg.TaskInterval = time.Hour // only this test deletes blocks
	s := openServer(t, cfg)
	defer closeServer(t, s)
	nodes := startNodes(t, s, 3)
	ref := makeBucket(t, s)
	const blocks = 7
	for i, l := range leaseBlocks(t, s, blocks, "THREE") {
		key := fmt.Sprint("gone", i)
		commit(t, s, ref, key, l, 10)
		deleteKey(t, s, ref, key)
	}
	ten, err := s.leader(testContext(t))
	if err != nil {
		t.Fatal(err)
	}
	later := time.Now().Add(2 * time.Hour)
	sweep := func(what string, f func() bool) {
		t.Helper()
		until(t, nodes[:2], what, func() bool {
			if err := ten.blocks.DeleteFreed(testContext(t), later, 0); err != nil {
				t.Fatal(err)
			}
			return f()
		})
	}
	ordered := func() (n int) {
		for _, o := range nodes[0].taken {
			n += len(o.GetDeleteBlocks().GetBlocks())
		}
		return n
	}
	sweep("the first are deleted where they can be", func() bool { return ordered() == cfg.Blocks.DeleteBacklog })
	if n := deletedRows(t, s); n != blocks {
		t.Fatalf("%d of %d rows are left while a datanode may come back", n, blocks)
	}
	clk.advance(cfg.Placement.DeadAfter + time.Second)
	sweep("all are deleted where they can be", func() bool { return ordered() == blocks })
	if n := deletedRows(t, s); n > cfg.Blocks.DeleteBacklog {
		t.Errorf("%d rows still wait for the dead one, at most %d may", n, cfg.Blocks.DeleteBacklog)
	}
	if n := ten.orders.Pending(nodes[2].beat.Node.Id, clk.now(), 100); len(n) > 1 {
		t.Errorf("%d orders are kept for the dead one", len(n))
	}
}
