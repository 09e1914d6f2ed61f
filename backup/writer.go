package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/proto/backuppb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	day = 24 * time.Hour
	// shortestChain is how long a chain is continued at least, even if its changes exceed half the size of its base.
	shortestChain = 10 * time.Minute
	// clockSkew is how far the clocks of two machines are expected to differ at most.
	clockSkew = time.Minute
	// metadataFileSize is the size of the files with metadata. om waits only a minute while one is written.
	metadataFileSize = 8 << 20
	// maxMetadataInPoint is how much of the metadata is stored in the point itself.
	maxMetadataInPoint = 256 << 10
)

// Store is the store that is backed up.
type Store struct {
	Client         *client.Client
	OMs            []ombackup.Source // each om by itself
	EncryptionKeys []byte            // the text of the gateways' key file; nil if there is none
	Keyring        Keyring           // has those keys
}

// Writer adds restore points to a backup. Only Progress may be called while another method runs.
type Writer struct {
	store    Store
	repo     *backend.Backend
	keep     time.Duration
	packSize uint64
	exclude  []string      // see Config
	interval time.Duration // until the next round; 0: none is planned

	hasLocks   bool        // the repository has object lock
	finalRound bool        // the gateway is stopping; becomes backuppb.Point.Stopped
	keyVersion string      // see backuppb.Point
	locked     atomic.Bool // this Writer has written a point with locks

	catalog         *Catalog // all packs that the next point may use
	newPacks        int      // how many packs at the end of the catalog are in no point yet
	progressFiles   []string // the progress files that list those packs
	pointDamaged    bool     // the newest point needs a file that is damaged or missing
	lastRoundFailed bool
	lost            []wanted // what the newest point lacks

	chainFiles         []*backuppb.Pack // the points of the current chain, and their files with metadata
	listedFiles        int              // how many files confirmFiles has last found in the repository
	listedBytes        uint64           // their size
	roundsSinceListing int              // rounds since then

	verifiedPacks  map[*backuppb.Pack]bool // packs that verifySuspectPacks need not read again
	examinedChains map[string]bool         // folders of chains that checkNotTakenOver need not read again

	lastPoint               Point           // the newest point that is known; zero if there is none
	lastIndex               uint64          // of om's log at that point
	baseTime                time.Time       // the time of its base
	lastPointSeenAt         time.Time       // when this Writer has written or found that point, by the monotonic clock
	completeUpTo            time.Time       // its time when the Writer was made, unless it lacks blocks
	header                  ombackup.Header // of that point; zero: its chain cannot be continued
	incrementBytesOverLimit int64           // bytes by which the changes in the chain exceed half of its base
	verifiedAt              time.Time       // when the last check has succeeded
	checkBegan              time.Time       // when it began, with whatever result
	checksInARow            int             // grows while checks or rounds fail, because each check reads many packs

	checking        bool             // a check has begun, and relies on the packs that the catalog had then
	referencedFiles *referencedFiles // nil unless the repository is full

	supersedes map[uint64]uint64 // see backuppb.Point
	rivals     rivals

	sent, needed atomic.Uint64
	packs        atomic.Pointer[[]*backuppb.Pack] // of the catalog after the last round, for serveMissing

	secretKey []byte // om's, in the last round
}

// OpenForWriting is like backend.Open, but adds advice to the error if the repository has no backup yet.
func OpenForWriting(ctx context.Context, where backend.Options, create bool) (*backend.Backend, error) {
	repo, err := backend.Open(ctx, where, create)
	if errors.Is(err, backend.ErrNotThere) {
		err = fmt.Errorf(`%w ("ozone backup run --new REPOSITORY" begins one)`, err)
	}
	return repo, err
}

