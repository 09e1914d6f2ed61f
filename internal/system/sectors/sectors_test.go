package sectors

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// disk is a file whose reads fail if they touch the byte at bad, or if their number is in an outage.
type disk struct {
	content           []byte
	bad               int64
	reads, from, till int
}

func newDisk(bad int64) *disk { return &disk{content: bytes.Repeat([]byte("content"), 2000), bad: bad} }

func (d *disk) Size() (int64, error) { return int64(len(d.content)), nil }

// ReadAt has the whole file in one page of the cache.
func (d *disk) ReadAt(p []byte, off int64) (int, error) {
	if d.bad >= 0 {
		return 0, syscall.EIO
	}
	return d.ReadUncached(p, off)
}

func (d *disk) ReadUncached(p []byte, off int64) (int, error) {
	d.reads++
	if (d.from <= d.reads && d.reads < d.till) || (off <= d.bad && d.bad < off+int64(len(p))) {
		return 0, syscall.EIO
	}
	return bytes.NewReader(d.content).ReadAt(p, off)
}

func TestOnlyTheBadSectorReadsAsZeros(t *testing.T) {
	for start := 0; start < 14_000; start += 4096 {
		d := newDisk(int64(start) + 100)
		want := bytes.Clone(d.content)
		clear(want[start:min(start+4096, len(want))])
		r, got := NewReader(d), make([]byte, 20_000)
		switch n, err := r.ReadAt(got, 7); {
		case err != io.EOF:
			t.Errorf("sector at %d: got %v, want EOF", start, err)
		case !bytes.Equal(got[:n], want[7:]):
			t.Errorf("sector at %d: the %d bytes read are not the file with zeros in that sector", start, n)
		case !r.FoundBadSector():
			t.Errorf("sector at %d: the reader does not report it as bad", start)
		}
	}
}

func TestAnOutageIsNoDamage(t *testing.T) {
	for length := 1; length < 20; length++ {
		d := newDisk(-1)
		d.from, d.till = 1, 1+length
		r, got := NewReader(d), make([]byte, len(d.content))
		_, err := r.ReadAt(got, 0)
		if r.FoundBadSector() {
			t.Errorf("after %d failed reads: a bad sector is reported, want none", length)
		}
		if !errors.Is(err, syscall.EIO) && !bytes.Equal(got, d.content) {
			t.Errorf("after %d failed reads: got wrong bytes and the error %v, want the right bytes or EIO", length, err)
		}
	}
}

func TestUncachedReadsNeedNoAlignment(t *testing.T) {
	path, content := filepath.Join(t.TempDir(), "file"), newDisk(-1).content
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for _, off := range []int{0, 4095, len(content) - 5000} {
		got := make([]byte, 5000)
		if _, err := (OSFile{f}).ReadUncached(got, int64(off)); err != nil {
			t.Errorf("at %d: got %v, want no error", off, err)
		} else if !bytes.Equal(got, content[off:][:5000]) {
			t.Errorf("at %d: got other bytes than were written: %.20x..., want %.20x...", off, got, content[off:])
		}
	}
}
