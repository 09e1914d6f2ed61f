// Single objects come back as ordinary uploads, so they can go into a bucket that is in use, and its rules apply to
// them. Each upload has the condition that its key is free. No state is kept between runs: an object that exists is
// compared with the original.

package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
	"github.com/minio/minio-go/v7"
	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/transfer"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/s3g/migrate/s3import"
	"github.com/mini-ozone/mini-ozone/s3g/payload"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// Threads is how many objects are copied at a time.
const Threads = 16

// Selection names the objects that Objects brings back.
type Selection struct {
	From, To s3client.Endpoint // the store that serves the restore point, and the destination
	// Metadata is a client of the store behind From. It knows what S3 does not tell: the sizes of parts, and the
	// context of SSE-KMS.
	Metadata       *client.Client
	Bucket, Prefix string // at the source
	Into           string // the bucket at the destination
	DryRun         bool
	Report         func(line string) // is called by several goroutines
}

// Progress counts the objects of a Selection. Its fields may be read while they are restored.
type Progress struct {
	transfer.Progress
	RestoredBytes atomic.Int64 // CopiedBytes without the uploads that have failed
}

type version = s3client.Version

// ErrNoObjects means that the source has no object with the prefix.
var ErrNoObjects = errors.New("no object has the prefix")

// conflict says how an object at the destination differs from the original.
type conflict string

func (c conflict) Error() string { return string(c) }

// objectRestore is a run of Objects.
type objectRestore struct {
	Selection
	*s3client.Copier
	from, to            *s3client.Client
	progress            *Progress
	owner               bucketOwner
	existsAtDestination bool // the bucket
	hasCreatedBucket    bool

	conflicts, failures atomic.Int64 // objects
	denied              atomic.Bool  // the destination has refused the key for an object
	backupFailed        atomic.Bool  // the source could not serve an object
}

// Objects uploads the current objects of a selection that the destination lacks, with their metadata, tags and kind of
// encryption. It creates the bucket if necessary, but changes no setting and replaces no object. A dry run counts in
// progress what it would copy.
//
// The error is ErrNoObjects if the selection is empty. It has the code s3import.Incomplete if objects differ or could
// not be restored, each of which has been reported.
func Objects(ctx context.Context, selection Selection, progress *Progress) error {
	from, to, copier, err := connect(selection.From, selection.To, &progress.Progress)
	if err != nil {
		return err
	}
	defer from.Close()
	defer to.Close()
	to.WritesAsNew = true

	r := &objectRestore{Selection: selection, Copier: copier, from: from, to: to, progress: progress}
	err = r.run(ctx)
	if err != nil && ctx.Err() != nil {
		return ozerr.New(ozerr.Canceled, "the restore was interrupted. Run the same command again to continue")
	}
	return err
}

// connect returns clients of the two stores, which the caller closes.
func connect(source, destination s3client.Endpoint,
	progress *transfer.Progress) (from, to *s3client.Client, _ *s3client.Copier, _ error) {
	source.ErrUnreadable = errBackup
	destination.Region = cmp.Or(destination.Region, "us-east-1")
	from, fromErr := s3client.New(source, minio.BucketLookupPath, Threads)
	to, toErr := s3client.New(destination, minio.BucketLookupPath, Threads)
	return from, to, s3client.NewCopier("restore", from, to, Threads, 0, progress), cmp.Or(toErr, fromErr)
}

// report shows the user a line about a bucket or a key.
func (r *objectRestore) report(kind, name, reason string) {
	r.Report(s3import.Difference{Kind: kind, Subject: s3import.Printable(name), Reason: reason}.String())
}

func (r *objectRestore) run(ctx context.Context) error {
	err := r.eachOriginal(ctx, func(o client.ObjectInfo) {
		r.progress.Total.Add(1)
		r.progress.TotalBytes.Add(o.Size)
	})
	if err != nil {
		return err
	}
	if r.progress.Total.Load() == 0 {
		return ErrNoObjects
	}
	r.progress.Counted.Store(true)

	if err := r.CheckReachable(ctx); err != nil {
		return err
	}
	if err := r.prepareBucket(ctx); err != nil {
		return err
	}

	workers, ctx := errgroup.WithContext(ctx)
	workers.SetLimit(Threads)
	err = r.eachOriginal(ctx, func(o client.ObjectInfo) {
		workers.Go(func() error { return r.reportOutcome(ctx, o.Key, r.restoreObject(ctx, o.Key)) })
	})
	return cmp.Or(workers.Wait(), err, r.verdict())
}

