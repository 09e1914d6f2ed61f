// A revocation records for each setting the period in which it has had a suspect's values, so that no undo restores
// one of them. The record is newer than all changes of that period, so the history does not forget it before them.

package state

import (
	"bytes"
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketsetting"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// revocationRows returns the prefix of the rows in table.SettingChanges that have the revoked periods of a setting.
func revocationRows(bucket uint64, name string) []byte {
	return table.VersionsKey(bucket, "revoked "+name)
}

// WasRevoked reports whether the value that a setting has had just before a position in the log is a revoked one.
func WasRevoked(tx *table.Txn, bucket uint64, name string, position []byte) bool {
	for _, period := range table.SettingChanges.Scan(tx, revocationRows(bucket, name), nil) {
		if bytes.Compare(period.RevokedFrom, position) < 0 && bytes.Compare(position, period.By.Position) < 0 {
			return true
		}
	}
	return false
}

// suspectPositions returns the positions in the log at which the suspects have chosen a value of a setting, in order.
func (c *call) suspectPositions(b *ompb.BucketInfo, name string, suspects ompb.Suspects) (positions [][]byte) {
	var first *ompb.Setting // the value with which the bucket was created, if it has changed since
	for _, change := range table.SettingChanges.Scan(c.tx, table.VersionsKey(b.Id, name), nil) {
		first = cmp.Or(first, change.Before)
		if !change.ByUndo && suspects.Include(change.By) {
			positions = append(positions, change.By.Position)
		}
	}
	by := c.creator(b)
	if first == nil || by == nil || !suspects.Include(by) || keepsFirstValue(name) ||
		proto.Equal(first, Setting(c.tx, &ompb.BucketInfo{}, name)) {
		return positions
	}
	return slices.Insert(positions, 0, by.Position)
}

// firstUnrevoked returns the first of the suspectPositions that is in no revoked period, or nil.
func (c *call) firstUnrevoked(b *ompb.BucketInfo, name string, suspects ompb.Suspects) []byte {
	for _, position := range c.suspectPositions(b, name, suspects) {
		if justAfter := slices.Concat(position, []byte{0}); !WasRevoked(c.tx, b.Id, name, justAfter) {
			return position
		}
	}
	return nil
}

// unrevokedValues returns the settings for which revokeValues would record a period. Their present values may be
// harmless, because a thief can remove a value that an undo would bring back.
func (c *call) unrevokedValues(b *ompb.BucketInfo, suspects ompb.Suspects) (names []string) {
	for _, name := range bucketsetting.Names() {
		if c.firstUnrevoked(b, name, suspects) != nil {
			names = append(names, name)
		}
	}
	return names
}

// revokeValues records the periods from the suspects' first changes until now. It must follow closeSettings.
func (c *call) revokeValues(b *ompb.BucketInfo, suspects ompb.Suspects) {
	for _, name := range bucketsetting.Names() {
		if from := c.firstUnrevoked(b, name, suspects); from != nil {
			period := &ompb.SettingChange{By: c.newAuthor(), RevokedFrom: from}
			table.SettingChanges.Put(c.tx, append(revocationRows(b.Id, name), period.By.Position...), period)
		}
	}
}
