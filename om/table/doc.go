// Package table stores om's metadata on disk, as typed rows in badger. It defines the row keys,
// and makes the rows durable. Package state defines what they mean.
//
// Unlike in the rest of om, a key is a row key here, as in badger: parameters named key, Iter.Key, and what the
// functions BucketKey, ObjectKey and so on return. Only Keys, KeyTable and "key row" refer to objects, like KeyInfo.
//
// # Rows
//
// The first byte of a row's key identifies the table. Integers in keys are big-endian, so byte
// order is numeric order. `esc(s)` is s with every 0x00 replaced by 0x00 0xFF, followed by 0x00
// 0x01. This keeps the byte order if more follows.
//
//	table       row key                                    value
//	'v' volume  volume                                     VolumeInfo
//	'b' bucket  volume 0x00 bucket                         BucketInfo
//	's' s3name  name in S3                                 volume, or volume/bucket if the names differ
//	'k' key     bucket u64, raw key bytes                  key row (below) of the current version
//	'w' versn   bucket u64, esc(key), ^order 16 B          key row of a noncurrent version or a delete marker
//	'z' marker  bucket u64, raw key bytes                  order 16 B of the newest version, if it is a delete marker
//	'n' version bucket u64, esc(key), id                   order 16 B of a version in 'w' whose id does not contain it
//	'y' body    index u64, ordinal u32, chunk u32          KeyInfo with some blocks and parts
//	'F' freed   index u64, ordinal u32                     FreedLayout: body rows that only readers still need
//	'u' upload  bucket u64, esc(key), upload 24 B          UploadInfo, still open
//	'U' done    bucket u64, esc(key), upload 24 B          UploadInfo, completed
//	'T' doneAt  completed_ns u64, then the key of 'U'      empty
//	'p' part    upload 24 B, number u32                    PartInfo
//	'B' block   container u64, local u64                   refs u32, stored length u64, crc32c u32
//	'O' refrnce container u64, local u64, reference        empty
//	'D' deleted index u64, ordinal u32                     DeletedBlock
//	'C' contnr  container u64                              ContainerInfo
//	'd' retired container/64 u64                           u64 with the bit container%64 of each retired container
//	'l' missing container u64                              SetMissingBlocks
//	'J' bad     container u64, node id                     SetBadBlocks
//	'N' node    node id                                    NodeInfo, without the fields from heartbeats
//	'I' ids     kind                                       next id u64
//	'R' result  esc(client), sequence u64                  Response
//	'S' session client                                     low u64, last_ns u64
//	'L' cluster (nothing)                                  cluster id
//	'X' extra   name                                       data of package raftnode (raft's configuration, time)
//	't' tokens  "token-keys"                               SetTokenKeys; the row exists once a store was secure
//	'g' documnt bucket u64, kind                           BucketDocument
//	'a' user    name                                       UserInfo
//	'e' userOf  "i" canonical id, or "m" e-mail            name
//	            "k" id of an access key                    name of the IAMDocument with the access key
//	'i' iam     kind/name                                  IAMDocument
//	'j' iamHead (nothing)                                  IAMHead
//	'q' usage   'b' bucket u64, 'v' volume, 'u' user       Usage
//	'E' event   esc(target), index u64, ordinal u32        EventInfo
//	'h' past    bucket u64, esc(key), index u64, ord u32   key row of a past version, removed at that position
//	'H' removal bucket u64, index u64, ordinal u32         Removal
//	'm' second  seconds since 1970 u64                     index u64 of the first entry with a change in that second
//	'c' snapsht bucket u64, name                           SnapshotInfo
//	'G' setting bucket u64, esc(name), index u64, ord u32  SettingChange; bucket 0 has the changes of IAM
//	'f' inherit bucket u64, raw key bytes                  empty: a fork got the key before its turn
//	'Y' history bucket u64                                 BucketHistory
//	'Z' history (nothing)                                  ClusterHistory
//	'x' targets bucket u64                                 ReplicationTargets
//	'Q' unsent  bucket u64, target u64, failed u8, pos.    Unsent; the position is index u64, ordinal u32
//	'r' unsentN bucket u64, target u64, esc(key), id       rows in 'Q' of this version u32, failed ones of them u32
//	'A' restore (nothing)                                  RestoreInfo
//	'W' backup (nothing)                                   BackupNeeds
//	'K' check   (nothing)                                  CheckRecord
//	'o' seeded  digest of a name in a seed folder          empty
//	'M' applied (nothing)                                  index u64, term u64, Sum: rows u64, hash u64
//
// Every value starts with the format byte 0x01. So no value is empty, and the format of every kind
// of row can change.
//
// A reference is
//
//   - for a version: 'V', bucket u64, raw key bytes, order 16 B
//   - for a past version: 'H', bucket u64, index u64 and ordinal u32 of its removal
//   - for a part: 'P', upload 24 B, number u32
//
// A block row with refs 0 stays until the datanodes have deleted the block and its 'D' row is
// removed. So no object can use the block in the meantime.
//
// A key row consists of 0x01, uvarint n, n bytes of KeyInfo with the fields of a listing, uvarint
// c, if c > 0 the index u64 and ordinal u32 of c body rows, and KeyInfo with the other fields.
// Concatenated protobuf messages are merged when they are decoded, so a listing decodes n bytes and
// a read decodes everything. If an object has more than InlinePieces blocks and parts, they are in
// body rows of BodyPieces each, or fewer if they were appended. So no row grows with its object, or
// comes near badger's threshold for its value log (1 MiB).
//
// The order of a version consists of KeyInfo.order_ns u64 and KeyInfo.serial u64. No two versions of
// a bucket have the same serial, so they never share a row or a reference. The newest version of
// a key is in 'k', unless it is a delete marker. Then the key has no 'k' row. So a bucket that
// never had versions has only 'k' rows, and a listing of keys reads nothing else. A version that
// moves between 'k' and 'w' keeps its value, its body rows and its reference rows.
//
// # Time and durability
//
// badger runs in managed mode. The commit timestamp is the raft index of the last entry of the
// batch. Commits are not synced. Barrier fsyncs their files, and only then moves the durable
// checkpoint, a small file MARKER with a checksum. Open always returns to the checkpoint. The files may
// still contain rows with higher timestamps, completely or in part, but these are invisible, and the
// replay of the raft log overwrites them. DESIGN.md explains why this is correct. Compaction
// removes versions that are older than the checkpoint, except those that an open View needs.
package table
