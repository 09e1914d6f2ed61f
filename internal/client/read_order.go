package client

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

// readOrder returns the replicas of a block in the order in which a read should try them. readRank decides the order:
// an idle datanode on this machine, then the others by the length of their queues, and slow or failed datanodes last.
func (c *Client) readOrder(nodes []*commonpb.Node) []*commonpb.Node {
	if len(nodes) < 2 {
		return nodes
	}

	// Start the list at a random replica, so that the stable sort breaks ties at random. With round-robin, repeated
	// downloads could get a given chunk from the same replica every time, and never notice damage to its other copies.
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
	case c.localAndIdle(n): // saves a round trip over the network
		return -1
	}
	// Among the other datanodes, the one for which the fewest reads wait comes first.
	return c.peerOf(n, reading).queue.Stats().Waiting
}

func (c *Client) localAndIdle(n *commonpb.Node) bool {
	node, ok := c.nodes.Node(n).(LocalBlocks)
	return ok && node.LocalAndIdle()
}
