package state

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketsetting"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Setting returns the present value of one of bucketsetting.Names.
func Setting(tx *table.Txn, b *ompb.BucketInfo, name string) *ompb.Setting {
	c := &call{tx: tx}
	switch name {
	case bucketsetting.Quota:
		return c.usage(bucketUsageRow(b)).QuotaSetting()
	case bucketsetting.Targets:
		return c.targets(b.Id).TargetsSetting()
	case bucketsetting.Rules:
		document := table.Documents.Get(tx, table.DocumentKey(b.Id, replicationDocument))
		return c.targets(b.Id).RulesSetting(document.GetContent())
	}
	document := table.Documents.Get(tx, table.DocumentKey(b.Id, name))
	return &ompb.Setting{Value: &ompb.Setting_Property{Property: property(b, name, document)}}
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
		TimeNs: c.earliestNow(), DateNs: c.latestNow()}
}

// unchangedDefault returns the default retention of b, provided that b had the same default at a raft index. Otherwise
// it returns nil.
func (c *call) unchangedDefault(b *ompb.BucketInfo, index uint64) *ompb.ObjectLock {
	if b.ObjectLock.GetMode() == "" {
		return nil
	}
	it := table.SettingChanges.Iter(c.tx, table.VersionsKey(b.Id, bucketsetting.ObjectLock))
	defer it.Close()
	// The first change after the index has recorded the value at the index.
	if it.Seek(table.PastKey(b.Id, bucketsetting.ObjectLock, index+1, 0)) {
		earlier := table.SettingChanges.Decode(it).Before.GetProperty().GetObjectLock()
		if !proto.Equal(earlier, b.ObjectLock) {
			return nil
		}
	}
	return b.ObjectLock
}

// property returns the request that gives a setting the value that it has in b. d is the document of that kind, or nil.
func property(b *ompb.BucketInfo, name string, d *ompb.BucketDocument) *ompb.SetBucket {
	set := &ompb.SetBucket{}
	switch name {
	case bucketsetting.Versioning:
		// If versioning was never enabled, the value is "". om refuses that request, so an undo suspends versioning.
		set.Change = &ompb.SetBucket_Versioning{Versioning: b.Versioning}
	case bucketsetting.ObjectLock:
		set.Change = &ompb.SetBucket_ObjectLock{ObjectLock: b.ObjectLock}
		if b.ObjectLock == nil {
			set.Change = &ompb.SetBucket_NoObjectLock{NoObjectLock: true}
		}
	case bucketsetting.PublicAccessBlock:
		set.Change = &ompb.SetBucket_PublicAccessBlock{PublicAccessBlock: b.PublicAccessBlock}
		if b.PublicAccessBlock == nil {
			set.Change = &ompb.SetBucket_NoPublicAccessBlock{NoPublicAccessBlock: true}
		}
	case bucketsetting.ACL:
		set.Change = &ompb.SetBucket_Acl{Acl: b.Acl}
		if b.Acl == nil {
			set.Change = &ompb.SetBucket_NoAcl{NoAcl: true}
		}
	case bucketsetting.Ownership:
		set.Change = &ompb.SetBucket_ObjectOwnership{ObjectOwnership: b.ObjectOwnership}
	case bucketsetting.Encryption:
		none := &ompb.DefaultEncryption{BlockCustomerKeys: b.BlocksCustomerKeys}
		set.Change = &ompb.SetBucket_Encryption{Encryption: cmp.Or(b.Encryption, none)}
	case bucketsetting.Redundancy:
		config := &ompb.ReplicationConfig{Replication: b.Replication, Scheme: b.Scheme}
		set.Change = &ompb.SetBucket_ReplicationConfig{ReplicationConfig: config}
	default:
		document := &ompb.BucketDocument{Kind: name, Content: d.GetContent(), Principals: d.GetPrincipals()}
		set.Change = &ompb.SetBucket_Document{Document: document}
	}
	return set
}
