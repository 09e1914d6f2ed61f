package state

import (
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// getKey returns a version and the nodes of its blocks, or a delete marker. The bucket and the nodes in the
// response are shared with other responses.
func (c *call) getKey(b *ompb.BucketInfo, r *ompb.GetKey) (*ompb.Response, error) {
	result := &ompb.KeyResult{Bucket: b}
	var err error
	if r.At != nil {
		result.Key, err = c.objectAt(b, r.Key, r.VersionId, r.At)
	} else {
		result.Key = c.requested(b, r)
		if result.Key == nil {
			err = noVersion(r.Key, r.VersionId)
		}
	}
	if err != nil {
		return nil, err
	}
	k := result.Key
	if r.At == nil && !k.DeleteMarker {
		result.ReplicationStatus = c.replicationStatus(b, k)
	}
	// A brief response is offered only for requests without a version id.
	if r.Brief && r.VersionId == "" {
		k.Blocks = nil
		k.Parts = nil
		k.Layout = nil
	}
	result.Locations = c.locations(k.Blocks)
	return &ompb.Response{Result: &ompb.Response_Key{Key: result}}, nil
}

// requested returns the version or delete marker that r names, or nil. It does not search the history.
func (c *call) requested(b *ompb.BucketInfo, r *ompb.GetKey) (k *ompb.KeyInfo) {
	if r.Brief && r.VersionId == "" {
		k = c.briefCurrent(b, r.Key)
	} else {
		k = c.find(b, r.Key, r.VersionId)
	}
	if k == nil && r.VersionId == "" {
		return c.newest(b, r.Key) // the delete marker that hides the key, if there is one
	}
	return k
}

// locations returns the nodes of the blocks, by container.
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
