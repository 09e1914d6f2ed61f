package state

import (
	"errors"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/notification"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/precondition"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	maxGrants = 100 // AWS's limit
	maxGrant  = 512 // bytes of a grant, so that the ACL fits into a row
)

// checkACL checks the size and the permissions of an access control list. The gateway checks
// the grantees.
func checkACL(a *ompb.ACL) error {
	if len(a.GetGrants()) > maxGrants {
		return ozerr.New(ozerr.InvalidArgument, "%d grants exceed the limit of %d", len(a.Grants), maxGrants)
	}
	for _, g := range a.GetGrants() {
		if err := checkSize("grant", proto.Size(g), maxGrant); err != nil {
			return err
		}
		switch g.Permission {
		case "FULL_CONTROL", "READ", "WRITE", "READ_ACP", "WRITE_ACP":
		default:
			return ozerr.New(ozerr.InvalidArgument, "invalid permission %.40q", g.Permission)
		}
	}
	return checkShort(a.GetOwner())
}

// setKeyACL replaces the ACL of a version. It changes neither the date nor the version id.
func (c *call) setKeyACL(b *ompb.BucketInfo, r *ompb.SetKeyACL) (*ompb.Response, error) {
	v, err := c.existingObject(withMetadata, b, r.Key, r.VersionId)
	if err != nil {
		return nil, err
	}
	generationErr := precondition.Check(&ompb.Condition{IfGeneration: r.IfGeneration}, v)
	if err := errors.Join(generationErr, checkACL(r.Acl)); err != nil {
		return nil, err
	}
	e := edit{old: v, new: proto.CloneOf(v), event: notification.ACLPut}
	e.new.Acl = r.Acl
	return c.changeKey(b, c.cause(), e)
}
