package table

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/system/ballast"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// The rows are more than a memtable, so a new log is created and a table has to wait.
func TestCommitsLiveOnBallastUntilThereIsSpace(t *testing.T) {
	testenv.Medium(t)
	testenv.NeedPatch(t, Patched())
	disk := t.TempDir()
	testenv.MountTmpfs(t, disk, "320m")
	dir, filler := filepath.Join(disk, "table"), filepath.Join(disk, "filler")
	db := open(t, dir)
	ballast.Keep(disk)
	if err := os.WriteFile(filler, make([]byte, 320<<20), 0o600); !ballast.IsFull(err) {
		t.Fatalf("filling the disk: %v", err)
	}
	const rows = 120
	content := strings.Repeat("x", 10_000)
	for i := range uint64(rows) {
		set(t, db, i+1, fmt.Sprint(i), content)
	}
	closed(t, db)
	db = open(t, dir)
	defer closed(t, db)
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	testenv.Eventually(t, "the tables are written", func() bool { return db.Size() > rows*10_000 })
	for i := range rows {
		if value(db, fmt.Sprint(i)) != content {
			t.Fatalf("row %d is lost: %v", i, db.Err())
		}
	}
}
