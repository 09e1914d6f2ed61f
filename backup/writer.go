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
	// metadataFile is the size of the files with metadata. om waits only a minute while one is written.
	metadataFile = 8 << 20
	// metadataInPoint is how much of the metadata is stored in the point itself.
	metadataInPoint = 256 << 10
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

	chainFiles   []*backuppb.Pack // the points of the current chain, and their files with metadata
	listedFiles  int              // how many files confirmFiles has last found in the repository
	listedBytes  uint64           // their size
	sinceListing int              // rounds since then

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

// NewWriter returns a Writer that reuses the packs that the backup already has.
func NewWriter(ctx context.Context, store Store, repo *backend.Backend, cfg Config) (w *Writer, err error) {
	w = &Writer{store: store, repo: repo, keep: cfg.Keep, packSize: cfg.largestPack(), exclude: cfg.Exclude}
	w.catalog = NewCatalog(nil)
	w.verifiedPacks = map[*backuppb.Pack]bool{}
	w.examinedChains = map[string]bool{}
	w.knownSince = time.Now()
	if err := w.refuseOwnBucket(ctx); err != nil {
		return nil, err
	}
	if w.hasLocks, err = repo.HasLocks(ctx); err != nil {
		return nil, err
	}
	points, err := Points(ctx, repo)
	if backend.UnlessHidden(err) != nil { // an attacker must not stop the backup; Check reports hidden files
		return nil, err
	}
	newest, err := w.store.loadNewestAsOwner(ctx, w.repo, points, withBlocks)
	if err != nil {
		return nil, err
	}
	w.rivals = rivals{known: chainEnds(points), junk: map[Point]bool{}}
	if newest != nil {
		w.continueFrom(newest, cfg)
	}
	state, err := store.Client.BackupState(ctx, &ompb.GetBackupState{})
	if err != nil {
		return nil, err
	}
	if state.Checking || lacksAfterRestore(state) {
		w.completeUpTo = time.Time{} // the restore may have found damage in that point
	}
	if err := w.loadProgress(ctx); err != nil {
		return nil, err
	}
	// Forget the packs that the repository has lost, so that their blocks are sent again.
	files, err := repo.List(ctx, packsFolder)
	if err := backend.UnlessHidden(err); err != nil {
		return nil, err
	}
	missing := func(p *backuppb.Pack) bool { return !files.Has(p.Name, p.Size) }
	w.catalog = w.catalog.without(missing)
	if newest != nil && slices.ContainsFunc(newest.Packs(), missing) {
		w.completeUpTo = time.Time{}
		w.pointDamaged = true
	}
	w.packs.Store(new(w.catalog.packs))
	return w, nil
}

