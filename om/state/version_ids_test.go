package state

import (
	"fmt"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/versionid"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// A target of replication takes both spellings of an id for the same version, and would keep only one of two.
func (m *machine) wantDistinctIDs(n int) {
	m.t.Helper()
	ids := map[string]bool{}
	for _, v := range m.must(listVersions(&ompb.ListVersions{Ref: ref("bkt")})).GetVersions().Versions {
		ids[versionid.Dashed(v.VersionId)] = true
	}
	if len(ids) != n {
		m.t.Fatalf("the versions %q have %d different ids, want %d", m.versionsOf(), len(ids), n)
	}
}

func TestUndoAvoidsAnIDThatACopyHasInTheOtherSpelling(t *testing.T) {
	m := undoMachine(t)
	m.must(setVersions("bkt", enabled))
	v := m.put("bkt", "k", 1)
	at := m.thisState()
	m.must(copied{id: versionid.Dashed(v.VersionId), date: 1, local: 2}.request())
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at, LockFiles: true})
	m.wantDistinctIDs(2)
}

func TestNewVersionAvoidsAnIDThatACopyHasForeseen(t *testing.T) {
	m := testMachine(t)
	m.must(setVersions("bkt", enabled))
	first := m.must(copied{date: maxDate, local: 1}.request()).GetKey().Key
	next := fmt.Sprintf("%016x%016x", maxDate+1, first.Serial+2)
	m.must(copied{id: versionid.Dashed(next), date: 1, local: 2}.request())
	m.put("bkt", "k", 3)
	m.wantDistinctIDs(3)
}
