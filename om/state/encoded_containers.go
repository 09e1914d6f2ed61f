package state

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// setContainerShards records that a container is now stored on r.Nodes. With r.Encoding, each of these nodes holds one
// erasure-coded shard. Without it, each holds a full replica. The sender must have finished writing the data.
func (c *call) setContainerShards(container *ompb.ContainerInfo, r *ompb.SetContainerShards) (*ompb.Response, error) {
	// Shards are computed from the container's content, so encoding has to wait until that content is final.
	mayStillGrow := stage(container.State) < stage(dnpb.ContainerState_QUASI_CLOSED)
	becomesErasureCoded := r.Encoding != nil
	if mayStillGrow && becomesErasureCoded {
		return nil, ozerr.New(ozerr.InvalidRequest, "container %d may get further blocks", r.Container)
	}
	if isRequestOutdated := !slices.Equal(r.Replaces, container.Nodes); isRequestOutdated {
		return nil, ozerr.New(ozerr.InvalidRequest, "the nodes of container %d have changed", r.Container)
	}
	if err := c.checkNodes(r.Encoding, r.Nodes); err != nil {
		return nil, err
	}

	container.Encoding = r.Encoding
	container.Nodes = r.Nodes
	// The replication factor becomes three in either case. It does not affect the number of shards. For an encoded
	// container, it says how many replicas to make if the container is converted back.
	container.Replication = ompb.ReplicationThree
	c.putContainer(container)
	return containerResponse(container), nil
}

// checkEncoding checks that an encoding is valid and has exactly one shard for each node. A container
// without an encoding needs at least one node.
func checkEncoding(e *commonpb.Encoding, nodes int) error {
	shards := uint64(e.GetData()) + uint64(e.GetParity())
	switch {
	case nodes == 0 || nodes > maxReplicas:
		return ozerr.New(ozerr.InvalidArgument, "a container cannot be on %d nodes", nodes)
	case e == nil:
		return nil
	case e.Data == 0 || e.Parity == 0:
		return ozerr.New(ozerr.InvalidArgument, "not an encoding: %v", e)
	case shards != uint64(nodes):
		return ozerr.New(ozerr.InvalidArgument, "%d shards cannot be on %d nodes", shards, nodes)
	}
	return nil
}
