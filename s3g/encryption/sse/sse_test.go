package sse

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"testing"
	"testing/iotest"

	"pgregory.net/rapid"
)

// memory is a source of stored bytes that records what is read.
type memory struct {
	stored []byte
	read   int
	opens  int
}

func (m *memory) open(off, n int64) io.ReadCloser {
	m.opens++
	m.read = int(n)
	return &memoryReader{Reader: bytes.NewReader(m.stored[min(off, int64(len(m.stored))):min(off+n, int64(len(m.stored)))])}
}

type memoryReader struct {
	*bytes.Reader
	err    error
	closed bool
}

func (r *memoryReader) Close() error { r.closed = true; return nil }
func (r *memoryReader) Read(p []byte) (int, error) {
	if r.err != nil {
		return 0, r.err
	}
	return r.Reader.Read(p)
}

func random(n int) []byte {
	b := make([]byte, n)
	src := rand.NewChaCha8([32]byte{byte(n), byte(n >> 8)})
	_, _ = src.Read(b)
	return b
}

func encrypt(t rapid.TB, plain []byte, key DataKey, salt []byte) []byte {
	t.Helper()
	stored, err := io.ReadAll(Encrypt(bytes.NewReader(plain), key, salt))
	if err != nil {
		t.Fatal(err)
	}
	if want := StoredSize(int64(len(plain)), Chunk); int64(len(stored)) != want {
		t.Fatalf("%d plain bytes: stored %d, want %d", len(plain), len(stored), want)
	}
	return stored
}

var sizes = []int{0, 1, 2, 4095, 4096, Chunk - 1, Chunk, Chunk + 1, 2*Chunk - 1, 2 * Chunk, 2*Chunk + 1, 3*Chunk + 100}

// Sizes and ranges at all boundaries of chunks.
func TestRoundTrip(t *testing.T) {
	key, salt := NewDataKey(), NewSalt()
	for _, size := range sizes {
		plain := random(size)
		m := &memory{stored: encrypt(t, plain, key, salt)}
		if size >= 16 && bytes.Contains(m.stored, plain[:16]) {
			t.Fatalf("%d bytes are stored in plain", size)
		}
		for _, off := range append(sizes, 100, Chunk/2) {
			for _, end := range append(sizes, size, off+1) {
				if off > end || end > size {
					continue
				}
				d := Decrypt(m.open, key, Chunk, []Part{{int64(size), salt}}, int64(off), int64(end-off))
				if err := d.Ready(); err != nil {
					t.Fatal(err)
				}
				got, err := io.ReadAll(d)
				if err != nil {
					t.Fatalf("bytes %d to %d of %d: %v", off, end, size, err)
				}
				if !bytes.Equal(got, plain[off:end]) {
					t.Fatalf("bytes %d to %d of %d: got %d bytes that differ from the %d wanted", off, end, size, len(got), len(plain[off:end]))
				}
				if most := end - off + 2*Chunk + 4*Overhead; end > off && m.read > most {
					t.Fatalf("bytes %d to %d of %d: read %d stored bytes", off, end, size, m.read)
				}
			}
		}
	}
}

// The result does not depend on the sizes of reads and writes.
func TestReaders(t *testing.T) {
	key, salt := NewDataKey(), NewSalt()
	plain := random(2*Chunk + 5)
	want := encrypt(t, plain, key, salt)
	for name, wrap := range map[string]func(io.Reader) io.Reader{
		"one byte": iotest.OneByteReader, "half": iotest.HalfReader, "data with EOF": iotest.DataErrReader,
	} {
		in, err := io.ReadAll(Encrypt(wrap(bytes.NewReader(plain)), key, salt))
		if err != nil {
			t.Errorf("%s in: %v", name, err)
		} else if !bytes.Equal(in, want) {
			t.Errorf("%s in: got %d bytes that differ from the %d wanted", name, len(in), len(want))
		}
		out, err := io.ReadAll(wrap(Encrypt(bytes.NewReader(plain), key, salt)))
		if err != nil {
			t.Errorf("%s out: %v", name, err)
		} else if !bytes.Equal(out, want) {
			t.Errorf("%s out: got %d bytes that differ from the %d wanted", name, len(out), len(want))
		}
	}
	exact := random(Chunk) // EOF comes together with the last byte, or one byte follows
	for _, n := range []int{0, 1} {
		body := append(exact[:Chunk:Chunk], exact[:n]...)
		if got, err := io.ReadAll(Encrypt(iotest.DataErrReader(bytes.NewReader(body)), key, salt)); err != nil {
			t.Errorf("chunk and %d: %v", n, err)
		} else if want := encrypt(t, body, key, salt); !bytes.Equal(got, want) {
			t.Errorf("chunk and %d: got %d bytes that differ from the %d wanted", n, len(got), len(want))
		}
	}
	var w bytes.Buffer
	m := &memory{stored: want}
	d := Decrypt(m.open, key, Chunk, []Part{{int64(len(plain)), salt}}, 7, Chunk)
	if n, err := d.WriteTo(&w); err != nil {
		t.Errorf("WriteTo: %v", err)
	} else if n != Chunk {
		t.Errorf("WriteTo: bytes written = %v, want %v", n, Chunk)
	}
	if !bytes.Equal(w.Bytes(), plain[7:7+Chunk]) {
		t.Errorf("the %d bytes from WriteTo differ from the plaintext at offset 7", w.Len())
	}
	if err := d.Close(); err != nil {
		t.Error(err)
	}
	if _, err := d.Read(make([]byte, 1)); err == nil || err == io.EOF {
		t.Errorf("Read after Close: error = %v, want a failure other than EOF", err)
	}
}

