package raftnode

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// records is a Journal that keeps only the last record.
type records struct {
	Journal
	last []byte
}

func (r *records) Append(_ uint64, record []byte) (bool, error) {
	r.last = record
	return false, nil
}

func (*records) Bounds() (base, last uint64, err error) { return 0, 0, nil }

// No later checkpoint can succeed, so om must end. The server then builds the table again from the journal.
func TestFailedCheckpointEndsANodeWithAJournal(t *testing.T) {
	c, fatal := oneConfig(t, t.TempDir()), make(chan error, 1)
	c.Journal, c.CheckpointEntries = &records{}, 1
	c.Fatal = func(err error) {
		select {
		case fatal <- err:
		default:
		}
	}
	n := openOne(t, c)
	defer n.Close() //nolint:errcheck // its last checkpoint fails too
	// After this checkpoint, the next is due only with another entry.
	if err := errors.Join(n.Checkpoint(), os.Mkdir(filepath.Join(c.Dir, "table", "MARKER.tmp"), 0o750)); err != nil {
		t.Fatal(err)
	}
	mustPropose(t, n, createVolume("volume"))
	select {
	case err := <-fatal:
		if !strings.Contains(err.Error(), "MARKER.tmp") {
			t.Error(err)
		}
	case <-testContext(t).Done():
		t.Error("the node keeps running, want a fatal error that names MARKER.tmp")
	}
}

// The rest is tested with real journals, in package standalone.
func TestTruncatedRecordIsRefused(t *testing.T) {
	j := &records{}
	entry := &raft.Log{Index: 300, Term: 1 << 50, Type: raft.LogConfiguration, Data: []byte("members")}
	if err := (journalLog{InmemStore: raft.NewInmemStore(), journal: j, bytes: new(atomic.Int64)}).StoreLogs([]*raft.Log{entry}); err != nil {
		t.Fatal(err)
	}
	logs, err := decodeRecord(j.last)
	if err != nil {
		t.Fatal(err)
	}
	if len(logs) != 1 {
		t.Fatalf("the record has %d entries, want 1", len(logs))
	}
	type fields struct {
		index, term uint64
		data        string
	}
	want := fields{300, 1 << 50, "members"}
	if got := (fields{logs[0].Index, logs[0].Term, string(logs[0].Data)}); got != want {
		t.Fatalf("the entry is %+v, want %+v", got, want)
	}
	for n := 1; n < len(j.last); n++ {
		if _, err := decodeRecord(j.last[:n]); err == nil {
			t.Errorf("%d of %d bytes were accepted", n, len(j.last))
		}
	}
}

func TestALargeLogInMemoryIsTrimmedEarly(t *testing.T) {
	c := oneConfig(t, t.TempDir())
	c.Journal, c.Memory, c.TrailingLogs, c.CheckpointPeriod = &records{}, 32<<20, 1, time.Hour
	n := openOne(t, c)
	defer n.Close() //nolint:errcheck
	for i := range 20 {
		req := createVolume(fmt.Sprint("volume", i))
		req.User = strings.Repeat("u", 60_000)
		_, _ = n.Propose(testContext(t), req) // a refused request is in the log too
	}
	testenv.Eventually(t, "the log is trimmed", func() bool {
		first, err := n.logs.FirstIndex()
		return err == nil && first > 10
	})
}
