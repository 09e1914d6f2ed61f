package state

import (
	"cmp"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketname"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func volumeResponse(v *ompb.VolumeInfo) *ompb.Response {
	return &ompb.Response{Result: &ompb.Response_Volume{Volume: v}}
}

func (c *call) volume(name string) (*ompb.VolumeInfo, error) {
	if v := table.Volumes.Get(c.tx, []byte(name)); v != nil {
		return v, nil
	}
	return nil, ozerr.New(ozerr.VolumeNotFound, "volume %s does not exist", name)
}

func (c *call) createVolume(r *ompb.CreateVolume) (*ompb.Response, error) {
	if !bucketname.Valid(r.Volume) {
		return nil, ozerr.New(ozerr.InvalidVolumeName, "invalid volume name %q", r.Volume)
	}
	if err := checkShort(r.Owner, c.req.User); err != nil {
		return nil, err
	}
	if table.Volumes.Has(c.tx, []byte(r.Volume)) {
		return nil, ozerr.New(ozerr.VolumeAlreadyExists, "volume %s already exists", r.Volume)
	}
	return volumeResponse(c.newVolume(r.Volume, cmp.Or(r.Owner, c.req.User))), nil
}

func (c *call) newVolume(name, owner string) *ompb.VolumeInfo {
	v := &ompb.VolumeInfo{
		Name: name, Owner: owner, Admin: c.req.User,
		CreatedNs: c.now(), ModifiedNs: c.now(),
	}
	table.Volumes.Put(c.tx, []byte(name), v)
	return v
}

// countBuckets adds n to the number of the volume's buckets.
func (c *call) countBuckets(v *ompb.VolumeInfo, n int) {
	v.Buckets = uint64(int64(v.Buckets) + int64(n))
	v.ModifiedNs = c.now()
	table.Volumes.Put(c.tx, []byte(v.Name), v)
}

func (c *call) deleteVolume(r *ompb.DeleteVolume) (*ompb.Response, error) {
	v, err := c.volume(r.Volume)
	if err != nil {
		return nil, err
	}
	if v.Buckets > 0 {
		return nil, ozerr.New(ozerr.VolumeNotEmpty, "volume %s has %d buckets", v.Name, v.Buckets)
	}
	table.Usage.Delete(c.tx, volumeUsageRow(v.Name))
	table.Volumes.Delete(c.tx, []byte(v.Name))
	return volumeResponse(v), nil
}

func (c *call) getVolume(r *ompb.GetVolume) (*ompb.Response, error) {
	v, err := c.volume(r.Volume)
	if err != nil {
		return nil, err
	}
	v.Usage = c.usage(volumeUsageRow(v.Name))
	return volumeResponse(v), nil
}

func (c *call) listVolumes(r *ompb.ListVolumes) (*ompb.Response, error) {
	list := &ompb.VolumeList{}
	rows := table.Volumes.Scan(c.tx, []byte(r.Prefix), []byte(afterName(r.After)))
	list.Volumes, list.Truncated = firstRows(rows, pageSize(r.Limit))
	for _, v := range list.Volumes {
		v.Usage = c.usage(volumeUsageRow(v.Name))
	}
	return &ompb.Response{Result: &ompb.Response_Volumes{Volumes: list}}, nil
}
