package backup

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/zstd"
	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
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
	examinedChains map[string]bool         // folders of chains that noticeSuccessor need not read again

	lastPoint    Point           // the newest point that is known; zero if there is none
	lastIndex    uint64          // of om's log at that point
	baseTime     time.Time       // the time of its base
	knownSince   time.Time       // when this Writer has written or found that point, by the monotonic clock
	completeUpTo time.Time       // its time when the Writer was made, unless it lacks blocks
	header       ombackup.Header // of that point; zero: its chain cannot be continued
	excess       int64           // bytes by which the changes in the chain exceed half of its base
	verifiedAt   time.Time       // when the last check has succeeded
	checkBegan   time.Time       // when it began, with whatever result
	checkPause   time.Duration   // grows while checks or rounds fail, because each check reads many packs

	checking bool   // a check has begun, and relies on the packs that the catalog had then
	needs    *needs // nil unless the repository is full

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
		catalog:        NewCatalog(nil),
		verifiedPacks:  map[*backuppb.Pack]bool{},
		examinedChains: map[string]bool{},
		knownSince:     time.Now(),
	}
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
	if err := w.noticeRestoreDamage(ctx); err != nil {
		return nil, err
	}

	if err := w.loadProgress(ctx); err != nil { // adds the packs of interrupted uploads
		return nil, err
	}
	if err := w.forgetMissingPacks(ctx, newest); err != nil {
		return nil, err
	}
	w.publishPacks()
	return w, nil
}

// loadExistingPoints lists the restore points that a new Writer finds in the repository, and returns the newest intact
// one, or nil.
func (w *Writer) loadExistingPoints(ctx context.Context) (newest *Loaded, _ error) {
	points, err := Points(ctx, w.repo)
	// An attacker who hides files from the listing must not be able to stop the backup. Check reports such an attack.
	if backend.UnlessHidden(err) != nil {
		return nil, err
	}
	newest, err = w.store.loadNewestAsOwner(ctx, w.repo, points, withBlocks)
	if err != nil {
		return nil, err
	}

	// Remember what exists now, so that only later points are attributed to a competing writer (a rival).
	w.rivals = rivals{known: chainEnds(points), junk: map[Point]bool{}}
	return newest, nil
}

// noticeRestoreDamage stops reporting the backup as complete if this store was restored and may lack blocks. A block
// that the restore could not fetch is probably damaged in the backup.
func (w *Writer) noticeRestoreDamage(ctx context.Context) error {
	state, err := w.store.Client.BackupState(ctx, &ompb.GetBackupState{})
	if err != nil {
		return err
	}
	if state.Checking || lacksAfterRestore(state) { // Checking: om does not know yet whether blocks are missing
		w.completeUpTo = time.Time{}
	}
	return nil
}

