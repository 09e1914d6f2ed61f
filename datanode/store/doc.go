// Package store stores blocks on disks. A Set manages all containers of a datanode. Each
// container is an append-only log (see package format) with an index, which stays on the disk once the
// container is closed. DESIGN.md has the promises, and the designs that were rejected.
//
// # Files
//
// Under each disk directory, with the container id as 16 hex digits:
//
//	containers/ID.log  the log
//	containers/ID.idx  checkpoint of the index; written at close, after many changes, and at a clean stop
//	containers/ID.bad  why the container is unhealthy, as text
//	containers/ID.gone empty: the container must not be created, because it was removed or closed
//	containers/ID.quar blocks in quarantine
//	containers/ID.new  an unfinished new log; removed at start
//	containers/ID.aside a spare: the unused log of a container that is on two disks
//	containers/ID-K-M-NUMBER.*     the same files for a shard of the scheme K+M
//
// Checkpoint, version 1, little-endian:
//
//	 0  magic      8  "mOzIndx\n"
//	 8  version    4  1
//	12  crc        4  CRC32C of bytes 16 to the end
//	16  container  8
//	24  salt       8  of the log it belongs to
//	32  covered    8  bytes of the log that it covers, all durable
//	40  state      4  1 open, 3 closed (dnpb.ContainerState)
//	44  zeros      4
//	48  rows      24  each: local 8, location 8, length 4, crc 4; in order of local
//
// Quarantine, version 1, little-endian:
//
//	 0  magic      8  "mOzQuar\n"
//	 8  version    4  1
//	12  crc        4  CRC32C of bytes 16 to the end
//	16  container  8
//	24  rows      16  each: local 8, since 8 (Unix seconds); in order of local
//
// In the checkpoint, location is the offset in the log of the Whole (with bit 0 set) or Commit
// record that completed the block. 0 means a deleted block, which is remembered so that a late
// write or a repair cannot create it again, until the container is fenced and compacted.
package store
