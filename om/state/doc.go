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
// # Blocks
//
// Every block of a committed key or part has a row with the number of its references, and one row
// per reference. Keys share blocks after CopyObject, and parts after UploadPartCopy. When the last
// reference is removed, the block gets a row in the table of deleted blocks. Its own row stays,
// without references, until the datanodes have confirmed the deletion (ForgetDeletedBlocks), so
// that no new key can use the block. The tests check this invariant: blocks with references and
// deleted blocks together are all blocks that were ever committed, except the forgotten ones.
package state
