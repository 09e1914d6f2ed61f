package s3import

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/minio/minio-go/v7"
	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketsetting"
	"github.com/mini-ozone/mini-ozone/internal/usertext"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// bucketImport compares one bucket, in one pass.
type bucketImport struct {
	*importer
	name string

	// The source:
	sourceVersioningStatus string // its status; "": it has never had versions
	sourceVersioned        bool   // sourceVersioningStatus is not ""
	sourceHasLock          bool   // it has an object lock
	goneFromSource         bool   // it does not have the bucket
	// sourceIsMinIO means that ACLs have no effect at the source, and bucket policies none for users.
	sourceIsMinIO     bool
	sourceKnowsBlocks bool // it implements the public access block
	// sourceACL is the ACL of its bucket, if the check has to look at the ACLs of the objects.
	sourceACL *accessControlPolicy

	// The destination; the check knows only whether it exists:
	existsAtDestination            bool
	destinationSuspended           bool // its versioning
	destinationHasDefaultRetention bool // it has a default retention

	public             *authz.Bucket // has the destination's policy, if that opens the bucket
	hasPolicyOfSource  bool          // that policy is the one that the source has now
	isOpeningHeldBack  bool          // an object here keeps the source's policy from taking effect
	mayLiftRestriction bool          // the source's policy is known to open nothing more here than there
}

func (b *bucketImport) difference(kind string) Difference {
	return Difference{Kind: kind, Subject: "bucket " + Printable(b.name), Bucket: b.name}
}

// reportIfFork checks whether the destination's bucket is a fork, that is, a clone that a user has made of another
// bucket. If so, it tells the operator why the bucket is skipped.
//
// The import must leave a fork alone. Its objects inherit the marks of imported copies, so the import would take them
// for its own.
func (b *bucketImport) reportIfFork(ctx context.Context) (isFork bool, _ error) {
	header, err := b.to.Send(ctx, request{Method: http.MethodHead, Bucket: b.name})
	if s3client.Status(err) == http.StatusNotFound {
		return false, nil
	}
	if s3client.Status(err) == http.StatusForbidden { // the answer to a HEAD has no message
		denial := minio.ToErrorResponse(err)
		denial.Message = "Mini Ozone denies access to the bucket. Check the rights of the key. If the bucket " +
			"policy here denies it, import with the root credentials"
		return false, denial
	}
	if err != nil {
		return false, err
	}
	if header.Get("X-Amz-Forked") == "" {
		return false, nil
	}

	var skipped Difference
	if b.goneFromSource { // the import would otherwise delete the bucket
		skipped = b.difference(Kept)
		skipped.Reason = "it is a fork"
	} else { // the import would otherwise copy into the bucket
		skipped = b.difference(Missing)
		skipped.Reason = "a fork has its name here; delete the fork"
	}
	return true, b.fixOrReport(ctx, skipped, nil /* no fix */)
}

// prepare reads the properties of the source's bucket, creates the destination's bucket, and reconciles the settings
// that must be in force before the first object arrives. Clients can then use the bucket while it is being copied.
func (b *bucketImport) prepare(ctx context.Context) error {
	if err := b.inspectSource(ctx); err != nil {
		return err
	}
	if err := b.prepareDestination(ctx); err != nil {
		return err
	}
	beforeObjects, _ := bucketsetting.Imported()
	if err := b.compareSettings(ctx, beforeObjects); err != nil {
		return err
	}
	if err := b.Retry(ctx, func() error { return b.inspectPublicPolicy(ctx) }); err != nil {
		return fmt.Errorf("read the bucket policy in Mini Ozone: %w", err)
	}
	return b.stopWithoutEncryption()
}

// stopWithoutEncryption ends the import if the destination has refused the default encryption of the source's bucket,
// which it does for lack of a key. Each encrypted object would then be read in vain.
func (b *bucketImport) stopWithoutEncryption() error {
	d := b.settingDifference("encryption")
	d.Kind = Missing
	const isFixable = false // only a recorded failure counts
	why := b.whyUnfixed(d, isFixable)
	if why == "" || b.from == nil || accepted(b.Accept, d) {
		return nil
	}
	return ozerr.New(Incomplete, "no object was copied, because the source encrypts bucket %s, and Mini Ozone cannot: "+
		"%s. To copy what is not encrypted, put the line %q in the file of --accept", b.name,
		strings.TrimSuffix(why, "."), d.name())
}

