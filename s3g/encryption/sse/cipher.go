package sse

import (
	"crypto/cipher"
	"encoding/binary"
	"errors"
)

const (
	// Chunk is the number of bytes of new objects that are encrypted together, and the least that
	// a range read decrypts.
	Chunk = 64 << 10
	// Overhead is the number of bytes by which a chunk grows when it is encrypted.
	Overhead = 16
)

// ErrDamaged means that stored bytes were not encrypted with this key, or have changed since.
var ErrDamaged = errors.New("sse: the stored bytes don't decrypt")

// StoredSize returns the encrypted size of a stream of size bytes in chunks of chunk bytes.
func StoredSize(size, chunk int64) int64 {
	return size + chunks(size, chunk)*Overhead
}

// chunks returns the number of chunks of a stream of size bytes.
func chunks(size, chunk int64) int64 {
	n := size / chunk
	if size%chunk != 0 {
		n++
	}
	return n
}

// stream is the cipher of one stream.
type stream struct {
	aead  cipher.AEAD
	nonce [12]byte
}

func newStream(key DataKey, salt []byte) *stream {
	return &stream{aead: deriveCipher(key[:], salt, streamInfo)}
}

// setNonce returns the nonce of a chunk: a byte that marks the last chunk, three zeros, and the index. So chunks can
// be neither reordered nor cut off at the end.
func (s *stream) setNonce(index int64, last bool) []byte {
	s.nonce = [12]byte{}
	if last {
		s.nonce[0] = 1
	}
	binary.BigEndian.PutUint64(s.nonce[4:], uint64(index))
	return s.nonce[:]
}

// seal appends the encrypted chunk index to dst, which must not overlap plain.
func (s *stream) seal(dst, plain []byte, index int64, last bool) []byte {
	return s.aead.Seal(dst, s.setNonce(index, last), plain, nil)
}

// open decrypts chunk index in place.
func (s *stream) open(stored []byte, index int64, last bool) ([]byte, error) {
	plain, err := s.aead.Open(stored[:0], s.setNonce(index, last), stored, nil)
	if err != nil {
		return nil, ErrDamaged
	}
	return plain, nil
}
