package client

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

// readOrder returns nodes in the order in which to try them. An idle datanode on this machine comes first, because it
// saves a round trip. Datanodes that are slow or have failed come last. Among equals, the one with the shortest queue
// begins, or else a random one. A strict rotation would not work: it would read each piece of an object with three
// pieces from the same replica every time, and never notice a bad one.
func (c *Client) readOrder(nodes []*commonpb.Node) []*commonpb.Node {
	if len(nodes) < 2 {
		return nodes
	}
	first := rand.IntN(len(nodes))
	order := slices.Concat(nodes[first:], nodes[:first])
	slices.SortStableFunc(order, func(a, b *commonpb.Node) int { return cmp.Compare(c.readRank(a), c.readRank(b)) })
	return order
}

// readRank returns the sort key of readOrder. The lowest is tried first.
func (c *Client) readRank(n *commonpb.Node) int {
	switch {
	case c.health.hasFailed(n):
		return math.MaxInt
	case c.health.isSlow(n):
		return math.MaxInt - 1
	case c.localAndIdle(n):
		return -1
	}
	// Among the other datanodes, the one for which the fewest reads wait comes first.
	return c.peerOf(n, reading).queue.Stats().Waiting
}

func (c *Client) localAndIdle(n *commonpb.Node) bool {
	node, ok := c.nodes.Node(n).(LocalBlocks)
	return ok && node.LocalAndIdle()
}
