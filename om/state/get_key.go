package state

import (
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// getKey returns a version and the nodes of its blocks, or a delete marker. The bucket and the nodes in the
// response are shared with other responses.
func (c *call) getKey(b *ompb.BucketInfo, r *ompb.GetKey) (*ompb.Response, error) {
	result := &ompb.KeyResult{Bucket: b, Locations: map[uint64]*ompb.Replicas{}}
	var err error
	if r.At != nil {
		result.Key, err = c.objectAt(b, r.Key, r.VersionId, r.At)
	} else if result.Key = c.requested(b, r); result.Key == nil {
		err = noVersion(r.Key, r.VersionId)
	}
	if err != nil {
		return nil, err
	}
	k := result.Key
	if r.At == nil && !k.DeleteMarker {
		result.ReplicationStatus = c.replicationStatus(b, k)
	}
	if r.Brief && r.VersionId == "" {
		k.Blocks, k.Parts = nil, nil
	}
	for _, block := range k.Blocks {
		id := block.GetId().GetContainer()
		if result.Locations[id] == nil {
			result.Locations[id] = c.replicas(id)
		}
	}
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
		return c.newest(b, r.Key)
	}
	return k
}

// replicas returns the registered nodes of a container. The nodes of an encoded container are always registered.
func (c *call) replicas(container uint64) *ompb.Replicas {
	m := table.Containers.Shared(c.tx, table.U64(container))
	return &ompb.Replicas{Nodes: c.registered(m.GetNodes()), Encoding: m.Stripes().Encoding()}
}
