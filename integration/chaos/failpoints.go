package chaos

import "slices"

// failpoint is a point in the code at which a server can be made to die.
type failpoint struct {
	name string
	does string // what is left undone when the process dies there
	// upkeep means that datanodes reach the failpoint when they maintain closed containers. This
	// happens within a minute only with Config.Upkeep.
	upkeep bool
	// encoding means that it is reached only with Config.Scheme.
	encoding bool
}

// failpoints lists all failpoints of the source code.
var failpoints = []failpoint{
	{name: "client/after-alloc", does: "a block is leased, nothing is written"},
	{name: "client/mid-body", does: "some chunks of a body are written"},
	{name: "client/before-commit", does: "all bytes are durable, om does not know"},
	{name: "client/after-commit", does: "om has the key, the client of S3 does not know"},
	{name: "client/before-commit-part", does: "the bytes of a part are durable, om does not know"},
	{name: "client/before-complete", does: "all parts are there, Complete has come in"},
	{name: "client/after-complete", does: "om has the object, the client of S3 does not know"},
	{name: "client/after-delete", does: "the keys are gone, the client of S3 does not know"},
	{name: "om/before-apply", does: "an entry is made, not yet in the log"},
	{name: "om/after-logstore", does: "entries are durable in the log of one om"},
	{name: "om/before-answer", does: "an entry is committed and applied, but not answered"},
	{name: "om/fsm-before-txn", does: "an entry is committed, the table does not have it"},
	{name: "om/fsm-after-txn", does: "the table has it"},
	{name: "om/before-checkpoint", does: "the table is durable, the checkpoint old"},
	{name: "om/after-checkpoint", does: "the checkpoint is new, the log not yet cut"},
	{name: "om/before-compact", does: "the log is about to be cut"},
	{name: "om/after-compact", does: "the log was cut"},
	{name: "om/snapshot-mid-export", does: "a snapshot for another om is begun"},
	{name: "om/snapshot-before-send", does: "a snapshot is made, not yet sent"},
	{name: "om/snapshot-mid-receive", does: "part of a snapshot has come in"},
	{name: "om/restore-before-swap", does: "a table is built from a snapshot beside the old one"},
	{name: "om/restore-mid-swap", does: "the old table is closed, the new one not in its place"},
	{name: "om/restore-after-swap", does: "the new table is in its place, the checkpoint old"},
	{name: "om/restore-after-checkpoint", does: "a snapshot is installed, the log not yet cut"},
	{name: "om/gc-before-send", does: "freed blocks are about to be ordered deleted"},
	{name: "om/gc-after-ack", does: "datanodes have deleted blocks, the rows are still there"},
	{name: "om/new-leader", does: "a leader has just been elected"},
	{name: "om/container-created", does: "a container is in the log, no block of it leased"},
	{name: "om/before-closed", does: "all replicas have closed, the log does not say so"},
	{name: "datanode/before-ack", does: "a chunk is written, or a block durable, but not acknowledged"},
	{name: "dn/before-write", does: "a record is about to be appended to a container's log"},
	{name: "dn/after-write", does: "it is appended, not yet durable"},
	{name: "dn/after-sync", does: "it is durable, but not acknowledged"},
	{name: "dn/delete-before-punch", does: "blocks are deleted, their bytes still there"},
	{name: "dn/compact-mid", does: "a container is being written anew without what was deleted", upkeep: true},
	{name: "dn/before-swap", does: "the new log is whole, the old one in its place", upkeep: true},
	{name: "dn/after-swap", does: "the new log is in its place", upkeep: true},
	{name: "dn/scrub-mid", does: "part of a container is verified", upkeep: true},
	{name: "dn/reconcile-mid", does: "a replica is being made like the others", upkeep: true},
	{name: rebuildFailpoint, does: "some pieces of a shard are computed", encoding: true},
	{name: "om/before-switch", does: "all shards are there, the log does not say so", encoding: true},
	{name: "om/after-switch", does: "the log has the shards, the old replicas or shards are still there", encoding: true},
	{name: "om/before-delete-replica", does: "a replica or shard that is not needed is about to be deleted", encoding: true},
}

// rebuildFailpoint is reached only if a shard is lost, or a container converted.
const rebuildFailpoint = "dn/piece-mid"

// failpoints returns the names of the failpoints for a schedule. With erasure coding, its own ones are half of them.
func (c *Config) failpoints() (names []string) {
	var own []string
	for _, p := range failpoints {
		if p.encoding {
			own = append(own, p.name)
		} else {
			names = append(names, p.name)
		}
	}
	if c.Scheme == "" {
		return names
	}
	return append(names, slices.Repeat(own, len(names)/len(own))...)
}

// Failpoints returns the names of all failpoints.
func Failpoints() []string {
	names := make([]string, len(failpoints))
	for i, p := range failpoints {
		names[i] = p.name
	}
	return names
}
