package state

import (
	"errors"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketsetting"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// setBucket changes one property of a bucket.
func (c *call) setBucket(b *ompb.BucketInfo, r *ompb.SetBucket) (*ompb.Response, error) {
	recordChanges := c.watchSettings(b, bucketsetting.Names()...)
	ignoredACLs := ignoresPublicACLs(b)
	if err := c.changeBucket(b, r); err != nil {
		return nil, err
	}
	if ignoredACLs && !ignoresPublicACLs(b) && FeatureLevel(c.tx) >= ompb.PrivateUndoLevel {
		b.AclsSince = c.index
	}
	b.ModifiedNs = c.now()
	c.putBucketSettings(b)
	recordChanges()
	return bucketResponse(b), nil
}

// changeBucket applies the change in r to b. Some cases assign before they check, which is safe because b is a copy
// that the caller stores only after a success.
func (c *call) changeBucket(b *ompb.BucketInfo, r *ompb.SetBucket) error {
	switch change := r.Change.(type) {
	case *ompb.SetBucket_Versioning:
		// While a fork (a clone of a bucket) is still being copied, om relies on each key having a single version.
		if err := checkForkComplete(b); err != nil {
			return err
		}
		if change.Versioning == suspended && c.replicatesVersions(b) {
			return ozerr.New(ozerr.InvalidBucketState,
				"the versions of bucket %s are replicated, so versioning cannot be suspended", b.Name)
		}
		return setVersioning(b, change.Versioning)
	case *ompb.SetBucket_UndoWindowNs:
		return c.setWindow(b, change.UndoWindowNs, r.WithSchedule, r.ProtectHistory)
	case *ompb.SetBucket_SnapshotSchedule:
		return c.setSchedule(b, change.SnapshotSchedule, r.ProtectHistory)
	case *ompb.SetBucket_ObjectLock:
		return setObjectLock(b, change.ObjectLock)
	case *ompb.SetBucket_NoObjectLock:
		b.ObjectLock = nil
		return nil
	case *ompb.SetBucket_ObjectOwnership:
		b.ObjectOwnership = change.ObjectOwnership
		return checkOwnership(b.ObjectOwnership)
	case *ompb.SetBucket_PublicAccessBlock, *ompb.SetBucket_NoPublicAccessBlock:
		b.PublicAccessBlock = r.GetPublicAccessBlock()
		return nil
	case *ompb.SetBucket_Acl, *ompb.SetBucket_NoAcl:
		b.Acl = r.GetAcl()
		return checkACL(b.Acl)
	case *ompb.SetBucket_Encryption:
		// A bucket can block keys of the customer without having a default encryption, so this flag is kept apart.
		b.BlocksCustomerKeys = change.Encryption.GetBlockCustomerKeys()
		b.Encryption = change.Encryption
		if b.Encryption.GetAlgorithm() == "" {
			b.Encryption = nil
		}
		return checkShort(b.Encryption.GetAlgorithm(), b.Encryption.GetKeyId())
	case *ompb.SetBucket_Document:
		if err := checkDocument(change.Document); err != nil {
			return err
		}
		c.putDocument(b, change.Document)
		return nil
	case *ompb.SetBucket_ReplicationConfig:
		b.Replication = change.ReplicationConfig.GetReplication()
		b.Scheme = change.ReplicationConfig.GetScheme()
		return errors.Join(checkReplication(b.Replication), checkScheme(b.Scheme))
	case *ompb.SetBucket_S3Name:
		return c.setS3Name(b, change.S3Name)
	case *ompb.SetBucket_Owner:
		if change.Owner == "" {
			return ozerr.New(ozerr.InvalidArgument, "a bucket needs an owner")
		}
		if err := checkShort(change.Owner); err != nil {
			return err
		}
		c.moveUsage(b, change.Owner)
		b.Owner = change.Owner
		return nil
	}
	return ozerr.New(ozerr.InvalidRequest, "the request does not name a property to change")
}

func setVersioning(b *ompb.BucketInfo, to string) error {
	if to != enabled && to != suspended {
		return ozerr.New(ozerr.InvalidArgument, "invalid versioning %.40q: use Enabled or Suspended", to)
	}
	if to == suspended && b.ObjectLock != nil {
		return ozerr.New(ozerr.InvalidBucketState, "bucket %s has object lock, so versioning cannot be suspended",
			b.Name)
	}
	b.Versioning = to
	return nil
}

// setObjectLock turns object lock on or changes the default retention. Versioning must be
// enabled, because a write could otherwise replace a locked version.
func setObjectLock(b *ompb.BucketInfo, l *ompb.ObjectLock) error {
	if b.Versioning != enabled {
		return ozerr.New(ozerr.InvalidBucketState, "object lock needs versioning: enable it on bucket %s first", b.Name)
	}
	if l == nil {
		l = &ompb.ObjectLock{}
	}
	const maxYears = 100 // AWS's limit
	switch l.Mode {
	case "":
		if l.Days != 0 || l.Years != 0 {
			return ozerr.New(ozerr.InvalidArgument, "the default retention needs a mode")
		}
	case governance, compliance:
		hasOneUnit := (l.Days == 0) != (l.Years == 0)
		tooLong := l.Years > maxYears || l.Days > maxYears*365
		if !hasOneUnit || tooLong {
			return ozerr.New(ozerr.InvalidArgument, "invalid default retention of %d days and %d years",
				l.Days, l.Years)
		}
	default:
		return ozerr.New(ozerr.InvalidArgument, "invalid retention mode %.40q", l.Mode)
	}
	b.ObjectLock = l
	return nil
}

func checkOwnership(o string) error {
	switch o {
	case "", "BucketOwnerEnforced", "BucketOwnerPreferred", "ObjectWriter":
		return nil
	}
	return ozerr.New(ozerr.InvalidArgument, "invalid object ownership %.40q", o)
}
