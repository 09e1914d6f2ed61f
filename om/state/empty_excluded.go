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
	bucket *ompb.BucketInfo
	rows   func(tx *table.Txn, prefix []byte) *table.Iter
	remove func(c *call, b *ompb.BucketInfo, row []byte) error
	from   []byte
}

// Emptying returns the plan to empty the excluded buckets, one table after the other. table.Keys comes after
// table.Versions, because the removal of a delete marker moves the version below it into table.Keys.
func (e Excluded) Emptying() *Emptying {
	var sweeps []sweep
	for _, b := range e {
		sweeps = append(sweeps,
			sweep{bucket: b, rows: table.Uploads.Iter, remove: (*call).discardUpload},
			sweep{bucket: b, rows: table.Versions.Iter, remove: (*call).discardNoncurrent},
			sweep{bucket: b, rows: table.Keys.Iter, remove: (*call).discardCurrent},
			sweep{bucket: b, rows: table.Removals.Iter, remove: (*call).discardPast})
	}
	return &Emptying{sweeps}
}

// Done reports whether the buckets are empty.
func (e *Emptying) Done() bool { return len(e.sweeps) == 0 }

// Step removes a page of rows. The caller commits tx with the next index.
func (e *Emptying) Step(tx *table.Txn, now time.Time) error {
	c := &call{tx: tx, index: tx.Index() + 1, req: &ompb.Request{TimeNs: now.UnixNano()}}
	s := &e.sweeps[0]
	b := s.bucket
	rows := s.nextRows(tx)
	if len(rows) == 0 {
		e.sweeps = e.sweeps[1:]
		return tx.Err()
	}
	// The removed rows leave no past versions, so no earlier state or snapshot is complete any longer.
	h := c.history(b)
	noteLostStates(h, c.index, c.now())
	c.putHistory(b.Id, h)
	c.markIncomplete(b, Snapshots(tx, b.Id))
	for i, row := range rows {
		s.from = row
		// A transaction may change only MaxMoved blocks, and that is checked for each item.
		c.beginNextItem()
		err := s.remove(c, b, row)
		if errors.Is(err, ozerr.Unavailable) && i > 0 { // MaxMoved is reached; the next step begins with this row
			break
		}
		if err != nil {
			return cmp.Or(tx.Err(), err)
		}
		s.from = rowKeyAfter(row)
	}
	return tx.Err()
}

func (s *sweep) nextRows(tx *table.Txn) (rows [][]byte) {
	it := s.rows(tx, table.U64(s.bucket.Id))
	defer it.Close()
	for ok := it.Seek(s.from); ok && len(rows) < dropPage; ok = it.Next() {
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

func (c *call) discard(b *ompb.BucketInfo, v *ompb.KeyInfo) error {
	if v == nil { // the version has become current
		return nil
	}
	return c.change(b, byExclusion, edit{old: v})
}

func (c *call) discardPast(b *ompb.BucketInfo, row []byte) error {
	h := c.history(b)
	p := pastVersion{b.Id, table.Removals.Get(c.tx, row).GetKey(), lastPosition(row)}
	if !c.drop(h, p, &ompb.Dropped{}) {
		return ozerr.New(ozerr.Unavailable, "too many references to blocks change at once")
	}
	c.putOrDeleteHistory(b.Id, h)
	return nil
}
