// An expiry that a suspect has set deletes data long after the suspect is locked out, so a revocation cancels it.

package state

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// snapshotsDeletedBy returns the snapshots that expire because of the suspects. An unknown author counts as a suspect.
func (c *call) snapshotsDeletedBy(b *ompb.BucketInfo, suspects ompb.Suspects) []*ompb.SnapshotInfo {
	return slices.DeleteFunc(Snapshots(c.tx, b.Id), func(s *ompb.SnapshotInfo) bool {
		return s.ExpiresNs == 0 || (s.DeletedBy != nil && !suspects.Include(s.DeletedBy))
	})
}

// isExpiringForkOf reports whether a suspect has created b with a lifetime. Others may have written to it since.
func (c *call) isExpiringForkOf(b *ompb.BucketInfo, suspects ompb.Suspects) bool {
	h := c.history(b)
	return h.ExpiresNs != 0 && h.Deleted == nil && c.isCreatedBy(b, suspects)
}

// openExpiries describes what cancelExpiries would change.
func (c *call) openExpiries(b *ompb.BucketInfo, suspects ompb.Suspects) (names []string) {
	for _, s := range c.snapshotsDeletedBy(b, suspects) {
		names = append(names, "deletion of the snapshot "+s.Name)
	}
	if c.isExpiringForkOf(b, suspects) {
		names = append(names, "expiry of the fork")
	}
	return names
}

func (c *call) cancelExpiries(b *ompb.BucketInfo, suspects ompb.Suspects) {
	for _, s := range c.snapshotsDeletedBy(b, suspects) {
		c.setExpiry(b, s, 0)
		table.Snapshots.Put(c.tx, table.ObjectKey(b.Id, s.Name), s)
	}
	if c.isExpiringForkOf(b, suspects) {
		h := c.history(b)
		h.ExpiresNs = 0
		c.putHistory(b.Id, h)
	}
}
