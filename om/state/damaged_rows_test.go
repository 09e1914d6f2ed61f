package state

import (
	"slices"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// A damaged row must fail the transaction, which stops this om, instead of passing for a missing row.
func TestDamagedRowFailsTheTransaction(t *testing.T) {
	t.Parallel()
	m := undoMachine(t)
	m.must(setVersions("bkt", enabled))
	m.put("bkt", "k", 1)
	m.must(remove("bkt", "k"))
	losePast := func(tx *table.Txn) {
		for _, past := range slices.Collect(removals(tx, 1, nil, present, 1)) {
			table.Past.Detach(tx, past.row())
		}
	}
	ofClient := commit("bkt", "l", nil)
	ofClient.ClientId = "client"
	shorten := func(rows table.Raw, key []byte) func(*table.Txn) {
		return func(tx *table.Txn) { rows.Put(tx, key, []byte{0}) }
	}
	for _, c := range []struct {
		name   string
		damage func(*table.Txn)
		req    *ompb.Request
	}{
		{"the count of a block", shorten(table.Blocks, table.BlockKey(1, 2)), commit("bkt", "l", nil, block(2, 1))},
		{"the counter of ids", shorten(table.IDs, []byte("version")), commit("bkt", "l", nil)},
		{"a session", shorten(table.Sessions, []byte("client")), ofClient},
		{"the order of a delete marker", shorten(table.Markers, table.ObjectKey(1, "k")), commit("bkt", "k", nil)},
		{"a lost past version", losePast, expireHistory(1, present)},
	} {
		for _, isDamaged := range []bool{false, true} {
			tx := m.db.Update()
			if isDamaged {
				c.damage(tx)
			}
			m.stamp(c.req)
			Apply(tx, m.index+1, c.req)
			if got := tx.Err(); (got != nil) != isDamaged {
				t.Errorf("%s, damaged: %t: got the error %v, want one only after damage", c.name, isDamaged, got)
			}
			tx.Discard()
		}
	}
}

// The keys a and b share a block, and a has lost its reference row. Whatever happens to a, b must keep the block.
func TestLostReferenceFreesNoSharedBlock(t *testing.T) {
	t.Parallel()
	for _, window := range []time.Duration{0, time.Hour} {
		m := testMachine(t)
		m.must(configureHistory(window))
		m.put("bkt", "a", 1)
		m.must(copyOf("bkt", "a", "bkt", "b"))
		m.damage(deleteFirst(table.References, nil))
		m.damage(setBlockRow(1, blockRow{refs: 1, length: 1, crc: 1}))
		m.must(remove("bkt", "a"))
		m.must(purge("bkt", "", false))
		m.wantFreed()
		wantEqual(t, "the block is referenced", m.referenced(1), true)
	}
}

// The check has read an earlier state, so a correction may be outdated, or name the wrong row.
func TestMendCancelsOnlyTheDeletionOfABlockInUse(t *testing.T) {
	t.Parallel()
	m := testMachine(t)
	m.put("bkt", "used", 1)
	m.put("bkt", "deleted", 2)
	m.must(remove("bkt", "deleted"))
	queued := [][]byte{table.PositionKey(1, 0), table.PositionKey(m.index, 0)}
	for _, local := range []uint64{1, 2} {
		correction := &ompb.BlockMend{Id: block(local, 1).Id, Queued: queued, References: [][]byte{{}, {'V'}}}
		m.must(ompb.New(&ompb.Mend{Blocks: []*ompb.BlockMend{correction}}))
		m.wantFreed(2)
	}
}

// The status tells from these dates for how long no check has passed.
func TestOnlyAPassedCheckIsRecordedAsOne(t *testing.T) {
	t.Parallel()
	m := testMachine(t)
	for _, c := range []struct {
		name                 string
		report               *ompb.CheckReport
		wantPassed, wantData int64
	}{
		{"passed, with the data", &ompb.CheckReport{FinishedNs: 1, Passed: true, ReadData: true}, 1, 1},
		{"passed, without the data", &ompb.CheckReport{FinishedNs: 2, Passed: true}, 2, 1},
		{"failed", &ompb.CheckReport{FinishedNs: 3, ReadData: true}, 2, 1},
	} {
		m.must(ompb.New(&ompb.RecordCheck{Report: c.report}))
		tx, end := m.view()
		record := table.Check.Get(tx, nil)
		end()
		wantEqual(t, c.name+": the last check", record.Last.FinishedNs, c.report.FinishedNs)
		wantEqual(t, c.name+": the last pass", record.PassedNs, c.wantPassed)
		wantEqual(t, c.name+": the last pass with data", record.DataPassedNs, c.wantData)
	}
}

// A report of damage stays until an empty one replaces it, and does not replace that of another datanode.
func TestReportsOfBadBlocksAreKept(t *testing.T) {
	t.Parallel()
	m := testMachine(t)
	for _, c := range []struct {
		report *ompb.SetBadBlocks
		want   []uint64
	}{
		{&ompb.SetBadBlocks{Container: 1, Node: "n1", Locals: []uint64{1}}, []uint64{1}},
		{&ompb.SetBadBlocks{Container: 1, Node: "n2", Locals: []uint64{2}}, []uint64{1, 2}},
		{&ompb.SetBadBlocks{Container: 1, Node: "n1"}, []uint64{2}},
	} {
		m.must(ompb.New(c.report))
		tx, end := m.view()
		var got []uint64
		for _, row := range table.BadBlocks.Scan(tx, nil, nil) {
			got = append(got, row.Locals...)
		}
		end()
		if !slices.Equal(got, c.want) {
			t.Errorf("after %v: got the bad blocks %v, want %v", c.report, got, c.want)
		}
	}
}

// A backup asks for the blocks of all containers at once, and must get each, even if it has lost its count.
func TestBlocksWithoutACountAreListedInEveryContainer(t *testing.T) {
	t.Parallel()
	m := testMachine(t)
	m.must(ompb.New(&ompb.CreateContainer{Nodes: []string{"n1"}}))
	inSecond := block(1, 1)
	inSecond.Id.Container = 2
	m.must(commit("bkt", "k", nil, block(9, 1), inSecond))
	m.damage(deleteFirst(table.Blocks, nil))
	tx, end := m.view()
	defer end()
	var got []blockID
	for container, b := range BlocksSince(tx, 0) {
		got = append(got, blockID{container, b.Local})
		wantEqual(t, "the block has a checksum", b.HasCrc, true)
		wantEqual(t, "the checksum", b.Crc32C, uint32(b.Local))
		wantEqual(t, "the block is freed", b.Freed, false)
	}
	if want := []blockID{{1, 9}, {2, 1}}; !slices.Equal(got, want) {
		t.Errorf("got the blocks %v, want %v", got, want)
	}
}

// A report of damage names what has lost a block.
func TestReferencesNameEveryUserOfABlock(t *testing.T) {
	t.Parallel()
	m := undoMachine(t)
	m.put("bkt", "past", 1)
	m.must(copyOf("bkt", "past", "bkt", "current"))
	m.must(remove("bkt", "past"))
	id := m.must(createUpload("bkt", "upload")).GetUpload().UploadId
	m.must(part("bkt", "upload", id, 1, md5Hex("1"), block(1, 1)))
	tx, end := m.view()
	defer end()
	var got []string
	NewReferences(tx).Of(1, 1, nil, func(ref Reference) bool {
		got = append(got, ref.Key.Key)
		return true
	})
	if want := []string{"past", "upload", "current"}; !slices.Equal(got, want) {
		t.Errorf("got the keys %v, want %v", got, want)
	}
}

// A version that has lost its reference row gets one when it enters the history, or nothing would keep its block.
func TestPastVersionKeepsItsBlockAfterALostReference(t *testing.T) {
	t.Parallel()
	m := undoMachine(t)
	m.put("bkt", "a", 1)
	m.must(copyOf("bkt", "a", "bkt", "b"))
	m.damage(deleteFirst(table.References, nil))
	m.damage(setBlockRow(1, blockRow{refs: 1, length: 1, crc: 1}))
	m.must(remove("bkt", "a", "b"))
	m.must(purge("bkt", "b", false))
	m.wantFreed()
}

// The objects of a lost block are found by its references. One that leads nowhere must not hide the others.
func TestReferenceWithoutAVersionHidesNoOtherObject(t *testing.T) {
	keys := []string{"a", "b", "c"}
	for i, lost := range keys {
		m := testMachine(t)
		for n, key := range keys {
			m.put("bkt", key, uint64(n+1))
		}
		m.damage(func(tx *table.Txn) { table.Keys.Detach(tx, table.ObjectKey(1, lost)) })
		var got []string
		tx, end := m.view()
		NewReferences(tx).Of(1, 0, nil, func(r Reference) bool {
			got = append(got, r.Key.Key)
			return true
		})
		end()
		if want := slices.Concat(keys[:i], keys[i+1:]); !slices.Equal(got, want) {
			t.Errorf("without the row of %s: got the objects %q, want %q", lost, got, want)
		}
	}
}
