// Package s3import copies buckets from another S3 store: the content and the properties of their
// objects, versions in their order, dates, ETags, and the configuration of the buckets.
//
// An import is one comparison of the stores, in both directions, that runs twice. The first pass
// removes each difference that it finds, as far as the options allow. The second pass, the check,
// reports those that are left, and alone decides whether the import is complete. A dry run is the
// check without the first pass. So an import can be interrupted and repeated. It never replaces or
// deletes a version that a client has written to the destination after that of the source.
//
// Versions keep their ids, and the destination puts them in the order of their dates. So older
// versions can still be added after clients have written newer ones here.
//
// The destination verifies the content with the MD5 or the checksum of the source. Multipart
// objects are copied in the parts of the source, so they get the same ETag.
package s3import

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/internal/transfer"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// Incomplete is the code of the error if the stores differ at the end.
const Incomplete ozerr.Code = "IMPORT_INCOMPLETE"

// ErrBucketExists is the error if Options.OnlyNew refuses a bucket.
var ErrBucketExists = ozerr.New(ozerr.InvalidRequest, "the destination has the bucket")

// Options define what to copy.
type Options struct {
	From, To Endpoint
	Buckets  []string // none: all
	// Keys is a file with keys of the only bucket, one on each line. They are copied even if
	// listings of the source hide them.
	Keys    string
	Threads int  // transfers at a time
	DryRun  bool // only reports the differences
	// Overwrite replaces the users, policies, settings, tags and locks that are different at the destination.
	Overwrite bool
	// Delete removes the users, policies, settings, buckets and copies of versions that the source does not have.
	Delete bool
	// OnlyNew fills only buckets that the import creates, and replaces no version that arrives there meanwhile. Any
	// other bucket ends the import with ErrBucketExists.
	OnlyNew bool
	// Except are the bucket settings that are neither copied nor compared. "acl" includes the ACLs of objects.
	Except []string
	// Exclusive means that only this import, and earlier attempts of it, have written to the destination.
	Exclusive bool
	// HasTarget tells Survey whether the destination has the target of notifications with this id. nil: unknown.
	HasTarget func(id string) bool
	// Accept are differences, as Difference.String returns them, with which the import is complete. Delete does
	// not remove them. A line that ends with * stands for all that begin like it.
	Accept []string
	// Patience is how long a request that fails for a temporary reason is repeated. The default
	// is 20 seconds.
	Patience time.Duration
	// Report is called for each deletion and each difference that is left, by one goroutine at a time.
	Report func(Difference)
}

// Progress counts versions of objects, including delete markers, and the bytes of their content.
// Its fields may be read while the import runs.
type Progress struct {
	transfer.Progress
	Updated        atomic.Int64 // have got other tags or locks
	Unchecked      atomic.Int64 // copied versions for which the source has no digest
	CreatedBuckets atomic.Int64
	InSecondPass   atomic.Bool // the copying is over, and its result is being checked
}

// importer is a running import.
type importer struct {
	Options
	*s3client.Copier
	from, to          *store        // from is nil for an export or a folder
	bypass            *policyBypass // the transport of to
	source            source        // usually from; nil for an export
	settings          settings      // usually those of from
	sourceHasAdminAPI bool          // the source is MinIO, or has its admin API
	progress          *Progress
	checking          bool // this pass reports differences, and changes nothing
	// hasOpaqueETags says that a folder has ETags which only look like MD5s, as after "minio server --no-compat".
	hasOpaqueETags atomic.Bool

	mu        sync.Mutex        // for Report, and:
	failures  map[string]string // why the first pass has left differences, by their names
	remaining map[string]int    // how many differences of each kind the check has found
}

// newImporter returns an importer that reads the store from, or has no source yet if that is nil. The caller closes its
// destination.
func newImporter(o Options, from *store, p *Progress) (*importer, error) {
	o.Threads = max(o.Threads, 1)
	o.To.Region = cmp.Or(o.To.Region, "us-east-1")
	direct, err := newStore(o.To, minio.BucketLookupPath, o.Threads)
	if err != nil {
		return nil, err
	}
	bypass := &policyBypass{Client: direct.HTTP, to: o.To}
	o.To.Transport = bypass
	to, err := newStore(o.To, minio.BucketLookupPath, o.Threads)
	if err != nil {
		return nil, err
	}
	source := cmp.Or(from, new(store)).Client
	copier := s3client.NewCopier("import", source, to.Client, o.Threads, o.Patience, &p.Progress)
	return &importer{Options: o, Copier: copier, from: from, to: to, bypass: bypass, progress: p,
		failures: map[string]string{}, remaining: map[string]int{}}, nil
}

// Run imports from a running S3 store: it copies what the destination lacks, and then checks that the stores agree. It
// returns an error if the import had to stop, or if the stores still differ at the end.
func Run(ctx context.Context, options Options, progress *Progress) error {
	from, err := newStore(options.From, minio.BucketLookupAuto, max(options.Threads, 1))
	if err != nil {
		return err
	}
	defer from.Close()
	im, err := newImporter(options, from, progress)
	if err != nil {
		return err
	}
	defer im.to.Close()
	im.source = im.from
	im.settings = im.from // bucket settings are read from the source itself, rather than from an exported file

	if err := im.CheckReachable(ctx); err != nil {
		return err
	}
	if err := im.detectMinIO(ctx); err != nil {
		return err
	}
	if err := im.confirmSource(ctx); err != nil {
		return err
	}

	// The totals for the progress display are counted in the background.
	stopCounting := ticks.Go(ctx, im.count)
	defer stopCounting()

	return im.runPasses(func() error { return im.reconcileStores(ctx) })
}

