package ompb

import (
	"fmt"
	"slices"
)

// Enabled reports whether the target has a rule that is enabled.
func (x *ReplicationTarget) Enabled() bool {
	return slices.ContainsFunc(x.GetRules(), func(r *ReplicationRule) bool { return !r.Disabled })
}

// ReplicationJobs is the prefix of the names of the jobs that replicate.
const ReplicationJobs = "replication "

// Job returns the name of the job that sends to the target.
func (x *ReplicationTarget) Job() string {
	return fmt.Sprintf("%s%d of %s/%s", ReplicationJobs, x.GetId(), x.GetSourceVolume(), x.GetSourceBucket())
}

// MarkUnchecked notes that the enabled targets may lack what is older than a raft index.
func (x *ReplicationTargets) MarkUnchecked(index uint64) {
	for _, t := range x.Targets {
		if t.Enabled() {
			t.Unchecked = index
		}
	}
}

// UncheckedWarning says why the target may lack objects although nothing waits, and what to do. It returns "" if there
// is no such reason.
func (x *ReplicationTarget) UncheckedWarning() string {
	if x.GetUnchecked() == 0 {
		return ""
	}
	return `the replica is not checked since a restore or an undo, and may lack objects: "ozone replicate resync ` +
		x.SourceBucket + `" sends them, also those that were deleted there on purpose`
}

// LeftOutWarning is like UncheckedWarning, for the versions that om has only counted.
func (x *ReplicationTarget) LeftOutWarning() string {
	if x.GetLeftOut() == 0 {
		return ""
	}
	return `the replica may lack objects that were imported or replicated to this store before an upgrade was ` +
		`finalized: "ozone replicate resync ` + x.SourceBucket + `" sends them`
}
