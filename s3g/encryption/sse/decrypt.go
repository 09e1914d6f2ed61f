package sse

import (
	"errors"
	"io"
)

// Part is one stream of an object: its unencrypted size and its salt.
type Part struct {
	Size int64
	Salt []byte
}

// Decrypter returns decrypted bytes of an object after it has verified them, and io.EOF only
// after the last one requested. It is not safe for concurrent use. Close closes the source.
type Decrypter struct {
	src   io.ReadCloser
	key   DataKey
	chunk int64

	parts  []Part // from the current one
	index  int64  // of the next chunk in parts[0]
	stream *stream
	skip   int64 // bytes of the next chunk before the requested range
	left   int64 // requested bytes that have not been decrypted yet

	buf  []byte
	rest []byte // decrypted, not yet returned; part of buf
	err  error  // sticky
}

var (
	errClosed = errors.New("sse: the reader is closed")
	errRange  = errors.New("sse: a range beyond the end of the object")
)

// Decrypt returns a reader for length bytes of an object's plaintext, starting at offset.
//
// Each part of the object is encrypted in chunks of chunkSize plaintext bytes. Decrypt works out which chunks cover the
// range, and calls openStored to read only those.
func Decrypt(openStored func(storedOffset, storedLength int64) io.ReadCloser, key DataKey, chunkSize int64,
	parts []Part, offset, length int64) *Decrypter {
	d := &Decrypter{key: key, chunk: chunkSize, left: length}
	if length <= 0 {
		d.err = io.EOF
		return d
	}

	// Skip the parts before the range.
	var skippedPlain, skippedStored int64
	for len(parts) > 0 && offset-skippedPlain >= parts[0].Size {
		skippedPlain += parts[0].Size
		skippedStored += StoredSize(parts[0].Size, chunkSize)
		parts = parts[1:]
	}
	d.parts = parts

	// Find the first chunk, and how much of its plaintext precedes the range.
	offsetInPart := offset - skippedPlain
	d.index = offsetInPart / chunkSize
	d.skip = offsetInPart % chunkSize

	// Locate the chunks in the stored bytes of the remaining parts. Encryption adds Overhead bytes to each chunk.
	chunksStart := d.index * (chunkSize + Overhead)
	chunksEnd, ok := storedEnd(parts, chunkSize, offsetInPart+length)
	if !ok {
		d.err = errRange
		return d
	}
	d.src = openStored(skippedStored+chunksStart, chunksEnd-chunksStart)
	return d
}

// storedEnd converts the end of a range of plain bytes into an offset in the encrypted bytes. Both count from the start
// of parts. ok is false if end is beyond the last part.
func storedEnd(parts []Part, chunk, end int64) (stored int64, ok bool) {
	for _, p := range parts {
		if end <= p.Size {
			// Only whole chunks can be decrypted, so end is rounded up to the end of its chunk, or of the part.
			return stored + StoredSize(min(chunks(end, chunk)*chunk, p.Size), chunk), true
		}
		end -= p.Size
		stored += StoredSize(p.Size, chunk)
	}
	return 0, false
}

// advance makes rest non-empty or sets err.
func (d *Decrypter) advance() {
	for len(d.rest) == 0 && d.err == nil {
		if d.left == 0 {
			d.err = io.EOF
			return
		}
		d.rest, d.err = d.next()
	}
}

// next reads and decrypts a chunk.
func (d *Decrypter) next() ([]byte, error) {
	// d.index counts the chunks of the current part, parts[0]. At its end, move to the next part that is not empty.
	for d.index*d.chunk >= d.parts[0].Size {
		d.parts = d.parts[1:]
		d.index = 0
		d.stream = nil
	}
	p := d.parts[0]
	if d.stream == nil {
		d.stream = newStream(d.key, p.Salt)
	}
	begin := d.index * d.chunk
	size := min(d.chunk, p.Size-begin)
	if int64(cap(d.buf)) < size+Overhead {
		// Allocate for the following chunks too, but not a whole chunk for a small object.
		d.buf = make([]byte, min(d.chunk, max(size, d.left))+Overhead)
	}
	stored := d.buf[:size+Overhead]
	_, err := io.ReadFull(d.src, stored)
	if err == io.EOF { // a chunk is missing, which must not look like the end of the object
		return nil, io.ErrUnexpectedEOF
	}
	if err != nil {
		return nil, err
	}
	lastOfPart := begin+size == p.Size
	plain, err := d.stream.open(stored, d.index, lastOfPart)
	if err != nil {
		return nil, err
	}
	// The requested range may begin and end within a chunk.
	plain = plain[d.skip:]
	plain = plain[:min(int64(len(plain)), d.left)]
	d.index++
	d.skip = 0
	d.left -= int64(len(plain))
	return plain, nil
}

// Ready waits for the first bytes.
func (d *Decrypter) Ready() error {
	d.advance()
	if d.err == io.EOF {
		return nil
	}
	return d.err
}

// Read returns decrypted bytes.
func (d *Decrypter) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	d.advance()
	if len(d.rest) == 0 {
		return 0, d.err
	}
	n := copy(p, d.rest)
	d.rest = d.rest[n:]
	return n, nil
}

// WriteTo writes the chunks to w without copying them.
func (d *Decrypter) WriteTo(w io.Writer) (int64, error) {
	var written int64
	for {
		d.advance()
		if len(d.rest) == 0 {
			if d.err == io.EOF {
				return written, nil
			}
			return written, d.err
		}
		n, err := w.Write(d.rest)
		written += int64(n)
		d.rest = d.rest[n:]
		if err != nil {
			return written, err
		}
	}
}

// Close closes the source.
func (d *Decrypter) Close() error {
	d.rest = nil
	if d.err == nil || d.err == io.EOF {
		d.err = errClosed
	}
	if d.src == nil {
		return nil
	}
	return d.src.Close()
}