// forgetMissingPacks removes from the catalog the pack files that the repository has lost, so that their blocks are
// uploaded again. If the newest restore point, which may be nil, needs such a file, the point is marked as damaged.
func (w *Writer) forgetMissingPacks(ctx context.Context, newest *Loaded) error {
	files, err := w.repo.List(ctx, packsFolder)
	if backend.UnlessHidden(err) != nil { // a pack that an attacker hides from the listing counts as lost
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
//
// A restore point consists of a full backup (the base) and any number of increments. The last of these files says how
// far the backup has come, but only the base stores the settings.
func (w *Writer) continueFrom(newest *Loaded, cfg Config) {
	w.repo.Expect(newest.Name()) // if this file vanishes, the repository has been swapped or rolled back
	w.lastPoint = newest.Point
	w.catalog = NewCatalog(newest.Packs())

	lastFile := newest.own()
	w.lastIndex = lastFile.Index
	w.supersedes = lastFile.Supersedes // each point passes this field on to the next
	// The status may say "backed up until this time" only if no block was left out and the time is credible.
	if lastFile.Lost == 0 && !newest.InFuture() {
		w.completeUpTo = newest.Time
	}

	base := newest.Files[0]
	w.baseTime = newest.began
	w.keyVersion = base.KeyVersion
	if base.VerifiedNs > 0 {
		w.verifiedAt = time.Unix(0, base.VerifiedNs)
	}
	if cfg.KeepIsDefault { // a missing setting must not shorten the retention with which the backup was written
		w.keep = max(time.Duration(base.KeepNs), w.keep)
	}
}

// refuseOwnBucket keeps a store from backing up its own backup, over and over.
func (w *Writer) refuseOwnBucket(ctx context.Context) error {
	// The repository is inside this store if the store has the repository's key file, with the same ETag.
	inside, err := w.repo.IsIn(ctx, func(bucket, key string) string {
		o, _ := w.store.Client.GetObject(ctx, client.KeyRef{BucketRef: client.S3Bucket(bucket), Key: key}, "")
		return o.ETag
	})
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
		restoredOn := newest.Recovery().UTC().Format(time.RFC3339)
		return nil, fmt.Errorf("%s %w: a copy of this one that was restored on %s, and resumed. Stop this store, "+
			"or give it an empty backup repository", repo, errOtherWriter, restoredOn)
	}
	return newest, nil
}

// Last returns the newest point. Its time is zero if there is none.
func (w *Writer) Last() Point { return w.lastPoint }

// Progress returns how many bytes of blocks the current round has sent, and has to send in all.
func (w *Writer) Progress() (sent, needed uint64) { return w.sent.Load(), w.needed.Load() }

// Round makes a restore point with everything that the store had acknowledged before the call. If the repository is
// full, Round deletes unneeded files and tries once more.
//
// Normally a block that the store cannot read fails the round. acceptLost allows a point without such blocks, for
// which Round returns ErrIncomplete.
func (w *Writer) Round(ctx context.Context, acceptLost bool) error {
	err := w.tryRound(ctx, acceptLost)
	if !backend.IsFull(err) {
		return err
	}

	freed, freeErr := w.freeUnneeded(ctx)
	if freeErr != nil {
		return fmt.Errorf("%w, and no space could be freed: %w", err, freeErr)
	}
	if freed {
		err = w.tryRound(ctx, acceptLost)
	}
	if backend.IsFull(err) {
		return fmt.Errorf("%w; give the repository more space, or leave a bucket out (mini.backup.exclude)", err)
	}
	return err
}

// tryRound makes one attempt to add a restore point. Blocks that it has uploaded before a failure need not be sent
// again. If the store has not changed, it makes no request to an S3 repository.
func (w *Writer) tryRound(ctx context.Context, acceptLost bool) (err error) {
	defer func() {
		w.lastRoundFailed = err != nil
		w.publishPacks()
	}()

	state, err := w.awaitState(ctx)
	if err != nil {
		return err
	}
	if err := w.checkSameDisk(ctx); err != nil {
		return err
	}
	if err := w.forceFullPointIfNeeded(ctx, state); err != nil {
		return err
	}

	thisRound := round{state, acceptLost}
	if w.lastRoundFailed {
		// addPoint stores the metadata before the blocks, so repeated failures would fill the repository with useless
		// metadata. Get the blocks across first.
		if err := w.sendBlocksOnly(ctx, thisRound); err != nil {
			return err
		}
	}
	err = w.withChanges(ctx, func(header ombackup.Header, blocks []ombackup.BlockPage, metadata io.Reader) error {
		if err := w.addPoint(ctx, thisRound, header, blocks, metadata); err != nil {
			return err
		}
		return w.noticeSuccessor(ctx) // fails if a restored copy of this store has taken over the backup
	})
	if err != nil {
		return err
	}
	return w.checkComplete() // fails if the newest point has left out unreadable blocks
}

// checkSameDisk fails if the repository is a folder whose disk has been swapped. The other disk needs a restore point
// too, but an idle store writes nothing, and so would not notice the swap.
func (w *Writer) checkSameDisk(ctx context.Context) error {
	writesAnyway := w.header.Index == 0 // there is no earlier point to build on
	if !w.repo.OnDisk() || writesAnyway {
		return nil
	}
	// MendKey verifies that the repository is still ours, and repairs its key files if they are damaged.
	_, err := w.repo.MendKey(ctx, w.lastPoint.Name())
	return err
}

// forceFullPointIfNeeded looks for three reasons why the next restore point cannot be incremental. Each step that finds
// its reason ends the current chain of increments.
func (w *Writer) forceFullPointIfNeeded(ctx context.Context, state *ompb.BackupState) error {
	// A restore may have come across damaged pack files, which new points must not use.
	if state.Restoring || lacksAfterRestore(state) {
		if err := w.verifySuspectPacks(ctx); err != nil {
			return err
		}
	}

	// om may have a new secret key, which only a full point stores.
	if !bytes.Equal(state.SecretKey, w.secretKey) {
		w.endChain()
		w.secretKey = state.SecretKey
	}

	// Blocks that earlier points had to leave out may be readable again.
	w.retryLost(ctx)
	return nil
}

// sendBlocksOnly uploads the blocks that the next restore point will need, but neither its metadata nor the point.
func (w *Writer) sendBlocksOnly(ctx context.Context, thisRound round) error {
	return w.withChanges(ctx, func(header ombackup.Header, blocks []ombackup.BlockPage, _ io.Reader) error {
		var noRetiredPacks map[*backuppb.Pack]bool
		_, err := w.sendBlocks(ctx, thisRound, w.nextPoint(header), blocks, noRetiredPacks)
		return err
	})
}

// awaitState returns om's backup state. If the store was restored recently, it first waits up to 30 seconds for om to
// find out which blocks are missing, as om must after each start or election.
//
// A block that is missing after a restore points to a damaged file in the backup. Without that knowledge, the next
// restore point would reuse the file.
func (w *Writer) awaitState(ctx context.Context) (*ompb.BackupState, error) {
	const patienceSeconds = 30
	for range patienceSeconds {
		state, err := w.store.Client.BackupState(ctx, &ompb.GetBackupState{WantSecretKey: true})
		if err != nil {
			return state, err
		}

		restoredAt := time.UnixMicro(int64(state.Recovery)) // 1970 if the store was never restored or recovered
		restoredRecently := time.Since(restoredAt) <= w.keep
		knowsMissingBlocks := !state.Checking
		if knowsMissingBlocks || !restoredRecently {
			return state, nil
		}
		if !ticks.Sleep(ctx, time.Second) {
			return nil, ctx.Err()
		}
	}
	return nil, errors.New("no restore point was made, because this store was restored, " +
		"and not all of its disks and datanodes have said yet which blocks they have: " +
		"start those that are down, or try again in a few minutes")
}

// lacksAfterRestore reports whether a restored store lacks blocks, which suggests that their packs are damaged.
func lacksAfterRestore(state *ompb.BackupState) bool { return state.Lacking && state.Restore != nil }

// round holds the state that the steps of a round share.
type round struct {
	*ompb.BackupState
	acceptLost bool
}

// withChanges fetches from om what the next restore point must contain, a list of blocks and a stream of metadata, and
// passes both to use. If there is nothing to back up, use is not called.
func (w *Writer) withChanges(ctx context.Context,
	use func(header ombackup.Header, blocks []ombackup.BlockPage, metadata io.Reader) error) error {
	asked := time.Now()
	header, stream, err := w.fetch(ctx)
	if stream == nil { // err is nil if nothing has changed
		return err
	}
	defer stream.Close()

	// Different oms may answer, each with its own clock. Accept the timestamp only if it agrees with our clock.
	if answered := time.Now(); header.Time.Before(asked) || header.Time.After(answered) {
		header.Time = answered
	}
	in := bufio.NewReader(stream)
	blocks, err := ombackup.ReadBlocks(in)
	if err != nil {
		return err
	}

	// A clone of this store (a rival) may have uploaded pack files with different data under our block ids. An
	// incremental point would inherit those files from the earlier points, so give up. The next point will be a full
	// one.
	foundRivalPacks := w.dropRivalPacks(blocks)
	if foundRivalPacks && isIncremental(header) {
		return errOvertaken
	}
	return use(header, blocks, in)
}

// isIncremental reports whether om is sending only the changes after an earlier backup, rather than all its metadata.
func isIncremental(header ombackup.Header) bool { return header.After != 0 }

// addPoint writes a restore point: first the metadata, then the blocks that the backup lacks, and last the file that
// describes the point.
//
// Invariant: once that file exists, the backup has every block to which the metadata refer, except those recorded as
// lost. om takes blocks and metadata from the same snapshot, and a block that is deleted meanwhile fails the upload.
func (w *Writer) addPoint(ctx context.Context, thisRound round, header ombackup.Header, blocks []ombackup.BlockPage,
	metadata io.Reader) error {
	point := w.nextPoint(header)
	file := &backuppb.Point{Cluster: header.Cluster, Index: header.Index, After: header.After}
	file.Supersedes = w.supersededBy(point, thisRound.Restore)
	metadataSize, err := w.writeMetadata(ctx, point, file, metadata)
	if err != nil {
		return err
	}
	catalog, lost, err := w.storeBlocks(ctx, thisRound, point, blocks, header.Time)
	if err != nil {
		return err
	}

	file.Lost = uint64(len(lost))
	file.IntervalNs = int64(w.interval)
	file.Stopped = w.finalRound
	if point.IsBase() { // a full point lists all pack files
		file.Packs = catalog.packs
		if err := w.completeBase(ctx, file, thisRound, header); err != nil {
			return err
		}
	} else { // an incremental point lists only the new ones, which are at the end
		file.Packs = catalog.packs[len(catalog.packs)-w.newPacks:]
	}
	if err := w.commit(ctx, point, file); err != nil {
		return err
	}

	// Only now that the point exists may the next one build on it.
	w.catalog = catalog
	w.newPacks = 0
	w.lost = lost
	w.supersedes = file.Supersedes
	w.trackChainSize(point, metadataSize)
	w.advanceTo(point, file, header)
	w.removeProgress(ctx)
	return nil
}

// storeBlocks uploads the blocks that a new restore point needs. It returns the catalog of all pack files that the
// point uses, and the data that the point lacks because the store could not read them.
func (w *Writer) storeBlocks(ctx context.Context, thisRound round, point Point, blocks []ombackup.BlockPage,
	now time.Time) (_ *Catalog, lost []wanted, _ error) {
	// Retired packs go out of use, and their live blocks are uploaded again from the store.
	retired, err := w.packsRetiredBy(ctx, point, blocks, now)
	if err != nil {
		return nil, nil, err
	}

	// If the store cannot read a block, a retired pack may hold the last copy. So a first attempt must fail rather than
	// give up the block. The retry is safe, because after a failure Writer.retire spares all packs with live blocks.
	if !w.lastRoundFailed {
		thisRound.acceptLost = false
	}
	lost, err = w.sendBlocks(ctx, thisRound, point, blocks, retired)
	if err != nil {
		return nil, nil, err
	}

	if !point.IsBase() { // an incremental point inherits both the packs and the losses of the previous point
		return w.catalog, append(lost, w.lost...), nil
	}
	isRetired := func(pack *backuppb.Pack) bool { return retired[pack] }
	return w.catalog.without(isRetired), lost, nil
}

// trackChainSize accounts for the metadata of a new restore point. The increments after a full point (a base) may add
// up to half of its size. w.excess starts that far below zero, so it turns positive when they have outgrown the limit.
func (w *Writer) trackChainSize(point Point, metadataSize int64) {
	if point.IsBase() {
		w.excess = -metadataSize / 2
	} else {
		w.excess += metadataSize
	}
}

// advanceTo records a newly written restore point, so that the next round of the backup continues from it.
func (w *Writer) advanceTo(point Point, file *backuppb.Point, header ombackup.Header) {
	w.lastPoint = point
	w.header = header
	w.lastIndex = header.Index
	w.pointDamaged = false
	w.knownSince = time.Now() // lets pruning measure the point's age even if the wall clock jumps

	// Keep track of the files that the point depends on. A full point (a base) needs none of the earlier points.
	if point.IsBase() {
		w.baseTime = point.Time
		w.chainFiles = nil
	}
	w.chainFiles = append(w.chainFiles, &backuppb.Pack{Name: point.Name(), Size: uint64(proto.Size(file))})
	w.chainFiles = append(w.chainFiles, file.GetMetadata()...)

	// w.needs is a cache for cleaning up a full repository, and the repository evidently has space now.
	w.needs = nil
	// The status reports object lock only once a point has really been written under it.
	w.locked.Store(w.hasLocks)
}

// chainBegan returns the time of the newest point's base. A base with a date in the future may have any age, so then
// the result is the zero time.
func (w *Writer) chainBegan() time.Time {
	if time.Until(w.baseTime) > clockSkew {
		return time.Time{}
	}
	return w.baseTime
}

// packsRetiredBy returns the pack files that a new restore point stops using, so that they can be deleted later.
func (w *Writer) packsRetiredBy(ctx context.Context, point Point, blocks []ombackup.BlockPage,
	now time.Time) (map[*backuppb.Pack]bool, error) {
	if !point.IsBase() { // an incremental point inherits all packs since the last full point (the base)
		return map[*backuppb.Pack]bool{}, nil
	}

	// Data that a user has purged must leave the backup too, so a purge retires more packs. Ask om afresh, because a
	// state from before the blocks were listed could miss a purge.
	state, err := w.store.Client.BackupState(ctx, &ompb.GetBackupState{})
	if err != nil {
		return nil, err
	}
	lastPurge := time.Unix(0, state.PurgedNs).Add(clockSkew) // om's clock may be behind ours
	purgedSinceLastBase := lastPurge.After(w.chainBegan())
	return w.retire(blocks, now, purgedSinceLastBase), nil
}

// completeBase adds the keys and settings that only a base stores, and renews the locks of the base's packs.
func (w *Writer) completeBase(ctx context.Context, base *backuppb.Point, r round, h ombackup.Header) error {
	base.Secure = h.Secure
	base.SecretKey = r.SecretKey
	base.EncryptionKeys = w.store.EncryptionKeys
	base.VerifiedNs = max(w.verifiedAt.Unix(), 0) * int64(time.Second) // 0 if no check has passed yet
	if err := w.renewLocks(ctx, base.Packs); err != nil {
		return err
	}
	base.KeepNs = int64(w.keep)
	base.KeyVersion = w.keyVersion
	base.ExcludedBuckets = w.exclude
	return nil
}

// commit writes the file of a restore point. It fails if the repository has been swapped or rolled back, because the
// point would then refer to files that are gone.
func (w *Writer) commit(ctx context.Context, point Point, file *backuppb.Point) error {
	// Verify that the previous point still exists.
	if err := w.repo.CheckSame(ctx); err != nil {
		return err
	}
	if err := w.checkNumberFree(ctx, point); err != nil {
		return err
	}

	// A write can report an error and still store the file, so prepare for that outcome beforehand. Record the point
	// as known, or we would later take it for another writer's.
	w.rivals.known[point.chain] = point
	// Also, no incremental point can follow a point that may or may not exist. On success, advanceTo reopens the chain.
	w.endChain()
	if err := writePoint(ctx, w.repo, point.Name(), file, w.lockUntil()); err != nil {
		return err
	}

	// Each CheckSame moves on to the next batch of written files. This call verifies the data files of the new point.
	return w.repo.CheckSame(ctx)
}

// fetch asks om for the changes since the last restore point, or for a full backup (a base) if one is due. om may send
// a full backup in either case. The stream is nil if nothing has changed.
func (w *Writer) fetch(ctx context.Context) (header ombackup.Header, stream io.ReadCloser, err error) {
	oms, leaderIndex, hasLeader := ombackup.Sources(ctx, w.store.OMs)
	if !hasLeader {
		return header, nil, errors.New("no metadata server leads")
	}

	request := &ompb.GetBackup{WithBlocks: true, AtLeast: leaderIndex, ExcludedBuckets: w.exclude}
	if !w.baseDue(leaderIndex) { // tell om what we have, so that it sends only the rest
		request.Have = w.header.Index
		request.Term = w.header.Term
		request.Cluster = w.header.Cluster
		request.Recovery = w.header.Recovery
	}
	for _, om := range oms {
		if header, stream, err = ombackup.Stream(ctx, om, request); err == nil {
			break
		}
	}

	// If a bucket is no longer excluded, its old blocks must be backed up, and an increment does not list them.
	gotIncrement := stream != nil && isIncremental(header)
	if gotIncrement && header.Excluded != w.header.Excluded {
		_, _ = io.Copy(io.Discard, stream) // so that om frees its file
		_ = stream.Close()
		w.endChain() // clears w.header, so the second call gets a full backup and does not recurse
		return w.fetch(ctx)
	}
	return header, stream, err
}

// baseDue reports whether the next restore point should be a full backup (a base) rather than another increment.
// logIndex is om's current raft index.
func (w *Writer) baseDue(logIndex uint64) bool {
	// Writing a base renews the S3 object locks on the backup's files. Even an idle store must do so well within the
	// retention period, w.keep.
	baseAge := time.Since(w.chainBegan())
	if baseAge >= w.keep/4 {
		return true
	}
	if logIndex == w.header.Index { // nothing has changed since the last point
		return false
	}
	if baseAge >= day {
		return true
	}
	incrementsTooLarge := w.excess > 0 // together they exceed half the size of the base
	return incrementsTooLarge && baseAge >= shortestChain
}

// endChain makes the next point a base.
func (w *Writer) endChain() { w.header = ombackup.Header{} }

// nextPoint returns the restore point under which the backup with this header will be stored.
//
// A full backup and its increments form a chain, in which they are numbered from 0. The serial number, in contrast,
// orders points across chains.
func (w *Writer) nextPoint(header ombackup.Header) Point {
	point := Point{
		Time:   stampOf(header.Time).time(), // cut to the precision that the point's file name has
		serial: w.nextSerial(header.Index),
	}
	if isIncremental(header) {
		point.chain = w.lastPoint.chain
		point.number = w.lastPoint.number + 1
	} else {
		point.chain = w.nextChain(header)
	}
	return point
}

// nextChain names the chain of restore points that begins with a new full backup. The name includes the start times of
// the new chain and of the current one, its parent.
func (w *Writer) nextChain(header ombackup.Header) chain {
	start := stampOf(header.Time)
	parentStart := w.lastPoint.chain.start
	if start <= parentStart {
		// A chain must start after its parent, even if a clock was wrong. The random part keeps two chains with the
		// same parent apart.
		start = stampOf(parentStart.time().Add(time.Microsecond + rand.N(time.Second)))
	}
	return chain{recovery: header.Recovery, start: start, parent: cmp.Or(parentStart, noParent)}
}

// nextSerial returns the serial number for a new point at an index of om's log. Serial numbers advance as far as that
// index, so they also order the points of two chains that are written concurrently.
func (w *Writer) nextSerial(index uint64) uint64 {
	afterRivals := w.rivals.newest.serial + 1 // a restore must prefer this point to those of rivals
	if index < w.lastIndex {                  // the store was rolled back, but the numbers must keep growing
		return max(w.lastPoint.serial+1, afterRivals)
	}
	return max(w.lastPoint.serial+index-w.lastIndex, afterRivals)
}

// writeMetadata compresses om's metadata, uploads them in chunks, and lists the chunks in the manifest of the restore
// point. It returns the compressed size.
func (w *Writer) writeMetadata(ctx context.Context, point Point, manifest *backuppb.Point,
	metadata io.Reader) (int64, error) {
	chunks := &metadataWriter{ctx: ctx, w: w, point: point, manifest: manifest}
	compressor, err := zstd.NewWriter(chunks, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
		zstd.WithZeroFrames(true))
	if err != nil {
		return 0, err
	}
	_, copyErr := io.Copy(compressor, metadata)
	closeErr := compressor.Close()
	if err := cmp.Or(copyErr, closeErr); err != nil {
		return chunks.size, err
	}

	if len(chunks.buffer) <= maxMetadataInPoint { // a small last chunk goes into the manifest itself
		manifest.MetadataEnd = chunks.buffer
		return chunks.size, nil
	}
	return chunks.size, chunks.flush()
}

// metadataWriter cuts a stream into files.
type metadataWriter struct {
	ctx      context.Context
	w        *Writer
	point    Point
	manifest *backuppb.Point // the content of the point's own file, which lists the uploaded files
	buffer   []byte          // not uploaded yet
	size     int64           // of the whole stream so far
}

// Write buffers data, and uploads the buffer once it is large enough for a file.
func (m *metadataWriter) Write(data []byte) (int, error) {
	m.buffer = append(m.buffer, data...)
	m.size += int64(len(data))
	if len(m.buffer) < metadataFileSize {
		return len(data), nil
	}
	return len(data), m.flush()
}

// flush uploads the buffer as a new file, and lists that file in the manifest of the restore point.
func (m *metadataWriter) flush() error {
	data := m.buffer
	m.buffer = nil
	file := &backuppb.Pack{Name: newName(packsFolder, m.point), Size: uint64(len(data))}
	m.manifest.Metadata = append(m.manifest.Metadata, file)
	return m.w.repo.Write(m.ctx, file.Name, data, m.w.lockUntil())
}
