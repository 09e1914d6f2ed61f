package format_test

import (
	"bytes"
	"errors"
	"flag"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
)

const salt = 0x1122334455667788

// entry is a record with its payload.
type entry struct {
	format.Record
	payload []byte
}

func whole(local uint64, p []byte) entry {
	return entry{format.NewWhole(local, len(p), crc32c.Sum(p), crc32c.Units(nil, p, format.Unit)), p}
}

func data(local, off uint64, p []byte) entry {
	return entry{format.NewData(local, off, len(p), crc32c.Sum(p), crc32c.Units(nil, p, format.Unit)), p}
}

// build returns a log and the offsets of its records. durable returns the durable field of record i.
func build(durable func(i int, offs []int64) int64, entries ...entry) (log []byte, offs []int64) {
	log = format.FileHeader{Container: 7, Salt: salt}.Encode()
	for i, e := range entries {
		off := int64(len(log))
		offs = append(offs, off)
		e.Durable = uint64(durable(i, offs))
		log = append(e.Append(log, salt, off), e.payload...)
		log = append(log, make([]byte, e.End(off)-int64(len(log)))...)
	}
	return log, offs
}

// eachSynced means that everything before a record was synced when it was written. noneSynced
// means that nothing was synced.
func eachSynced(i int, offs []int64) int64 { return offs[i] }
func noneSynced(int, []int64) int64        { return 0 }

