package state

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/notification"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/precondition"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// setKeyTags replaces the tags of a version. As in AWS, it changes neither the date nor the
// version id.
func (c *call) setKeyTags(b *ompb.BucketInfo, r *ompb.SetKeyTags) (*ompb.Response, error) {
	k, err := c.existingObject(withMetadata, b, r.Key, r.VersionId)
	if err != nil {
		return nil, err
	}
	if err := precondition.Check(&ompb.Condition{IfGeneration: r.IfGeneration}, k); err != nil {
		return nil, err
	}
	e := edit{old: k, new: proto.CloneOf(k), event: notification.TaggingPut}
	if len(r.Tags) == 0 {
		e.event = notification.TaggingDelete
	}
	e.new.Meta = cmp.Or(e.new.Meta, &ompb.KeyMeta{})
	e.new.Meta.Tags = r.Tags
	if err := checkMeta(e.new.Meta); err != nil {
		return nil, err
	}
	return c.changeKey(b, c.cause(), e)
}
