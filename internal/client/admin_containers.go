package client

import (
	"context"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketname"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// ListContainers returns a page of containers in order of id, from after
// (exclusive), and whether there are more. limit 0 means om's default.
func (c *Client) ListContainers(ctx context.Context, after uint64, limit int) ([]*ompb.ContainerInfo, bool, error) {
	op := &ompb.ListContainers{After: after, Limit: limit32(limit)}
	resp, err := c.submit(ctx, ompb.New(op))
	page := resp.GetContainers()
	return page.GetContainers(), page.GetTruncated(), err
}

// GetContainer returns a container and its replicas, or ozerr.ContainerNotFound.
func (c *Client) GetContainer(ctx context.Context, id uint64) (*ompb.ContainerInfo, error) {
	op := &ompb.GetContainer{Container: id}
	resp, err := c.submit(ctx, ompb.New(op))
	return resp.GetContainer(), err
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

// listMissing calls f for each object whose data is missing. If past is set, it lists past versions and parts instead
// of current objects.
func (c *Client) listMissing(ctx context.Context, past bool, f func(MissingObject) error) error {
	var after []byte
	for {
		op := &ompb.ListMissingObjects{After: after, Past: past}
		resp, err := c.submit(ctx, ompb.New(op))
		if err != nil {
			return err
		}
		page := resp.GetMissingObjects()
		for _, o := range page.GetObjects() {
			missing := MissingObject{
				Volume:    bucketname.PathVolume(o.GetVolume(), o.GetS3()),
				Bucket:    o.GetBucket(),
				Key:       o.GetKey(),
				VersionID: o.GetVersionId(),
				Part:      o.GetPart(),
				Size:      o.GetSize(),
				Container: o.GetBlock().GetContainer(),
				Local:     o.GetBlock().GetLocal(),
				Nodes:     o.GetNodes(),
			}
			if err := f(missing); err != nil {
				return err
			}
		}
		after = page.GetNext()
		if len(after) == 0 {
			return nil
		}
	}
}