// A source that fails is never taken for one that has ended.
func TestSourceFails(t *testing.T) {
	key, salt := NewDataKey(), NewSalt()
	for _, failure := range []error{errors.New("gone"), io.ErrUnexpectedEOF} {
		for _, size := range sizes {
			src := io.MultiReader(bytes.NewReader(random(size)), iotest.ErrReader(failure))
			if _, err := io.ReadAll(Encrypt(src, key, salt)); err != failure { //nolint:errorlint // as it is
				t.Errorf("%d bytes: %v, want %v", size, err, failure)
			}
		}
	}
	failing := func(int64, int64) io.ReadCloser { return &memoryReader{err: errors.New("disk")} }
	d := Decrypt(failing, key, Chunk, []Part{{10, salt}}, 0, 10)
	if err := d.Ready(); err == nil || err.Error() != "disk" {
		t.Errorf("Ready: error = %v, want the error of the disk", err)
	}
	if n, err := d.WriteTo(io.Discard); n != 0 {
		t.Errorf("WriteTo: bytes written = %v, want 0", n)
	} else if err == nil {
		t.Error("WriteTo: got no error, want one")
	}
}

// Whatever is changed in the stored bytes, the result is a prefix of the original ones, followed
// by an error.
func TestTampering(t *testing.T) {
	key, salt := NewDataKey(), NewSalt()
	plain := random(3*Chunk + 100)
	stored := encrypt(t, plain, key, salt)
	const step = Chunk + Overhead
	swap := bytes.Clone(stored)
	copy(swap, stored[step:2*step])
	copy(swap[step:], stored[:step])
	flip := func(i int) []byte {
		b := bytes.Clone(stored)
		b[i] ^= 1
		return b
	}
	read := func(stored []byte, size int, key DataKey, salt []byte) error {
		m := &memory{stored: stored}
		got, err := io.ReadAll(Decrypt(m.open, key, Chunk, []Part{{int64(size), salt}}, 0, int64(size)))
		if !bytes.HasPrefix(plain, got) {
			t.Errorf("wrong bytes were given out")
		}
		return err
	}
	for name, tc := range map[string]struct {
		stored []byte
		size   int
	}{
		"first byte": {flip(0), len(plain)}, "tag": {flip(step - 1), len(plain)}, "last byte": {flip(len(stored) - 1), len(plain)},
		"swapped":                  {swap, len(plain)},
		"cut":                      {stored[:len(stored)-1], len(plain)},
		"cut at a chunk":           {stored[:3*step], len(plain)},
		"last chunk left out":      {stored[:3*step], 3 * Chunk},
		"first chunk left out":     {stored[step:], 2*Chunk + 100},
		"a chunk in the middle":    {append(bytes.Clone(stored[:step]), stored[2*step:]...), 2*Chunk + 100},
		"last chunk moved forward": {append(bytes.Clone(stored[:step]), stored[3*step:]...), Chunk + 100},
	} {
		if err := read(tc.stored, tc.size, key, salt); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
	if err := read(stored, len(plain), NewDataKey(), salt); !errors.Is(err, ErrDamaged) {
		t.Errorf("other key: %v", err)
	}
	if err := read(stored, len(plain), key, NewSalt()); !errors.Is(err, ErrDamaged) {
		t.Errorf("other salt: %v", err)
	}
	if err := read(stored, len(plain), key, salt); err != nil {
		t.Errorf("untouched: %v", err)
	}
	d := Decrypt((&memory{stored: stored}).open, key, Chunk, []Part{{10, salt}}, 5, 6)
	if err := d.Ready(); err == nil {
		t.Error("Decrypt accepts a range past the end of the object")
	}
}

// Parts are stored in order and encrypted separately, including empty ones. A range across parts
// is one range of stored bytes, which is opened once.
func TestParts(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		key := NewDataKey()
		size := rapid.OneOf(rapid.SampledFrom(sizes), rapid.IntRange(0, 3*Chunk))
		m := &memory{}
		var plain []byte
		var parts []Part
		for range rapid.IntRange(1, 5).Draw(t, "parts") {
			p := random(size.Draw(t, "size"))
			salt := NewSalt()
			m.stored = append(m.stored, encrypt(t, p, key, salt)...)
			plain = append(plain, p...)
			parts = append(parts, Part{int64(len(p)), salt})
		}
		for range 10 {
			off := rapid.IntRange(0, len(plain)).Draw(t, "off")
			n := rapid.IntRange(0, len(plain)-off).Draw(t, "n")
			m.opens = 0
			d := Decrypt(m.open, key, Chunk, parts, int64(off), int64(n))
			got, err := io.ReadAll(d)
			if err != nil {
				t.Fatalf("bytes %d+%d of %d: %v", off, n, len(plain), err)
			}
			if !bytes.Equal(got, plain[off:off+n]) {
				t.Fatalf("bytes %d+%d of %d: got %d bytes that differ from the plaintext", off, n, len(plain), len(got))
			}
			if m.opens > 1 {
				t.Fatalf("bytes %d+%d of %d: opened %d times, want at most once", off, n, len(plain), m.opens)
			}
		}
	})
}

