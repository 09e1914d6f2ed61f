package client

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

// namedNodes has datanodes of which only the one with the id "local" is on this machine.
type namedNodes struct{}

type namedNode struct {
	Blocks
	id string
}

func (namedNodes) Node(n *commonpb.Node) Blocks { return namedNode{id: n.Id} }

func (n namedNode) LocalAndIdle() bool { return n.id == "local" }

// TestEveryPieceFromEveryReplica: a client that repeatedly reads an object of three pieces reads
// each piece from each of three replicas. Otherwise bad bytes could stay unnoticed. Found by
// chaos.TestBadReplicaIsReplaced.
func TestEveryPieceFromEveryReplica(t *testing.T) {
	c := New(nil, namedNodes{}, DefaultConfig())
	defer c.Close()
	nodes := []*commonpb.Node{{Id: "a"}, {Id: "b"}, {Id: "c"}}
	seen := map[string]int{}
	for range 200 { // fails by chance once in 10^34 runs
		for piece := range 3 {
			seen[c.readOrder(nodes)[0].Id+string(rune('0'+piece))]++
		}
	}
	if len(seen) != 9 {
		t.Errorf("the first choice for each piece: %v", seen)
	}
}

func TestLocalReplicaIsReadFirstUnlessItIsSlow(t *testing.T) {
	c := New(nil, namedNodes{}, DefaultConfig())
	defer c.Close()
	nodes := []*commonpb.Node{{Id: "a"}, {Id: "local"}, {Id: "c"}}
	isLocal := func(n *commonpb.Node) bool { return n.Id == "local" }
	for _, position := range []int{0, 2} {
		for range 20 {
			if order := c.readOrder(nodes); !isLocal(order[position]) {
				t.Fatalf("the local replica is not at position %d of %v", position, order)
			}
		}
		c.health.nodeSlow("local")
	}
}
