// This file divides the budget of a store on one machine among its servers, and the budgets of om and a datanode among
// their buffers. What the buffers leave is for om's indexes, and for those of open containers.

package memory

// Gateway returns the gateway's share of the budget of a whole store.
func (b Budget) Gateway() Budget { return b / 2 }

// OM returns om's share of the budget of a whole store.
func (b Budget) OM() Budget { return b / 16 * 5 }

// Datanode returns the share of one of n datanodes in the budget of a whole store. Their buffers together gain nothing
// from more than 1 GiB.
func (b Budget) Datanode(n int) Budget { return min(b-b.Gateway()-b.OM(), 1<<30) / Budget(n) }

// LeastMemTable is the size in bytes of the smallest memtable that takes the largest row.
const LeastMemTable = 7 << 20

// MemTable returns the bytes of one of om's memtables, which also determine the buffers of compactions.
func (b Budget) MemTable() int64 { return b.part(12, LeastMemTable, 32<<20) }

// Proposals returns the bytes of the changes that may wait for om's log. The largest request always fits.
func (b Budget) Proposals() int64 { return b.part(8, 8<<20, 32<<20) }

// Log returns the bytes of raft's log that om keeps in memory: as a cache, or instead of the log file if om has a
// journal on several disks.
func (b Budget) Log() int64 { return b.part(32, 1<<20, 32<<20) }

// Runs returns the bytes in which a datanode collects concurrent uploads, so that hard disks read them with few seeks.
func (b Budget) Runs() int64 { return b.part(4, 0, 256<<20) }

// Payloads returns the bytes for the content of the calls that a server receives over the network.
func (b Budget) Payloads() int64 { return b.part(4, 0, 128<<20) }

// Responses returns the bytes for content that a datanode has read and not yet sent.
func (b Budget) Responses() int64 { return b.part(8, 0, 512<<20) }

// Indexes returns the bytes in which a datanode caches the indexes of closed containers.
func (b Budget) Indexes() int64 { return b.part(4, 256<<10, 256<<20) }

// Repairs returns how many containers a datanode has the memory to repair at once.
func (b Budget) Repairs() int { return max(1, int(b/(32<<20))) }
