package raftnode

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

var errInjected = errors.New("the test fails this call")

// failingJournal is a complete Journal in memory, of which one call fails without an effect.
type failingJournal struct {
	Journal

	mu       sync.Mutex
	calls    int
	failing  int // the number of that call, from 1
	base     uint64
	parts    [][]byte
	newParts [][]byte
	ends     []uint64 // the last entry of each record
	records  [][]byte
}

// call runs do, unless this call is the one that fails.
func (j *failingJournal) call(do func()) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.calls++
	if j.calls == j.failing {
		return errInjected
	}
	do()
	return nil
}

func (j *failingJournal) Bounds() (base, last uint64, err error) {
	err = j.call(func() { base, last = j.base, slices.Max(append([]uint64{j.base}, j.ends...)) })
	return base, last, err
}

func (j *failingJournal) Append(last uint64, record []byte) (bool, error) {
	return false, j.call(func() {
		j.ends = append(j.ends, last)
		j.records = append(j.records, record)
	})
}

func (j *failingJournal) Records(index uint64) (records [][]byte, err error) {
	err = j.call(func() {
		if i, _ := slices.BinarySearch(j.ends, index); index > j.base && i < len(j.ends) {
			records = j.records[i : i+1]
		}
	})
	return records, err
}

func (j *failingJournal) BasePart(previous bool, n int) (part []byte, err error) {
	if previous {
		return nil, errors.New("there is no previous base")
	}
	err = j.call(func() {
		if n < len(j.parts) {
			part = j.parts[n]
		}
	})
	return part, err
}

func (j *failingJournal) AddBasePart(index uint64, n int, part []byte, last bool) error {
	return j.call(func() {
		j.newParts = append(j.newParts[:n:n], bytes.Clone(part))
		if last {
			j.base = index
			j.parts = j.newParts
		}
	})
}

// lifeWithAJournal lets a node write before and after a base, and then rebuild its table from the journal. It returns
// the errors that the node has reported. Each start that succeeds must have all that was acknowledged.
func lifeWithAJournal(t *testing.T, journal *failingJournal) error {
	var mu sync.Mutex
	var reported error
	report := func(err error) {
		mu.Lock()
		defer mu.Unlock()
		reported = errors.Join(reported, err)
	}
	cfg := oneConfig(t, testenv.FastTempDir(t))
	cfg.Journal = journal
	var acknowledged []string
	run := func(work func(*Node) error) (started bool) {
		ctx, cancel := context.WithCancel(testContext(t))
		defer cancel()
		cfg.Fatal = func(err error) {
			report(err)
			cancel() // om would exit
		}
		n, err := Open(cfg)
		if err != nil {
			report(err)
			return false
		}
		for _, name := range acknowledged {
			if !hasVolumeNow(t, n, name) {
				t.Errorf("the acknowledged volume %s is missing after a start", name)
			}
		}
		if n.WaitLeader(ctx) == nil {
			report(work(n))
		}
		report(n.Close())
		if err := os.RemoveAll(filepath.Join(cfg.Dir, "table")); err != nil {
			t.Fatal(err)
		}
		return true
	}
	create := func(n *Node, name string) error {
		_, err := n.Change(testContext(t), createVolume(name))
		if err == nil {
			acknowledged = append(acknowledged, name)
		}
		return err
	}
	run(func(n *Node) error {
		if err := create(n, "before"); err != nil {
			return err
		}
		return errors.Join(n.fsm.writeBase(t.Context(), journal), create(n, "after"))
	})
	nothing := func(*Node) error { return nil }
	started := run(nothing)
	if !started { // the call that fails may have been one of this start
		started = run(nothing)
	}
	if !started {
		t.Errorf("the node does not start although the journal works again: %v", reported)
	}
	return reported
}

func TestEachCallToTheJournalFails(t *testing.T) {
	testenv.Medium(t)
	faultless := &failingJournal{}
	if err := lifeWithAJournal(t, faultless); err != nil {
		t.Fatal(err)
	}
	for call := 1; call <= faultless.calls; call++ {
		journal := &failingJournal{failing: call}
		err := lifeWithAJournal(t, journal)
		if journal.calls >= call && !errors.Is(err, errInjected) {
			t.Errorf("call %d of %d has failed: got the errors %v, want that failure", call, faultless.calls, err)
		}
	}
}