// eachOriginal calls visit for each object of the selection, until ctx ends.
func (r *objectRestore) eachOriginal(ctx context.Context, visit func(client.ObjectInfo)) error {
	options := client.ListOptions{Prefix: r.Prefix, Limit: 1000}
	for {
		page, err := r.Metadata.ListObjects(ctx, client.S3Bucket(r.Bucket), options)
		if err != nil {
			return err
		}
		for _, o := range page.Objects {
			if err := ctx.Err(); err != nil {
				return err
			}
			visit(o)
		}
		if !page.Truncated {
			return nil
		}
		options.After = page.Next
	}
}

// prepareBucket creates the destination's bucket if it is missing, and finds out who owns it.
func (r *objectRestore) prepareBucket(ctx context.Context) (err error) {
	// Creating one's own bucket again would reset its ACL, so ask first.
	if r.existsAtDestination, err = r.to.Core.BucketExists(ctx, r.Into); err != nil {
		return r.bucketError(ctx, err, "use the key of its owner, or of the administrator")
	}
	if r.existsAtDestination {
		r.owner = r.findOwner(ctx)
		if r.Into != r.Bucket { // the user may have meant a new bucket
			r.report("existing bucket", r.Into, "it belongs to "+cmp.Or(r.owner.name, "an unknown user")+
				", and its policy decides who can read the objects")
		}
		return nil
	}
	if r.DryRun {
		return nil
	}
	if err := r.to.Core.MakeBucket(ctx, r.Into, minio.MakeBucketOptions{}); err != nil {
		return r.bucketError(ctx, err, "use a key that may create buckets")
	}
	r.existsAtDestination = true
	r.hasCreatedBucket = true
	r.owner = r.findOwner(ctx)
	r.report("created bucket", r.Into, "it is private, and belongs to "+cmp.Or(r.owner.name, "the user of the key"))
	return nil
}

// bucketError returns the error for a failed request about the destination's bucket. advice is for a denial.
func (r *objectRestore) bucketError(ctx context.Context, err error, advice string) error {
	if s3client.Status(err) == http.StatusForbidden {
		return ozerr.New(ozerr.PermissionDenied, "nothing was restored, because the key in AWS_ACCESS_KEY_ID has no "+
			"access to bucket %s: %s", r.Into, advice)
	}
	return cmp.Or[error](r.FatalError(ctx, err),
		ozerr.New(ozerr.InvalidRequest, "bucket %s: %s", s3import.Printable(r.Into), s3client.Describe(err)))
}

// restoreObject uploads the object with this key, unless the destination has one. The error is a conflict if that
// object is not like the original.
func (r *objectRestore) restoreObject(ctx context.Context, key string) error {
	stored, err := r.Metadata.GetObject(ctx, client.KeyRef{BucketRef: client.S3Bucket(r.Bucket), Key: key}, "")
	if err != nil {
		return sourceError(err)
	}
	if stored.Encryption != nil && stored.Encryption.Kind == sse.KindCustomer {
		return s3client.Refusal("it is encrypted with SSE-C, whose key only its writer has")
	}
	original, err := r.describeOriginal(ctx, &stored)
	if err != nil {
		return err
	}

	// If a client writes the key during the upload, the next round compares that object.
	const rounds = 3
	for round := range rounds {
		// In a new bucket the key is almost surely free, and the condition of the upload notices if it is not.
		if expectsFreeKey := r.hasCreatedBucket && round == 0; !expectsFreeKey {
			if exists, err := r.compareWithExisting(ctx, original); exists || err != nil {
				return err
			}
		}
		if r.DryRun {
			r.report("would restore", key, humanize.IBytes(uint64(original.Size)))
		} else {
			err = r.upload(ctx, original, &stored)
		}
		if err == nil {
			r.progress.RestoredBytes.Add(original.Size)
			r.progress.Copied.Add(1)
			return nil
		}
		if status := s3client.Status(err); status != http.StatusPreconditionFailed && status != http.StatusConflict {
			return err
		}
	}
	return conflict("a client keeps writing and deleting it")
}

