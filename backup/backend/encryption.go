// Each file has a key of its own, which is derived from the key of the backup and the file's name. So a file cannot
// stand in for another. It is encrypted with AES-256-GCM in segments, whose nonces contain their number and whether
// they are the last. So they can be read one by one, but neither reordered nor cut off. A name is never used twice.

package backend

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/binary"
	"slices"
)

// Segment is how many bytes of a file are encrypted together.
const Segment = 1 << 20

const (
	tagSize       = 16
	sealedSegment = Segment + tagSize
)

func segments(size int64) int64 { return max((size+Segment-1)/Segment, 1) }

func sealedSize(size int64) int64 { return size + segments(size)*tagSize }

func plainSize(sealed int64) int64 {
	return max(sealed-(sealed+sealedSegment-1)/sealedSegment*tagSize, 0)
}

// Buffer returns memory in which a file of up to size bytes can be encrypted.
func Buffer(size int) []byte { return make([]byte, 0, sealedSize(int64(size))) }

func newCipher(key []byte) cipher.AEAD {
	block, _ := aes.NewCipher(key) // these fail only for a key of another size
	aead, _ := cipher.NewGCM(block)
	return aead
}

func fileCipher(backupKey []byte, name string) cipher.AEAD {
	key, _ := hkdf.Key(sha256.New, backupKey, nil, name, 32) // fails only for a very long key
	return newCipher(key)
}

// nonce returns the nonce for a segment of a file of size bytes: a flag for the last segment, three zeros, and the
// number of the segment.
func nonce(segment, size int64) []byte {
	n := binary.BigEndian.AppendUint64(make([]byte, 4, 12), uint64(segment))
	if segment == segments(size)-1 {
		n[0] = 1
	}
	return n
}

// seal encrypts a file segment by segment, reusing the memory of data. Each segment grows by an authentication tag, so
// the segments must shift to the right:
//
//	before: [ 0 ][ 1 ][ 2 ]
//	after:  [ 0 ]tag[ 1 ]tag[ 2 ]tag
//
// seal begins with the last segment, so that it never overwrites a segment that has yet to be shifted.
func seal(aead cipher.AEAD, data []byte) []byte {
	size := int64(len(data))
	tagBytes := sealedSize(size) - size
	buffer := slices.Grow(data, int(tagBytes))[:size+tagBytes]

	for i := segments(size) - 1; i >= 0; i-- {
		plain := buffer[i*Segment : min((i+1)*Segment, size)]
		shifted := buffer[i*sealedSegment:][:len(plain)]
		copy(shifted, plain)
		aead.Seal(shifted[:0], nonce(i, size), shifted, nil) // encrypts in place, and appends the tag
	}
	return buffer
}

// unseal decrypts consecutive segments of a file, beginning with the given segment number. The result reuses the memory
// of sealed. ok is false if the key is wrong or the data are damaged.
func unseal(aead cipher.AEAD, sealed []byte, segment, plainFileSize int64) (data []byte, ok bool) {
	if len(sealed) == 0 { // even an empty file has one segment, which consists of its authentication tag
		return nil, false
	}

	data = sealed[:0]
	for encrypted := range slices.Chunk(sealed, sealedSegment) {
		// Decrypt the segment where it is, which strips its tag.
		plain, err := aead.Open(encrypted[:0], nonce(segment, plainFileSize), encrypted, nil)
		if err != nil {
			return nil, false
		}
		// Shift it to the left, to close the gap that the earlier tags have left. Later segments are not touched.
		data = append(data, plain...)
		segment++
	}
	return data, true
}
