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

// seal encrypts a file in place. It begins at the end, because the segments move there to leave gaps for their tags.
func seal(c cipher.AEAD, data []byte) []byte {
	size := int64(len(data))
	out := slices.Grow(data, int(sealedSize(size)-size))[:sealedSize(size)]
	for i := segments(size) - 1; i >= 0; i-- {
		to := out[i*sealedSegment:]
		n := copy(to, out[i*Segment:min((i+1)*Segment, size)])
		c.Seal(to[:0], nonce(i, size), to[:n], nil)
	}
	return out
}

// unseal decrypts consecutive segments of a file in place. segment is the number of the first one, and size is the
// plain size of the whole file.
func unseal(c cipher.AEAD, sealed []byte, segment, size int64) (data []byte, ok bool) {
	data = sealed[:0]
	for part := range slices.Chunk(sealed, sealedSegment) {
		plain, err := c.Open(part[:0], nonce(segment, size), part, nil)
		if err != nil {
			return nil, false
		}
		data = append(data, plain...)
		segment++
	}
	return data, len(sealed) > 0
}
