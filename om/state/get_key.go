package state

import (
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// getKey returns a version of an object together with the nodes that store its blocks, or a delete marker. With r.At,
// it reads the object as it was at that point in time. The bucket and the nodes in the response are shared with other
// responses, and must not be modified.
func (c *call) getKey(bucket *ompb.BucketInfo, r *ompb.GetKey) (*ompb.Response, error) {
	result := &ompb.KeyResult{Bucket: bucket}
	if r.At != nil {
		version, err := c.objectAt(bucket, r.Key, r.VersionId, r.At)
		if err != nil {
			return nil, err
		}
		result.Key = version
	} else {
		version := c.findVersionOrMarker(bucket, r)
		if version == nil {
			return nil, noVersion(r.Key, r.VersionId)
		}
		result.Key = version
		if !version.DeleteMarker {
			result.ReplicationStatus = c.replicationStatus(bucket, version)
		}
	}

	if wantsBriefResponse(r) {
		result.Key.Blocks = nil
		result.Key.Parts = nil
		result.Key.Layout = nil
	}
	result.Locations = c.locations(result.Key.Blocks)
	return &ompb.Response{Result: &ompb.Response_Key{Key: result}}, nil
}

// wantsBriefResponse reports whether the response to r leaves out the object's blocks and parts. The protocol defines
// Brief only for the current version (see GetKey in om.proto), so the flag is ignored next to a version id.
func wantsBriefResponse(r *ompb.GetKey) bool { return r.Brief && r.VersionId == "" }

// findVersionOrMarker returns the version or delete marker with the id r.VersionId, or the key's newest one if r has no
// id. It returns nil if there is none.
func (c *call) findVersionOrMarker(bucket *ompb.BucketInfo, r *ompb.GetKey) *ompb.KeyInfo {
	if r.VersionId != "" {
		return c.find(bucket, r.Key, r.VersionId)
	}

	var current *ompb.KeyInfo
	if r.Brief { // the client does not need the lists of blocks and parts, so avoid reading them
		current = c.briefCurrent(bucket, r.Key)
	} else {
		current = c.current(bucket, r.Key)
	}
	if current == nil {
		return c.newest(bucket, r.Key) // the delete marker that hides the key, if there is one
	}
	return current
}

// locations returns the nodes of the blocks, by container. It lists all registered nodes, including unhealthy ones.
func (c *call) locations(blocks []*commonpb.Block) map[uint64]*ompb.Replicas {
	locations := map[uint64]*ompb.Replicas{}
	for _, block := range blocks {
		if id := block.GetId().GetContainer(); locations[id] == nil {
			locations[id] = c.replicas(id)
		}
	}
	return locations
}

// replicas returns the registered nodes of a container. The nodes of an encoded container are always registered.
func (c *call) replicas(container uint64) *ompb.Replicas {
	m := table.Containers.Shared(c.tx, table.U64(container))
	return &ompb.Replicas{Nodes: c.registered(m.GetNodes()), Encoding: m.Stripes().Encoding()}
}