// continueFrom takes over the packs and the state of the newest point in the repository.
func (w *Writer) continueFrom(newest *Loaded, cfg Config) {
	base := newest.Files[0]
	w.repo.Expect(newest.Name())
	w.lastPoint = newest.Point
	w.catalog = NewCatalog(newest.Packs())
	w.keyVersion = base.KeyVersion
	w.lastIndex = newest.own().Index
	w.baseTime = newest.began
	w.supersedes = newest.own().Supersedes
	if newest.own().Lost == 0 && !newest.InFuture() {
		w.completeUpTo = newest.Time
	}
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

// loadNewestAsOwner loads the newest intact point, and checks that this store may continue it. That is not so if
// the store is a trial, or if the point is of another cluster or of a restored copy. Without a point it returns nil.
func (s Store) loadNewestAsOwner(ctx context.Context, repo *backend.Backend, points []Point,
	d detail) (*Loaded, error) {
	state, err := s.Client.BackupState(ctx, &ompb.GetBackupState{})
	if err != nil {
		return nil, err
	}
	if state.GetRestore().GetPaused() {
		return nil, errors.New(`this store was restored, and makes no backups until "ozone backup resume"`)
	}
	newest, _, err := loadNewest(ctx, repo, points, d)
	switch {
	case err != nil || newest == nil:
		return nil, err
	case newest.Files[0].Cluster != state.Cluster:
		return nil, fmt.Errorf("%s %w: restore it, or choose an empty backup repository", repo, errOtherWriter)
	case newest.chain.recovery > state.Recovery:
		return nil, fmt.Errorf("%s %w: a copy of this one that was restored on %s, and resumed. Stop this store, "+
			"or give it an empty backup repository", repo, errOtherWriter,
			newest.Recovery().UTC().Format(time.RFC3339))
	}
	return newest, nil
}

// Last returns the newest point. Its time is zero if there is none.
func (w *Writer) Last() Point { return w.lastPoint }

// Progress returns how many bytes of blocks the current round has sent, and has to send in all.
func (w *Writer) Progress() (sent, needed uint64) { return w.sent.Load(), w.needed.Load() }

// Round makes a restore point with everything that the store had acknowledged before the call. If nothing has changed,
// it makes no request to an S3 repository. After an error, the next round does not send the same blocks again. With
// acceptLost it also makes a point if the store cannot read some blocks, and then returns ErrIncomplete.
//
// Invariant: a point is written only after its packs have every block that is referenced at its index, except those
// accepted as lost. om takes the list of blocks and the metadata from one view, so a block that vanishes makes the
// round fail.
func (w *Writer) Round(ctx context.Context, acceptLost bool) error {
	err := w.tryRound(ctx, acceptLost)
	if !backend.IsFull(err) {
		return err
	}
	freed, failure := w.freeUnneeded(ctx)
	if failure != nil {
		return fmt.Errorf("%w, and no space could be freed: %w", err, failure)
	}
	if freed {
		err = w.tryRound(ctx, acceptLost)
	}
	if backend.IsFull(err) {
		return fmt.Errorf("%w; give the repository more space, or leave a bucket out (mini.backup.exclude)", err)
	}
	return err
}

// tryRound makes one attempt to add a restore point. It first looks for reasons to begin a new chain: damaged packs,
// a new secret key, or lost blocks that are back. A full repository is left to Round.
func (w *Writer) tryRound(ctx context.Context, acceptLost bool) (err error) {
	defer func() {
		w.lastRoundFailed = err != nil
		w.packs.Store(new(w.catalog.packs))
	}()
	state, err := w.awaitState(ctx)
	if err != nil {
		return err
	}
	// MendKey also notices a swapped disk, which needs a new point even if the store has not changed.
	if w.repo.OnDisk() && w.header.Index > 0 { // without a chain to continue, a new point is written anyway
		if _, err := w.repo.MendKey(ctx, w.lastPoint.Name()); err != nil {
			return err
		}
	}
	if state.Restoring || lacksAfterRestore(state) {
		if err := w.verifySuspectPacks(ctx); err != nil {
			return err
		}
	}
	if !bytes.Equal(state.SecretKey, w.secretKey) {
		w.endChain() // only a base stores the secret key
		w.secretKey = state.SecretKey
	}
	r := round{state, acceptLost}
	w.retryLost(ctx)
	if w.lastRoundFailed {
		// Send only the blocks first, so that rounds that keep failing do not fill the repository with metadata.
		err = w.withChanges(ctx, func(h ombackup.Header, blocks []ombackup.BlockPage, _ io.Reader) error {
			_, err := w.sendBlocks(ctx, r, w.nextPoint(h), blocks, nil)
			return err
		})
		if err != nil {
			return err
		}
	}
	err = w.withChanges(ctx, func(h ombackup.Header, blocks []ombackup.BlockPage, metadata io.Reader) error {
		if err := w.addPoint(ctx, r, h, blocks, metadata); err != nil {
			return err
		}
		return w.noticeSuccessor(ctx)
	})
	return cmp.Or(err, w.checkComplete())
}

// awaitState returns om's backup state. A restored store reuses packs in which the restore may have found
// damage. For one retention period after the restore, awaitState therefore waits until om knows which
// blocks are missing, which takes a while after a start or an election.
func (w *Writer) awaitState(ctx context.Context) (*ompb.BackupState, error) {
	const patienceSeconds = 30
	for range patienceSeconds {
		state, err := w.store.Client.BackupState(ctx, &ompb.GetBackupState{WantSecretKey: true})
		if err != nil {
			return state, err
		}
		// The id of a recovery or a restore is its time in microseconds. It is 0 if there was none.
		sinceRestore := time.Since(time.UnixMicro(int64(state.Recovery)))
		if !state.Checking || sinceRestore > w.keep {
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

// withChanges fetches the list of blocks and the metadata from om, and passes them to f, unless nothing has changed.
func (w *Writer) withChanges(ctx context.Context,
	f func(ombackup.Header, []ombackup.BlockPage, io.Reader) error) error {
	asked := time.Now()
	h, stream, err := w.fetch(ctx)
	if stream == nil { // err is nil if nothing has changed
		return err
	}
	defer stream.Close()
	// Any om may answer, so its clock counts only as far as it agrees with that of the writer.
	if answered := time.Now(); h.Time.Before(asked) || h.Time.After(answered) {
		h.Time = answered
	}
	in := bufio.NewReader(stream)
	blocks, err := ombackup.ReadBlocks(in)
	if err != nil {
		return err
	}
	isBase := h.After == 0
	droppedPacks := w.dropRivalPacks(blocks)
	if droppedPacks && !isBase {
		return errOvertaken // only a base can do without a pack
	}
	return f(h, blocks, in)
}

// addPoint stores the metadata, then the blocks that the backup lacks, and last the file of the new point.
func (w *Writer) addPoint(ctx context.Context, r round, h ombackup.Header, blocks []ombackup.BlockPage,
	metadata io.Reader) error {
	point := w.nextPoint(h)
	file := &backuppb.Point{Cluster: h.Cluster, Index: h.Index, After: h.After}
	file.Supersedes = w.supersededBy(point, r.Restore)
	size, err := w.writeMetadata(ctx, point, file, metadata)
	if err != nil {
		return err
	}
	retired, err := w.packsRetiredBy(ctx, point, blocks, h.Time)
	if err != nil {
		return err
	}
	// An unreadable block may still be in a pack that this round retires. So accept losses only after
	// a failed round, when no packs with live pieces are retired.
	r.acceptLost = r.acceptLost && w.lastRoundFailed
	lost, err := w.sendBlocks(ctx, r, point, blocks, retired)
	if err != nil {
		return err
	}
	if !point.IsBase() { // the point also lacks what the earlier points of its chain lack
		lost = append(lost, w.lost...)
	}
	file.Lost = uint64(len(lost))
	file.IntervalNs = int64(w.interval)
	file.Stopped = w.finalRound
	// A base lists all packs. Any other point lists only the new ones, which are at the end of the catalog.
	// excess tells when the next base is due. The Writer takes it and the catalog over only after the commit.
	catalog := w.catalog
	excess := w.excess + size
	file.Packs = catalog.packs[len(catalog.packs)-w.newPacks:]
	if point.IsBase() {
		catalog = catalog.without(func(p *backuppb.Pack) bool { return retired[p] })
		excess = -size / 2 // the next base is due when the changes reach half the size of this one
		file.Packs = catalog.packs
		if err := w.completeBase(ctx, file, r, h); err != nil {
			return err
		}
	}
	if err := w.commit(ctx, point, file); err != nil {
		return err
	}
	w.catalog = catalog
	w.excess = excess
	w.newPacks = 0
	w.lost = lost
	w.supersedes = file.Supersedes
	w.advanceTo(point, file, h)
	w.removeProgress(ctx)
	return nil
}

// advanceTo records a newly written restore point. The next round of the backup continues from it.
func (w *Writer) advanceTo(point Point, file *backuppb.Point, h ombackup.Header) {
	w.lastPoint = point
	w.header = h
	w.lastIndex = h.Index
	w.knownSince = time.Now()
	if point.IsBase() {
		w.baseTime = point.Time
		w.chainFiles = nil
	}
	w.chainFiles = append(w.chainFiles, &backuppb.Pack{Name: point.Name(), Size: uint64(proto.Size(file))})
	w.chainFiles = append(w.chainFiles, file.GetMetadata()...)
	w.pointDamaged = false
	w.needs = nil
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

// packsRetiredBy returns the packs that a new point stops using. Only a base can do without a pack.
func (w *Writer) packsRetiredBy(ctx context.Context, point Point, blocks []ombackup.BlockPage,
	now time.Time) (map[*backuppb.Pack]bool, error) {
	if !point.IsBase() {
		return map[*backuppb.Pack]bool{}, nil
	}
	// The state is read after the list of blocks, so that it includes every purge that the list reflects.
	state, err := w.store.Client.BackupState(ctx, &ompb.GetBackupState{})
	if err != nil {
		return nil, err
	}
	// om's clock may be behind ours by clockSkew.
	purgedSinceLastBase := time.Unix(0, state.PurgedNs).Add(clockSkew).After(w.chainBegan())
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
// point would then lack its predecessor or its packs.
func (w *Writer) commit(ctx context.Context, point Point, file *backuppb.Point) error {
	// Each CheckSame looks for the files that were written before the previous one. So this call looks for the
	// previous point, and the call at the end for the new packs.
	if err := w.repo.CheckSame(ctx); err != nil {
		return err
	}
	if err := w.checkNumberFree(ctx, point); err != nil {
		return err
	}
	// Our own point must not be taken for that of a rival, even if the write only seems to fail.
	w.rivals.known[point.chain] = point
	// A failed write may still have stored the file, so the next point must then be a base. After a success, advanceTo
	// lets the chain continue.
	w.endChain()
	if err := writePoint(ctx, w.repo, point.Name(), file, w.lockUntil()); err != nil {
		return err
	}
	return w.repo.CheckSame(ctx)
}

// fetch asks for the changes since the last point, or for a base if one is due. om may answer with a base anyway.
func (w *Writer) fetch(ctx context.Context) (h ombackup.Header, stream io.ReadCloser, err error) {
	oms, acknowledged, hasLeader := ombackup.Sources(ctx, w.store.OMs)
	if !hasLeader {
		return h, nil, errors.New("no metadata server leads")
	}
	want := &ompb.GetBackup{WithBlocks: true, AtLeast: acknowledged, ExcludedBuckets: w.exclude}
	if !w.baseDue(acknowledged) { // naming the last point asks for the changes since then
		want.Have = w.header.Index
		want.Term = w.header.Term
		want.Cluster = w.header.Cluster
		want.Recovery = w.header.Recovery
	}
	for _, om := range oms {
		if h, stream, err = ombackup.Stream(ctx, om, want); err == nil {
			break
		}
	}
	continuesChain := stream != nil && h.After != 0
	if continuesChain && h.Excluded != w.header.Excluded {
		_, _ = io.Copy(io.Discard, stream) // so that om frees its file
		_ = stream.Close()
		w.endChain() // only a base lists the old blocks of a bucket that is no longer left out
		return w.fetch(ctx)
	}
	return h, stream, err
}

// baseDue reports whether the chain is too old or too large to be continued. index is the present one of om's log.
func (w *Writer) baseDue(index uint64) bool {
	age := time.Since(w.chainBegan())
	if age >= w.keep/4 { // even an idle store needs a base from time to time, because that renews the locks
		return true
	}
	if index == w.header.Index { // nothing has changed since the last point
		return false
	}
	// excess is positive once the changes in the chain have more than half the size of its base.
	tooLarge := w.excess > 0 && age >= shortestChain
	return age >= day || tooLarge
}

// endChain makes the next point a base.
func (w *Writer) endChain() { w.header = ombackup.Header{} }

// nextPoint returns the restore point for a header from om. The point continues the current chain, or is the base of
// a new one.
func (w *Writer) nextPoint(h ombackup.Header) Point {
	p := Point{Time: stampOf(h.Time).time(), serial: w.nextSerial(h.Index)}
	if continuesChain := h.After != 0; continuesChain {
		p.chain = w.lastPoint.chain
		p.number = w.lastPoint.number + 1
		return p
	}
	start := stampOf(h.Time)
	parent := w.lastPoint.chain.start
	if start <= parent {
		// A chain must start after its parent, even if a clock was wrong. The random part keeps two chains with the
		// same parent apart.
		start = stampOf(parent.time().Add(time.Microsecond + rand.N(time.Second)))
	}
	p.chain = chain{h.Recovery, start, cmp.Or(parent, noParent)}
	return p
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

// writeMetadata stores the rest of om's stream, and returns its compressed size.
func (w *Writer) writeMetadata(ctx context.Context, p Point, file *backuppb.Point, from io.Reader) (int64, error) {
	out := &metadataWriter{ctx: ctx, w: w, point: p, file: file}
	z, err := zstd.NewWriter(out, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
		zstd.WithZeroFrames(true))
	if err != nil {
		return 0, err
	}
	_, copyErr := io.Copy(z, from)
	closeErr := z.Close()
	if err := cmp.Or(copyErr, closeErr); err != nil {
		return out.size, err
	}
	// The bytes that have not filled a file remain in MetadataEnd. A short rest stays there, inside the point's own
	// file.
	if len(file.MetadataEnd) > metadataInPoint {
		err = out.flush()
	}
	return out.size, err
}

// metadataWriter cuts a stream into files.
type metadataWriter struct {
	ctx   context.Context
	w     *Writer
	point Point
	file  *backuppb.Point
	size  int64
}

func (m *metadataWriter) Write(b []byte) (int, error) {
	m.file.MetadataEnd = append(m.file.MetadataEnd, b...)
	m.size += int64(len(b))
	if len(m.file.MetadataEnd) < metadataFile {
		return len(b), nil
	}
	return len(b), m.flush()
}

func (m *metadataWriter) flush() error {
	data := m.file.MetadataEnd
	f := &backuppb.Pack{Name: newName(packsFolder, m.point), Size: uint64(len(data))}
	m.file.Metadata = append(m.file.Metadata, f)
	m.file.MetadataEnd = nil
	return m.w.repo.Write(m.ctx, f.Name, data, m.w.lockUntil())
}
