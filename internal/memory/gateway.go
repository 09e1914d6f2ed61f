// This file divides the budget of a gateway. Each part has an upper limit, above which more memory would only
// lengthen the queues in front of the disks.

package memory

// Uploads returns the bytes in which uploads collect their chunks and stripes.
func (b Budget) Uploads() int64 { return min(int64(b)/8*3, 4<<30) }

// InTransit returns the bytes for content on its way to or from datanodes: parity, and the pieces of downloads.
func (b Budget) InTransit() int64 { return min(int64(b)/4, 512<<20) }

// Requests returns the bytes for documents, listings and small objects.
func (b Budget) Requests() int64 { return min(int64(b)/8, 512<<20) }

// Connections returns how many S3 connections may be open. Plain connections take the last quarter of the budget.
// Encrypted downloads over TLS need four times as much, so the limit lets even these fit into the whole budget.
func (b Budget) Connections() int { return int(b / (128 << 10)) }

// Unsent returns how many bytes of a response may wait in the kernel's buffer of one connection.
func (b Budget) Unsent() int { return int(min(max(b/4096, 32<<10), 4<<20)) }

// Optional work has no part of its own. It relies on the parts above being seldom all full at once.

// AccessLogs returns the bytes for lines of access logs that have not been stored yet.
func (b Budget) AccessLogs() int64 { return b.part(16, 6<<20, 64<<20) }

// Backup returns the bytes for the packs that a backup is sending, or for the cache of a restore.
func (b Budget) Backup() int64 { return b.part(4, 24<<20, 192<<20) }

// Documents returns the bytes for the cache of each kind of bucket document, such as policies.
func (b Budget) Documents() int64 { return b.part(32, 2<<20, 64<<20) }

// Import returns the bytes for the one large import of MinIO's admin API that runs at a time.
func (b Budget) Import() int64 { return b.part(2, 64<<20, 4<<30) }

// Replications returns how many keys are sent to one target of replication at once. Their content is part of InTransit.
func (b Budget) Replications() int { return int(b.part(4<<20, 16, 128)) }
