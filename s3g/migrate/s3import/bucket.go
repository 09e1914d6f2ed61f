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

	"github.com/minio/minio-go/v7"
	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketsetting"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// bucketImport compares one bucket, in one pass.
type bucketImport struct {
	*importer
	name string

	// The source:
	versioning      string // its status; "": it has never had versions
	sourceVersioned bool   // versioning is not ""
	sourceHasLock   bool   // it has an object lock
	goneFromSource  bool   // it does not have the bucket
	// minioRules means that ACLs have no effect at the source, and bucket policies none for users.
	minioRules bool

	// The destination; the check knows only whether it exists:
	existsHere           bool
	suspendedHere        bool // its versioning
	defaultRetentionHere bool // it has a default retention
}

func (b *bucketImport) difference(kind string) Difference {
	return Difference{Kind: kind, Subject: "bucket " + printable(b.name), Bucket: b.name}
}

// reportIfFork returns true, and reports a difference, if the destination's bucket is a fork. The import must skip
// a fork: its objects inherit the marks of imported copies, so the import would take them for its own.
func (b *bucketImport) reportIfFork(ctx context.Context) (bool, error) {
	h, err := b.to.Send(ctx, request{Method: http.MethodHead, Bucket: b.name})
	if s3client.Status(err) == http.StatusNotFound {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if h.Get("X-Amz-Forked") == "" {
		return false, nil
	}
	d := b.difference(Kept)
	d.Reason = "it is a fork"
	if !b.goneFromSource { // the source has a bucket with this name, which cannot be copied
		d.Kind = Missing
		d.Reason = "a fork has its name here; delete the fork"
	}
	return true, b.fixOrReport(ctx, d, nil)
}

// prepare reads the properties of the source's bucket, creates the destination's bucket, and compares the settings that
// must be there before the first object. Clients can then use the bucket while it is copied.
func (b *bucketImport) prepare(ctx context.Context) error {
	versioning, err := b.settings.setting(ctx, b.name, "versioning")
	if err != nil {
		return fmt.Errorf("read the versioning of the source: %w", err)
	}
	lock, err := b.settings.setting(ctx, b.name, "object-lock")
	if err != nil {
		return fmt.Errorf("read the object lock of the source: %w", err)
	}
	if b.minioRules, err = b.hasMinIORules(ctx); err != nil {
		return fmt.Errorf("read the public access block of the source: %w", err)
	}
	// The two flags in the progress tell the operator what the import may have missed. ACLs have no effect on MinIO.
	if !b.minioRules {
		b.progress.MayHaveACLs.Store(true)
	}
	listsMinIO := b.minioRules && b.from != nil
	if listsMinIO && b.Keys == "" { // MinIO's listings can omit objects, which only a file of keys would name
		b.progress.MayHide.Store(true)
	}
	b.versioning = versioningStatus(versioning)
	b.sourceHasLock = lock != nil
	b.sourceVersioned = b.versioning != ""
	if err := b.prepareDestination(ctx); err != nil {
		return err
	}
	beforeObjects, _ := bucketsetting.Imported()
	return b.compareSettings(ctx, beforeObjects)
}

// prepareDestination creates the bucket if it is missing, and gives it the source's versioning and object lock. The
// checking pass changes nothing.
func (b *bucketImport) prepareDestination(ctx context.Context) (err error) {
	if b.existsHere, err = b.to.Core.BucketExists(ctx, b.name); err != nil {
		return err
	}
	if !b.existsHere {
		if err := b.fixOrReport(ctx, b.difference(Missing), func() error { return b.create(ctx) }); err != nil {
			return err
		}
	} else if b.Restore && !b.checking {
		// Whatever the destination has is newer than a backup, so a restore fills only a bucket that it has created.
		return b.refuseExisting()
	}
	// create sets b.existsHere. If it has failed, the checking pass reports the missing bucket.
	if b.checking || !b.existsHere {
		return nil
	}
	return b.enableProtection(ctx)
}

// create makes the bucket at the destination.
func (b *bucketImport) create(ctx context.Context) error {
	if err := b.to.Core.MakeBucket(ctx, b.name, minio.MakeBucketOptions{}); err != nil {
		return err
	}
	b.existsHere = true
	b.created = append(b.created, b)
	return b.ignoreACLs(ctx)
}

// enableProtection gives the bucket the versioning and the object lock of the source, if it has none. Clients that
// use it already need them, and so do the copies. The default retention follows after the objects.
func (b *bucketImport) enableProtection(ctx context.Context) error {
	versioningHere, err := b.to.setting(ctx, b.name, "versioning")
	if err != nil {
		return err
	}
	lockNeedsVersioning := b.sourceHasLock && versioningStatus(versioningHere) != minio.Enabled
	lacksVersioning := versioningHere == nil || lockNeedsVersioning
	if b.sourceVersioned && lacksVersioning {
		versioningHere = versioningDocument(b.versioning)
		if err := b.to.set(ctx, b.name, "versioning", versioningHere); err != nil {
			return err
		}
	}
	// The copying of objects depends on the destination's versioning and default retention, so both are noted.
	b.suspendedHere = b.sourceVersioned && versioningStatus(versioningHere) == minio.Suspended
	lock, err := b.to.setting(ctx, b.name, "object-lock")
	if err != nil {
		return err
	}
	b.defaultRetentionHere = hasDefaultRetention(lock)
	if b.sourceHasLock && lock == nil {
		return b.to.Core.SetObjectLockConfig(ctx, b.name, nil, nil, nil) // without a default retention
	}
	return nil
}

func hasDefaultRetention(lock []byte) bool { return bytes.Contains(lock, []byte("<Rule>")) }

// compare compares the objects and the remaining settings.
func (b *bucketImport) compare(ctx context.Context) error {
	var err error
	if b.suspendedHere { // copies keep their ids only while versioning is enabled
		err = b.to.Core.EnableVersioning(ctx, b.name)
	}
	copiesObjects := b.existsHere && b.from != nil // an export has only settings
	if err == nil && copiesObjects {
		err = b.compareObjects(ctx)
	}
	// Suspend it again even after an interruption, or the next import would take it for a change by an operator.
	if b.suspendedHere {
		err = cmp.Or(err, b.to.Core.SuspendVersioning(context.WithoutCancel(ctx), b.name))
	}
	if err != nil {
		return err
	}
	_, afterObjects := bucketsetting.Imported()
	return b.compareSettings(ctx, afterObjects)
}

// compareObjects compares the objects of the bucket in both stores. The source's listings can hide objects, so the
// operator may name more keys in the file b.Keys.
func (b *bucketImport) compareObjects(ctx context.Context) error {
	if err := b.compareListedKeys(ctx); err != nil || b.Keys == "" {
		return err
	}
	return b.compareKeysInFile(ctx)
}

// compareListedKeys compares all keys that either store lists, several at a time.
func (b *bucketImport) compareListedKeys(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(b.Threads)
	onlyAtDestination := func(key string) {
		const mustBeAtSource = false
		g.Go(func() error { return b.lookUpAndCompare(ctx, key, mustBeAtSource) })
	}
	listedAtSource := func(o object, here []version) {
		g.Go(func() error { return b.compareObject(ctx, o.key, o.versions, here) })
	}
	err := b.eachListed(ctx, onlyAtDestination, listedAtSource)
	return cmp.Or(g.Wait(), err)
}

// compareKeysInFile compares the keys in the operator's file b.Keys, several at a time.
func (b *bucketImport) compareKeysInFile(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(b.Threads)
	err := b.eachKey(ctx, func(key string) {
		const mustBeAtSource = true
		g.Go(func() error { return b.lookUpAndCompare(ctx, key, mustBeAtSource) })
	})
	return cmp.Or(g.Wait(), err)
}

// lookUpAndCompare asks both stores for the versions of one key, and compares them.
func (b *bucketImport) lookUpAndCompare(ctx context.Context, key string, mustBeAtSource bool) error {
	source, here, err := b.find(ctx, key)
	missing := mustBeAtSource && source == nil
	if err == nil && missing {
		err = errors.New("the source does not have this key")
	}
	if err != nil {
		o := objectImport{bucketImport: b, key: key}
		return b.reportOrStop(ctx, o.difference(kindUnknown, version{}), err)
	}
	return b.compareObject(ctx, key, source, here)
}

// eachListed calls listed for the objects in the source's listing, and unlisted for the other keys of the destination.
func (b *bucketImport) eachListed(ctx context.Context, unlisted func(key string),
	listed func(o object, here []version)) error {
	here := newFinder(ctx, b.to, b.name, unlisted)
	defer here.stop()
	if b.goneFromSource {
		return here.finish()
	}
	for o, err := range b.from.objects(ctx, b.name, "", b.sourceVersioned) {
		if err != nil {
			return err
		}
		found, err := here.find(ctx, o.key)
		if err != nil {
			return err
		}
		listed(o, found)
	}
	return here.finish()
}

// eachKey calls f for the keys in the file.
func (b *bucketImport) eachKey(ctx context.Context, f func(key string)) error {
	file, err := os.Open(b.Keys)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	lines := bufio.NewScanner(file)
	for lines.Scan() && ctx.Err() == nil {
		if key := lines.Text(); key != "" {
			f(key)
		}
	}
	return lines.Err()
}

// find returns the versions of a key in both stores.
func (b *bucketImport) find(ctx context.Context, key string) (source, here []version, err error) {
	if !b.goneFromSource {
		source, err = b.from.find(ctx, b.name, key, b.sourceVersioned)
	}
	if err == nil {
		here, err = b.to.listed(ctx, b.name, key, withVersions)
	}
	return source, here, err
}

// handleExtraBuckets handles the buckets that only the destination has.
func (im *importer) handleExtraBuckets(ctx context.Context, atSource []string) error {
	buckets, err := im.to.Core.ListBuckets(ctx)
	if err != nil {
		return im.reportOrStop(ctx, Difference{Subject: "list of buckets"}, err)
	}
	for _, bucket := range buckets {
		if slices.Contains(atSource, bucket.Name) {
			continue
		}
		b := &bucketImport{importer: im, name: bucket.Name, sourceVersioned: true, goneFromSource: true}
		onFailure := b.difference(kindUnknown)
		failure := b.handleNotAtSource(ctx)
		if err := im.reportOrStop(ctx, onFailure, failure); err != nil {
			return err
		}
	}
	return nil
}

// handleNotAtSource handles a bucket that only the destination lists. If the options allow deletions, it deletes the
// imported copies, and then the bucket. Objects that clients have written stay, and so does their bucket.
func (b *bucketImport) handleNotAtSource(ctx context.Context) error {
	if fork, err := b.reportIfFork(ctx); fork || err != nil {
		return err
	}
	if hidden, err := b.from.Core.BucketExists(ctx, b.name); hidden || err != nil { // its list may omit buckets
		return err
	}
	return b.fixOrReport(ctx, b.difference(Extra), func() error {
		// The source has no objects, so the comparison deletes every copy.
		if err := b.compareObjects(ctx); err != nil {
			return err
		}
		return b.to.Core.RemoveBucket(ctx, b.name)
	})
}
