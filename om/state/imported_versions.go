package state

import (
	"cmp"
	"math"
	"math/big"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Versions that are copied from another store are ordered by their dates among the others of their
// key. They may arrive in any order, because a failed copy is retried after later ones have
// succeeded. They may keep their ids.

// isVersionID reports whether id has the length of a version id: 32 characters here and on AWS, 36
// on MinIO.
func isVersionID(id string) bool { return len(id) == 2*versionIDSize || len(id) == 36 }

// imported is the id and the place of a version that is copied from another store.
type imported struct {
	id  string        // of another store, or nullVersion; "": it gets a new one
	old *ompb.KeyInfo // the existing version with this id, which the copy replaces; nil: none
	at  *position     // after newer versions; nil: the copy becomes the newest
}

// checkForeignID returns an error if a version of b cannot have this id of another store.
func checkForeignID(b *ompb.BucketInfo, id string) error {
	if id == "" || id == nullVersion {
		return nil
	}
	if _, own := parseVersionID(id); own || !isVersionID(id) {
		return ozerr.New(ozerr.InvalidArgument, "%.80q is not a version id of another store", id)
	}
	if b.Versioning != enabled {
		return ozerr.New(ozerr.InvalidRequest,
			"bucket %s does not keep versions, so they cannot have ids of another store", b.Name)
	}
	return nil
}

// placeImported finds the place for a version of another store with this date. It returns nil if the
// version is not a copy (modified is 0 and there is no id), or if the bucket does not keep
// versions.
func (c *call) placeImported(b *ompb.BucketInfo, key, id string, modified int64,
	cond *ompb.Condition) (*imported, error) {
	if err := checkForeignID(b, id); err != nil {
		return nil, err
	}
	if b.Versioning != enabled || (modified == 0 && id == "") {
		return nil, nil
	}
	if modified == 0 && id != nullVersion && c.replicatesVersions(b) { // it would replace that version at the targets
		return nil, ozerr.New(ozerr.InvalidRequest, "in a replicated bucket, a copy with an id needs a date too")
	}
	r := &imported{id: id}
	if id != "" {
		r.old = c.find(b, key, id)
		if r.old != nil && cond.GetKeepVersions() {
			return nil, ozerr.New(ozerr.PermissionDenied, "the version %s exists, and the caller may not delete it", id)
		}
		if r.old == nil && c.req.Replicated && c.deletionIsUnsent(b, key, id) {
			return nil, ozerr.New(ozerr.PreconditionFailed, "the version %s has just been deleted here", id)
		}
		if err := c.removable(r.old, false); err != nil {
			return nil, err
		}
	}
	r.at = c.placeFor(b, key, cmp.Or(modified, c.now()), r.old)
	return r, nil
}

// placeFor returns a free position after the versions that are newer than modified, nil if there are
// none. It ignores old.
func (c *call) placeFor(b *ompb.BucketInfo, key string, modified int64, old *ompb.KeyInfo) *position {
	w := c.walkVersions(b, key)
	defer w.close()
	w.seekKey(key)
	var newer *ompb.KeyInfo
	for w.key() == key {
		v := w.take()
		switch {
		case old != nil && positionOf(v) == positionOf(old):
			continue
		case v.ModifiedNs <= modified && newer == nil:
			return nil
		case v.ModifiedNs <= modified:
			if p, ok := between(v, newer, modified); ok {
				return &p
			}
			// One entry wrote both versions, so there is no position between them. Try the next
			// older one.
		}
		newer = v
	}
	if newer == nil {
		return nil
	}
	p, _ := between(&ompb.KeyInfo{}, newer, modified)
	return &p
}

// between returns a position between those of two versions, in proportion to the dates. It leaves
// at least a sixteenth of the positions on either side for versions that arrive later.
func between(older, newer *ompb.KeyInfo, modified int64) (position, bool) {
	from, to := positionOf(older).number(), positionOf(newer).number()
	room := new(big.Int).Sub(to, from)
	if room.Cmp(big.NewInt(2)) < 0 {
		return position{}, false
	}
	share := big.NewInt(min(max(modified-older.ModifiedNs, 0), newer.ModifiedNs-older.ModifiedNs))
	share.Mul(share, room)
	share.Div(share, big.NewInt(max(newer.ModifiedNs-older.ModifiedNs, 1)))
	least := new(big.Int).Rsh(room, 4)
	if least.Sign() == 0 {
		least.SetInt64(1)
	}
	if most := new(big.Int).Sub(room, least); share.Cmp(most) > 0 {
		share = most
	}
	if share.Cmp(least) < 0 {
		share = least
	}
	return positionAt(share.Add(share, from)), true
}

// number returns the position as a 96-bit number, which sorts in the same order.
func (p position) number() *big.Int { return new(big.Int).SetBytes(p.bytes()) }

func positionAt(n *big.Int) position {
	ordinal := new(big.Int).And(n, big.NewInt(math.MaxUint32))
	return position{new(big.Int).Rsh(n, 32).Uint64(), uint32(ordinal.Uint64())}
}

// putImported stores a copied version in its place.
func (c *call) putImported(b *ompb.BucketInfo, v *ompb.KeyInfo, old previous) {
	r, cur := old.imported, old.cur
	p := position{c.index, c.tx.Ordinal(c.index)}
	if r.at != nil {
		if p = *r.at; FeatureLevel(c.tx) >= AgeLevel {
			v.WrittenIndex = c.index // it is younger than its position
		}
	}
	v.Generation, v.Ordinal = p.generation, p.ordinal
	if v.VersionId = cmp.Or(r.id, c.newVersionID(p)); r.id == nullVersion {
		v.VersionId = ""
	}
	c.addReference(referenceOf(b, v), v.Blocks)
	if r.old != nil {
		c.removeVersion(b, r.old, v)
		cur = table.Keys.Head(c.tx, table.ObjectKey(b.Id, v.Key))
	}
	c.rememberForeignID(b, v)
	if r.at == nil {
		c.storeNewest(b, v, previous{cur: cur})
		return
	}
	c.storeOlder(b, v)
}

// foreignPosition returns the position of the version with an id of another store. If there is none, it
// returns the zero position, which no version has.
func (c *call) foreignPosition(b *ompb.BucketInfo, key, id string) (p position) {
	if raw, ok := table.VersionIDs.Get(c.tx, table.VersionIDKey(b.Id, key, id)); ok && len(raw) == positionSize {
		p = decodePosition(raw)
	}
	return p
}

// rememberForeignID stores the position of a version that has an id of another store.
func (c *call) rememberForeignID(b *ompb.BucketInfo, v *ompb.KeyInfo) {
	if isForeign(v) {
		table.VersionIDs.Put(c.tx, table.VersionIDKey(b.Id, v.Key, v.VersionId), positionOf(v).bytes())
	}
}

// forgetForeignID removes the row of rememberForeignID.
func (c *call) forgetForeignID(b *ompb.BucketInfo, v *ompb.KeyInfo) {
	if isForeign(v) {
		table.VersionIDs.Delete(c.tx, table.VersionIDKey(b.Id, v.Key, v.VersionId))
	}
}

// isForeign reports whether a version has an id of another store.
func isForeign(v *ompb.KeyInfo) bool {
	_, own := parseVersionID(v.VersionId)
	return v.VersionId != "" && !own
}