// NewWriter returns a Writer that continues the backup in repo. The Writer reuses the data files (packs) that are
// already there, so it uploads only the blocks that the backup lacks.
func NewWriter(ctx context.Context, store Store, repo *backend.Backend, cfg Config) (w *Writer, err error) {
	w = &Writer{
		store: store, repo: repo, keep: cfg.Keep, packSize: cfg.largestPack(), exclude: cfg.Exclude,
		catalog:         NewCatalog(nil),
		verifiedPacks:   map[*backuppb.Pack]bool{},
		examinedChains:  map[string]bool{},
		lastPointSeenAt: time.Now(),
	}
	// A repository inside this store would make the store back up its own backup, over and over.
	if err := w.refuseOwnBucket(ctx); err != nil {
		return nil, err
	}
	if w.hasLocks, err = repo.HasLocks(ctx); err != nil {
		return nil, err
	}

	newest, err := w.loadExistingPoints(ctx)
	if err != nil {
		return nil, err
	}
	if newest != nil {
		w.continueFrom(newest, cfg)
	}
	// If this store was restored and lacks blocks, the backup is probably damaged, and must not count as complete.
	if err := w.noticeRestoreDamage(ctx); err != nil {
		return nil, err
	}

	if err := w.loadProgress(ctx); err != nil { // adds the packs of interrupted uploads
		return nil, err
	}
	if err := w.forgetMissingPacks(ctx, newest); err != nil {
		return nil, err
	}
	w.publishPacks() // lets the store repair lost blocks from these packs
	return w, nil
}

// loadExistingPoints returns the newest intact restore point in the repository, or nil if there is none. It fails if
// the backup belongs to another store.
func (w *Writer) loadExistingPoints(ctx context.Context) (newest *Loaded, _ error) {
	points, err := Points(ctx, w.repo)
	// ErrHidden warns that an attacker may have kept files out of the listing. Continue with the visible points, or the
	// attacker could stop all backups that way.
	if backend.IgnoreErrHidden(err) != nil {
		return nil, err
	}
	newest, err = w.store.loadNewestAsOwner(ctx, w.repo, points, withBlocks)
	if err != nil {
		return nil, err
	}

	// From now on, a point that appears without our doing reveals a competing writer. The existing points do not count.
	w.rivals = watchForRivals(points)
	return newest, nil
}

// noticeRestoreDamage stops reporting the backup as complete if this store was restored and may lack blocks. A block
// that the restore could not fetch is probably damaged in the backup.
func (w *Writer) noticeRestoreDamage(ctx context.Context) error {
	state, err := w.store.Client.BackupState(ctx, &ompb.GetBackupState{})
	if err != nil {
		return err
	}
	if state.Checking || lacksBlocksAfterRestore(state) { // Checking: om does not know yet whether blocks are missing
		w.completeUpTo = time.Time{}
	}
	return nil
}

// forgetMissingPacks removes from the catalog the pack files that the repository has lost, so that their blocks are
// uploaded again. If the newest restore point, which may be nil, needs such a file, the point is marked as damaged.
func (w *Writer) forgetMissingPacks(ctx context.Context, newest *Loaded) error {
	files, err := w.repo.List(ctx, packsFolder)
	if backend.IgnoreErrHidden(err) != nil { // a pack that an attacker hides from the listing counts as lost
		return err
	}

	isMissing := func(pack *backuppb.Pack) bool { return !files.Has(pack.Name, pack.Size) }
	w.catalog = w.catalog.without(isMissing)
	if newest != nil && slices.ContainsFunc(newest.Packs(), isMissing) {
		w.completeUpTo = time.Time{} // the status no longer reports a complete backup
		w.pointDamaged = true
	}
	return nil
}

// publishPacks hands the current list of pack files to serveMissing, which runs in another goroutine.
func (w *Writer) publishPacks() { w.packs.Store(new(w.catalog.packs)) }

// continueFrom makes a new Writer carry on where the newest restore point in the repository left off.
func (w *Writer) continueFrom(newest *Loaded, cfg Config) {
	w.repo.Expect(newest.Name())           // if this file vanishes, the repository has been swapped or rolled back
	w.catalog = NewCatalog(newest.Packs()) // the blocks in these files need not be uploaded again

	// A restore point consists of a full backup, which stores the settings, and any number of increments.
	fullBackup := newest.Files[0]
	w.inheritSettings(fullBackup, cfg)
	w.inheritPosition(newest)
}

