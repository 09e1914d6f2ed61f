package state

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/om/table"
)

// checkExclusion leaves a bucket out of a backup of the trial's store, and empties the bucket as a restore does. The
// store must then be sound, and need exactly the blocks of the backup.
func (t *trial) checkExclusion() {
	buckets := t.seen.existing()
	if len(buckets) == 0 {
		return
	}
	tx, end := t.m.view()
	excluded := ExcludedBuckets(tx, []string{"/vol/" + oneOf(t, buckets...).info.Name})
	inBackup := listedBlocks(tx, excluded)
	end()
	t.m.empty(excluded)
	if found, _ := t.m.findings(nil); len(found) > 0 {
		t.Fatalf("without %v, the check of the store finds %v", excluded, found)
	}
	t.checkMetadataUsage()
	tx, end = t.m.view()
	defer end()
	if needed := listedBlocks(tx, nil); !slices.Equal(needed, inBackup) {
		t.Fatalf("without %v, the store needs the blocks %v, and the backup has %v", excluded, needed, inBackup)
	}
}

func listedBlocks(tx *table.Txn, excluded Excluded) (locals []uint64) {
	for _, b := range excluded.OtherBlocksSince(tx, 0) {
		locals = append(locals, b.Local)
	}
	return locals
}

func (m *machine) empty(excluded Excluded) {
	for e := excluded.Emptying(); !e.Done(); {
		m.index++
		tx := m.db.Update()
		if err := errors.Join(e.Step(tx, time.Unix(0, m.now)), tx.Commit(m.index, 1)); err != nil {
			m.t.Fatalf("%v", err)
		}
	}
}

func TestExcludedBucketIsEmptiedPageByPage(t *testing.T) {
	m := testMachine(t)
	for i := range uint64(dropPageSize + 1) {
		m.must(commit("bkt", fmt.Sprint(i), nil, block(i+1, 1)))
	}
	tx, end := m.view()
	excluded := ExcludedBuckets(tx, []string{"/vol/bkt"})
	end()
	m.empty(excluded)
	m.must(deleteBucket(ref("bkt")))
}

// Until its keys are copied, a fork needs blocks to which only its source refers.
func TestUnfinishedForkAndItsSourceStayInABackup(t *testing.T) {
	m := undoMachine(t)
	m.must(createBucket("vol", "other", "alice", true))
	m.put("bkt", "a", 1)
	m.put("bkt", "b", 2)
	m.put("other", "c", 3)
	wantBlocks := func(when, excludedBucket string, want ...uint64) {
		t.Helper()
		tx, end := m.view()
		defer end()
		got := listedBlocks(tx, ExcludedBuckets(tx, []string{"/vol/" + excludedBucket}))
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("%s, a backup without %s has the blocks %v, want %v", when, excludedBucket, got, want)
		}
	}
	wantBlocks("before the fork", "bkt", 3)

	m.must(fork("bkt", "fork", nil))
	m.put("fork", "own", 4)
	wantBlocks("during the copy", "bkt", 1, 2, 3, 4)
	wantBlocks("during the copy", "fork", 1, 2, 3, 4)
	wantBlocks("during the copy", "other", 1, 2, 4)

	m.must(copyFork("fork", 100))
	m.put("bkt", "later", 5)
	wantBlocks("after the copy", "bkt", 1, 2, 3, 4)
	wantBlocks("after the copy", "fork", 1, 2, 3, 5)
}
