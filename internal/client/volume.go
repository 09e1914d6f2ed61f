package client

import (
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Volume is a volume, which contains buckets.
type Volume struct {
	Name, Owner, Admin string
	Created, Modified  time.Time
	Buckets            uint64
	Usage              Usage // only from GetVolume and ListVolumes
}

// CreateVolume creates a volume. Owner "" means the caller.
func (c *Client) CreateVolume(ctx context.Context, name, owner string) error {
	op := &ompb.CreateVolume{Volume: name, Owner: owner}
	_, err := c.submitOnce(ctx, ompb.New(op))
	return err
}

// DeleteVolume removes an empty volume.
func (c *Client) DeleteVolume(ctx context.Context, name string) error {
	op := &ompb.DeleteVolume{Volume: name}
	_, err := c.submitOnce(ctx, ompb.New(op))
	return err
}

// GetVolume returns a volume.
func (c *Client) GetVolume(ctx context.Context, name string) (Volume, error) {
	op := &ompb.GetVolume{Volume: name}
	resp, err := c.submit(ctx, ompb.New(op))
	return volumeFrom(resp.GetVolume()), err
}

// ListVolumes returns a page of volumes by name, from after (exclusive), and
// whether there are more. limit 0 means om's default.
func (c *Client) ListVolumes(ctx context.Context, prefix, after string, limit int) ([]Volume, bool, error) {
	op := &ompb.ListVolumes{Prefix: prefix, After: after, Limit: limit32(limit)}
	resp, err := c.submit(ctx, ompb.New(op))
	return mapSlice(resp.GetVolumes().GetVolumes(), volumeFrom), resp.GetVolumes().GetTruncated(), err
}

func volumeFrom(v *ompb.VolumeInfo) Volume {
	return Volume{
		Name: v.GetName(), Owner: v.GetOwner(), Admin: v.GetAdmin(),
		Created: fromNS(v.GetCreatedNs()), Modified: fromNS(v.GetModifiedNs()), Buckets: v.GetBuckets(),
		Usage: usageFrom(v.GetUsage()),
	}
}