// describeOriginal returns an object of the source with the properties that a restore keeps.
func (r *objectRestore) describeOriginal(ctx context.Context, stored *client.Object) (original version, err error) {
	name := version{Bucket: r.Bucket, Key: stored.Key}
	if isSmallAndPlain(stored) {
		h := s3client.StoredVersion(*stored).ImmutableHeaders // as a gateway would describe it
		h.Set("Etag", stored.ETag)
		h.Set("Content-Length", strconv.FormatInt(stored.Size, 10))
		for _, sum := range stored.Checksums {
			h.Set(payload.Header(sum.Algorithm), sum.Value)
		}
		original = name.DescribedBy(h)
	} else {
		err = r.Retry(ctx, func() error {
			original, err = r.from.Head(ctx, name)
			return err
		})
	}
	if err != nil {
		return version{}, sourceError(err)
	}
	original.Tags = stored.Meta.Tags
	original.StorageClass = stored.Meta.StorageClass
	if stored.Encryption != nil && stored.Encryption.Context != "" {
		original.ImmutableHeaders.Set(s3client.EncryptionContext, stored.Encryption.Context)
	}
	// A lock that was once right may be unwanted now, and could not be removed again.
	original.Retention = s3client.Retention{}
	original.LegalHold = ""
	return original, nil
}

// isSmallAndPlain reports whether an object is read without the source's gateway. Requests to it would cost more than
// the object's bytes, and it has nothing to decrypt.
func isSmallAndPlain(stored *client.Object) bool {
	const largest = 256 << 10
	return stored.Size <= largest && stored.Encryption == nil && stored.Parts.Len() == 0
}

// errBackup is the cause of every failed read of the source.
var errBackup = errors.New("it cannot be read from the backup")

// sourceError describes a failed read of the source. The result has no HTTP status, so that it cannot pass for an
// answer of the destination.
func sourceError(err error) error {
	if s3client.Status(err) == http.StatusInternalServerError { // an outage of the repository would be 503
		return fmt.Errorf("%w: %w", errBackup, s3client.Refusal("its data or its key is damaged or missing"))
	}
	return fmt.Errorf("%w: %s", errBackup, s3client.Describe(err))
}

// reportOutcome reports an object for which restoreObject has returned an error. It returns an error only if the other
// objects would fail too.
func (r *objectRestore) reportOutcome(ctx context.Context, key string, err error) error {
	if err == nil || s3client.IsFatal(err) {
		return err
	}
	if how, isConflict := errors.AsType[conflict](err); isConflict {
		r.conflicts.Add(1)
		r.report("differs", key, string(how))
		return nil
	}
	if fatal := r.FatalError(ctx, err); fatal != nil {
		return fatal
	}
	if minio.ToErrorResponse(err).Code == minio.AccessDenied {
		r.denied.Store(true)
	}
	if errors.Is(err, errBackup) {
		r.backupFailed.Store(true)
	}
	r.failures.Add(1)
	r.report("not restored", key, s3client.Describe(err))
	return nil
}

// verdict returns an error with advice if the destination lacks any object of the selection.
func (r *objectRestore) verdict() error {
	var sentences []string
	if n := r.failures.Load(); n > 0 {
		sentences = append(sentences, english.Plural(int(n), "object", "")+" cannot be restored, as listed above")
	}
	if r.backupFailed.Load() {
		sentences = append(sentences, `"ozone backup verify" lists the damaged files of a backup, and another restore `+
			"point may have the objects")
	}
	if r.denied.Load() {
		sentences = append(sentences, fmt.Sprintf("Where access is denied, check the policy of bucket %s, and use the "+
			"key of %s, or one that may list the bucket, and read and write objects and their tags",
			r.Into, cmp.Or(r.owner.name, "its owner")))
	}
	if n := r.conflicts.Load(); n > 0 {
		sentences = append(sentences, fmt.Sprintf("%s in bucket %s would be replaced, which a restore never does. "+
			"To get the old content, name another bucket with --into", english.Plural(int(n), "object", ""), r.Into))
	}
	if sentences == nil {
		return nil
	}
	return ozerr.New(s3import.Incomplete, "%s", strings.Join(sentences, ". "))
}
