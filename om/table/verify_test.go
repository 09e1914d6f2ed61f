package table

import (
	"errors"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

func TestVerifyRewritesATableThatDiffersOnTheDisk(t *testing.T) {
	dir := testenv.FastTempDir(t)
	db, err := Open(dir, Options{})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(storeRows(db.badger, map[string][]byte{"row": {1}}, 1), db.Close()); err != nil {
		t.Fatal(err)
	}
	if db, err = Open(dir, Options{}); err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if err := db.Verify(db.Files()...); err != nil {
		t.Fatalf("nothing is damaged yet: %v", err)
	} else if got := db.Rewritten(); got != 0 {
		t.Fatalf("nothing is damaged yet: rewritten files: got %v, want 0", got)
	}
	healthy, damaged := db.readDisk, func(string) ([]byte, error) { return []byte("rot"), nil }
	db.readDisk, db.sync = damaged, func(string) error { db.readDisk = healthy; return nil }
	if err := db.Verify(db.Files()...); err != nil {
		t.Errorf("damage that a write repairs: %v", err)
	} else if got := db.Rewritten(); got != 1 {
		t.Errorf("damage that a write repairs: rewritten files: got %v, want 1", got)
	}
	db.readDisk, db.sync = damaged, func(string) error { return nil }
	if err := db.Verify(db.Files()...); !errors.Is(err, ErrCorrupt) {
		t.Errorf("damage that lasts: %v", err)
	}
}
