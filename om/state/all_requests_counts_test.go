package state

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// checkQuota checks that a bucket has not grown beyond its quota. A fork that is being copied grows in the background.
func (t *trial) checkQuota(want *expectedBucket, before, got *bucketView) {
	was, is := before.info.Usage, got.info.Usage
	if was == nil || is == nil || want.overruns || before.info.Fork != nil {
		return
	}
	if is.QuotaBytes > 0 && is.Bytes > max(is.QuotaBytes, was.Bytes) {
		t.Fatalf("the usage of %v has grown from %v to %v bytes, above the quota of %v",
			want.name, was.Bytes, is.Bytes, is.QuotaBytes)
	}
	if is.QuotaObjects > 0 && is.Objects > max(is.QuotaObjects, was.Objects) {
		t.Fatalf("the usage of %v has grown from %v to %v objects, above the quota of %v",
			want.name, was.Objects, is.Objects, is.QuotaObjects)
	}
}

// checkUsage checks that the usage of each bucket, of each owner and of the volume is the sum of versions and parts.
func (t *trial) checkUsage(s *storeView) {
	var all amount
	owners := map[string]amount{"alice": {}, "mallory": {}}
	for _, b := range s.existing() {
		used, sum := amount{bytes: int64(b.info.Usage.Bytes), objects: int64(b.info.Usage.Objects)}, t.sumOfBucket(b)
		lacksKeys := b.info.Fork != nil && b.info.Usage.Bytes <= uint64(sum.bytes) && b.info.Usage.Objects <= uint64(sum.objects)
		if used != sum && !lacksKeys {
			t.Fatalf("the usage of %s is %v, but the sum is %v", b.info.Name, used, sum)
		}
		all, owners[b.info.Owner] = all.plus(used), owners[b.info.Owner].plus(used)
	}
	t.wantUsage(ofVolume, all)
	t.checkMetadataUsage()
	for owner, sum := range owners {
		t.wantUsage(&ompb.UsageScope{Scope: &ompb.UsageScope_User{User: owner}}, sum)
	}
}

// checkMetadataUsage checks that the volume's counter of metadata is the sum of what its rows have recorded.
func (t *trial) checkMetadataUsage() {
	tx, end := t.m.view()
	defer end()
	var sum uint64
	for _, rows := range []table.KeyTable{table.Keys, table.Versions} {
		it := rows.Iter(tx, nil)
		for ok := it.Seek(nil); ok; ok = it.Next() {
			sum += rows.DecodeHead(it).MetadataBytes
		}
		it.Close()
	}
	for _, u := range table.Uploads.Scan(tx, nil, nil) {
		sum += u.MetadataBytes
	}
	for _, p := range table.Parts.Scan(tx, nil, nil) {
		sum += p.MetadataBytes
	}
	if counted := t.mustRead(&ompb.GetUsage{Of: ofVolume}).GetUsage().MetadataBytes; counted != sum {
		t.Fatalf("the volume counts %d bytes of metadata, but the sum is %d", counted, sum)
	}
}

func (t *trial) sumOfBucket(b *bucketView) (sum amount) {
	for _, versions := range b.versions {
		for _, v := range versions {
			if !v.DeleteMarker {
				sum = sum.plus(amount{bytes: int64(v.Size), objects: 1})
			}
		}
	}
	for _, u := range t.uploads {
		for _, p := range u.parts {
			if u.bucket == b.info.Id {
				sum.bytes += int64(p.Size)
			}
		}
	}
	return sum
}

func (t *trial) wantUsage(of *ompb.UsageScope, sum amount) {
	u := t.mustRead(&ompb.GetUsage{Of: of}).GetUsage()
	if (amount{bytes: int64(u.Bytes), objects: int64(u.Objects)}) != sum {
		t.Fatalf("the usage of %v is %v, but the sum is %v", of, u, sum)
	}
}

// blockFacts is what the different tables say about a block.
type blockFacts struct {
	holders  int // versions, past versions and parts that consist of it
	count    int // in its row
	rows     int // of references
	queued   int // rows in the queue of deleted blocks
	hasRow   bool
	readable bool
}

// blockLedger has the facts of the blocks by their local ids.
type blockLedger map[uint64]*blockFacts

func (l blockLedger) of(local uint64) *blockFacts {
	if l[local] == nil {
		l[local] = &blockFacts{}
	}
	return l[local]
}

func (l blockLedger) hold(blocks []*commonpb.Block) {
	for i, b := range blocks {
		if !slices.ContainsFunc(blocks[:i], func(earlier *commonpb.Block) bool { return idOf(earlier) == idOf(b) }) {
			l.of(b.Id.Local).holders++
		}
	}
}

func (l blockLedger) read(objects map[string]*ompb.KeyInfo) {
	for _, v := range objects {
		for _, b := range v.Blocks {
			l.of(b.Id.Local).readable = true
		}
	}
}

// checkReferences checks that each holder of a block has a reference row of its own, that the count is the number of
// these rows, and that a block is queued for deletion if and only if nothing holds it and nothing shows it.
func (t *trial) checkReferences(s *storeView) {
	tx, end := t.m.view()
	defer end()
	ledger := t.holdersOfBlocks(tx, s)
	for row, value := range table.Blocks.Scan(tx, nil, nil) {
		facts := ledger.of(binary.BigEndian.Uint64(row[8:]))
		facts.hasRow, facts.count = true, int(binary.BigEndian.Uint32(value))
	}
	for row := range table.References.Scan(tx, nil, nil) {
		ledger.of(binary.BigEndian.Uint64(row[8:])).rows++
	}
	for _, d := range s.deletedBlocks {
		ledger.of(d.Id.Local).queued++
	}
	for _, local := range slices.Sorted(maps.Keys(ledger)) {
		f := ledger[local]
		inUse, freed := f.holders > 0 && f.queued == 0, f.holders == 0 && f.queued == 1 && !f.readable
		if !f.hasRow {
			t.Fatalf("block %d has no row: %+v", local, *f)
		}
		if f.count != f.rows {
			t.Fatalf("block %d counts %d references, but has %d", local, f.count, f.rows)
		}
		if f.rows != f.holders {
			t.Fatalf("block %d has %d references, but %d holders", local, f.rows, f.holders)
		}
		if !inUse && !freed {
			t.Fatalf("block %d is neither in use nor freed: %+v", local, *f)
		}
	}
}

func (t *trial) holdersOfBlocks(tx *table.Txn, s *storeView) blockLedger {
	ledger := blockLedger{}
	for _, b := range s.buckets {
		for key, versions := range b.versions {
			for _, v := range versions {
				// Until a fork has copied a key, its source holds the blocks.
				if b.info.Fork == nil || table.Keys.Has(tx, table.ObjectKey(b.info.Id, key)) {
					ledger.hold(v.Blocks)
				}
			}
		}
		for _, p := range b.past {
			ledger.hold(p.Blocks)
		}
		ledger.read(b.currentObjects())
		for _, state := range b.states {
			ledger.read(state.objects)
		}
	}
	for _, u := range t.uploads {
		for _, p := range u.parts {
			ledger.hold(p.Blocks)
		}
	}
	return ledger
}
