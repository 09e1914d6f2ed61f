package raftnode

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
)

// The node crashes while it installs a snapshot of entry 7 of term 2. Its own log has only entries of term 1.
func TestInstallationOfASnapshotIsAtomic(t *testing.T) {
	for name, tt := range map[string]struct{ last, applied, wantCheckpoint, wantLast uint64 }{
		"before the table was replaced":   {last: 5, applied: 3, wantLast: 5},
		"after the table was replaced":    {last: 5, applied: 7, wantCheckpoint: 7},
		"with a deposed leader's entries": {last: 9, applied: 7, wantCheckpoint: 7},
	} {
		t.Run(name, func(t *testing.T) {
			logs, store := testLog(t, t.TempDir(), 1<<20)
			store(int(tt.last), nil)
			s, err := openSnapshots(t.TempDir(), logs)
			if err != nil {
				t.Fatal(err)
			}
			s.incoming = &snapshotFile{meta: raft.SnapshotMeta{Index: 7, Term: 2}}
			if err := s.beginInstall(7, 2); err != nil {
				t.Fatal(err)
			}
			if s, err = openSnapshots(s.dir, logs); err != nil {
				t.Fatal(err)
			}
			if err := s.recoverAtStart(tt.applied, tt.applied); err != nil {
				t.Fatal(err)
			}
			last, _ := logs.LastIndex()
			if got := s.index(); got != tt.wantCheckpoint {
				t.Errorf("the checkpoint is at entry %d, want %d", got, tt.wantCheckpoint)
			}
			if last != tt.wantLast {
				t.Errorf("the log ends at entry %d, want %d", last, tt.wantLast)
			}
			if _, err := os.Stat(filepath.Join(s.dir, installingFile)); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("the record of the installation is left: %v", err)
			}
		})
	}
}
