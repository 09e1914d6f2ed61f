package load

import (
	"crypto/md5"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
)

// ErrContent means that the stored bytes differ from the written ones.
var ErrContent = errors.New("content differs from what was written")

// period is the length after which the pattern repeats. It is a prime, so that repetitions
// do not align with chunks and blocks.
const period = 1048573

// Content is the body of every object of a run: the first Size bytes of one fixed
// pseudo-random pattern. It is the same in every run, so a later run can verify what an
// earlier one wrote.
type Content struct {
	Size    int64
	pattern []byte
	etag    string
}

// NewContent returns a body of size bytes.
func NewContent(size int64) *Content {
	c := &Content{Size: size, pattern: make([]byte, period)}
	var seed [32]byte
	copy(seed[:], "freon")
	_, _ = rand.NewChaCha8(seed).Read(c.pattern) // never fails
	sum := md5.New()
	_, _ = io.Copy(sum, c.Reader()) // never fails
	c.etag = hex.EncodeToString(sum.Sum(nil))
	return c
}

// ETag returns the MD5 of the body in hex.
func (c *Content) ETag() string { return c.etag }

// Reader returns a new reader of the body. Readers can be used concurrently.
func (c *Content) Reader() *io.SectionReader { return io.NewSectionReader(c, 0, c.Size) }

// ReadAt reads the pattern, which repeats without end.
func (c *Content) ReadAt(p []byte, off int64) (int, error) {
	for n := 0; n < len(p); {
		n += copy(p[n:], c.pattern[(off+int64(n))%period:])
	}
	return len(p), nil
}

// Verifier compares what is written to it with the body.
func (c *Content) Verifier() *Verifier { return &Verifier{content: c} }

// Verifier is a Writer that fails with ErrContent at the first wrong byte.
type Verifier struct {
	content *Content
	at      int64
}

// Write compares p with the next bytes of the body.
func (v *Verifier) Write(p []byte) (int, error) {
	for n := 0; n < len(p); {
		// The body repeats a pattern of period bytes. Each round compares up to the end of the pattern, or of p.
		want := v.content.pattern[v.at%period:]
		got := p[n:min(len(p), n+len(want))]
		if string(got) != string(want[:len(got)]) {
			return n, fmt.Errorf("%w, in the %d bytes from offset %d", ErrContent, len(got), v.at)
		}
		n += len(got)
		v.at += int64(len(got))
	}
	return len(p), nil
}

// Close returns an error unless exactly size bytes were written.
func (v *Verifier) Close(size int64) error {
	if v.at != size {
		return fmt.Errorf("%w: %d bytes instead of %d", ErrContent, v.at, size)
	}
	return nil
}
