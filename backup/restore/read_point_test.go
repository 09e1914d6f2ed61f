package restore

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/mini-ozone/mini-ozone/backup"
	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/backuppb"
)

func TestMain(m *testing.M) {
	testenv.CheapPasswords()
	m.Run()
}

// folderBackup is a backup in a temporary folder.
type folderBackup struct {
	t    *testing.T
	dir  string
	repo *backend.Backend
}

func newFolderBackup(t *testing.T) folderBackup {
	dir := t.TempDir()
	repo, err := backend.Open(t.Context(), backend.Options{Address: dir, Password: "long enough"}, true)
	must(t, err)
	return folderBackup{t, dir, repo}
}

func (b folderBackup) write(name string, content []byte) *backuppb.Pack {
	must(b.t, b.repo.Write(b.t.Context(), name, append(backend.Buffer(len(content)), content...), time.Time{}))
	return &backuppb.Pack{Name: name, Size: uint64(len(content))}
}

// whileUnreadable runs an operation while a file or a folder is there, but every attempt to open it fails with ELOOP.
// Permissions would not stop root.
func (b folderBackup) whileUnreadable(name string, operation func()) {
	path := filepath.Join(b.dir, name)
	aside := filepath.Join(b.t.TempDir(), "aside")
	must(b.t, os.Rename(path, aside))
	must(b.t, os.Symlink(path, path))
	operation()
	must(b.t, os.Remove(path))
	must(b.t, os.Rename(aside, path))
}

func TestMetadataOfAllPointsAreReadInOrder(t *testing.T) {
	b := newFolderBackup(t)
	files := map[rune]*backuppb.Pack{}
	for _, letter := range "abc" {
		files[letter] = b.write("packs/"+string(letter), []byte{byte(letter)})
	}
	// Each word is a point. Its letters are in separate files, and its digit is in the point's own file.
	for _, chain := range []string{"1", "ab1", "1 2", "1 ab2", "a1 bc2", "a b c", "ab1 2 c3"} {
		var points []*backuppb.Point
		for word := range strings.FieldsSeq(chain) {
			point := &backuppb.Point{MetadataEnd: []byte(strings.TrimLeft(word, "abc"))}
			for _, letter := range strings.TrimRight(word, "123") {
				point.Metadata = append(point.Metadata, files[letter])
			}
			points = append(points, point)
		}
		got, err := io.ReadAll(&metadata{ctx: t.Context(), repo: b.repo, points: points, progress: func(int) {}})
		must(t, err)
		if want := strings.ReplaceAll(chain, " ", ""); string(got) != want {
			t.Fatalf("metadata of the points %q: got %q, want %q", chain, got, want)
		}
	}
}

// Without the newest point, for example, the new store could not tell later whether its original still writes.
func TestRestoreFailsAndLeavesNothingIfItCannotReadTheBackup(t *testing.T) {
	testenv.Medium(t)
	var export bytes.Buffer
	compressor, err := zstd.NewWriter(&export)
	must(t, err)
	begin := emptyTables(t)
	const index, term = 1, 1
	tx := begin()
	table.Cluster.Put(tx, nil, []byte("cluster"))
	must(t, tx.Commit(index, term))
	must(t, begin().Export(compressor))
	must(t, compressor.Close())

	b := newFolderBackup(t)
	base := &backuppb.Point{}
	for part := range slices.Chunk(export.Bytes(), export.Len()/2+1) {
		base.Metadata = append(base.Metadata, b.write(fmt.Sprint("packs/metadata", len(base.Metadata)), part))
	}
	const newest = "points/0-20260101T000000.000000Z-first/000000-1-20260101T000000.000000Z"
	b.write(newest, []byte("point"))
	points, err := backup.Points(t.Context(), b.repo)
	must(t, err)
	wantEqual(t, "points", len(points), 1)

	omDir := t.TempDir()
	restore := func() error {
		options := Options{OMDir: omDir, OMID: "om1", Points: points, Progress: func(int) {}}
		point := &backup.Loaded{Point: points[0], Files: []*backuppb.Point{base}}
		_, err := Restore(t.Context(), b.repo, point, options)
		return err
	}
	hasTables := func() bool {
		_, err := os.Stat(filepath.Join(omDir, "table"))
		return err == nil
	}
	for _, name := range []string{"packs", newest, "packs/metadata0", "packs/metadata1"} {
		b.whileUnreadable(name, func() {
			if err := restore(); !errors.Is(err, syscall.ELOOP) {
				t.Fatalf("restore without %s: got error %v, want %v", name, err, syscall.ELOOP)
			}
		})
		wantEqual(t, "has tables after the restore without "+name, hasTables(), false)
	}
	must(t, restore())
	wantEqual(t, "has tables after the restore from a readable backup", hasTables(), true)
}
