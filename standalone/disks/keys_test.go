package disks

import (
	"errors"
	"os"
	"testing"
)

// A store with the marker but without the key refuses to start.
func TestMarkerIsNotWrittenBeforeItsKey(t *testing.T) {
	folder, err := os.OpenRoot(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = folder.Close() }()
	if err := folder.Mkdir(SSEKey+".tmp", 0o700); err != nil { // interrupts the writing at the key
		t.Fatal(err)
	}
	s := &Set{keys: map[string][]byte{SSEKeyNeeded: nil, SSEKey: []byte("key")}}
	for range 20 { // the order of a map is random
		if err := s.writeKeysInUse(&Disk{root: folder}); err == nil {
			t.Fatal("the key was written, want an error")
		}
	}
	if _, err := folder.Stat(SSEKeyNeeded); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("looking for the marker: got %v, want that it is missing", err)
	}
}
