package state

import (
	"cmp"
	"encoding/binary"
	"encoding/hex"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	enabled     = "Enabled" // versioning of a bucket; "" if it was never enabled
	suspended   = "Suspended"
	nullVersion = "null" // version id of the null version in requests and responses; rows use ""
)

// A version id is the hex form of the position and four bytes of entropy. So the ids of a key
// sort by time, and an id from another cluster, or from before a restore, matches no version.
const (
	versionIDSize = positionSize + 4
	positionSize  = 8 + 4
)

// position orders the versions of a key.
type position struct {
	generation uint64
	ordinal    uint32
}

func positionOf(v *ompb.KeyInfo) position { return position{v.GetGeneration(), v.GetOrdinal()} }

// older reports whether p was written before q.
func (p position) older(q position) bool {
	return p.generation < q.generation || (p.generation == q.generation && p.ordinal < q.ordinal)
}

func (p position) bytes() []byte { return table.PositionKey(p.generation, p.ordinal) }

func decodePosition(b []byte) position {
	return position{binary.BigEndian.Uint64(b), binary.BigEndian.Uint32(b[8:])}
}

// newVersionID returns the id of a version that this request writes at that position.
func (c *call) newVersionID(p position) string {
	var raw [versionIDSize]byte
	n := copy(raw[:], p.bytes())
	copy(raw[n:], c.req.Entropy)
	return hex.EncodeToString(raw[:])
}

func parseVersionID(id string) (position, bool) {
	raw, err := hex.DecodeString(id)
	if err != nil || len(raw) != versionIDSize || hex.EncodeToString(raw) != id {
		return position{}, false
	}
	return decodePosition(raw), true
}

// versionName returns the id of a version for responses.
func versionName(v *ompb.KeyInfo) string { return cmp.Or(v.VersionId, nullVersion) }
