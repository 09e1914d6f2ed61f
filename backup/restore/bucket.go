// In a restore, whatever the destination has is newer than the source, however it got there and whatever its date is.
// Even the absence of a setting may be a later decision. So a restore fills only a bucket that it has created itself,
// and replaces nothing that arrives there meanwhile.

package restore

import (
	"bytes"
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/migrate/s3import"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

const blockSetting = "publicAccessBlock"

// bucketRestore is a run of Bucket.
type bucketRestore struct {
	*s3client.Copier
	from, to *s3client.Client
	name     string
	out      io.Writer
}

// Bucket imports all versions and the settings of a bucket from source, which serves a restore point, into a new bucket
// at destination. That bucket gets policy, which may be nil. Notes and differences are written to out, and the error
// has the code s3import.Incomplete if there are differences.
func Bucket(ctx context.Context, source, destination s3client.Endpoint, name string, policy []byte, out io.Writer,
	progress *s3import.Progress) error {
	from, to, copier, err := connect(source, destination, &progress.Progress)
	if err != nil {
		return err
	}
	defer from.Close()
	defer to.Close()
	b := &bucketRestore{Copier: copier, from: from, to: to, name: name, out: out}

	differs := false
	report := func(d s3import.Difference) {
		if d.Kind == s3import.Extra || d.IsAddedByClient {
			return // the running store may have objects of its own
		}
		fmt.Fprintln(out, d)
		isWaived := d.Accepted && d.Setting == "quota"
		differs = differs || (d.Kind != s3import.Note && !isWaived)
	}
	err = s3import.Run(ctx, s3import.Options{
		From: from.Endpoint, To: destination, Buckets: []string{name}, Threads: Threads, Report: report, OnlyNew: true,
		Except: []string{"acl", "lifecycle", "replication", "policy"},
		Accept: []string{
			"different source",                      // a restored store has the id of its original
			"unchecked setting quota of " + name,    // the owner of a bucket may not read it
			"missing setting encryption of " + name, // a failure, but the unencrypted objects can still come back
		},
	}, progress)
	switch {
	case errors.Is(err, s3import.ErrBucketExists):
		return ozerr.New(ozerr.InvalidRequest, "nothing was changed, because bucket %s exists. Add --prefix to get "+
			"back missing objects, or --into to restore the objects into another bucket", name)
	case errors.Is(err, ozerr.Canceled):
		err = ozerr.Wrap(ozerr.Canceled, context.Canceled, "the restore was interrupted. If it has created the "+
			"bucket, delete the bucket before you repeat the command")
	case err == nil || errors.Is(err, s3import.Incomplete): // that verdict includes what report has ignored
		err = b.noteOmittedSettings(ctx)
	}

	// The policy comes last, because it may deny the restore's own requests. It may also protect the objects restored
	// so far, so it is set even after a failure or an interruption.
	if policy != nil && progress.CreatedBuckets.Load() > 0 {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
		defer cancel()
		if policyErr := b.restorePolicy(ctx, policy); policyErr != nil && err == nil {
			return fmt.Errorf("bucket %s lacks its policy or its public access block: %w", name, policyErr)
		}
	}
	if err == nil && differs {
		return ozerr.New(s3import.Incomplete, "the bucket differs from the restore point as listed above. "+
			"To start again, delete the bucket and repeat the command")
	}
	return err
}

// noteOmittedSettings tells the operator about the settings that are left out because they could do harm.
func (b *bucketRestore) noteOmittedSettings(ctx context.Context) error {
	return b.Retry(ctx, func() error {
		lifecycle, lifecycleErr := b.from.Setting(ctx, b.name, "lifecycle")
		replication, replicationErr := b.from.Setting(ctx, b.name, "replication")
		if err := cmp.Or(lifecycleErr, replicationErr); err != nil {
			return err
		}
		if lifecycle != nil {
			b.note("lifecycle", "not restored, because these rules could delete the restored objects: "+
				strings.TrimPrefix(string(lifecycle), xml.Header))
		}
		if replication != nil {
			b.note("replication", `not restored, because the targets may be newer; "ozone replicate add" adds a target`)
		}
		return nil
	})
}

func (b *bucketRestore) note(setting, text string) {
	subject := "on setting " + setting + " of " + b.name
	fmt.Fprintln(b.out, s3import.Difference{Kind: s3import.Note, Subject: subject, Reason: text})
}

// restorePolicy sets the policy of the bucket, even if its public access block rejects that as public, and asks the
// operator to review it.
//
// The flag BlockPublicPolicy only rejects new policies, and has no effect on access to objects. So a backup can have
// both the flag and an older public policy, and it is safe to turn the flag off while that policy is restored.
func (b *bucketRestore) restorePolicy(ctx context.Context, policy []byte) error {
	b.note("policy", "check that you still want the access that the restore point grants: "+string(policy))
	current, err := b.to.Setting(ctx, b.name, "policy")
	if err != nil {
		return err
	}
	if current != nil && !s3import.SameSetting(current, policy) {
		return ozerr.New(ozerr.InvalidRequest, "somebody has set another policy meanwhile, which stays")
	}
	blockXML, err := b.to.Setting(ctx, b.name, blockSetting)
	if err != nil {
		return err
	}

	set := func(name string, doc []byte) error {
		return b.Retry(ctx, func() error { return b.to.PutSetting(ctx, b.name, name, doc) })
	}
	flagOn := []byte("<BlockPublicPolicy>true")
	flagOff := []byte("<BlockPublicPolicy>false")

	err = set("policy", policy)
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
