package om

import (
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// The tasks have no tick during this test, so only events can move the restore on.
func TestRestoreDeliversOrdersWithoutATick(t *testing.T) {
	o := newBenchOM(t, time.Hour, func(c *Config) { c.TaskInterval = time.Hour })
	probes := newNode(t, o.Server, "disk").answerProbes()

	// The backup has the only replica of a container, so it stays in the state Decommissioning.
	backup := newNode(t, o.Server, ompb.BackupNode)
	backup.heartbeat()
	leader := o.currentTerm()
	if _, err := o.node.Change(t.Context(), ompb.New(&ompb.CreateContainer{Replication: "ONE", Nodes: []string{ompb.BackupNode}})); err != nil {
		t.Fatal(err)
	}
	if err := leader.orders.Give(t.Context(), "disk", &dnpb.Order{}, func() {}); err != nil {
		t.Fatal(err)
	}
	if err := o.deliverRestoreOrders(t.Context(), leader); err != nil || probes.Load() > 0 {
		t.Fatalf("before the restore copies: got %d probes and the error %v, want neither", probes.Load(), err)
	}

	o.ask(ompb.New(&ompb.SetNodeState{Node: ompb.BackupNode, OpState: string(ompb.Decommissioning)}))
	testenv.Eventually(t, "the datanode with an order is probed", func() bool { return probes.Load() > 0 })
}
