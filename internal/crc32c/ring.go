package crc32c

// Ring computes with polynomials over GF(2) modulo the polynomial of a CRC. CRCs keep the
// bits of polynomials reversed: the top bit is x^0. The CRC of A followed by B is
// Multiply(Shift(length of B), CRC of A) ^ CRC of B.
type Ring struct {
	one, poly uint64
	shifts    [64]uint64 // by 1, 2, 4, … bytes
}

// NewRing returns the ring of a CRC of size bytes with the reversed polynomial poly.
func NewRing(size int, poly uint64) *Ring {
	r := &Ring{one: 1 << (8*size - 1), poly: poly}
	shift := r.one >> 8 // x^8
	for k := range r.shifts {
		r.shifts[k] = shift
		shift = r.Multiply(shift, shift) // by twice as many bytes
	}
	return r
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