// A restore must not take a part of a backup for the whole, nor leave anything that could pass for a store.
func TestRestoreOfABrokenBackupLeavesNothing(t *testing.T) {
	testenv.Medium(t)
	n := openOne(t, oneConfig(t, t.TempDir()))
	defer closeNode(t, n)
	mustPropose(t, n, ompb.New(&ompb.InitCluster{ClusterId: "CID-1", FeatureLevel: ompb.FeatureLevel}))
	var export bytes.Buffer
	if err := n.View(func(tx *table.Txn) error { return tx.Export(&export) }); err != nil {
		t.Fatal(err)
	}
	index, term := n.fsm.position()
	var records [2][]byte
	for i := range records {
		mustPropose(t, n, createVolume(fmt.Sprint("volume", i)))
		var err error
		if records[i], index, term, err = n.Changes("test", index, term); err != nil {
			t.Fatal(err)
		}
	}
	base, first, second := export.Bytes(), records[0], records[1]
	stream := func(pieces ...[]byte) io.Reader { return bytes.NewReader(slices.Concat(pieces...)) }
	accept := func(*table.Txn) error { return nil }
	for name, test := range map[string]struct {
		backup io.Reader
		edit   func(*table.Txn) error
	}{
		"whole":                       {stream(base, first, second), accept},
		"the export is cut":           {stream(base[:len(base)-1]), accept},
		"a record has only its size":  {stream(base, first[:1]), accept},
		"a record is cut":             {stream(base, first, second[:len(second)-1]), accept},
		"a record is missing":         {stream(base, second), accept},
		"a record comes twice":        {stream(base, first, first), accept},
		"a record is malformed":       {stream(base, []byte{1, 0x80}), accept},
		"a read fails after the base": {io.MultiReader(stream(base), iotest.ErrReader(errInjected)), accept},
		"a read fails after a record": {io.MultiReader(stream(base, first), iotest.ErrReader(errInjected)), accept},
		"an edit refuses":             {stream(base, first), func(*table.Txn) error { return errInjected }},
	} {
		dir := testenv.FastTempDir(t)
		err := Restore(dir, "om1", test.backup, time.Now(), test.edit)
		want := name == "whole"
		if got := err == nil; got != want {
			t.Errorf("%s: got the error %v, want success: %v", name, err, want)
		}
		for _, part := range []string{"table", "log", idFile} {
			if _, err := os.Stat(filepath.Join(dir, part)); (err == nil) != want {
				t.Errorf("%s: looking for %s: got the error %v, want it to exist: %v", name, part, err, want)
			}
		}
	}
}

func TestEveryRoundOfAnEditIsCommitted(t *testing.T) {
	dir, rounds := t.TempDir(), 0
	index, err := editTables(dir, 0, 1, func(tx *table.Txn) error {
		rounds++
		tx.SetMeta("test", append(slices.Clone(tx.Meta("test")), byte(rounds)))
		if rounds == 1 {
			return ErrEditAgain
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	_, err = editTables(dir, index, 1, func(tx *table.Txn) error {
		if got, want := tx.Meta("test"), []byte{1, 2}; !bytes.Equal(got, want) {
			t.Errorf("got the rounds %v, want %v", got, want)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestUnfinishedRestoreIsNoNewStore(t *testing.T) {
	for folders, wantRefusal := range map[string]bool{"": false, BuildingDir: true, BuildingDir + " table": false} {
		dir := t.TempDir()
		for name := range strings.FieldsSeq(folders) {
			if err := os.Mkdir(filepath.Join(dir, name), 0o750); err != nil {
				t.Fatal(err)
			}
		}
		if err := CheckNotRestoring(dir); (err != nil) != wantRefusal {
			t.Errorf("with the folders %q: got the error %v, want one: %v", folders, err, wantRefusal)
		}
	}
}

// Each part of the state can prove that another one was lost. Such a node may have voted, and is not new.
func TestWhichStoredStatesAreComplete(t *testing.T) {
	for _, test := range []struct {
		state          storedState
		damaged, fresh bool
	}{
		{storedState{}, false, true},
		{storedState{currentTerm: 1, first: 1, last: 1, lastLogTerm: 1}, false, true},
		{storedState{currentTerm: 2, first: 1, last: 1, lastLogTerm: 1}, false, false},
		{storedState{currentTerm: 1, first: 1, last: 2, lastLogTerm: 1}, false, false},
		{storedState{currentTerm: 1, checkpoint: 1}, false, false},
		{storedState{currentTerm: 1, applied: 1}, false, false},
		{storedState{first: 1, last: 2}, true, false},
		{storedState{checkpoint: 1}, true, false},
		{storedState{applied: 1}, true, false},
		{storedState{currentTerm: 2, first: 1, last: 5, lastLogTerm: 3}, true, false},
		{storedState{currentTerm: 2, first: 2, last: 5, lastLogTerm: 2}, true, false},
		{storedState{currentTerm: 2, first: 2, last: 5, lastLogTerm: 2, checkpoint: 1}, false, false},
	} {
		if err := test.state.checkComplete(); errors.Is(err, ErrDamaged) != test.damaged {
			t.Errorf("%+v: got the error %v, want damage: %v", test.state, err, test.damaged)
		}
		if got := test.state.fresh(); got != test.fresh {
			t.Errorf("%+v: fresh: got %v, want %v", test.state, got, test.fresh)
		}
	}
}

// An om that applied a part of a malformed entry would differ from the others.
func TestMalformedEntriesAreRefused(t *testing.T) {
	whole := appendRequest(newEntry(ompb.FeatureLevel, 1, 0), nil, stamp{time: 5}, nil)
	if _, _, err := splitEntry(ompb.Release{}, whole); err != nil {
		t.Fatalf("the whole entry: %v", err)
	}
	malformed := [][]byte{
		slices.Concat([]byte{0}, whole[1:]),
		slices.Concat(whole, []byte{0}),
		binary.AppendUvarint([]byte{whole[0]}, 1<<50),
	}
	for n := range whole {
		malformed = append(malformed, whole[:n])
	}
	for _, entry := range malformed {
		if _, _, err := splitEntry(ompb.Release{}, entry); !errors.Is(err, errEntry) {
			t.Errorf("%x: got %v, want %v", entry, err, errEntry)
		}
	}
	if _, _, err := splitEntry(ompb.Release{}, newEntry(ompb.FeatureLevel+1, 0, 0)); !errors.Is(err, errTooOld) {
		t.Errorf("an entry of the next release: got %v, want %v", err, errTooOld)
	}
}
