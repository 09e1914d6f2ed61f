package table

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// FuzzKeyRow: no value of a key row causes a panic, and a decoded row consists of the bytes of the
// value.
func FuzzKeyRow(f *testing.F) {
	row, err := joinKeyRow(&ompb.KeyInfo{Key: "k", Size: 3, Etag: "e"}, bodyRef{}, &ompb.KeyInfo{})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(row)
	large, err := joinKeyRow(&ompb.KeyInfo{Key: "k"}, bodyRef{rowCount: 2, index: 9, ordinal: 1}, &ompb.KeyInfo{})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(large)
	f.Add([]byte{})
	f.Add([]byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1})
	f.Fuzz(func(t *testing.T, v []byte) {
		h, _, rest, err := splitKeyRow(v)
		if err == nil && len(h)+len(rest) > len(v) {
			t.Errorf("split returns %d bytes of a row of %d", len(h)+len(rest), len(v))
		}
		_ = decodeHeadInto(v, &ompb.KeyInfo{}) // may return an error, but must not panic
	})
}

// FuzzCheckpoint: a checkpoint with a wrong checksum is refused.
func FuzzCheckpoint(f *testing.F) {
	dir := f.TempDir()
	if err := writeCheckpoint(dir, position{5, 2}, atomicfile.Sync); err != nil {
		f.Fatal(err)
	}
	good, err := os.ReadFile(filepath.Join(dir, checkpointName))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(good)
	f.Add(good[:len(good)-1])
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, checkpointName), b, 0o600); err != nil {
			t.Fatal(err)
		}
		p, err := readCheckpoint(dir)
		if err != nil {
			return
		}
		want := binary.BigEndian.AppendUint64([]byte(checkpointMagic), p.index)
		want = binary.BigEndian.AppendUint64(want, p.term)
		want = binary.BigEndian.AppendUint32(want, crc32c.Sum(want))
		if !bytes.Equal(want, b) {
			t.Errorf("accepted %x as %v", b, p)
		}
	})
}

// FuzzNames: names with any bytes can be decoded again.
func FuzzNames(f *testing.F) {
	f.Add("a\x00b")
	f.Add("")
	f.Add("\x00\xff\x00")
	f.Fuzz(func(t *testing.T, s string) {
		if got := versionName(VersionKey(3, s, 4, 5)); got != s {
			t.Errorf("%q came back as %q", s, got)
		}
	})
}
