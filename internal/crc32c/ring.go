package crc32c

// Ring computes with polynomials over GF(2) modulo the polynomial of a CRC. CRCs keep the
// bits of polynomials reversed: the top bit is x^0. The CRC of A followed by B is
// Multiply(Shift(length of B), CRC of A) ^ CRC of B.
type Ring struct {
	one, poly uint64
	shifts    [64]uint64 // by 1, 2, 4, … bytes
}

// NewRing sets up the polynomial arithmetic with which the CRCs of adjacent byte ranges are combined. size is the width
// of the CRC in bytes. poly is its generator polynomial in reversed bit order, as in hash/crc32.
func NewRing(size int, poly uint64) *Ring {
	// In reversed bit order, the top bit stands for x^0 = 1, and each shift to the right multiplies by x.
	topBit := uint64(1) << (8*size - 1)
	ring := &Ring{one: topBit, poly: poly}

	// Moving a CRC past n bytes means multiplying it by x^(8n). Precompute that factor for n = 1, 2, 4, … by squaring.
	factor := topBit >> 8 // x^8
	for i := range ring.shifts {
		ring.shifts[i] = factor
		factor = ring.Multiply(factor, factor)
	}
	return ring
}

// Multiply returns the product of two polynomials modulo that of the CRC, by long multiplication with XOR as addition.
// The bits are reversed: the top bit, r.one, stands for x^0, and each lower bit for the next power.
func (r *Ring) Multiply(a, b uint64) (product uint64) {
	for bit := r.one; bit != 0; bit >>= 1 {
		if a&bit != 0 {
			product ^= b
		}
		// Multiply b by x, which is a right shift. If a term falls out, reduce by the polynomial, without a branch.
		overflowMask := -(b & 1) // all ones, or zero
		b = (b >> 1) ^ (r.poly & overflowMask)
	}
	return product
}

// Shift returns the polynomial x^(8n). Multiplying a CRC by it has the effect of n further zero bytes. It is the
// product of precomputed shifts: for n = 5, of those by 1 and by 4 bytes.
func (r *Ring) Shift(n uint64) uint64 {
	shift := r.one
	for k := 0; n != 0; k++ { // bit k of n stands for a shift by 2^k bytes
		if n&1 != 0 {
			shift = r.Multiply(r.shifts[k], shift)
		}
		n >>= 1
	}
	return shift
}
