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
	// All other settings are changed with SetBucket. Their value is represented by the request that would set it, so
	// that an undo can simply send a recorded value.
	document := table.Documents.Get(tx, table.DocumentKey(b.Id, name)) // nil unless the setting is kept as a document
	return &ompb.Setting{Value: &ompb.Setting_Property{Property: settingAsRequest(b, name, document)}}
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

				// The row key has the same form as for the versions of an object: bucket, name, and then the change's
				// position in the raft log. The changes of one setting are thus stored together, oldest first.
				table.SettingChanges.Put(c.tx, append(table.VersionsKey(b.Id, name), change.By.Position...), change)
			}
		}
	}
}

// newAuthor returns the record of who makes a change in this request, and when. Its Position is unique: the raft index,
// followed by a counter that advances with each call.
func (c *call) newAuthor() *ompb.Author {
	return &ompb.Author{
		User:      c.actor(),
		AccessKey: c.req.AccessKey,
		Position:  table.PositionKey(c.index, c.tx.Ordinal(c.index)),
		// The clock is uncertain. The true time is no earlier than TimeNs, and no later than DateNs.
		TimeNs: c.earliestNow(),
		DateNs: c.latestNow(),
	}
}

// defaultRetentionIfUnchanged returns the bucket's default retention if it is the same now as at the given raft index.
// Otherwise it returns nil.
func (c *call) defaultRetentionIfUnchanged(bucket *ompb.BucketInfo, index uint64) *ompb.ObjectLock {
	if hasDefault := bucket.ObjectLock.GetMode() != ""; !hasDefault {
		return nil
	}

	// The changes of a setting are keyed like the past versions of an object, with the setting's name as object key.
	it := table.SettingChanges.Iter(c.tx, table.VersionsKey(bucket.Id, bucketsetting.ObjectLock))
	defer it.Close()
	// Each change stores the value that it replaced, so the first change after index has the value at index. If there
	// is no such change, the setting is still the same.
	if it.Seek(table.PastKey(bucket.Id, bucketsetting.ObjectLock, index+1, 0 /* ordinal */)) {
		revertRequest := table.SettingChanges.Decode(it).Before.GetProperty() // would set the old value again
		earlier := revertRequest.GetObjectLock()
		if !proto.Equal(earlier, bucket.ObjectLock) {
			return nil
		}
	}
	return bucket.ObjectLock
}

// settingAsRequest captures the present value of a bucket's setting, in the form of the request that would set it back
// to that value. If the setting is kept as a document, such as a policy, stored is that document, or nil if there is
// none.
func settingAsRequest(bucket *ompb.BucketInfo, setting string, stored *ompb.BucketDocument) *ompb.SetBucket {
	request := &ompb.SetBucket{}
	switch setting {
	case bucketsetting.Versioning:
		// The value may be "" (never enabled), to which no bucket can return. It is captured all the same: package
		// revert substitutes "Suspended" before it sends the request.
		request.Change = &ompb.SetBucket_Versioning{Versioning: bucket.Versioning}
	case bucketsetting.ObjectLock:
		request.Change = &ompb.SetBucket_ObjectLock{ObjectLock: bucket.ObjectLock}
		if bucket.ObjectLock == nil {
			request.Change = &ompb.SetBucket_NoObjectLock{NoObjectLock: true}
		}
	case bucketsetting.PublicAccessBlock:
		request.Change = &ompb.SetBucket_PublicAccessBlock{PublicAccessBlock: bucket.PublicAccessBlock}
		if bucket.PublicAccessBlock == nil {
			request.Change = &ompb.SetBucket_NoPublicAccessBlock{NoPublicAccessBlock: true}
		}
	case bucketsetting.ACL:
		request.Change = &ompb.SetBucket_Acl{Acl: bucket.Acl}
		if bucket.Acl == nil {
			request.Change = &ompb.SetBucket_NoAcl{NoAcl: true}
		}
	case bucketsetting.Ownership:
		request.Change = &ompb.SetBucket_ObjectOwnership{ObjectOwnership: bucket.ObjectOwnership}
	case bucketsetting.Encryption:
		// The same request also sets whether customer-provided keys (SSE-C) are blocked. A bucket can block them
		// without having a default encryption, so the flag must be captured in that case too.
		noEncryption := &ompb.DefaultEncryption{BlockCustomerKeys: bucket.BlocksCustomerKeys}
		request.Change = &ompb.SetBucket_Encryption{Encryption: cmp.Or(bucket.Encryption, noEncryption)}
	case bucketsetting.Redundancy:
		config := &ompb.ReplicationConfig{Replication: bucket.Replication, Scheme: bucket.Scheme}
		request.Change = &ompb.SetBucket_ReplicationConfig{ReplicationConfig: config}
	default:
		document := &ompb.BucketDocument{
			Kind: setting, Content: stored.GetContent(), Principals: stored.GetPrincipals(),
		}
		request.Change = &ompb.SetBucket_Document{Document: document}
	}
	return request
}
