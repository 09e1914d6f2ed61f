// In a restore, whatever the destination has is newer than the source, however it got there and whatever its date is.
// Even the absence of a setting may be a later decision. So a restore fills only a bucket that it has created itself,
// and replaces nothing that arrives there meanwhile.

package s3import

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// refuseExisting returns the error with which a restore ends if the destination has the bucket.
func (b *bucketImport) refuseExisting() error {
	return ozerr.New(ozerr.InvalidRequest, `nothing was changed, because bucket %s exists. Use "ozone undo", or `+
		"restore the bucket into another store and copy what you need from there", b.name)
}

// restoresSetting reports whether a restore applies the setting that d names, with the document doc. For a setting that
// is left out, the final checking pass reports a note to the operator.
func (b *bucketImport) restoresSetting(d Difference, doc []byte) bool {
	switch d.Setting {
	case "replication":
		d.Reason = `not restored, because the targets may be newer; "ozone replicate add" adds a target`
	case "lifecycle":
		d.Reason = "not restored, because these rules could delete the restored objects: " + string(doc)
	default:
		return true
	}
	if b.checking {
		d.Kind = Note
		d.Subject = "on " + d.Subject
		b.report(d)
	}
	return false
}

// restorePolicies ends a restore with the result outcome. Policies come after the check, because they may deny any
// request of the restore. They are also set after a failure or an interruption, because they may protect the objects.
func (im *importer) restorePolicies(ctx context.Context, outcome error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	for _, b := range im.created {
		err := b.restorePolicy(ctx)
		nothingWorse := outcome == nil || errors.Is(outcome, Incomplete)
		if err != nil && nothingWorse {
			outcome = fmt.Errorf("bucket %s lacks its policy or its public access block: %w", b.name, err)
		}
	}
	return outcome
}

// restorePolicy sets the policy of the source, if it has one, and asks the operator to review it.
func (b *bucketImport) restorePolicy(ctx context.Context) error {
	want, _, err := b.usableSetting(ctx, "policy")
	if want == nil {
		return err
	}
	d := b.settingDifference("policy")
	d.Kind = Note
	d.Subject = "on " + d.Subject
	d.Reason = "check that you still want the access that the restore point grants: " + string(want)
	b.report(d)
	have, err := b.to.setting(ctx, b.name, "policy")
	if err != nil {
		return err
	}
	if have != nil && !sameSetting(have, want) {
		return ozerr.New(ozerr.InvalidRequest, "somebody has set another policy meanwhile, which stays")
	}
	block, err := b.to.setting(ctx, b.name, "publicAccessBlock")
	if err != nil {
		return err
	}
	return b.setPolicyDespite(ctx, want, block)
}

// setPolicyDespite sets a bucket policy, even a public one that the bucket's public access block refuses. The source
// can have both, if its policy came first. block is the document of that block. Only its flag BlockPublicPolicy is
// lifted for a short time, so nobody gains access.
func (b *bucketImport) setPolicyDespite(ctx context.Context, policy, block []byte) error {
	set := func(name string, doc []byte) error {
		return b.patience.retry(ctx, func() error { return b.to.set(ctx, b.name, name, doc) })
	}
	lifted := bytes.Replace(block, []byte("<BlockPublicPolicy>true"), []byte("<BlockPublicPolicy>false"), 1)
	blocksPublicPolicy := !bytes.Equal(lifted, block)
	err := set("policy", policy)
	liftingMayHelp := s3client.Status(err) == http.StatusForbidden && blocksPublicPolicy
	if !liftingMayHelp {
		return err
	}
	// The block must come back even if a step fails.
	liftErr := set("publicAccessBlock", lifted)
	policyErr := set("policy", policy)
	blockErr := set("publicAccessBlock", block)
	return cmp.Or(liftErr, policyErr, blockErr)
}
