package state

import (
	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Setting returns the present value of one of ompb.SettingNames.
func Setting(tx *table.Txn, b *ompb.BucketInfo, name string) *ompb.Setting {
	switch c := (&call{tx: tx}); name {
	case ompb.SettingQuota:
		return c.usage(bucketUsage(b)).QuotaSetting()
	case ompb.SettingTargets:
		return c.targets(b.Id).TargetsSetting()
	case ompb.SettingRules:
		document := table.Documents.Get(tx, table.DocumentKey(b.Id, replicationDocument))
		return c.targets(b.Id).RulesSetting(document.GetContent())
	}
	property := b.Property(name, table.Documents.Get(tx, table.DocumentKey(b.Id, name)))
	return &ompb.Setting{Value: &ompb.Setting_Property{Property: property}}
}

// watchSettings reads the named settings, and returns a function that records any changes to them in the history.
func (c *call) watchSettings(b *ompb.BucketInfo, names ...string) (record func()) {
	var before []*ompb.Setting
	for _, name := range names {
		before = append(before, Setting(c.tx, b, name))
	}
	return func() {
		for i, name := range names {
			if !proto.Equal(before[i], Setting(c.tx, b, name)) {
				change := &ompb.SettingChange{By: c.newAuthor(), Before: before[i], ByUndo: c.req.UndoesSetting}
				table.SettingChanges.Put(c.tx, append(table.VersionsKey(b.Id, name), change.By.Position...), change)
			}
		}
	}
}

func (c *call) newAuthor() *ompb.Author {
	at := table.PositionKey(c.index, c.tx.Ordinal(c.index))
	return &ompb.Author{User: c.actor(), AccessKey: c.req.AccessKey, Position: at,
		TimeNs: c.earliest(), DateNs: c.latest()}
}

// defaultSince returns the default retention of b, or nil if the default was different at the given raft index.
func (c *call) defaultSince(b *ompb.BucketInfo, index uint64) *ompb.ObjectLock {
	if b.ObjectLock.GetMode() == "" {
		return nil
	}
	it := table.SettingChanges.Iter(c.tx, table.VersionsKey(b.Id, ompb.SettingObjectLock))
	defer it.Close()
	if it.Seek(table.PastKey(b.Id, ompb.SettingObjectLock, index+1, 0)) &&
		!proto.Equal(table.SettingChanges.Decode(it).Before.GetProperty().GetObjectLock(), b.ObjectLock) {
		return nil
	}
	return b.ObjectLock
}