func scan(t testing.TB, log []byte) (format.Result, []int64) {
	t.Helper()
	m := vfstest.NewMem(0)
	f, err := m.Create("/log")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt(log, 0); err != nil {
		t.Fatal(err)
	}
	var offs []int64
	res, err := format.Scan(f, salt, format.FileHeaderSize, func(r format.Found) error {
		offs = append(offs, r.Off)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return res, offs
}

func three() []entry {
	return []entry{whole(1, []byte("first")), whole(2, bytes.Repeat([]byte("second"), 700)), whole(3, []byte("third"))}
}

func TestScan(t *testing.T) {
	flip := func(at func(log []byte, offs []int64) int64) func([]byte, []int64) []byte {
		return func(log []byte, offs []int64) []byte {
			log[at(log, offs)] ^= 0x40
			return log
		}
	}
	head := func(i int) func([]byte, []int64) int64 {
		return func(_ []byte, offs []int64) int64 { return offs[i] + 20 }
	}
	body := func(i int) func([]byte, []int64) int64 {
		return func(_ []byte, offs []int64) int64 { return offs[i] + format.RecordHeaderSize + 5 }
	}
	for _, c := range []struct {
		name    string
		durable func(int, []int64) int64
		damage  func([]byte, []int64) []byte
		good    []int // records that are found
		corrupt bool
	}{
		{"undamaged", eachSynced, func(l []byte, _ []int64) []byte { return l }, []int{0, 1, 2}, false},
		{"undamaged, nothing synced", noneSynced, func(l []byte, _ []int64) []byte { return l }, []int{0, 1, 2}, false},
		{"torn last header", eachSynced, flip(head(2)), []int{0, 1}, false},
		{"torn last payload", eachSynced, flip(body(2)), []int{0, 1}, false},
		{"cut last payload", eachSynced, func(l []byte, o []int64) []byte { return l[:o[2]+70] }, []int{0, 1}, false},
		{"cut in the header", eachSynced, func(l []byte, o []int64) []byte { return l[:o[2]+10] }, []int{0, 1}, false},
		{"middle header out of order, nothing synced", noneSynced, flip(head(1)), []int{0}, false},
		{"middle payload out of order, nothing synced", noneSynced, flip(body(1)), []int{0}, false},
		{"rotten middle header", eachSynced, flip(head(1)), []int{0, 2}, true},
		{"rotten middle payload is for the reader to find", eachSynced, flip(body(1)), []int{0, 1, 2}, false},
		{"rotten first header", eachSynced, flip(head(0)), []int{1, 2}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			log, offs := build(c.durable, three()...)
			res, got := scan(t, c.damage(log, offs))
			var want []int64
			for _, i := range c.good {
				want = append(want, offs[i])
			}
			if !reflect.DeepEqual(got, want) {
				t.Fatalf("offsets of the records: got %v, want %v", got, want)
			}
			if (len(res.Corrupt) > 0) != c.corrupt {
				t.Fatalf("corruption: got %v, want any: %v", res.Corrupt, c.corrupt)
			}
		})
	}
}

// Users may store anything, even the log of another container or of this one.
func TestPayloadIsNeverTakenForARecord(t *testing.T) {
	inner, _ := build(eachSynced, three()...)
	log, offs := build(eachSynced, whole(1, inner), whole(2, []byte("x")), whole(3, []byte("y")))
	log[offs[0]+30] ^= 1 // so that the scanner searches the payload
	_, got := scan(t, log)
	if !reflect.DeepEqual(got, offs[1:]) {
		t.Fatalf("found %v, want %v", got, offs[1:])
	}
}

// Searching a payload that consists of fake headers takes at most a constant factor longer than
// searching any other. Checking every fake record completely would take minutes.
func TestSearchThroughHostilePayload(t *testing.T) {
	search := func(payload []byte) time.Duration {
		log, offs := build(eachSynced, whole(1, payload), whole(2, []byte("x")), whole(3, []byte("y")))
		log[offs[0]+30] ^= 1
		begin := time.Now()
		if _, got := scan(t, log); !reflect.DeepEqual(got, offs[1:]) {
			t.Fatalf("found %v, want %v", got, offs[1:])
		}
		return time.Since(begin)
	}
	const repeats = 512 << 10
	plain := search(bytes.Repeat([]byte("m0zr\x00\x00\x00\x00"), repeats))
	fake := search(bytes.Repeat([]byte("mOzR\x00\x00\x00\x00"), repeats))
	t.Logf("plain %v, fake headers %v", plain, fake)
	if fake > 400*max(plain, 50*time.Millisecond) {
		t.Fatalf("%v with fake headers, %v without", fake, plain)
	}
}

func TestPunchedBlockInTheTail(t *testing.T) {
	log, offs := build(noneSynced, whole(1, bytes.Repeat([]byte("x"), 5000)), whole(2, []byte("y")),
		entry{Record: format.NewDelete([]uint64{1})}, whole(3, []byte("z")))
	clear(log[offs[0]+format.RecordHeaderSize+4 : offs[1]-8])
	if _, got := scan(t, log); !reflect.DeepEqual(got, offs) {
		t.Fatalf("found %v, want %v", got, offs)
	}
	log[offs[2]+20] ^= 1 // the delete record itself is torn, so the bytes must not be missing
	if _, got := scan(t, log); got != nil {
		t.Fatalf("found %v, want none", got)
	}
}

func TestManifest(t *testing.T) {
	p := bytes.Repeat([]byte("abc"), 200_000)
	sums := crc32c.Units(nil, p, format.Unit)
	m := format.Manifest{
		Length: uint64(len(p)), CRC: crc32c.Sum(p), Sums: sums,
		Pieces: []format.Piece{{Off: 5000, Length: format.Unit}, {Off: 900_000, Length: uint32(len(p) - format.Unit)}},
	}
	r := format.NewCommit(9, m)
	b := r.Append(nil, salt, 4096)
	back, err := format.ParseRecord(b, salt, 4096)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := back.Manifest(4096); err != nil {
		t.Fatalf("Manifest: got error %v, want none", err)
	} else if !reflect.DeepEqual(got, m) {
		t.Fatalf("Manifest: got %+v, want %+v", got, m)
	}
	m.Pieces[0].Length--
	r = format.NewCommit(9, m)
	if _, err := r.Manifest(4096); !errors.Is(err, format.ErrInvalid) {
		t.Fatalf("pieces that don't add up: %v", err)
	}
	if _, err := format.ParseRecord(b, salt, 4104); !errors.Is(err, format.ErrInvalid) {
		t.Fatalf("at another offset: %v", err)
	}
	if _, err := format.ParseRecord(b, salt+1, 4096); !errors.Is(err, format.ErrInvalid) {
		t.Fatalf("in another log: %v", err)
	}
}

func TestFileHeaderCopies(t *testing.T) {
	h := format.FileHeader{Container: 42, Salt: 99}
	for _, at := range [][]int{{3}, {20}, {2048 + 20}, {}} {
		b := h.Encode()
		for _, i := range at {
			b[i] ^= 1
		}
		if got, err := format.ParseFileHeader(b); err != nil {
			t.Errorf("damage at %v: got error %v, want none", at, err)
		} else if got != h {
			t.Errorf("damage at %v: header: got %+v, want %+v", at, got, h)
		}
	}
	b := h.Encode()
	b[20], b[2048+20] = 0xff, 0xff
	if _, err := format.ParseFileHeader(b); !errors.Is(err, format.ErrInvalid) {
		t.Errorf("both copies bad: %v", err)
	}
	if _, err := format.ParseFileHeader(b[:100]); !errors.Is(err, format.ErrInvalid) {
		t.Errorf("short: %v", err)
	}
}

// After a log is truncated anywhere, Scan finds exactly the records that are complete.
func TestCutAnywhere(t *testing.T) {
	log, offs := build(noneSynced, append(three(), data(4, 0, make([]byte, format.Unit)), whole(5, nil))...)
	rapid.Check(t, func(t *rapid.T) {
		cut := rapid.IntRange(format.FileHeaderSize, len(log)).Draw(t, "cut")
		m := vfstest.NewMem(0)
		f, _ := m.Create("/log")
		if _, err := f.WriteAt(log[:cut], 0); err != nil {
			t.Fatal(err)
		}
		n := 0
		res, err := format.Scan(f, salt, format.FileHeaderSize, func(r format.Found) error {
			if r.Off != offs[n] {
				t.Fatalf("offset of record %v: got %v, want %v", n, r.Off, offs[n])
			}
			if end := r.PayloadAt(r.Off) + int64(r.PayloadLen); end > int64(cut) {
				t.Fatalf("end of the record at %v: got %v, want at most %v", r.Off, end, int64(cut))
			}
			n++
			return nil
		})
		switch {
		case err != nil:
			t.Fatalf("Scan: %v", err)
		case len(res.Corrupt) > 0:
			t.Fatalf("got damage at %v, want none", res.Corrupt)
		case res.End%8 != 0:
			t.Fatalf("the log ends at %d, want a multiple of 8", res.End)
		}
		if n < len(offs) && n+1 < len(offs) && offs[n+1] <= int64(cut) {
			t.Fatalf("only %d records before %d", n, cut)
		}
	})
}

func FuzzParseRecord(f *testing.F) {
	log, offs := build(eachSynced, append(three(), data(4, 0, make([]byte, 300)), entry{Record: format.NewDelete([]uint64{1, 2})},
		entry{Type: format.Mark}, entry{Record: format.NewCommit(4, format.Manifest{})})...)
	for _, off := range offs {
		f.Add(log[off:min(int(off)+400, len(log))], off)
	}
	f.Fuzz(func(t *testing.T, b []byte, off int64) {
		r, err := format.ParseRecord(b, salt, off)
		if err != nil {
			if !errors.Is(err, format.ErrInvalid) {
				t.Fatalf("foreign error %v", err)
			}
			return
		}
		if again := r.Append(nil, salt, off); !bytes.Equal(again, b[:len(again)]) {
			t.Fatalf("%x encodes as %x", b, again)
		}
		if r.Type == format.Whole || r.Type == format.Commit {
			_, _ = r.Manifest(off) // may fail, but must not panic
		}
	})
}

func FuzzScan(f *testing.F) {
	log, _ := build(eachSynced, three()...)
	f.Add(log[format.FileHeaderSize:], uint16(100), byte(1))
	f.Add([]byte{}, uint16(0), byte(0))
	f.Fuzz(func(t *testing.T, body []byte, at uint16, x byte) {
		b := append(format.FileHeader{Container: 7, Salt: salt}.Encode(), body...)
		if len(body) > 0 {
			b[format.FileHeaderSize+int(at)%len(body)] ^= x
		}
		m := vfstest.NewMem(0)
		file, _ := m.Create("/log")
		if _, err := file.WriteAt(b, 0); err != nil {
			t.Fatal(err)
		}
		last := int64(0)
		res, err := format.Scan(file, salt, format.FileHeaderSize, func(r format.Found) error {
			if r.Off <= last {
				t.Fatalf("offset of the record: got %v, want more than %v", r.Off, last)
			}
			if end := r.PayloadAt(r.Off) + int64(r.PayloadLen); end > int64(len(b)) {
				t.Fatalf("end of the record at %v: got %v, want at most %v", r.Off, end, int64(len(b)))
			}
			last = r.Off
			return nil
		})
		switch {
		case err != nil:
			t.Fatalf("Scan: %v", err)
		case res.End < format.FileHeaderSize:
			t.Fatalf("the log ends at %d, want at least %d", res.End, format.FileHeaderSize)
		case res.End%8 != 0:
			t.Fatalf("the log ends at %d, want a multiple of 8", res.End)
		}
	})
}

var update = flag.Bool("update", false, "write testdata/v1 anew: only when a new version of the format is made")

// TestGolden opens a log of version 1 from the repository. Every later version must be able to read it.
func TestGolden(t *testing.T) {
	big := make([]byte, format.Unit+100)
	rand.NewChaCha8([32]byte{7}).Read(big)
	name := filepath.Join("testdata", "v1", "0000000000000007.log")
	if *update {
		d1, d2 := data(4, 0, big[:format.Unit]), data(4, format.Unit, big[format.Unit:])
		log, offs := build(eachSynced, whole(1, []byte("hello")), whole(2, nil), d1, d2, whole(3, []byte("deleted")))
		m := format.Manifest{
			Length: uint64(len(big)), CRC: crc32c.Sum(big), Sums: crc32c.Units(nil, big, format.Unit),
			Pieces: []format.Piece{{Off: d1.PayloadAt(offs[2]), Length: format.Unit}, {Off: d2.PayloadAt(offs[3]), Length: 100}},
		}
		for _, r := range []format.Record{format.NewCommit(4, m), format.NewDelete([]uint64{3}), {Type: format.Mark}} {
			r.Durable = uint64(len(log))
			log = r.Append(log, salt, int64(len(log)))
			log = append(log, make([]byte, -len(log)&7)...)
		}
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, log, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	f, err := vfs.Disk{}.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	head := make([]byte, format.FileHeaderSize)
	if _, err := f.ReadAt(head, 0); err != nil {
		t.Fatal(err)
	}
	h, err := format.ParseFileHeader(head)
	if err != nil {
		t.Fatalf("ParseFileHeader: got error %v, want none", err)
	}
	if h.Container != 7 {
		t.Fatalf("container: got %v, want 7", h.Container)
	}
	var types []format.Type
	res, err := format.Scan(f, h.Salt, format.FileHeaderSize, func(r format.Found) error {
		types = append(types, r.Type)
		if r.Type == format.Commit {
			m, err := r.Manifest(r.Off)
			if err != nil {
				return err
			}
			got := make([]byte, 0, m.Length)
			for _, p := range m.Pieces {
				piece := make([]byte, p.Length)
				if _, err := f.ReadAt(piece, p.Off); err != nil {
					return err
				}
				got = append(got, piece...)
			}
			if !bytes.Equal(got, big) {
				t.Error("bytes of the large block differ")
			}
		}
		return nil
	})
	want := []format.Type{format.Whole, format.Whole, format.Data, format.Data, format.Whole, format.Commit, format.Delete, format.Mark}
	switch {
	case err != nil:
		t.Fatalf("Scan: %v", err)
	case len(res.Corrupt) > 0:
		t.Fatalf("got damage at %v, want none", res.Corrupt)
	case res.End != res.Size:
		t.Fatalf("end of the log: got %v, want %v", res.End, res.Size)
	case !reflect.DeepEqual(types, want):
		t.Fatalf("got record types %v, want %v", types, want)
	}
}

func TestHeaderHasACopyInAnotherSector(t *testing.T) {
	want := format.FileHeader{Salt: 0x1122334455667788, State: 3, Born: 99}
	log := want.NewLog()
	clear(log[:4096])
	if got, err := format.ReadHeaderCopy(bytes.NewReader(log)); err != nil {
		t.Errorf("ReadHeaderCopy: got error %v, want none", err)
	} else if got != want {
		t.Errorf("ReadHeaderCopy: got %+v, want %+v", got, want)
	}
	log[4096+24]++
	if _, err := format.ReadHeaderCopy(bytes.NewReader(log)); !errors.Is(err, format.ErrInvalid) {
		t.Errorf("a damaged copy: %v", err)
	}
}
