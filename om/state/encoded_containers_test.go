package state

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TestShardsReplaceReplicas: a closed container is encoded, a shard moves, and the container gets replicas
// again. Each change names the nodes that it has seen.
func TestShardsReplaceReplicas(t *testing.T) {
	m := testMachine(t)
	m.must(commit("bkt", "a", nil, block(7, 10)))
	for i := range 4 {
		n := &commonpb.Node{Id: fmt.Sprintf("n%d", i+1), Address: fmt.Sprintf("h:%d", i+1)}
		m.must(&ompb.Request{Op: &ompb.Request_RegisterNode{RegisterNode: &ompb.RegisterNode{Node: n}}})
	}
	first := &commonpb.Encoding{Data: 2, Parity: 1}
	set := func(e *commonpb.Encoding, from []string, to ...string) *ompb.Request {
		return &ompb.Request{Op: &ompb.Request_SetContainerShards{SetContainerShards: &ompb.SetContainerShards{
			Container: 1, Encoding: e, Nodes: to, Replaces: from}}}
	}
	replicas, shards := []string{"n1"}, []string{"n3", "n1", "n2"}
	m.wants(set(first, replicas, shards...), ozerr.InvalidRequest) // not closed
	m.must(&ompb.Request{Op: &ompb.Request_SetContainerState{
		SetContainerState: &ompb.SetContainerState{Container: 1, State: dnpb.ContainerState_CLOSED}}})
	for _, wrong := range []*ompb.Request{
		set(first, replicas),
		set(nil, replicas),
		set(first, replicas, "n1", "n2"),
		set(first, replicas, "n1", "n2", "n2"),
		set(first, replicas, "n1", "n2", "ghost"),
		set(&commonpb.Encoding{Data: 3}, replicas, shards...),
	} {
		m.wants(wrong, ozerr.InvalidArgument)
	}
	m.wants(set(first, []string{"n2"}, shards...), ozerr.InvalidRequest)
	m.must(set(first, replicas, shards...))
	m.wants(set(first, replicas, shards...), ozerr.InvalidRequest)
	at := m.must(get("bkt", "a")).GetKey().Locations[1]
	mustHaveLen(t, "nodes for readers", at.Nodes, 3)
	wantEqual(t, "first node for readers", at.Nodes[0].Address, "h:3")
	if !proto.Equal(at.Encoding, first) {
		t.Errorf("encoding for readers: got %v, want %v", at.Encoding, first)
	}
	list := m.must(&ompb.Request{Op: &ompb.Request_ListContainerBlocks{
		ListContainerBlocks: &ompb.ListContainerBlocks{Container: 1}}}).GetContainerBlocks()
	if !proto.Equal(list.Container.Encoding, first) {
		t.Errorf("encoding for datanodes: got %v, want %v", list.Container.Encoding, first)
	}
	mustHaveLen(t, "nodes for datanodes", list.Nodes, 3)
	wantEqual(t, "last node for datanodes", list.Nodes[2].Address, "h:2")
	m.wants(&ompb.Request{Op: &ompb.Request_SetContainerReplicas{SetContainerReplicas: &ompb.SetContainerReplicas{
		Container: 1, Add: []string{"n4"}}}}, ozerr.InvalidRequest)

	m.must(set(first, shards, "n4", "n1", "n2"))
	back := m.must(set(nil, []string{"n4", "n1", "n2"}, "n1", "n2")).GetContainer()
	if back.Encoding != nil {
		t.Errorf("after the container got replicas again: encoding: got %v, want none", back.Encoding)
	}
	if len(back.Nodes) != 2 {
		t.Errorf("after the container got replicas again: datanodes: got %v, want 2", len(back.Nodes))
	}
}
