package raftnode

import "testing"

func TestSnapshotIsNeededAgainAfterAnInterruptedRestore(t *testing.T) {
	n := openOne(t, oneConfig(t, t.TempDir()))
	defer closeNode(t, n)
	mustPropose(t, n, createVolume("volume"))
	index, term := n.fsm.applied.get(), n.raft.CurrentTerm()
	if n.snaps.needed(index, term) {
		t.Error("a snapshot is needed although the log has its entry")
	}
	empty, err := openLogStore(t.TempDir(), 1<<20, func(error) {})
	if err != nil {
		t.Fatal(err)
	}
	defer empty.close()
	interrupted := &snapshots{fsm: n.fsm, logs: empty}
	if !interrupted.needed(index, term) {
		t.Error("a snapshot is refused although only the table has its entry")
	}
	if empty.covered.Store(index); interrupted.needed(index, term) {
		t.Error("a snapshot is needed although it is the checkpoint")
	}
}
