package raftnode

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/table/tabletest"
)

// backedUp returns a node with a short log, and an export of it with its position.
func backedUp(t *testing.T) (n *Node, base []byte, index, term uint64) {
	cfg := oneConfig(t, testenv.FastTempDir(t))
	cfg.onlyOurCheckpoints()
	cfg.TrailingLogs = 1
	n = openOne(t, cfg)
	mustPropose(t, n, createVolume("vol"))
	mustPropose(t, n, createBucket("vol", "bucket"))
	var stream bytes.Buffer
	if err := n.View(func(tx *table.Txn) error { index, term = tx.Index(), tx.Term(); return tx.Export(&stream) }); err != nil {
		t.Fatal(err)
	}
	return n, stream.Bytes(), index, term
}

func unpackedHash(t *testing.T, parts ...[]byte) (hash [32]byte, err error) {
	dir := filepath.Join(testenv.FastTempDir(t), "table")
	if _, _, err := Unpack(dir, bytes.NewReader(slices.Concat(parts...))); err != nil {
		return hash, err
	}
	db, err := table.Open(dir, table.Options{ReadOnly: true})
	if err != nil {
		return hash, err
	}
	tx := db.View()
	hash = tabletest.Hash(tx)
	tx.Discard()
	return hash, db.Close()
}

// TestChangesContinueABackup: base and changes give the state of the node, across a new term and a checkpoint. A
// missing or truncated piece is refused.
func TestChangesContinueABackup(t *testing.T) {
	testenv.Long(t)
	n, base, index, term := backedUp(t)
	closeNode(t, n)
	n = openOne(t, n.cfg)
	defer closeNode(t, n)
	parts := [][]byte{base}
	follow := func() {
		for index < n.Applied() {
			changes, last, lastTerm, err := n.Changes("dn", index, term)
			if err != nil {
				t.Fatalf("the changes after entry %d: %v", index, err)
			}
			if len(changes) == 0 || len(changes) > maxChanges {
				t.Fatalf("got %d bytes after entry %d, want 1 to %d", len(changes), index, maxChanges)
			}
			parts, index, term = append(parts, changes), last, lastTerm
		}
	}
	follow()
	for i := range 3300 { // more than one record
		mustPropose(t, n, commitKey("vol", "bucket", fmt.Sprint(i%50, strings.Repeat("k", 1000))))
	}
	if err := n.Checkpoint(); err != nil {
		t.Fatal(err)
	}
	follow()
	if changes, _, _, err := n.Changes("dn", index, term); err != nil {
		t.Fatalf("after the last entry: %v", err)
	} else if len(changes) > 0 {
		t.Fatalf("after the last entry: bytes of changes: got %v, want 0", len(changes))
	}
	if len(parts) != 4 {
		t.Fatalf("got %d parts, want 4", len(parts))
	}
	if hash, err := unpackedHash(t, parts...); err != nil {
		t.Errorf("unpacking the parts: %v", err)
	} else if want := stateHash(t, n); hash != want {
		t.Errorf("hash of the unpacked state: got %x, want %x", hash, want)
	}
	if _, err := unpackedHash(t, parts[0], parts[1], parts[3]); err == nil {
		t.Error("a gap was accepted")
	}
	for _, cut := range []int{1, len(parts[1]) - 1} {
		if _, err := unpackedHash(t, parts[0], parts[1][:cut]); err == nil {
			t.Errorf("%d bytes of a record were accepted", cut)
		}
	}
}

// TestChangesOfAnotherHistory: a backup with another term, a newer one, and one from before the log are not continued.
func TestChangesOfAnotherHistory(t *testing.T) {
	n, _, index, term := backedUp(t)
	defer closeNode(t, n)
	refused := func(what string, index, term uint64) {
		if _, _, _, err := n.Changes("dn", index, term); !errors.Is(err, ErrCannotContinueBackup) {
			t.Errorf("%s: %v", what, err)
		}
	}
	refused("another term at the end", index, term+1)
	refused("newer", index+1, term)
	mustPropose(t, n, createVolume("later"))
	refused("another term", index, term+1)
	if err := n.Checkpoint(); err != nil {
		t.Fatal(err)
	}
	refused("before the log", index, term)
}
