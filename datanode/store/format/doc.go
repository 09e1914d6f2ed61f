// Package format reads and writes the logs of containers, format version 1. It also finds the
// valid records in a log that a crash or a bad disk has damaged. All numbers are little-endian,
// and every checksum is a CRC32C.
//
// # File
//
// A log is a 4096 byte file header followed by records, each starting at a multiple
// of 8. The file header holds the same 64 bytes at offsets 0 and 2048; one good copy
// is enough. It is synced before the first record is written. If its whole sector is lost, the
// file's name has the container and the shard, and the next sector has a copy of the other fields:
// the first record is a mark with the salt as block offset, born as block length and the state as
// block crc. For older logs, which lack this mark, see RecoverSalt.
//
//	 0  magic      8  "mOzCont\n"
//	 8  version    4  1
//	12  crc        4  of bytes 16 to 64
//	16  container  8  id
//	24  salt       8  random, never shown to clients
//	32  unit       4  262144, bytes under one checksum
//	36  state      4  0, or 3: closed from the beginning (dnpb.ContainerState)
//	40  born       8  Unix ms at which a repair or a compaction created the log; else 0
//	48  shard      4  0: a replica; else see dnpb.Shard, and the blocks are pieces
//	52  zeros     12
//
// # Record
//
//	 0  magic         4  "mOzR"
//	 4  crc           4  of salt (8), file offset of the record (8), bytes 8 to 64
//	 8  type          1  see below
//	 9  zeros         3
//	12  table length  4  at most 1 MiB
//	16  local         8  block
//	24  block offset  8  where in the block the payload belongs
//	32  payload len   4  at most 4 MiB
//	36  payload crc   4
//	40  durable       8  bytes of the log that were synced when this was written
//	48  block length  8
//	56  block crc     4
//	60  table crc     4
//	64  table, payload, zeros up to a multiple of 8 (these may be missing at the end)
//
// Salt and offset are covered by the checksum, so stored user data, even a copy of a log, is never
// mistaken for a record.
//
// Types:
//
//	1 data    payload is a chunk of the block at block offset; the table holds the
//	          crc of each of its units. The block is not complete yet.
//	2 whole   payload is the whole block, committed; the table as in data.
//	3 commit  the block is complete: the table holds the crc of each of its units and
//	          then where its bytes are: (file offset 8, length 4) pieces in order.
//	4 delete  the table holds local ids (8 each) that are deleted permanently.
//	5 mark    only `durable`; written after a second without writes.
//
// The last of several whole or commit records for a block counts: a repair has replaced bad
// bytes. After a delete no other record of a block counts, wherever it is.
//
// A log with a time of birth was written under another name, and renamed when it was complete
// and durable. It contains a mark, and the log that it replaced is gone, or older on another disk.
//
// A unit is 256 KiB of a block, counted from the block's start. Only the last unit of a block is
// shorter, so every chunk but the last is a multiple of the unit.
//
// # Finding the end
//
// Records are written in order, and an acknowledgement follows a sync of everything before it.
// Let D be the largest `durable` of the surviving records. Every byte below D was on the disk, so
// damage there is corruption: the log is not changed, and the readable records are kept. Records
// from D on were acknowledged only if everything before them is intact. So their payloads are
// checked too, and the log is cut at the first incomplete one, which was being written when the
// power failed. Scan goes from record to record by their headers, and searches for the next
// valid header where one is damaged.
package format
