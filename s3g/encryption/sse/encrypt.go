package sse

import "io"

// Encrypter reads bytes and returns them encrypted, in the form in which they are stored. It
// returns io.EOF only after its source has, and other errors of the source unchanged. It is not
// safe for concurrent use.
type Encrypter struct {
	src    io.Reader
	stream *stream

	plain    []byte // of the next chunk, and one more byte if another chunk follows
	buffered int    // bytes in plain
	ended    bool   // src has ended
	index    int64  // of that chunk

	out  []byte // memory for a stored chunk
	rest []byte // of a stored chunk, not yet returned; part of out
	err  error  // sticky
}

// Encrypt encrypts src with the key and a salt that must not be used again.
func Encrypt(src io.Reader, key DataKey, salt []byte) *Encrypter {
	return &Encrypter{src: src, stream: newStream(key, salt)}
}

// Read returns encrypted bytes. It encrypts one chunk at a time, and keeps what does not fit into p for the next call.
func (e *Encrypter) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	// Nothing is left of the last encrypted chunk, so the next one is read and encrypted.
	if len(e.rest) == 0 {
		if e.err == nil {
			e.err = e.readPlainChunk()
		}
		if e.err != nil {
			return 0, e.err
		}
		encryptedSize := min(e.buffered, Chunk) + Overhead
		if len(p) >= encryptedSize { // encrypt straight into p, which saves a copy
			e.encryptChunk(p[:0])
			return encryptedSize, nil
		}
		if e.out == nil {
			e.out = make([]byte, 0, Chunk+Overhead)
		}
		e.rest = e.encryptChunk(e.out)
	}
	n := copy(p, e.rest)
	e.rest = e.rest[n:]
	return n, nil
}

// encryptChunk appends the stored form of the next chunk to dst, and moves on.
func (e *Encrypter) encryptChunk(dst []byte) []byte {
	n := min(e.buffered, Chunk)
	out := e.stream.seal(dst, e.plain[:n], e.index, e.ended && n == e.buffered)
	e.index++
	e.buffered = copy(e.plain, e.plain[n:e.buffered])
	return out
}

// readPlainChunk reads until plain holds a chunk and one more byte, or everything that is left. It returns
// io.EOF if nothing is left.
func (e *Encrypter) readPlainChunk() error {
	const maxEmptyReads = 100 // as in bufio
	empty := 0
	// The additional byte shows that the chunk is not the last one, which gets another nonce.
	for !e.ended && e.buffered <= Chunk {
		if e.buffered == len(e.plain) {
			// The buffer grows in steps, so that a small object does not allocate a whole chunk.
			grown := make([]byte, min(max(4*len(e.plain), 8<<10), Chunk+1))
			copy(grown, e.plain)
			e.plain = grown
		}
		n, err := e.src.Read(e.plain[e.buffered:])
		e.buffered += n
		switch {
		case err == io.EOF:
			e.ended = true
		case err != nil:
			return err
		case n > 0:
			empty = 0
		default:
			empty++
			if empty == maxEmptyReads {
				return io.ErrNoProgress
			}
		}
	}
	if e.buffered == 0 {
		return io.EOF
	}
	return nil
}
