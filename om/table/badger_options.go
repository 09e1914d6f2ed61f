package table

import (
	"strings"

	"github.com/dgraph-io/badger/v4"
	badgeropts "github.com/dgraph-io/badger/v4/options"
	"github.com/rs/zerolog"
)

// MaxValue is the maximum size of a row's value in bytes. Larger values would be in badger's value
// log, which is never garbage collected.
const MaxValue = 1<<20 - 64

// Options of Open and Import.
type Options struct {
	Log zerolog.Logger
	// MemTableSize in bytes; 0 is 16 MiB. The database needs memory for three memtables and for the
	// buffers of compactions, which our patch of badger keeps small if the memtables have less than 32 MiB.
	MemTableSize int64
	// CompactEarly compacts after each memtable instead of after five, which takes less space and more writes.
	CompactEarly bool
	// VerifyLaterAbove is the size of the tables in bytes above which Open verifies only their indexes, see
	// DB.Unverified. 0: it verifies everything.
	VerifyLaterAbove int64
	// ReadOnly opens the database without Update and Barrier. It must have been closed cleanly, and
	// no other process can open it.
	ReadOnly bool
	// Failed is called once if the database fails after Open, see DB.Err. It must neither block nor use the
	// database. Optional.
	Failed func(error)
}

// badgerOptions returns the options of badger. They were chosen by measurements: no compression
// (reads are 1.3 times as fast, and blocks come directly from the page cache, so there is no block
// cache), few and small memtables to save memory, and a check of the block's checksum on every read.
func badgerOptions(dir string, o Options) badger.Options {
	size := o.MemTableSize
	if size == 0 {
		size = 16 << 20
	}
	options := badger.DefaultOptions(dir)
	if o.CompactEarly {
		options.NumLevelZeroTables = 1
	}
	return options.
		WithSyncWrites(false).      // Barrier syncs, and later commits are replayed from the raft log
		WithDetectConflicts(false). // there is only one writer
		WithNumVersionsToKeep(1).
		WithCompression(badgeropts.None).
		WithBlockCacheSize(0).
		WithMemTableSize(size).
		WithBaseTableSize(1 << 20).
		WithNumMemtables(2).
		WithNumCompactors(2).
		WithValueLogFileSize(16 << 20).
		WithValueThreshold(min(1<<20, size*15/100)). // an inline value must fit a transaction: 15 % of a memtable
		WithChecksumVerificationMode(badgeropts.OnBlockRead).
		WithMetricsEnabled(false).
		WithReadOnly(o.ReadOnly).
		WithLogger(badgerLog{o.Log})
}

// badgerLog writes badger's messages to om's log, those of level INFO as debug messages.
type badgerLog struct{ log zerolog.Logger }

func (l badgerLog) Errorf(f string, a ...any)   { l.log.Error().Msgf(strings.TrimSpace(f), a...) }
func (l badgerLog) Warningf(f string, a ...any) { l.log.Warn().Msgf(strings.TrimSpace(f), a...) }
func (l badgerLog) Infof(f string, a ...any)    { l.log.Debug().Msgf(strings.TrimSpace(f), a...) }
func (l badgerLog) Debugf(f string, a ...any)   { l.log.Trace().Msgf(strings.TrimSpace(f), a...) }