// inspectSource records in b whether the source's bucket has versioning and an object lock, and whether the source is
// a MinIO.
func (b *bucketImport) inspectSource(ctx context.Context) error {
	versioning, err := b.settings.setting(ctx, b.name, "versioning")
	if err != nil {
		return fmt.Errorf("read the versioning of the source: %w", err)
	}
	lock, err := b.settings.setting(ctx, b.name, "object-lock")
	if err != nil {
		return fmt.Errorf("read the object lock of the source: %w", err)
	}
	// MinIO is recognized by asking for the bucket's public access block, which MinIO does not implement.
	if err := b.inspectBlock(ctx); err != nil {
		return fmt.Errorf("read the public access block of the source: %w", err)
	}
	b.sourceVersioningStatus = s3client.VersioningStatus(versioning)
	b.sourceVersioned = b.sourceVersioningStatus != ""
	b.sourceHasLock = lock != nil
	return nil
}

// prepareDestination creates the destination's bucket if it is missing, and gives it the source's versioning and object
// lock. An import runs twice, first to copy and then to check. The checking pass only reports a missing bucket.
func (b *bucketImport) prepareDestination(ctx context.Context) (err error) {
	if b.existsAtDestination, err = b.to.Core.BucketExists(ctx, b.name); err != nil {
		return err
	}
	switch {
	case !b.existsAtDestination:
		// fixOrReport also returns nil if it has not called create, or has saved create's error for the final report.
		err := b.fixOrReport(ctx, b.difference(Missing), func() error { return b.create(ctx) })
		if err != nil || !b.existsAtDestination {
			return err
		}
	case b.checking: // this pass changes nothing
		return nil
	case b.OnlyNew:
		return ErrBucketExists
	case b.Exclusive:
		if err := b.finishKilledAttempt(ctx); err != nil {
			return b.DestinationError(err) // the check would not notice what is left undone
		}
	}

	// Versioning and object lock precede the objects, because both the copies and the writes of clients depend on them.
	if err := b.prepareVersioning(ctx); err != nil {
		return err
	}
	lock, err := b.to.setting(ctx, b.name, "object-lock")
	// An existing default retention would lock the copies too, so the code that writes them has to know about it.
	b.destinationHasDefaultRetention = hasDefaultRetention(lock)
	if err != nil || lock != nil || !b.sourceHasLock {
		return err
	}
	// The nil arguments leave out the source's default retention, which is copied after the objects.
	return b.to.Core.SetObjectLockConfig(ctx, b.name, nil, nil, nil)
}

// finishKilledAttempt does what an import may have left undone if it was killed: it aborts the uploads, and completes
// the creation of the bucket.
func (b *bucketImport) finishKilledAttempt(ctx context.Context) error {
	var errs []error
	for upload := range b.to.Core.ListIncompleteUploads(ctx, b.name, "", true /* recursive */) {
		if upload.Err == nil {
			upload.Err = b.to.Core.AbortMultipartUpload(ctx, b.name, upload.Key, upload.UploadID)
		}
		errs = append(errs, upload.Err)
	}
	if b.sourceIsMinIO {
		errs = append(errs, b.replaceDefaultBlock(ctx))
	}
	return errors.Join(errs...)
}

// create makes the bucket at the destination.
func (b *bucketImport) create(ctx context.Context) error {
	if err := b.to.Core.MakeBucket(ctx, b.name, minio.MakeBucketOptions{}); err != nil {
		return err
	}
	b.existsAtDestination = true
	b.progress.CreatedBuckets.Add(1)
	return b.replaceDefaultBlock(ctx)
}

// prepareVersioning gives the destination's bucket the source's versioning status. A status that the destination
// already has is kept, unless an object lock requires versioning to be enabled.
func (b *bucketImport) prepareVersioning(ctx context.Context) error {
	destinationConfig, err := b.to.setting(ctx, b.name, "versioning")
	if err != nil || !b.sourceVersioned {
		return err
	}

	lockNeedsVersioning := b.sourceHasLock && s3client.VersioningStatus(destinationConfig) != minio.Enabled
	if destinationConfig == nil || lockNeedsVersioning {
		// If the source has object lock, its status is Enabled, because S3 allows no other.
		destinationConfig = versioningDocument(b.sourceVersioningStatus)
		if err := b.to.set(ctx, b.name, "versioning", destinationConfig); err != nil {
			return err
		}
	}
	// Remember a suspension, because it has to be lifted while versions are copied.
	b.destinationSuspended = s3client.VersioningStatus(destinationConfig) == minio.Suspended
	return nil
}

