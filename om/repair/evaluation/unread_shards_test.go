package evaluation

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// A shard that its datanode could not read at the start is reported without blocks.
func TestUnreadShardsKeepTheirEncodingUntilTheFence(t *testing.T) {
	for _, fenced := range []bool{false, true} {
		scheme := ompb.Scheme{Data: 2, Parity: 1}
		info := &ompb.ContainerInfo{Id: 1, State: dnpb.ContainerState_CLOSED, Encoding: scheme.Encoding(),
			Nodes: []string{"a", "b", "c"}, Fenced: fenced}
		c := Container{Info: info, Factor: 3, Goal: Goal{Scheme: scheme}}
		for i, id := range info.Nodes {
			node := Node{ID: id, Health: fleet.Healthy, State: ompb.InService, HasReported: true}
			report := &dnpb.ContainerReport{State: dnpb.ContainerState_UNHEALTHY}
			c.Shards = append(c.Shards, Shard{Replica{Node: node, Member: true, Report: report}, info.Encoding, i})
		}
		if actions := Evaluate(c).Actions; (len(actions) > 0 && actions[0].Kind == Switch) != fenced {
			t.Errorf("fenced: %v; actions: %v", fenced, actions)
		}
	}
}
