// Package state is om's state machine. It manages volumes, buckets, keys and uploads, and the
// blocks, containers and nodes that hold their data.
//
// Apply executes a request from the raft log on the tables, and Read answers a request that
// changes nothing. Both depend only on the tables and the request, to which the leader has
// added time and entropy. So every om and every replay of the log computes the same rows
// and responses. This package must not use clocks, random numbers or the order of a map.
//
// handlers.go lists the handler of each request. Handlers check everything before they write, so an error
// response means that nothing has changed.
//
// # Files
//
// Begin with apply.go and handlers.go. Then read commit_key.go, and change.go, through which every change of a version
// passes. The other files fall into these groups:
//
//   - Objects: *_key.go, delete_keys.go, append.go, *upload.go, list_*.go, *version*.go, tags.go, acl.go,
//     hand_over.go.
//   - What can refuse a write: premises.go, seeded.go, object_lock.go, quota.go, limits.go.
//   - Buckets and volumes: bucket*.go, volume.go, *usage.go.
//   - Blocks and where they are: *block*.go, layout.go, *containers.go, datanodes.go.
//   - Soft delete, snapshots, forks and undo: history_*.go, beginning with history_keep.go and history_read.go.
//   - Users and secrets: user.go, access_keys.go, iam_*.go, sealed_secrets.go, token_keys.go.
//   - What a stolen key has changed: open*.go, label_changes.go, lock_extensions.go.
//   - Work for background tasks: replication_*.go, store_events.go, backup_*.go, mend.go.
//   - The log itself: repeated_requests.go, cluster_id_and_level.go, after_recovery.go.
//
// # Blocks
//
// Every block of a committed key or part has a row with the number of its references, and one row
// per reference. Keys share blocks after CopyObject, and parts after UploadPartCopy. When the last
// reference is removed, the block gets a row in the table of deleted blocks. Its own row stays,
// without references, until the datanodes have confirmed the deletion (ForgetDeletedBlocks), so
// that no new key can use the block. The tests check this invariant: blocks with references and
// deleted blocks together are all blocks that were ever committed, except the forgotten ones.
package state
