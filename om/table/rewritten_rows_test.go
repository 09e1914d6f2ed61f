package table

import (
	"strconv"
	"strings"
	"testing"
)

func TestOnlyARewrittenRowBringsACheckpoint(t *testing.T) {
	const commits, rowBytes = 100, 20_000
	const mostVersions = 1 << 20 / 2 / rowBytes // half of a small memtable
	for name, c := range map[string]struct {
		rows            int
		wantCheckpoints bool
	}{"one row": {1, true}, "many rows": {commits, false}} {
		dir := t.TempDir()
		db := open(t, dir)
		var last position
		for i := range commits {
			index := uint64(i + 1)
			set(t, db, index, strconv.Itoa(i%c.rows), strings.Repeat("v", rowBytes))
			var err error
			if last, err = readCheckpoint(dir); err != nil {
				t.Fatal(err)
			}
			if versions := index - last.index; c.wantCheckpoints && versions > mostVersions {
				t.Fatalf("%s: got %d versions since the checkpoint, want at most %d", name, versions, mostVersions)
			}
		}
		if got := last.index > 0; got != c.wantCheckpoints {
			t.Errorf("%s: got a checkpoint: %t, want %t", name, got, c.wantCheckpoints)
		}
		closed(t, db)
	}
}
