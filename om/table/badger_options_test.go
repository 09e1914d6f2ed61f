package table

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// A server may get less memory after a crash, when its rows are still in the log of a larger memtable.
func TestOpenWithSmallerMemTablesAfterACrash(t *testing.T) {
	testenv.NeedPatch(t, Patched())
	dir, crashed := filepath.Join(t.TempDir(), "table"), filepath.Join(t.TempDir(), "crashed")
	db, err := Open(dir, Options{MemTableSize: 8 << 20})
	if err != nil {
		t.Fatal(err)
	}
	for i := range 100 {
		set(t, db, uint64(i+1), strconv.Itoa(i), strings.Repeat("v", 50_000))
	}
	want := all(db)
	_, _, err = db.Barrier()
	if err := errors.Join(err, os.CopyFS(crashed, os.DirFS(dir)), db.Close()); err != nil {
		t.Fatal(err)
	}
	if db, err = Open(crashed, small()); err != nil {
		t.Fatal(err)
	}
	defer closed(t, db)
	got := all(db)
	if len(got) < 100 {
		t.Errorf("rows: got %v, want at least 100", len(got))
	}
	if !maps.Equal(got, want) {
		t.Errorf("the %v rows after the crash differ from the %v wanted ones", len(got), len(want))
	}
}
