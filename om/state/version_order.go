package state

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/versionid"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	enabled     = "Enabled" // versioning of a bucket; "" if it was never enabled
	suspended   = "Suspended"
	nullVersion = "null" // version id of the null version in requests and responses; rows use ""
)

// order is the position of a version among those of its key. No two versions have the same serial, so there is a free
// position for any date. The zero order is before all versions.
type order struct {
	ns     int64
	serial uint64
}

const orderSize = 16

// orderOf returns the order of a version, or the zero order for nil.
func orderOf(v *ompb.KeyInfo) order { return order{v.GetOrderNs(), v.GetSerial()} }

func (o order) older(p order) bool {
	if o.ns != p.ns {
		return o.ns < p.ns
	}
	return o.serial < p.serial
}

func (o order) bytes() []byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, orderSize), uint64(o.ns))
	return binary.BigEndian.AppendUint64(b, o.serial)
}

func decodeOrder(b []byte) order {
	return order{int64(binary.BigEndian.Uint64(b)), binary.BigEndian.Uint64(b[8:])}
}

// versionID returns the id that om gives a version with this order. It contains a time in nanoseconds, so an id from
// another cluster, or from before a restore, matches no version.
func (o order) versionID() string { return hex.EncodeToString(o.bytes()) }

// unusedVersionID returns an id for a version that no other version of its key has.
func (c *call) unusedVersionID(bucket *ompb.BucketInfo, version *ompb.KeyInfo) string {
	// The usual id contains the version's unique serial number, so om never generates it twice. But a version that was
	// copied from another store brings its own id, which could be the same.
	id := orderOf(version).versionID()
	if !c.isIDTakenByCopy(bucket, version.Key, id) {
		return id
	}

	// Fall back on a random UUID. All oms must compute the same one, so the randomness comes from the request.
	const uuidBytes = 16
	random := sha256.Sum256(append(orderOf(version).bytes(), c.req.Entropy...))
	return versionid.Dashed(hex.EncodeToString(random[:uuidBytes]))
}

// isIDTakenByCopy reports whether a version that was copied from another store already has an id that om has generated.
//
// An id has two equivalent spellings: "0123456789ab..." and, like a UUID, "01234567-89ab-...". Copies may use only the
// second one.
func (c *call) isIDTakenByCopy(bucket *ompb.BucketInfo, key, id string) bool {
	return c.findExactly(withMetadata, bucket, key, versionid.Dashed(id)) != nil
}

// parseVersionID returns the order in an id, and false if the id does not have the form of versionID.
func parseVersionID(id string) (order, bool) {
	raw, err := hex.DecodeString(id)
	isLowerHex := err == nil && hex.EncodeToString(raw) == id
	if !isLowerHex || len(raw) != orderSize {
		return order{}, false
	}
	return decodeOrder(raw), true
}

// isVersionID reports whether id has the length of a version id: 32 characters here and on AWS, 36 on MinIO.
func isVersionID(id string) bool { return len(id) == 2*orderSize || len(id) == 36 }

// versionName returns the id of a version for responses.
func versionName(v *ompb.KeyInfo) string { return cmp.Or(v.VersionId, nullVersion) }
