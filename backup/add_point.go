package backup

import (
	"cmp"
	"context"
	"io"
	"math/rand/v2"
	"time"

	"github.com/klauspost/compress/zstd"
	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/proto/backuppb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// addPoint writes a restore point: first the metadata, then the blocks that the backup lacks, and last the file that
// describes the point.
//
// Invariant: once that file exists, the backup has every block to which the metadata refer, except those recorded as
// lost. om takes blocks and metadata from the same snapshot, and a block that is deleted meanwhile fails the upload.
func (w *Writer) addPoint(ctx context.Context, thisRound round, header ombackup.Header, blocks []ombackup.BlockPage,
	metadata io.Reader) error {
	point := w.nextPoint(header)
	file := &backuppb.Point{Cluster: header.Cluster, Index: header.Index, After: header.After}
	// If this store was restored, record which points of its predecessors it replaces.
	file.Supersedes = w.supersededSerials(point, thisRound.Restore)
	metadataSize, err := w.writeMetadata(ctx, point, file, metadata)
	if err != nil {
		return err
	}
	catalog, lost, err := w.storeBlocks(ctx, thisRound, point, blocks, header.Time)
	if err != nil {
		return err
	}

	file.Lost = uint64(len(lost))
	// A store that is restored from this point uses these two fields to tell whether we may still be writing.
	file.IntervalNs = int64(w.interval)
	file.Stopped = w.finalRound
	if point.IsBase() { // a base is a full backup, and lists all pack files
		file.Packs = catalog.packs
		if err := w.completeFullPoint(ctx, file, thisRound, header); err != nil {
			return err
		}
	} else { // an incremental point lists only the packs that storeBlocks has appended and counted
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
	w.removeProgress(ctx) // progress files only serve to resume an unfinished upload
	return nil
}

// storeBlocks uploads the blocks that a new restore point needs. It returns the catalog of all pack files that the
// point uses, and the data that the point lacks because the store could not read them.
func (w *Writer) storeBlocks(ctx context.Context, thisRound round, point Point, blocks []ombackup.BlockPage,
	now time.Time) (_ *Catalog, lost []wanted, _ error) {
	// Only a retry may declare an unreadable block lost. On a first attempt, storeBlocksOfFullPoint drops wasteful
	// packs and reads their blocks from the store again. If such a read fails, the dropped pack may hold the last copy.
	// The retry keeps that pack, and so saves the block.
	if isFirstAttempt := !w.lastRoundFailed; isFirstAttempt {
		thisRound.acceptLost = false
	}
	if point.IsBase() {
		return w.storeBlocksOfFullPoint(ctx, thisRound, point, blocks, now)
	}

	// An incremental point inherits all packs of the previous point, and also its losses.
	var noDiscardedPacks map[*backuppb.Pack]bool
	newlyLost, err := w.sendBlocks(ctx, thisRound, point, blocks, noDiscardedPacks)
	if err != nil {
		return nil, nil, err
	}
	return w.catalog, append(newlyLost, w.lost...), nil
}

// storeBlocksOfFullPoint uploads the blocks that a full restore point needs. It returns the catalog of the pack files
// that the point uses, and the data that the store could not read.
//
// A full point also compacts the backup: it retires wasteful packs, and uploads their live blocks again.
func (w *Writer) storeBlocksOfFullPoint(ctx context.Context, thisRound round, point Point, blocks []ombackup.BlockPage,
	now time.Time) (_ *Catalog, lost []wanted, _ error) {
	// Data that a user has purged must leave the backup too, so after a purge more packs are retired.
	purged, err := w.purgedSinceLastFullPoint(ctx)
	if err != nil {
		return nil, nil, err
	}
	retired := w.choosePacksToRetire(blocks, now, purged)

	lost, err = w.sendBlocks(ctx, thisRound, point, blocks, retired)
	if err != nil {
		return nil, nil, err
	}
	isRetired := func(pack *backuppb.Pack) bool { return retired[pack] }
	return w.catalog.without(isRetired), lost, nil
}

// trackChainSize accounts for the metadata of a new restore point. The increments after a full point (a base) may add
// up to half of its size. The counter starts that far below zero, so it turns positive when they outgrow the limit.
func (w *Writer) trackChainSize(point Point, metadataSize int64) {
	if point.IsBase() {
		w.incrementBytesOverLimit = -metadataSize / 2
	} else {
		w.incrementBytesOverLimit += metadataSize
	}
}

// advanceTo makes a newly written restore point the Writer's last point. manifest is the content of the point's file,
// and header describes the metadata in it.
func (w *Writer) advanceTo(point Point, manifest *backuppb.Point, header ombackup.Header) {
	// The next backup round continues from here.
	w.lastPoint = point
	w.lastPointSeenAt = time.Now()
	w.header = header
	w.lastIndex = header.Index
	w.addToChain(point, manifest)

	// Any damage that we knew of concerned the previous point.
	w.pointDamaged = false
	// This cache serves to free space in a full repository. The write has succeeded, so there is space again.
	w.referencedFiles = nil

	// The status may call the backup "locked" only once a point has been written under S3 object lock.
	w.locked.Store(w.hasLocks)
}

// addToChain records the files of a new restore point in w.chainFiles, so that their loss can be noticed. The chain
// consists of the last full point (the base) and the incremental points since. A restore needs all of them.
func (w *Writer) addToChain(point Point, file *backuppb.Point) {
	if point.IsBase() { // begins a new chain
		w.baseTime = point.Time
		w.chainFiles = nil
	}
	ownFile := &backuppb.Pack{Name: point.Name(), Size: uint64(proto.Size(file))} // a Pack can describe any file
	w.chainFiles = append(w.chainFiles, ownFile)
	w.chainFiles = append(w.chainFiles, file.GetMetadata()...)
}

// lastFullPointTime returns when the last full restore point was made. A point with a date in the future may have any
// age, so then the result is the zero time, which makes the point count as very old.
func (w *Writer) lastFullPointTime() time.Time {
	if time.Until(w.baseTime) > clockSkew {
		return time.Time{}
	}
	return w.baseTime
}

// purgedSinceLastFullPoint reports whether a user may have purged data from the store since the last full restore point
// was made. It asks om afresh, so that it also sees a purge during the current backup round.
func (w *Writer) purgedSinceLastFullPoint(ctx context.Context) (bool, error) {
	state, err := w.store.Client.BackupState(ctx, &ompb.GetBackupState{})
	if err != nil {
		return false, err
	}
	lastPurge := time.Unix(0, state.PurgedNs).Add(clockSkew) // om's clock may be behind ours
	return lastPurge.After(w.lastFullPointTime()), nil
}

// completeFullPoint does the extra work that a full restore point needs before its file is written. It protects the old
// pack files that the point reuses against deletion, and adds the keys and settings that incremental points omit.
func (w *Writer) completeFullPoint(ctx context.Context, file *backuppb.Point, thisRound round,
	header ombackup.Header) error {
	if err := w.renewLocks(ctx, file.Packs); err != nil { // comes first, because it may update w.keyVersion
		return err
	}

	// What a restore needs.
	file.Secure = header.Secure
	file.SecretKey = thisRound.SecretKey
	file.EncryptionKeys = w.store.EncryptionKeys
	file.ExcludedBuckets = w.exclude

	// What the next Writer needs to continue the backup.
	file.VerifiedNs = max(w.verifiedAt.Unix(), 0) * int64(time.Second) // 0 if the backup was never verified
	file.KeepNs = int64(w.keep)
	file.KeyVersion = w.keyVersion
	return nil
}

// commit writes the file that completes a restore point, whose data files have been uploaded already. It fails if
// files that the point needs have vanished, as happens when the repository is swapped or rolled back.
func (w *Writer) commit(ctx context.Context, point Point, file *backuppb.Point) error {
	// CheckEarlierWrites looks for the files written before its previous call. Here, that covers the previous point.
	if err := w.repo.CheckEarlierWrites(ctx); err != nil {
		return err
	}
	if err := w.checkNumberFree(ctx, point); err != nil { // a clone of this machine may have taken the point's number
		return err
	}
	if err := w.writeOwnPoint(ctx, point, file); err != nil {
		return err
	}
	// This call covers the new data files. It comes last, so that a rollback just before the write is noticed too.
	return w.repo.CheckEarlierWrites(ctx)
}

// writeOwnPoint uploads the file of a restore point. An upload can report an error although the file has arrived, so
// writeOwnPoint first puts the Writer into a state that is right whether or not the file exists.
func (w *Writer) writeOwnPoint(ctx context.Context, point Point, file *backuppb.Point) error {
	// If the file shows up in a listing, it must not be mistaken for the work of a competing writer.
	w.rivals.markKnown(point)
	// No incremental point can follow a point that may or may not exist. After a success, advanceTo undoes this.
	w.forceFullPoint()

	return writePoint(ctx, w.repo, point.Name(), file, w.lockUntil())
}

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

// nextSerial returns the serial number for a new restore point at an index of om's log. A restore prefers the point
// with the highest serial number.
func (w *Writer) nextSerial(index uint64) uint64 {
	afterOtherWriters := w.rivals.newest.serial + 1
	if index < w.lastIndex { // the store was rolled back, but a restore must still prefer the new point
		return max(w.lastPoint.serial+1, afterOtherWriters)
	}

	// Advance as far as the log has: 5 new entries turn serial 100 into 105, and unchanged data keep their number. So
	// if two writers back up this store at once, the newer data get the higher number.
	newLogEntries := index - w.lastIndex
	return max(w.lastPoint.serial+newLogEntries, afterOtherWriters)
}

// writeMetadata compresses om's metadata, uploads them in chunks, and lists the chunks in the manifest of the restore
// point. It returns the compressed size.
func (w *Writer) writeMetadata(ctx context.Context, point Point, manifest *backuppb.Point,
	metadata io.Reader) (int64, error) {
	chunks := &metadataWriter{ctx: ctx, w: w, point: point, manifest: manifest}
	compressor, err := zstd.NewWriter(chunks, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
		zstd.WithZeroFrames(true)) // even empty metadata yield a valid zstd frame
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
	err = chunks.flush()
	return chunks.size, err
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
