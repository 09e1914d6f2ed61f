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
	return ozerr.New(ozerr.InvalidRequest, "nothing was changed, because bucket %s exists. Add --prefix to get "+
		"back missing objects, or --into to restore the objects into another bucket", b.name)
}

// whyNotRestored explains to the operator why a restore leaves out the bucket setting with this name and document. It
// returns "" for a setting that is restored.
func whyNotRestored(name string, doc []byte) string {
	switch name {
	case "replication":
		return `not restored, because the targets may be newer; "ozone replicate add" adds a target`
	case "lifecycle":
		return "not restored, because these rules could delete the restored objects: " + string(doc)
	}
	return ""
}

// reportSettingNote shows the operator a remark about a bucket setting, as the line "note on setting NAME of BUCKET:
// TEXT".
func (b *bucketImport) reportSettingNote(name, text string) {
	note := b.settingDifference(name)
	note.Kind = Note
	note.Subject = "on " + note.Subject
	note.Reason = text
	b.report(note)
}

// restorePolicies is the last step of a restore: it sets the policies of the buckets that the restore has created.
// Policies come last because they may deny the restore's own requests.
//
// restoreErr is the result of the earlier steps. It is returned unless a policy fails with a more serious error.
func (im *importer) restorePolicies(ctx context.Context, restoreErr error) error {
	// A policy may protect the objects restored so far, so it is set even after a failure or an interruption.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()

	for _, bucket := range im.created {
		err := bucket.restorePolicy(ctx)
		if err == nil {
			continue
		}
		// A missing policy outranks Incomplete, which only says that the stores still differ.
		if restoreErr == nil || errors.Is(restoreErr, Incomplete) {
			restoreErr = fmt.Errorf("bucket %s lacks its policy or its public access block: %w", bucket.name, err)
		}
	}
	return restoreErr
}

// restorePolicy gives the restored bucket the policy that it has at the source, if any, and asks the operator to review
// that policy.
func (b *bucketImport) restorePolicy(ctx context.Context) error {
	policy, _, err := b.usableSetting(ctx, "policy")
	if policy == nil {
		return err // nil if the bucket simply has no policy
	}
	b.reportSettingNote("policy", "check that you still want the access that the restore point grants: "+string(policy))

	current, err := b.to.setting(ctx, b.name, "policy")
	if err != nil {
		return err
	}
	if current != nil && !sameSetting(current, policy) {
		return ozerr.New(ozerr.InvalidRequest, "somebody has set another policy meanwhile, which stays")
	}

	// The public access block has already been restored. If it rejects the policy as public, it must be lifted briefly.
	publicAccessBlock, err := b.to.setting(ctx, b.name, blockSetting)
	if err != nil {
		return err
	}
	return b.setPolicyDespiteBlock(ctx, policy, publicAccessBlock)
}

// setPolicyDespiteBlock sets a bucket policy, even if the bucket's PublicAccessBlock setting rejects it as public.
// blockXML is the current value of that setting.
//
// The setting's flag BlockPublicPolicy only rejects new policies, and has no effect on access to objects. So a backup
// can have both the flag and an older public policy, and it is safe to turn the flag off while that policy is restored.
func (b *bucketImport) setPolicyDespiteBlock(ctx context.Context, policy, blockXML []byte) error {
	set := func(name string, doc []byte) error {
		return b.Retry(ctx, func() error { return b.to.set(ctx, b.name, name, doc) })
	}
	flagOn := []byte("<BlockPublicPolicy>true")
	flagOff := []byte("<BlockPublicPolicy>false")

	err := set("policy", policy)
	rejectedByFlag := s3client.Status(err) == http.StatusForbidden && bytes.Contains(blockXML, flagOn)
	if !rejectedByFlag {
		return err
	}

	// Run all three steps even if one fails, so that the flag does not stay off.
	turnOffErr := set(blockSetting, bytes.Replace(blockXML, flagOn, flagOff, 1))
	policyErr := set("policy", policy)
	turnOnErr := set(blockSetting, blockXML)
	return cmp.Or(turnOffErr, policyErr, turnOnErr)
}

// skipInRestore reports whether a restore leaves out this bucket setting because it could do harm. If so, it also tells
// the operator why.
func (b *bucketImport) skipInRestore(name string, doc []byte) bool {
	reason := whyNotRestored(name, doc)
	if reason == "" {
		return false
	}
	if b.checking { // each setting is visited twice, to copy and then to check, but one note is enough
		b.reportSettingNote(name, reason)
	}
	return true
}
