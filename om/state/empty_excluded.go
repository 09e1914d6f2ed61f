package state

import (
	"bytes"
	"cmp"
	"errors"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Emptying removes the uploads, versions and past versions of the excluded buckets from restored tables, because their
// content is not in the backup. The buckets keep their settings. No request can do this, since it ignores locks.
type Emptying struct {
	sweeps []sweep // that are not finished
}

// sweep removes the rows of one bucket from one table.
type sweep struct {
	bucket       *ompb.BucketInfo
	openIterator func(tx *table.Txn, prefix []byte) *table.Iter
	remove       func(c *call, b *ompb.BucketInfo, row []byte) error
	from         []byte
}

// Emptying returns the plan to empty the excluded buckets, one table after the other.
//
// The noncurrent versions (table.Versions) must go before the current ones (table.Keys). Removing a delete marker makes
// the previous version current, which would put a row back into a table that was already emptied.
func (e Excluded) Emptying() *Emptying {
	var sweeps []sweep
	for _, b := range e {
		sweeps = append(sweeps,
			sweep{bucket: b, openIterator: table.Uploads.Iter, remove: (*call).discardUpload},
			sweep{bucket: b, openIterator: table.Versions.Iter, remove: (*call).discardNoncurrent},
			sweep{bucket: b, openIterator: table.Keys.Iter, remove: (*call).discardCurrent},
			sweep{bucket: b, openIterator: table.Removals.Iter, remove: (*call).discardPast})
	}
	return &Emptying{sweeps}
}

// Done reports whether the buckets are empty.
func (e *Emptying) Done() bool { return len(e.sweeps) == 0 }

// Step removes the next page of rows from the buckets that are being emptied. The work is a queue of sweeps, each of
// which clears one bucket out of one table. The caller commits tx with the next raft index, and repeats until Done.
func (e *Emptying) Step(tx *table.Txn, now time.Time) error {
	sweep := &e.sweeps[0]
	rows := sweep.nextRows(tx)
	if len(rows) == 0 {
		e.sweeps = e.sweeps[1:]
		return tx.Err()
	}

	// The history will not keep what is removed here, so the bucket's earlier states and snapshots become incomplete.
	c := &call{tx: tx, index: tx.Index() + 1, req: &ompb.Request{TimeNs: now.UnixNano()}}
	bucket := sweep.bucket
	history := c.history(bucket)
	noteLostStates(history, c.index, c.now())
	c.putHistory(bucket.Id, history)
	c.markIncomplete(bucket, Snapshots(tx, bucket.Id))

	err := sweep.removeRows(c, rows)
	return cmp.Or(tx.Err(), err)
}

// removeRows removes as many of the rows as fit into the transaction, and sets s.from to where the sweep continues. A
// transaction may change only a limited number of block references, beyond which s.remove returns Unavailable.
func (s *sweep) removeRows(c *call, rows [][]byte) error {
	for i, row := range rows {
		// The first request of a transaction is exempt from the limit. Count each row as a request of its own, or the
		// whole page would be exempt.
		c.beginNextItem()
		if err := s.remove(c, s.bucket, row); err != nil {
			s.from = row // to be tried again
			transactionIsFull := errors.Is(err, ozerr.Unavailable)
			madeProgress := i > 0 // without progress, the caller would retry forever
			if transactionIsFull && madeProgress {
				return nil
			}
			return err
		}
		s.from = rowKeyAfter(row)
	}
	return nil
}

// nextRows returns the keys of the next rows to remove, at most dropPageSize of them. A sweep clears one bucket out of
// one table, and is finished when the result is empty.
func (s *sweep) nextRows(tx *table.Txn) (rows [][]byte) {
	it := s.openIterator(tx, table.U64(s.bucket.Id))
	defer it.Close()
	for ok := it.Seek(s.from); ok && len(rows) < dropPageSize; ok = it.Next() {
		rows = append(rows, bytes.Clone(it.Key()))
	}
	return rows
}

func (c *call) discardUpload(b *ompb.BucketInfo, row []byte) error {
	key, id := splitUploadRow(row)
	_, err := c.abortUpload(&upload{bucket: b, key: key, id: id, info: table.Uploads.Get(c.tx, row)}, nil)
	return err
}

func (c *call) discardNoncurrent(b *ompb.BucketInfo, row []byte) error {
	return c.discard(b, table.Versions.Get(c.tx, row))
}

func (c *call) discardCurrent(b *ompb.BucketInfo, row []byte) error {
	return c.discard(b, asLatest(table.Keys.Get(c.tx, row)))
}

// discard removes a version whose data was left out of the backup, regardless of its locks. It does nothing if version
// is nil.
func (c *call) discard(bucket *ompb.BucketInfo, version *ompb.KeyInfo) error {
	// The caller lists a page of rows first and reads each row later, so it can find a row gone and pass nil. That
	// happens when discarding a delete marker moves the version below it to the table of current versions. That table
	// is emptied afterwards, so the version is not missed.
	if version == nil {
		return nil
	}
	return c.change(bucket, byExclusion, edit{old: version})
}

// discardPast permanently removes a past (soft-deleted) version from the bucket's history, given its row key in
// table.Removals. It returns Unavailable if the transaction has reached its limit of changed block references.
func (c *call) discardPast(bucket *ompb.BucketInfo, removalRow []byte) error {
	history := c.history(bucket)
	version := pastVersion{
		bucket:  bucket.Id,
		key:     table.Removals.Get(c.tx, removalRow).GetKey(),
		removed: decodeTrailingPosition(removalRow), // the row key ends with the removal's position in the raft log
	}
	var unusedTotals ompb.Dropped
	if withinLimit := c.dropPastVersion(history, version, &unusedTotals); !withinLimit {
		return ozerr.New(ozerr.Unavailable, "too many references to blocks change at once")
	}
	c.putOrDeleteHistory(bucket.Id, history)
	return nil
}
