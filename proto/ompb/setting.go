package ompb

import (
	"encoding/binary"

	"google.golang.org/protobuf/proto"
)

// RulesSetting returns the rules of all targets without their progress.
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