// inheritSettings takes over what an earlier Writer has saved in a full backup: the identity of the bucket, the time of
// the last verification, and the retention period.
func (w *Writer) inheritSettings(fullBackup *backuppb.Point, cfg Config) {
	// The S3 version id of the repository's key file identifies the bucket, because a copy of the file gets a new id.
	w.keyVersion = fullBackup.KeyVersion
	if fullBackup.VerifiedNs > 0 {
		w.verifiedAt = time.Unix(0, fullBackup.VerifiedNs)
	}
	if cfg.KeepIsDefault { // a missing setting must not shorten the retention with which the backup was written
		w.keep = max(time.Duration(fullBackup.KeepNs), w.keep)
	}
}

// inheritPosition records how far an earlier Writer has brought the backup, given its newest restore point.
func (w *Writer) inheritPosition(newest *Loaded) {
	file := newest.lastFile()
	w.lastPoint = newest.Point
	w.lastIndex = file.Index
	w.baseTime = newest.baseTime

	// Supersedes says which old points have become obsolete through a restore. Each point passes that on to the next.
	w.supersedes = file.Supersedes

	// The status may say "backed up until this time" only if no block was left out and the time is credible.
	if file.Lost == 0 && !newest.InFuture() {
		w.completeUpTo = newest.Time
	}
}

// refuseOwnBucket fails if the repository is a bucket of the very store that is being backed up. The store would
// otherwise back up its own backup, over and over.
func (w *Writer) refuseOwnBucket(ctx context.Context) error {
	// IsIn looks up one of the repository's files in this store, and compares the ETags.
	etagInStore := func(bucket, key string) string {
		object, _ := w.store.Client.GetObject(ctx, client.KeyRef{BucketRef: client.S3Bucket(bucket), Key: key}, "")
		return object.ETag // "" after an error: normally the store has no such object
	}
	inside, err := w.repo.IsIn(ctx, etagInStore)
	if inside {
		return fmt.Errorf("%s is in this store itself: choose another backup repository", w.repo)
	}
	return err
}

var errOtherWriter = errors.New("has the backup of another store")

// loadNewestAsOwner loads the newest intact restore point, or returns nil if there is none. It fails unless this store
// is entitled to add to the backup.
func (s Store) loadNewestAsOwner(ctx context.Context, repo *backend.Backend, points []Point,
	level detail) (*Loaded, error) {
	state, err := s.Client.BackupState(ctx, &ompb.GetBackupState{})
	if err != nil {
		return nil, err
	}
	if state.GetRestore().GetPaused() {
		return nil, errors.New(`this store was restored, and makes no backups until "ozone backup resume"`)
	}

	newest, _, err := loadNewest(ctx, repo, points, level)
	if err != nil || newest == nil {
		return nil, err
	}
	if newest.Files[0].Cluster != state.Cluster {
		return nil, fmt.Errorf("%s %w: restore it, or choose an empty backup repository", repo, errOtherWriter)
	}

	// A restored copy keeps the cluster id, but gets a higher recovery number, which is the timestamp of the restore.
	if newest.chain.recovery > state.Recovery {
		restoredOn := newest.StoreRestoredAt().UTC().Format(time.RFC3339)
		return nil, fmt.Errorf("%s %w: a copy of this one that was restored on %s, and resumed. Stop this store, "+
			"or give it an empty backup repository", repo, errOtherWriter, restoredOn)
	}
	return newest, nil
}

// Last returns the newest point. Its time is zero if there is none.
func (w *Writer) Last() Point { return w.lastPoint }

// Progress returns how many bytes of blocks the current round has sent, and has to send in all.
func (w *Writer) Progress() (sent, needed uint64) { return w.sent.Load(), w.needed.Load() }
