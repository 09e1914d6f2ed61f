package state

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// setContainerShards switches a container to a new set of complete shards, or of replicas if the request
// has no encoding. It fails if the container's nodes differ from r.Replaces. It also sets the replication
// to THREE, which applies whenever the container is not encoded.
func (c *call) setContainerShards(m *ompb.ContainerInfo, r *ompb.SetContainerShards) (*ompb.Response, error) {
	switch {
	case stage(m.State) < stage(dnpb.ContainerState_QUASI_CLOSED) && r.Encoding != nil:
		// A container that is still open or closing cannot be encoded.
		return nil, ozerr.New(ozerr.InvalidRequest, "container %d may get further blocks", r.Container)
	case !slices.Equal(r.Replaces, m.Nodes):
		return nil, ozerr.New(ozerr.InvalidRequest, "the nodes of container %d have changed", r.Container)
	}
	if err := c.checkNodes(r.Encoding, r.Nodes); err != nil {
		return nil, err
	}
	m.Encoding = r.Encoding
	m.Nodes = r.Nodes
	m.Replication = ompb.ReplicationThree
	c.putContainer(m)
	return containerResponse(m), nil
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