func TestWrap(t *testing.T) {
	master, key := random(KeySize), NewDataKey()
	w := Wrap(master, KindCustomer, "", key)
	if got, err := Unwrap(master, KindCustomer, "", w); err != nil {
		t.Fatal(err)
	} else if got != key {
		t.Fatalf("key = %v, want %v", got, key)
	}
	if bytes.Equal(w, Wrap(master, KindCustomer, "", key)) {
		t.Error("wrapping a key twice gives the same bytes, want a new salt each time")
	}
	flipped := bytes.Clone(w)
	flipped[20] ^= 1
	for name, f := range map[string]func() (DataKey, error){
		"other master": func() (DataKey, error) { return Unwrap(random(KeySize + 1)[1:], KindCustomer, "", w) },
		"other kind":   func() (DataKey, error) { return Unwrap(master, KindS3, "", w) },
		"other id":     func() (DataKey, error) { return Unwrap(master, KindCustomer, "x", w) },
		"damaged":      func() (DataKey, error) { return Unwrap(master, KindCustomer, "", flipped) },
		"short":        func() (DataKey, error) { return Unwrap(master, KindCustomer, "", w[:40]) },
		"empty":        func() (DataKey, error) { return Unwrap(master, KindCustomer, "", nil) },
	} {
		if _, err := f(); !errors.Is(err, ErrWrongKey) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if s := fmt.Sprintf("%v %+v %s %#v", key, key, key, key); bytes.Contains([]byte(s), []byte(fmt.Sprint(key[0], " "))) {
		t.Errorf("a key prints itself: %s", s)
	}
}

// FuzzDecrypt: random stored bytes neither cause a panic nor return any bytes.
func FuzzDecrypt(f *testing.F) {
	key, salt := DataKey{1}, make([]byte, SaltSize)
	good, _ := io.ReadAll(Encrypt(bytes.NewReader([]byte("hello")), key, salt))
	f.Add(good, int64(5), int64(0), int64(5), int64(Chunk))
	f.Add([]byte{}, int64(1<<40), int64(1<<39), int64(1), int64(1))
	f.Fuzz(func(t *testing.T, stored []byte, size, off, n, chunk int64) {
		if chunk < 1 || chunk > 1<<20 || size < 0 || size > 1<<50 || off < 0 || n < 0 || off > 1<<50 || n > 1<<50 {
			return
		}
		m := &memory{stored: stored}
		got, err := io.ReadAll(Decrypt(m.open, key, chunk, []Part{{size, salt}}, off, n))
		if err == nil && int64(len(got)) != n {
			t.Fatalf("got %d bytes without an error, want %d", len(got), n)
		}
		if len(got) > 0 && !bytes.Contains(stored, good) {
			t.Fatalf("got %d bytes of forged content, want none (error: %v)", len(got), err)
		}
	})
}
