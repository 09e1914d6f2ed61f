package om

import (
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// restoringOM returns an om that knows the backup as a datanode. Its tasks have no tick, so only events start them.
func restoringOM(t *testing.T) *benchOM {
	o := newBenchOM(t, time.Hour, func(c *Config) { c.TaskInterval = time.Hour })
	newNode(t, o.Server, ompb.BackupNode).heartbeat()
	return o
}

func (o *benchOM) fillDisks() {
	o.ask(ompb.New(&ompb.SetNodeState{Node: ompb.BackupNode, OpState: string(ompb.Decommissioning)}))
}

func TestRestoreBeginsWithoutATick(t *testing.T) {
	o := restoringOM(t)
	o.fillDisks()
	now := time.Now()
	testenv.Eventually(t, "the requested round of the repair", func() bool { return !o.currentTerm().repair.Due(now, now) })
}

func TestRestoreProbesDatanodesWithNewOrders(t *testing.T) {
	o := restoringOM(t)
	leader := o.currentTerm()
	probes := newNode(t, o.Server, "disk").answerProbes()
	// A container that only the backup has keeps the restore going.
	onlyInBackup := &ompb.CreateContainer{Replication: "ONE", Nodes: []string{ompb.BackupNode}}
	if _, err := o.node.Change(t.Context(), ompb.New(onlyInBackup)); err != nil {
		t.Fatal(err)
	}
	o.fillDisks()
	if err := leader.orders.Give(t.Context(), "disk", &dnpb.Order{}, func() {}); err != nil {
		t.Fatal(err)
	}

	before := probes.Load()
	if err := o.deliverRestoreOrders(t.Context(), leader); err != nil {
		t.Fatal(err)
	}
	if probes.Load() == before {
		t.Error("the datanode was not probed")
	}
}