func hasDefaultRetention(lock []byte) bool { return bytes.Contains(lock, []byte("<Rule>")) }

// reconcile fixes or reports the differences between the two stores in one bucket. It runs after
// prepareDestination.
func (b *bucketImport) reconcile(ctx context.Context) error {
	if err := b.reportBucketACL(ctx); err != nil {
		return err
	}

	// Copies would lose their version ids while versioning is suspended, so any suspension is lifted for this step.
	err := b.withVersioningResumed(ctx, func() error {
		// The bucket can still be missing, for example in a dry run. An exported file has only settings.
		if b.existsAtDestination && b.source != nil {
			return b.reconcileObjects(ctx)
		}
		return nil
	})
	if err != nil {
		return err
	}

	// Settings such as lifecycle rules are fixed or reported last, so that they do not act on arriving objects.
	_, afterObjects := bucketsetting.Imported()
	if b.isOpeningHeldBack && !b.checking { // the object that was in the way may be deleted by now
		afterObjects = append([]string{"policy", blockSetting}, afterObjects...)
	}
	return b.compareSettings(ctx, afterObjects)
}

// withVersioningResumed calls copyObjects. If versioning is suspended at the destination, it is enabled for the
// duration of the call, because the copies would otherwise lose their version ids.
func (b *bucketImport) withVersioningResumed(ctx context.Context, copyObjects func() error) error {
	if !b.destinationSuspended {
		return copyObjects()
	}
	err := b.to.Core.EnableVersioning(ctx, b.name)
	if err == nil {
		err = copyObjects()
	}
	// Suspend versioning again even after a failure or an interruption. Otherwise the next import would assume that an
	// operator has enabled it.
	suspendErr := b.to.Core.SuspendVersioning(context.WithoutCancel(ctx), b.name)
	return cmp.Or(err, suspendErr)
}

