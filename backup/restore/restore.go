// Package restore makes the metadata of a new store from a point of a backup. The store then reads its blocks from the
// backup, until om has moved them to its disks. Bucket and Objects copy from such a store into one that is in use.
package restore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/mini-ozone/mini-ozone/backup"
	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/backuppb"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
)

// Options describe the new store.
type Options struct {
	OMDir, OMID string // om's directory and id
	// Free has the free bytes of each disk of a store on one machine. It is nil for a cluster.
	Free []uint64
	// Points are all points that the backup had when the point was chosen.
	Points []backup.Point
	// Keyrings have the encryption keys that are available to the new store.
	Keyrings []backup.Keyring
	// Incomplete accepts a point that lacks blocks or encryption keys.
	Incomplete bool
	// Attacked is as in backend.Options. The store will use it too.
	Attacked time.Time
	// Progress is called with the number of bytes of metadata that have been read.
	Progress func(bytes int)
}

// Result says what was restored.
type Result struct {
	Objects, Bytes      uint64     // versions, and bytes of all blocks
	Lacking             uint64     // blocks that the backup does not have
	MissingKeys         []string   // ids of encryption keys that objects need, and that no keyring has
	RedundancyChanged   []string   // buckets whose redundancy does not fit on the disks, and has become the default
	Excluded            []string   // buckets that the backup has left out, and that are empty
	SingleCopies        bool       // some data have one copy, and will not get more by themselves
	FractionOfFreeSpace float64    // the share of the free space that the data will take; 0 for a cluster
	IAM                 *iam.State // without secrets
}

// Restore creates om's directory from the metadata of a restore point, edited so that the new store reads its blocks
// from the backup. It refuses a point that lacks blocks or keys, unless opts.Incomplete is set. After a failure, the
// directory is empty.
func Restore(ctx context.Context, repo *backend.Backend, point *backup.Loaded, opts Options) (Result, error) {
	// Packs are the backup's data files. whyLacking is only for the error message, should blocks turn out to be
	// missing.
	packs, whyLacking, err := availablePacks(ctx, repo, point)
	if err != nil {
		return Result{}, err
	}
	// The new store remembers where the backup ends now, so that it can tell later whether the original still writes.
	lastPoints, err := backup.LastPoints(ctx, repo, opts.Points)
	if err != nil {
		return Result{}, err
	}
	stream, err := zstd.NewReader(&metadata{ctx: ctx, repo: repo, points: point.Files, progress: opts.Progress})
	if err != nil {
		return Result{}, err
	}
	defer stream.Close()

	now := restoreTimestamp(lastPoints) // the current time, but later than every earlier restore
	editor := &edit{Options: opts, point: point, lastPoints: lastPoints, now: now, catalog: backup.NewCatalog(packs)}
	err = raftnode.Restore(opts.OMDir, opts.OMID, stream, now, func(tx *table.Txn) error {
		if err := editor.adaptToNewStore(tx); err != nil {
			return err
		}
		if opts.Incomplete {
			return nil
		}
		return editor.checkComplete(whyLacking)
	})
	return editor.Result, err
}

// adaptToNewStore edits the unpacked metadata of the original store for use in the restored store, and fills in
// e.Result. It returns raftnode.ErrEditAgain if it needs to be called again to finish.
func (e *edit) adaptToNewStore(tx *table.Txn) error {
	// Buckets that were excluded from the backup have metadata but no blocks, so their objects must go.
	if err := e.emptyExcluded(tx); err != nil {
		return err
	}
	e.apply(tx) // replaces the original's datanodes with the backup

	// The advice on how to start the new store depends on IAM: on whether root has access keys, for example.
	e.Result.IAM = readIAM(tx)
	return tx.Err()
}

