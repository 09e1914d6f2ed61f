// Package restore makes the metadata of a new store from a point of a backup. The store then reads its blocks from the
// backup, until om has moved them to its disks.
package restore

import (
	"context"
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
	Dir, ID string // om's directory and id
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
	Objects, Bytes uint64     // versions, and bytes of all blocks
	Lacking        uint64     // blocks that the backup does not have
	MissingKeys    []string   // ids of encryption keys that objects need, and that no keyring has
	Changed        []string   // buckets whose redundancy does not fit on the disks, and has become the default
	Excluded       []string   // buckets that the backup has left out, and that are empty
	SingleCopies   bool       // some data have one copy, and will not get more by themselves
	Load           float64    // the share of the free space that the data will take; 0 for a cluster
	IAM            *iam.State // without secrets
}

// Restore creates om's directory from the metadata of a restore point, edited so that the new store reads its blocks
// from the backup. It refuses a point that lacks blocks or keys, unless o.Incomplete is set. After a failure, the
// directory is empty.
func Restore(ctx context.Context, repo *backend.Backend, point *backup.Loaded, o Options) (Result, error) {
	files, listErr := repo.List(ctx, "packs/")
	if err := backend.UnlessHidden(listErr); err != nil {
		return Result{}, err
	}
	var present []*backuppb.Pack
	// why is the explanation for the user, in case the point turns out to lack blocks.
	why := "the store could not read them when the restore point was made"
	for _, p := range point.Packs() {
		if files.Has(p.Name, p.Size) {
			present = append(present, p)
		} else if listErr != nil { // ErrHidden: the listing may have left the pack out
			why = listErr.Error()
		} else {
			why = fmt.Sprintf("files such as %s/%s are missing or have the wrong size", repo, p.Name)
		}
	}
	last, err := backup.LastPoints(ctx, repo, o.Points)
	if err != nil {
		return Result{}, err
	}
	z, err := zstd.NewReader(&metadata{ctx: ctx, repo: repo, points: point.Files, progress: o.Progress})
	if err != nil {
		return Result{}, err
	}
	defer z.Close()
	e := &edit{Options: o, point: point, lastPoints: last, now: lineageStart(last), catalog: backup.NewCatalog(present)}
	err = raftnode.Restore(o.Dir, o.ID, z, e.now, func(tx *table.Txn) error {
		if err := e.emptyExcluded(tx); err != nil {
			return err
		}
		e.apply(tx)
		e.IAM = readIAM(tx)
		switch {
		case tx.Err() != nil:
			return tx.Err()
		case e.Lacking > 0 && !o.Incomplete:
			return fmt.Errorf("this restore point lacks %d blocks: %s. "+
				"Choose another restore point with --at, or restore the rest with --incomplete", e.Lacking, why)
		case len(e.MissingKeys) > 0 && !o.Incomplete:
			return fmt.Errorf("this restore point lacks encryption keys that its objects need: %s. Name all keys with "+
				"OZONE_SSE_KEYS or ozone.s3g.sse.key.file, here and for the new store, "+
				"or restore the rest with --incomplete", strings.Join(e.MissingKeys, ", "))
		}
		return nil
	})
	return e.Result, err
}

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

// lineageStart returns the time that numbers the new lineage. It follows the other lineages even if a clock is wrong.
func lineageStart(last []backup.Point) time.Time {
	now := time.Now()
	for _, p := range last {
		if next := p.Recovery().Add(time.Microsecond); next.After(now) {
			now = next
		}
	}
	return now
}

// metadata reads the compressed metadata of consecutive points.
type metadata struct {
	ctx      context.Context
	repo     *backend.Backend
	progress func(int)
	points   []*backuppb.Point
	file     int // the next one of the first point
	rest     []byte
}

// Read returns the compressed metadata of all points as one stream.
func (m *metadata) Read(b []byte) (n int, err error) {
	for len(m.rest) == 0 {
		if len(m.points) == 0 {
			return 0, io.EOF
		}
		p := m.points[0]
		if m.file == len(p.Metadata) { // the end of the metadata is in the point's own file
			m.rest = p.MetadataEnd
			m.points = m.points[1:]
			m.file = 0
			continue
		}
		if m.rest, err = m.repo.ReadAll(m.ctx, p.Metadata[m.file].Name, int64(p.Metadata[m.file].Size)); err != nil {
			return 0, err
		}
		m.file++
	}
	n = copy(b, m.rest)
	m.rest = m.rest[n:]
	m.progress(n)
	return n, m.ctx.Err()
}
