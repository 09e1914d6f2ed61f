package state

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TestResumeFromCopy: new ids are higher than all that may have been used, containers that may have
// unknown blocks are preserved, and a second recovery must be later than the first.
func TestResumeFromCopy(t *testing.T) {
	m := testMachine(t)
	create := &ompb.Request{Op: &ompb.Request_CreateContainer{CreateContainer: &ompb.CreateContainer{Replication: "ONE", Nodes: []string{"n1"}}}}
	fenced, open := m.must(create).GetContainer().Id, m.must(create).GetContainer().Id
	m.must(&ompb.Request{Op: &ompb.Request_SetContainerState{SetContainerState: &ompb.SetContainerState{
		Container: fenced, State: dnpb.ContainerState_CLOSED}}})
	m.must(&ompb.Request{Op: &ompb.Request_FenceContainers{FenceContainers: &ompb.FenceContainers{Containers: []uint64{fenced}}}})

	resume := func(id uint64) *ompb.Request {
		return &ompb.Request{Op: &ompb.Request_ResumeFromCopy{ResumeFromCopy: &ompb.ResumeFromCopy{Id: id}}}
	}
	const first = 1e15
	m.must(resume(first))
	m.wants(resume(first), ozerr.InvalidRequest)
	tx, end := m.view()
	if Recovery(tx) != first {
		t.Errorf("recovery %d", Recovery(tx))
	}
	if c := Container(tx, fenced); c.Preserved {
		t.Error("the fenced container: preserved: got true, want false")
	} else if c.State != dnpb.ContainerState_CLOSED {
		t.Errorf("the fenced container: state: got %v, want %v", c.State, dnpb.ContainerState_CLOSED)
	}
	if c := Container(tx, open); !c.Preserved {
		t.Error("the open container: preserved: got false, want true")
	} else if c.State != dnpb.ContainerState_CLOSING {
		t.Errorf("the open container: state: got %v, want %v", c.State, dnpb.ContainerState_CLOSING)
	}
	end()
	if id := m.must(create).GetContainer().Id; id != first {
		t.Errorf("container %d was created", id)
	}
	for _, kind := range []string{"block", "order"} {
		ids := m.must(&ompb.Request{Op: &ompb.Request_ReserveIds{ReserveIds: &ompb.ReserveIDs{Kind: kind, Count: 5}}}).GetIds()
		if ids.First != first {
			t.Errorf("%s ids from %d", kind, ids.First)
		}
	}

	// The state is restored from a copy, by a clock that is behind. Since the copy was made, a
	// million containers were created.
	m.must(resume(first + 1))
	if id := m.must(create).GetContainer().Id; id < first+1_000_000 {
		t.Errorf("container %d may exist already", id)
	}
}