// runPasses calls reconcile twice: first to fix the differences between the stores, and then, with im.checking set, to
// report those that remain. A dry run only reports.
func (im *importer) runPasses(reconcile func() error) error {
	if !im.DryRun {
		if err := reconcile(); err != nil {
			return err
		}
	}

	im.checking = true
	im.progress.InSecondPass.Store(im.isSecondPass()) // false in a dry run
	if err := reconcile(); err != nil {
		return err
	}
	return im.result()
}

// isSecondPass reports whether the import has finished copying, and is now checking the result. A dry run has no second
// pass, because it begins with the check.
func (im *importer) isSecondPass() bool { return im.checking && !im.DryRun }

// reconcileStores runs one pass of the import: it compares the stores, and fixes each difference or, in the checking
// pass, reports it. If the options name buckets, it covers only those. Otherwise it covers the users and all buckets.
func (im *importer) reconcileStores(ctx context.Context) error {
	if len(im.Buckets) > 0 {
		return im.reconcileBuckets(ctx, im.Buckets)
	}

	// Users come before buckets, because bucket policies refer to users.
	if im.sourceHasAdminAPI {
		if err := im.reconcileUsers(ctx); err != nil {
			return err
		}
		if err := im.reportRoles(ctx); err != nil {
			return err
		}
	} else if im.checking {
		im.report(Difference{Kind: Note, Subject: "on users", Reason: "not copied, because " + api.ErrNoAPI.Error()})
	}

	names, err := im.bucketNames(ctx)
	if err != nil {
		return im.SourceError(err)
	}
	if err := im.reconcileBuckets(ctx, names); err != nil {
		return err
	}
	return im.handleExtraBuckets(ctx, names)
}

// bucketNames returns the buckets to copy.
func (im *importer) bucketNames(ctx context.Context) (names []string, err error) {
	if len(im.Buckets) > 0 {
		return im.Buckets, nil
	}
	return im.source.buckets(ctx)
}

// reconcileBuckets runs one pass of the import over the named buckets. A bucket that fails is reported and skipped,
// unless the failure is fatal to the whole import.
func (im *importer) reconcileBuckets(ctx context.Context, names []string) error {
	// Copying objects takes long, and clients may start to use the destination meanwhile. So first create and configure
	// all the buckets.
	var prepared []*bucketImport
	for _, name := range names {
		bucket := &bucketImport{importer: im, name: name}
		ready, err := bucket.prepareUnlessFork(ctx)
		if fatal := bucket.handleBucketFailure(ctx, err); fatal != nil {
			return fatal
		}
		if ready {
			prepared = append(prepared, bucket)
		}
	}

	// Then go through their objects and remaining settings.
	for _, bucket := range prepared {
		if fatal := bucket.handleBucketFailure(ctx, bucket.reconcile(ctx)); fatal != nil {
			return fatal
		}
	}
	return nil
}

// prepareUnlessFork prepares the destination's bucket, and reports whether the import can go on to its objects.
func (b *bucketImport) prepareUnlessFork(ctx context.Context) (ready bool, _ error) {
	b.bypassCopiedPolicy(ctx)
	if isFork, err := b.reportIfFork(ctx); isFork || err != nil {
		return false, err
	}
	err := b.prepare(ctx)
	return err == nil, err
}

// handleBucketFailure reports that the bucket could not be compared because of cause, unless that is nil. It returns
// an error only if the whole import must stop.
func (b *bucketImport) handleBucketFailure(ctx context.Context, cause error) error {
	entry := b.difference(Unchecked)
	// No request is sent for an invalid name. reportOrStop would take the lack of a response for an outage, and probe
	// the stores again for each such bucket.
	if cause != nil && s3utils.CheckValidBucketName(b.name) != nil {
		entry.Reason = s3client.Describe(cause)
		return b.fixOrReport(ctx, entry, nil /* no fix */)
	}
	return b.reportOrStop(ctx, entry, cause)
}

// count counts the objects of the source, for the estimate of the remaining time. Errors are left
// to the copy, which reads the same listings.
func (im *importer) count(ctx context.Context) {
	names, err := im.bucketNames(ctx)
	if err != nil {
		return
	}
	for _, name := range names {
		versioning, err := im.from.setting(ctx, name, "versioning")
		if err != nil {
			return
		}
		mayHaveVersions := s3client.VersioningStatus(versioning) != ""
		for o, err := range im.from.objects(ctx, name, "", mayHaveVersions) {
			if err != nil {
				return
			}
			im.progress.Total.Add(int64(len(o.versions)))
			im.progress.TotalBytes.Add(sizeOf(o.versions))
		}
	}
	im.progress.Counted.Store(true)
}

func sizeOf(versions []version) (n int64) {
	for _, v := range versions {
		n += v.Size
	}
	return n
}
