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

// mend repairs the inconsistencies that a check of the store has found. It touches only data that can be recomputed
// from other rows: block references, indexes and counters.
func (c *call) mend(r *ompb.Mend) (*ompb.Response, error) {
	resolver := &References{c: c, buckets: AllBuckets(c.tx)}
	for _, correction := range r.Blocks {
		c.mendBlock(resolver, correction)
	}
	for _, correction := range r.Versions {
		c.mendVersion(resolver.buckets, correction.Row)
	}

	// These buckets lacked their entry in the index of S3 names. Skip any that is no longer an S3 bucket, or is gone.
	for _, row := range r.S3Buckets {
		if bucket := table.Buckets.Get(c.tx, row); bucket.GetS3() {
			table.S3Names.Put(c.tx, []byte(bucket.S3Name()), bucket.S3Target())
		}
	}
	for _, correction := range r.Counters {
		c.mendCounter(correction)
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

// blocksOf returns the blocks of the version or upload part that a reference names. It returns nil if that version or
// part does not exist, or if the reference is malformed.
func (r *References) blocksOf(ref reference) []*commonpb.Block {
	if ref.isTruncated() {
		return nil
	}
	if kind := ref[0]; kind == partReferenceKind {
		partRow := ref[1:]
		return table.Parts.Get(r.c.tx, partRow).GetBlocks()
	}
	_, version := r.version(ref)
	return version.GetBlocks()
}

// isTruncated reports whether a block reference is too short to be decoded. Its first byte says what kind it is.
func (ref reference) isTruncated() bool {
	const (
		minSize        = referenceHead + positionSize // the shortest kind, which names a soft-deleted version
		minVersionSize = referenceHead + orderSize    // the kind that names a live version
	)
	if len(ref) < minSize {
		return true
	}
	return ref[0] == versionReferenceKind && len(ref) < minVersionSize
}

// mendCounter corrects a counter that a check of the store has found to be wrong. mend.Objects and mend.Bytes are the
// signed differences to add. A volume or a history that was deleted since the check is skipped.
func (c *call) mendCounter(mend *ompb.CounterMend) {
	switch row := mend.Row.(type) {
	case *ompb.CounterMend_Usage:
		// A usage row counts the bytes of data and of metadata separately. A prefix on the row key selects the latter.
		const metadataPrefix = "m"
		usageRow, isMetadata := bytes.CutPrefix(row.Usage, []byte(metadataPrefix))
		if isMetadata {
			c.addUsage(usageRow, amount{metadata: mend.Bytes})
		} else {
			c.addUsage(usageRow, amount{bytes: mend.Bytes, objects: mend.Objects})
		}
	case *ompb.CounterMend_Volume:
		if volume := table.Volumes.Get(c.tx, []byte(row.Volume)); volume != nil {
			bucketDifference := int(mend.Objects) // for a volume, the protocol uses this field to count buckets
			c.countBuckets(volume, bucketDifference)
		}
	case *ompb.CounterMend_History:
		bucketID := row.History
		if history := table.Histories.Get(c.tx, table.U64(bucketID)); history != nil {
			// A negative difference wraps around, and so is subtracted.
			history.Objects += uint64(mend.Objects)
			history.Bytes += uint64(mend.Bytes)
			c.putOrDeleteHistory(bucketID, history)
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
