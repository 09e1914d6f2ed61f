// The levels of a whole store.

package diskspace

// Usable is the space that placement can use for large objects, in bytes without their copies and parity. It is less
// than the sum of the disks, also because the largest of unequal disks or machines cannot be filled.
type Usable struct {
	Capacity uint64 // if the disks were empty; 0: unknown
	Free     uint64
}

// NearFull reports whether the operator must be warned. The warning is promised while a tenth is left, and comes a
// little earlier, because Free is an estimate.
func (u Usable) NearFull() bool { return u.Capacity > 0 && u.Free <= u.Capacity/8 }
