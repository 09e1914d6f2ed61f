package client

import (
	"cmp"
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketname"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// ContainerInfo describes a container.
type ContainerInfo struct {
	ID                uint64
	State             string // OPEN, CLOSING, CLOSED, QUASI_CLOSED, UNHEALTHY
	Replication       string
	Nodes             []string // node ids of the replica set, or of the shards in their order
	Scheme            string   // with which it is encoded, or SchemeNone
	WantedScheme      string   // which it should have; "": not known yet
	WaitsFor          string   // before it gets that, see EncodingReport.WaitingFor; "": nothing
	Created, Modified time.Time
	UsedBytes, Blocks uint64
	Health            string        // as om's replication manager sees it; "" while it is open
	Fenced            bool          // blocks that belong to no object are deleted
	Replicas          []ReplicaInfo // from GetContainer only
}

// ReplicaInfo is the latest report of a datanode about a container.
type ReplicaInfo struct {
	Node              string
	Member            bool   // of the container's replica set
	State             string // as ContainerInfo.State; "" if the node doesn't report it
	UsedBytes, Blocks uint64
	NodeHealth        string
	NodeState         string  // as NodeInfo.OpState
	Shard             *uint32 // its number from 0, if the node has a shard instead of a replica
}

// ListContainers returns a page of containers in order of id, from after
// (exclusive), and whether there are more. limit 0 means om's default.
func (c *Client) ListContainers(ctx context.Context, after uint64, limit int) ([]ContainerInfo, bool, error) {
	op := &ompb.ListContainers{After: after, Limit: limit32(limit)}
	resp, err := c.submit(ctx, ompb.New(op))
	page := resp.GetContainers()
	return mapSlice(page.GetContainers(), containerInfoFrom), page.GetTruncated(), err
}

// GetContainer returns a container and its replicas, or ozerr.ContainerNotFound.
func (c *Client) GetContainer(ctx context.Context, id uint64) (ContainerInfo, error) {
	op := &ompb.GetContainer{Container: id}
	resp, err := c.submit(ctx, ompb.New(op))
	return containerInfoFrom(resp.GetContainer()), err
}

// CloseContainer begins to close an open container.
func (c *Client) CloseContainer(ctx context.Context, id uint64) error {
	op := &ompb.CloseContainerNow{Container: id}
	_, err := c.submit(ctx, ompb.New(op))
	return err
}

// MissingObject is a version of an object that cannot be read as a whole: no reachable
// datanode holds one of its blocks.
type MissingObject struct {
	Volume, Bucket, Key string // the volume is s3v for all buckets that S3 clients can use
	VersionID           string // "" for the null version
	Part                uint32 // not 0: only this part of an unfinished upload is missing
	Size                uint64
	Container, Local    uint64 // the id of its first block that is missing
	// Nodes are datanodes that may hold the block, and are down or have a failed disk. The
	// block is lost if there are none.
	Nodes []string
}

// MissingObjects calls f for each missing object until f returns an error, which it returns.
func (c *Client) MissingObjects(ctx context.Context, f func(MissingObject) error) error {
	return c.listMissing(ctx, false, f)
}

// MissingPastVersions is MissingObjects for the versions in the histories and snapshots of buckets, and for the
// parts of unfinished uploads.
func (c *Client) MissingPastVersions(ctx context.Context, f func(MissingObject) error) error {
	return c.listMissing(ctx, true, f)
}

func (c *Client) listMissing(ctx context.Context, past bool, f func(MissingObject) error) error {
	for after, more := []byte(nil), true; more; {
		op := &ompb.ListMissingObjects{After: after, Past: past}
		resp, err := c.submit(ctx, ompb.New(op))
		if err != nil {
			return err
		}
		page := resp.GetMissingObjects()
		for _, o := range page.GetObjects() {
			if err := f(MissingObject{
				Volume:    bucketname.PathVolume(o.GetVolume(), o.GetS3()),
				Bucket:    o.GetBucket(),
				Key:       o.GetKey(),
				VersionID: o.GetVersionId(),
				Part:      o.GetPart(),
				Size:      o.GetSize(),
				Container: o.GetBlock().GetContainer(),
				Local:     o.GetBlock().GetLocal(),
				Nodes:     o.GetNodes(),
			}); err != nil {
				return err
			}
		}
		after, more = page.GetNext(), len(page.GetNext()) > 0
	}
	return nil
}

func containerInfoFrom(c *ompb.ContainerInfo) ContainerInfo {
	return ContainerInfo{
		ID: c.GetId(), State: c.GetState().String(), Replication: c.GetReplication(),
		Nodes: c.GetNodes(), Created: fromNS(c.GetCreatedNs()), Modified: fromNS(c.GetModifiedNs()),
		UsedBytes: c.GetUsedBytes(), Blocks: c.GetBlocks(), Health: c.GetHealth(), Fenced: c.GetFenced(),
		Replicas: mapSlice(c.GetReplicas(), replicaInfoFrom), Scheme: ompb.SchemeOf(c.GetEncoding()).String(),
		WantedScheme: c.GetWantedScheme(), WaitsFor: c.GetWaitsFor(),
	}
}

func replicaInfoFrom(r *ompb.ReplicaInfo) ReplicaInfo {
	out := ReplicaInfo{Node: r.GetNode(), Member: r.GetMember(), UsedBytes: r.GetUsedBytes(), Blocks: r.GetBlocks(),
		NodeHealth: r.GetNodeHealth(), NodeState: cmp.Or(r.GetNodeState(), string(ompb.InService)), Shard: r.Shard}
	if r.GetState() != 0 {
		out.State = r.GetState().String()
	}
	return out
}
