package ompb

import (
	"cmp"
	"encoding/binary"

	"google.golang.org/protobuf/proto"
)

// The names of those settings of a bucket that other packages treat specially. A document is named by its kind.
const (
	SettingVersioning = "versioning"
	SettingObjectLock = "object lock"
	SettingRules      = "replication rules"
	SettingTargets    = "replication targets"
	SettingQuota      = "quota"
)

// SettingNames returns the settings that have a history. Versioning comes before the settings that need it.
func SettingNames() []string {
	return []string{
		"policy", "ACL", "public access block", "object ownership", "lifecycle", SettingVersioning, SettingRules,
		SettingTargets, "encryption", "cors", "website", "notification", "logging", "tagging", SettingQuota,
		"redundancy", SettingObjectLock,
	}
}

// Property returns the request that gives a setting the value that it has in b. d is the document of that kind, or nil.
func (b *BucketInfo) Property(name string, d *BucketDocument) *SetBucket {
	var change isSetBucket_Change
	switch name {
	case SettingVersioning:
		change = &SetBucket_Versioning{b.Versioning} // om refuses "", because versioning cannot be turned off
	case SettingObjectLock:
		if change = (&SetBucket_ObjectLock{b.ObjectLock}); b.ObjectLock == nil {
			change = &SetBucket_NoObjectLock{true}
		}
	case "public access block":
		if change = (&SetBucket_PublicAccessBlock{b.PublicAccessBlock}); b.PublicAccessBlock == nil {
			change = &SetBucket_NoPublicAccessBlock{true}
		}
	case "ACL":
		if change = (&SetBucket_Acl{b.Acl}); b.Acl == nil {
			change = &SetBucket_NoAcl{true}
		}
	case "object ownership":
		change = &SetBucket_ObjectOwnership{b.ObjectOwnership}
	case "encryption":
		none := &DefaultEncryption{BlockCustomerKeys: b.BlocksCustomerKeys}
		change = &SetBucket_Encryption{cmp.Or(b.Encryption, none)}
	case "redundancy":
		change = &SetBucket_ReplicationConfig{&ReplicationConfig{Replication: b.Replication, Scheme: b.Scheme}}
	default:
		document := &BucketDocument{Kind: name, Content: d.GetContent(), Principals: d.GetPrincipals()}
		change = &SetBucket_Document{document}
	}
	return &SetBucket{Change: change}
}

// RulesSetting returns the rules of all targets without their progress.
func (all *ReplicationTargets) RulesSetting(document []byte) *Setting {
	set := &ChangeTargets_Rules{Document: document}
	for _, t := range proto.CloneOf(all).Targets {
		for _, r := range t.Rules {
			r.Since, r.Scanning = 0, false
		}
		set.Rules = append(set.Rules, t.Rules...)
	}
	return &Setting{Value: &Setting_Rules{set}}
}

// TargetsSetting returns where the targets are.
func (all *ReplicationTargets) TargetsSetting() *Setting {
	set := &ReplicationTargets{}
	for _, t := range all.Targets {
		if !t.Removed {
			address := &TargetAddress{Url: t.Address.Url, Bucket: t.Address.Bucket}
			set.Targets = append(set.Targets, &ReplicationTarget{Id: t.Id, Address: address})
		}
	}
	return &Setting{Value: &Setting_Targets{set}}
}

// QuotaSetting returns the limits of u.
func (u *Usage) QuotaSetting() *Setting {
	return &Setting{Value: &Setting_Quota{&SetQuota{Bytes: new(u.QuotaBytes), Objects: new(u.QuotaObjects)}}}
}

// Index returns the raft index of the change.
func (a *Author) Index() uint64 { return binary.BigEndian.Uint64(a.Position) }