// reconcileObjects compares the objects of the bucket in both stores. A key that may not search for those that MinIO
// hides depends on the operator to name them in the file b.Keys.
func (b *bucketImport) reconcileObjects(ctx context.Context) error {
	if err := b.compareListedKeys(ctx); err != nil || b.Keys == "" {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(b.Threads)
	err := b.eachKey(ctx, func(key string) {
		const mustBeAtSource = true
		g.Go(func() error { return b.lookUpAndReconcile(ctx, key, mustBeAtSource) })
	})
	return cmp.Or(g.Wait(), err)
}

// compareListedKeys compares all keys that either store lists, several at a time.
func (b *bucketImport) compareListedKeys(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(b.Threads)
	onlyAtDestination := func(key string) {
		const mustBeAtSource = false
		g.Go(func() error { return b.lookUpAndReconcile(ctx, key, mustBeAtSource) })
	}
	listedAtSource := func(o object, atDestination []version) {
		if o.unreadable != nil {
			unread := objectImport{bucketImport: b, key: o.key}
			b.reportUnfixable(unread.difference(Unchecked, version{}, o.unreadable.Error()))
			return
		}
		g.Go(func() error { return b.reconcileObject(ctx, o.key, o.versions, atDestination) })
	}
	listErr := b.eachListed(ctx, onlyAtDestination, listedAtSource)
	return cmp.Or(g.Wait(), listErr)
}

// lookUpAndReconcile asks both stores for the versions of one key, and fixes or reports the differences. If the
// lookup fails, the key is reported as unchecked.
func (b *bucketImport) lookUpAndReconcile(ctx context.Context, key string, mustBeAtSource bool) error {
	atSource, atDestination, err := b.find(ctx, key)
	if err == nil && mustBeAtSource && atSource == nil {
		err = errors.New("the source does not have this key")
	}
	if err != nil {
		object := objectImport{bucketImport: b, key: key} // only to name the object in the report
		return b.reportOrStop(ctx, object.difference(Unchecked, version{}), err)
	}
	return b.reconcileObject(ctx, key, atSource, atDestination)
}

// eachListed walks the bucket's listings in both stores side by side. It calls listedAtSource for each object of the
// source, along with the destination's versions of the same key. It calls onlyAtDestination for all other keys.
func (b *bucketImport) eachListed(ctx context.Context, onlyAtDestination func(key string),
	listedAtSource func(original object, atDestination []version)) error {
	// The source's listing drives the walk. The cursor calls onlyAtDestination for each key that it skips to keep up.
	destination := newListingCursor(ctx, b.to, b.name, onlyAtDestination)
	defer destination.stop()
	if b.goneFromSource {
		return destination.skipRest()
	}

	const anyPrefix = ""
	originals := b.source.objects(ctx, b.name, anyPrefix, b.sourceVersioned)
	if b.from != nil && b.sourceIsMinIO {
		originals = b.withHidden(ctx, originals)
	}
	for original, err := range originals {
		if err != nil {
			return err
		}
		atDestination, err := destination.skipTo(ctx, original.key)
		if err != nil {
			return err
		}
		listedAtSource(original, atDestination)
	}
	return destination.skipRest()
}

// eachKey calls f for each key in the operator's file b.Keys, which has one key per line. It stops early if ctx ends.
func (b *bucketImport) eachKey(ctx context.Context, f func(key string)) error {
	file, err := os.Open(b.Keys)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	lines := bufio.NewScanner(usertext.NewReader(file)) // the list can have any length, so it is never loaded
	for number := 1; lines.Scan() && ctx.Err() == nil; number++ {
		switch key := lines.Text(); {
		case !utf8.ValidString(key) || strings.Contains(key, "\x00"):
			return fmt.Errorf("%s, line %d is not UTF-8: save the file with that encoding", b.Keys, number)
		case key != "":
			f(key)
		}
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return fmt.Errorf("%s has a line above the limit of %d KiB: put one key on each line",
			b.Keys, bufio.MaxScanTokenSize>>10)
	}
	return lines.Err()
}

// find returns the versions of a key in both stores, the oldest first.
func (b *bucketImport) find(ctx context.Context, key string) (atSource, atDestination []version, err error) {
	if !b.goneFromSource {
		// The source may be a MinIO, whose listings hide some keys. store.find falls back to a HEAD request for those.
		if atSource, err = b.source.find(ctx, b.name, key, b.sourceVersioned); err != nil {
			return nil, nil, err
		}
	}
	// The destination is a Mini Ozone, whose listings are complete.
	atDestination, err = b.to.listed(ctx, b.name, key, withVersions)
	return atSource, atDestination, err
}

// handleExtraBuckets deletes or reports the buckets that only the destination has. It returns an error only if the
// whole import must stop.
func (im *importer) handleExtraBuckets(ctx context.Context, namesAtSource []string) error {
	buckets, err := im.to.Core.ListBuckets(ctx)
	if err != nil {
		return im.reportOrStop(ctx, Difference{Subject: "list of buckets"}, err)
	}
	for _, bucket := range buckets {
		if slices.Contains(namesAtSource, bucket.Name) {
			continue
		}
		// Treat the missing source as an empty bucket with versioning. Every version at the destination then counts as
		// a difference, including older versions and delete markers.
		extra := &bucketImport{importer: im, name: bucket.Name, goneFromSource: true, sourceVersioned: true}
		if fatal := extra.handleBucketFailure(ctx, extra.handleNotAtSource(ctx)); fatal != nil {
			return fatal
		}
	}
	return nil
}

// handleNotAtSource handles a bucket that only the destination lists. If the options allow deletions, it deletes the
// imported copies, and then the bucket. Objects that clients have written stay, and so does their bucket.
func (b *bucketImport) handleNotAtSource(ctx context.Context) error {
	b.bypassCopiedPolicy(ctx)
	// A fork is a clone that a user has made of another bucket. Its objects can look like imported copies, but they are
	// not the import's to delete.
	if isFork, err := b.reportIfFork(ctx); isFork || err != nil {
		return err
	}
	// The source's list of buckets may be incomplete, so ask for this bucket by name before deleting anything.
	if existsAtSource, err := b.source.hasBucket(ctx, b.name); existsAtSource || err != nil {
		return err
	}

	deleteBucket := func() error {
		// Reconciling the objects with a source that has none deletes all imported copies.
		if err := b.reconcileObjects(ctx); err != nil {
			return err
		}
		return b.to.Core.RemoveBucket(ctx, b.name)
	}
	return b.fixOrReport(ctx, b.difference(Extra), deleteBucket)
}
