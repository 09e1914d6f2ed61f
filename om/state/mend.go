// This file has the changes requested by a check of the store (om/check): recording results and fixing derived rows.
//
// Invariant: the check has read an earlier state, so each correction is confirmed here against the present one. No
// correction removes a reference or frees a block.

package state

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// recordCheck stores the report of a check of the store, and remembers when a check has last passed, with and without
// reading the data.
func (c *call) recordCheck(r *ompb.RecordCheck) (*ompb.Response, error) {
	record := cmp.Or(table.Check.Get(c.tx, nil), &ompb.CheckRecord{})
	record.Last = r.Report
	if r.Report.GetPassed() {
		record.PassedNs = r.Report.FinishedNs
		if r.Report.ReadData {
			record.DataPassedNs = r.Report.FinishedNs
		}
	}
	table.Check.Put(c.tx, nil, record)
	return nil, nil
}

// mend corrects the derived rows that a check of the store has found to be wrong.
func (c *call) mend(r *ompb.Mend) (*ompb.Response, error) {
	holders := &References{c: c, buckets: AllBuckets(c.tx)}
	for _, m := range r.Blocks {
		c.mendBlock(holders, m)
	}
	for _, m := range r.Versions {
		c.mendVersion(holders.buckets, m.Row)
	}
	for _, row := range r.S3Buckets {
		if b := table.Buckets.Get(c.tx, row); b.GetS3() {
			table.S3Names.Put(c.tx, []byte(b.S3Name()), b.S3Target())
		}
	}
	for _, m := range r.Counters {
		c.mendCounter(m)
	}
	return nil, nil
}

// mendBlock restores the references to a block that a check of the store has found missing. If the block is then in
// use, mendBlock also cancels its pending deletions.
func (c *call) mendBlock(resolver *References, mend *ompb.BlockMend) {
	id := blockID{mend.Id.GetContainer(), mend.Id.GetLocal()}
	isThisBlock := func(block *commonpb.Block) bool { return idOf(block) == id }

	// Each reference names a version or a part of an upload. The check has read an earlier state, so confirm that this
	// version or part still exists and contains the block.
	for _, ref := range mend.References {
		blocks := resolver.blocksOf(ref)
		if i := slices.IndexFunc(blocks, isThisBlock); i >= 0 {
			c.restoreReference(ref, blocks[i])
		}
	}

	if !BlockReferenced(c.tx, mend.Id) {
		return
	}
	for _, row := range mend.Queued {
		deletion := table.Deleted.Get(c.tx, row)
		if deletion != nil && isThisBlock(&commonpb.Block{Id: deletion.Id}) {
			table.Deleted.Delete(c.tx, row)
		}
	}
}

// blocksOf returns the blocks of the version or part that a reference names, or nil if there is no such row.
func (r *References) blocksOf(name reference) []*commonpb.Block {
	switch {
	case len(name) < referenceHead+positionSize: // too short for any kind of reference
		return nil
	case name[0] == partReferenceKind:
		return table.Parts.Get(r.c.tx, name[1:]).GetBlocks()
	case name[0] == versionReferenceKind && len(name) < referenceHead+orderSize:
		return nil
	}
	_, v := r.version(name)
	return v.GetBlocks()
}

// mendCounter adds a difference to a counter.
func (c *call) mendCounter(m *ompb.CounterMend) {
	switch row := m.Row.(type) {
	case *ompb.CounterMend_Usage:
		// An "m" before the row key says that the bytes are those of the metadata.
		if name, ofMetadata := bytes.CutPrefix(row.Usage, []byte("m")); ofMetadata {
			c.addUsage(name, amount{metadata: m.Bytes})
		} else {
			c.addUsage(name, amount{bytes: m.Bytes, objects: m.Objects})
		}
	case *ompb.CounterMend_Volume:
		if v := table.Volumes.Get(c.tx, []byte(row.Volume)); v != nil {
			c.countBuckets(v, int(m.Objects))
		}
	case *ompb.CounterMend_History:
		if h := table.Histories.Get(c.tx, table.U64(row.History)); h != nil {
			// A negative difference wraps around, and so is subtracted.
			h.Objects += uint64(m.Objects)
			h.Bytes += uint64(m.Bytes)
			c.putOrDeleteHistory(row.History, h)
		}
	}
}

// mendVersion rebuilds the index rows for one row of table.Versions.
func (c *call) mendVersion(buckets map[uint64]*ompb.BucketInfo, row []byte) {
	if v := table.Versions.Head(c.tx, row); v != nil {
		if b := buckets[binary.BigEndian.Uint64(row)]; b != nil {
			c.reindex(b, v)
		}
	}
}
