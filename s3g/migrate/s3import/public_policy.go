// A public bucket policy does not prove that the source's bucket is public. AWS, for one, overrides it with the Block
// Public Access of the account, which no request about the bucket shows. So there are two rules:
//
//   - A bucket that is private at the source gets RestrictPublicBuckets before its policy.
//   - In any other, the import takes no step that would show strangers an object which the source refuses them. It
//     neither copies that object, nor sets a policy over it, nor lifts the restriction.

package s3import

import (
	"context"
	"fmt"
	"net/http"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// publicBucket returns the bucket as it is with this policy alone, or nil if the policy is not public.
func (b *bucketImport) publicBucket(doc []byte) *authz.Bucket {
	policy, err := authz.Parse(doc, b.name)
	if err != nil || !policy.Public() { // the destination refuses what cannot be parsed
		return nil
	}
	return &authz.Bucket{Name: b.name, Owner: identity.Account, Policy: policy}
}

// restriction is the difference that the operator accepts in order to publish what the source keeps private.
func (b *bucketImport) restriction() Difference {
	return Difference{Kind: Missing, Subject: "restriction of " + b.name, Bucket: b.name,
		Reason: "its policy would show strangers what they cannot read at the source"}
}

// preparePolicy runs before the source's policy replaces the earlier one, which may be the same. It reports whether
// that may happen. Otherwise it tells the operator why the difference d stays.
func (b *bucketImport) preparePolicy(ctx context.Context, d Difference, policy, earlier []byte) (bool, error) {
	bucket := b.publicBucket(policy)
	if bucket == nil {
		return true, nil
	}
	var here []byte // the public access block
	var isPublicAtSource, isRestrictedAtSource bool
	err := b.Retry(ctx, func() (err error) {
		if b.existsAtDestination {
			if here, err = b.to.setting(ctx, b.name, blockSetting); err != nil {
				return err
			}
		}
		atSource, err := b.settings.setting(ctx, b.name, blockSetting)
		isRestrictedAtSource = blockOf(atSource).RestrictPublicBuckets
		switch {
		case isRestrictedAtSource, err != nil && s3client.Status(err)/100 != 4:
			return err
		case err == nil && b.sourceHasAdminAPI: // MinIO and Mini Ozone have no block above the bucket
			isPublicAtSource = true
			return nil
		}
		isPublicAtSource, err = b.strangerReadsSomething(ctx, bucket)
		return err
	})
	if err != nil {
		return false, err
	}
	if !isPublicAtSource {
		return true, b.restrict(ctx, here, isRestrictedAtSource)
	}

	block := blockOf(here)
	before := b.publicBucket(earlier)
	if block.RestrictPublicBuckets {
		before = nil
	}
	opensMore := b.existsAtDestination && (d.Kind != "" || block.RestrictPublicBuckets)
	var key string
	if opensMore && !b.sourceIsMinIO && !accepted(b.Accept, b.restriction()) { // MinIO's policies mean what they say
		err = b.Retry(ctx, func() (err error) {
			key, err = b.findPrivateCopy(ctx, bucket, before)
			return err
		})
	}
	b.mayLiftRestriction = key == "" && err == nil
	b.isOpeningHeldBack = key != ""
	if key == "" {
		return true, err
	}
	if block.RestrictPublicBuckets {
		d = Difference{Kind: Different, Subject: b.restriction().Subject, Bucket: b.name}
	}
	d.Reason = fmt.Sprintf("the source's policy would make %s public here, which no stranger can read at the source. "+
		"Move that object to a private bucket in both stores, or publish it with the line %q in the file of --accept",
		Printable(key), b.restriction().name())
	b.reportUnfixable(d)
	return block.RestrictPublicBuckets, nil
}

// restrict turns on RestrictPublicBuckets in the destination's block, unless the operator wants a public bucket.
func (b *bucketImport) restrict(ctx context.Context, block []byte, isOnAtSource bool) error {
	d := b.restriction()
	switch {
	case blockOf(block).RestrictPublicBuckets:
		if b.checking && !isOnAtSource {
			b.reportSettingNote("policy", fmt.Sprintf("it is public, but no stranger can read from the bucket at the "+
				"source, so RestrictPublicBuckets keeps the bucket private. Later imports close it again, unless the "+
				"file of --accept has the line %q. %s", d.name(), b.howToOpen(blockOf(block))))
		}
		return nil
	case b.checking || accepted(b.Accept, d):
		b.reportUnfixable(d)
		return nil
	}
	// Unlike a fix, this must not fail quietly, because the policy follows.
	block = withRestriction(block, true)
	return b.Retry(ctx, func() error { return b.to.set(ctx, b.name, blockSetting, block) })
}

// howToOpen returns the advice to turn off RestrictPublicBuckets, and keep the rest of a block.
func (b *bucketImport) howToOpen(block publicAccessBlock) string {
	return fmt.Sprintf("To open it, run: aws s3api put-public-access-block --endpoint-url %s --bucket %s "+
		"--public-access-block-configuration BlockPublicAcls=%t,IgnorePublicAcls=%t,BlockPublicPolicy=%t,"+
		"RestrictPublicBuckets=false", b.to.URL, b.name, block.BlockPublicAcls, block.IgnorePublicAcls,
		block.BlockPublicPolicy)
}

// restrictionStays reports whether RestrictPublicBuckets at the destination is all that keeps a policy from opening the
// bucket. That policy may also be an earlier one of the source.
func (b *bucketImport) restrictionStays(ctx context.Context) (bool, error) {
	policy, err := b.to.setting(ctx, b.name, "policy")
	return !b.mayLiftRestriction && b.publicBucket(policy) != nil, err
}

// inspectPublicPolicy sets b.public from the policy under which the objects will arrive. That need not be the source's:
// without Options.Overwrite and Options.Delete, a policy stays that the source has narrowed or removed.
func (b *bucketImport) inspectPublicPolicy(ctx context.Context) error {
	isWanted := accepted(b.Accept, b.restriction())
	if b.checking || b.from == nil || !b.existsAtDestination || isWanted {
		return nil
	}
	policy, err := b.to.setting(ctx, b.name, "policy")
	if s3client.Status(err) == http.StatusForbidden { // the check reports it
		return nil
	}
	bucket := b.publicBucket(policy)
	if bucket == nil {
		return err
	}
	original, _, err := b.usableSetting(ctx, "policy")
	b.hasPolicyOfSource = err == nil && SameSetting(original, policy)
	// If the block cannot be read, the bucket counts as open.
	if block, _ := b.to.setting(ctx, b.name, blockSetting); !blockOf(block).RestrictPublicBuckets {
		b.public = bucket
	}
	return nil
}
