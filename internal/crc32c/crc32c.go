// Package crc32c computes the checksum that protects all stored and transmitted data:
// CRC-32 with Castagnoli's polynomial, for which amd64 and arm64 have instructions. It also
// combines CRCs: the checksum of a whole from the checksums of its parts, without the bytes.
package crc32c

import (
	"hash"
	"hash/crc32"
)

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	ring       = NewRing(4, crc32.Castagnoli)
)

// New returns a running checksum.
func New() hash.Hash32 { return crc32.New(castagnoli) }

// Sum returns the checksum of p.
func Sum(p []byte) uint32 { return crc32.Checksum(p, castagnoli) }

// Update returns the checksum of the data whose checksum is crc, followed by p.
func Update(crc uint32, p []byte) uint32 { return crc32.Update(crc, castagnoli, p) }

// Combine returns the checksum of A followed by B from a, the checksum of A, b, the checksum
// of B, and lenB, the length of B in bytes. It costs about 20 ns per set bit of lenB.
func Combine(a, b uint32, lenB int64) uint32 {
	return uint32(ring.Multiply(ring.Shift(uint64(lenB)), uint64(a))) ^ b
}

// Units appends the checksum of each unit bytes of p to dst. The last unit may be shorter.
func Units(dst []uint32, p []byte, unit int) []uint32 {
	for len(p) > unit {
		dst = append(dst, Sum(p[:unit]))
		p = p[unit:]
	}
	if len(p) > 0 {
		dst = append(dst, Sum(p))
	}
	return dst
}

// Whole returns the checksum of length bytes from the checksums of its units, which have
// unit bytes each; only the last may be shorter. There must be length/unit sums, rounded up.
func Whole(sums []uint32, unit, length int64) uint32 {
	if len(sums) == 0 {
		return 0
	}
	last := len(sums) - 1
	if last == 0 {
		return sums[0]
	}
	// The CRC of A followed by B is the CRC of A, shifted by the length of B, XOR the CRC of B. All full units share
	// one shift, and Combine computes that of the last unit.
	unitShift := ring.Shift(uint64(unit))
	crc := uint64(sums[0])
	for _, sum := range sums[1:last] {
		crc = ring.Multiply(unitShift, crc) ^ uint64(sum)
	}
	lastLength := length - unit*int64(last)
	return Combine(uint32(crc), sums[last], lastLength)
}
