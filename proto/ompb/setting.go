package ompb

import (
	"encoding/binary"

	"google.golang.org/protobuf/proto"
)

// RulesSetting returns a bucket's replication configuration as a Setting: the stored document, and a copy of the rules
// of all targets. Since and Scanning are cleared, because they track om's progress and are not set by the user.
func (all *ReplicationTargets) RulesSetting(document []byte) *Setting {
	set := &ChangeTargets_Rules{Document: document}
	for _, t := range proto.CloneOf(all).Targets {
		for _, r := range t.Rules {
			r.Since = 0
			r.Scanning = false
		}
		set.Rules = append(set.Rules, t.Rules...)
	}
	return &Setting{Value: &Setting_Rules{set}}
}

// TargetsSetting returns a bucket's replication targets as a Setting, the form in which the history of settings records
// them. The Setting only says where the data goes: it has the id, URL and bucket of each target that has not been
// removed. Everything else, including the credentials, stays out of the history.
func (all *ReplicationTargets) TargetsSetting() *Setting {
	stripped := &ReplicationTargets{}
	for _, target := range all.Targets {
		if !target.Removed {
			address := &TargetAddress{Url: target.Address.Url, Bucket: target.Address.Bucket}
			stripped.Targets = append(stripped.Targets, &ReplicationTarget{Id: target.Id, Address: address})
		}
	}
	return &Setting{Value: &Setting_Targets{stripped}}
}

// QuotaSetting returns the limits of u.
func (u *Usage) QuotaSetting() *Setting {
	return &Setting{Value: &Setting_Quota{&SetQuota{Bytes: new(u.QuotaBytes), Objects: new(u.QuotaObjects)}}}
}

// Index returns the raft index of the change.
func (a *Author) Index() uint64 { return binary.BigEndian.Uint64(a.Position) }