// availablePacks returns the data files (packs) of a restore point that the repository still has. whyLacking is the
// explanation for the user, in case the point turns out to lack blocks.
func availablePacks(ctx context.Context, repo *backend.Backend,
	point *backup.Loaded) (packs []*backuppb.Pack, whyLacking string, _ error) {
	// ErrHidden only warns that the listing may be incomplete. The packs that we need may still be in it.
	files, err := repo.List(ctx, "packs/")
	mayBeIncomplete := errors.Is(err, backend.ErrHidden)
	if err != nil && !mayBeIncomplete {
		return nil, "", err
	}

	whyLacking = "the store could not read them when the restore point was made" // unless a pack is missing
	for _, pack := range point.Packs() {
		switch {
		case files.Has(pack.Name, pack.Size):
			packs = append(packs, pack)
		case mayBeIncomplete:
			whyLacking = err.Error()
		default:
			whyLacking = fmt.Sprintf("files such as %s/%s are missing or have the wrong size", repo, pack.Name)
		}
	}
	return packs, whyLacking, nil
}

// checkComplete fails if the restored store would lack blocks or encryption keys. whyLacking tells the user why blocks
// are missing.
func (r *Result) checkComplete(whyLacking string) error {
	if r.Lacking > 0 {
		return fmt.Errorf("this restore point lacks %d blocks: %s. "+
			"Choose another restore point with --at, or restore the rest with --incomplete", r.Lacking, whyLacking)
	}
	if len(r.MissingKeys) > 0 {
		return fmt.Errorf("this restore point lacks encryption keys that its objects need: %s. Name all keys with "+
			"OZONE_SSE_KEYS or ozone.s3g.sse.key.file, here and for the new store, "+
			"or restore the rest with --incomplete", strings.Join(r.MissingKeys, ", "))
	}
	return nil
}

// readIAM returns the users, roles and policies in tx. It leaves out the secrets of access keys.
func readIAM(tx *table.Txn) *iam.State {
	var documents []client.IAMDocument
	for name, row := range table.IAM.Scan(tx, nil, nil) {
		d := client.IAMDocument{Name: string(name), Content: slices.Clone(row.Content)}
		for _, k := range row.Keys {
			d.Keys = append(d.Keys, client.AccessKey{ID: k.Id, Inactive: k.Inactive})
		}
		documents = append(documents, d)
	}
	return iam.StateOf(documents)
}

// restoreTimestamp returns the time to record for this restore. That is the current time, unless an earlier restore has
// a later date because some clock was wrong.
//
// A restored store stamps all its restore points with this time, and points are sorted by the stamp. For the new
// store's points to count as the newest, its stamp must exceed the stamps of all existing points.
func restoreTimestamp(existing []backup.Point) time.Time {
	const resolution = time.Microsecond // of a stored stamp
	timestamp := time.Now()
	for _, point := range existing {
		existingStamp := point.StoreRestoredAt()
		if justAfter := existingStamp.Add(resolution); justAfter.After(timestamp) {
			timestamp = justAfter
		}
	}
	return timestamp
}

// metadata reads the compressed metadata of consecutive points.
type metadata struct {
	ctx      context.Context
	repo     *backend.Backend
	progress func(int)
	points   []*backuppb.Point
	nextFile int // the next one of the first point
	rest     []byte
}

// Read returns the compressed metadata of all restore points as one stream. The metadata of a point consists of the
// separate files that its field Metadata lists, followed by the bytes in MetadataEnd.
func (m *metadata) Read(b []byte) (n int, err error) {
	for len(m.rest) == 0 {
		if len(m.points) == 0 {
			return 0, io.EOF
		}
		p := m.points[0]
		if allFilesRead := m.nextFile == len(p.Metadata); allFilesRead {
			m.rest = p.MetadataEnd
			m.points = m.points[1:]
			m.nextFile = 0
			continue
		}
		file := p.Metadata[m.nextFile]
		if m.rest, err = m.repo.ReadAll(m.ctx, file.Name, int64(file.Size)); err != nil {
			return 0, err
		}
		m.nextFile++
	}
	n = copy(b, m.rest)
	m.rest = m.rest[n:]
	m.progress(n)
	return n, m.ctx.Err()
}
