package state

import (
	"bytes"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/rs/zerolog"
	"pgregory.net/rapid"
)

// TestModel compares random histories, with repeated requests, with the model. Some of them are
// then replayed on a second replica with other batches, replayed with crashes, or installed from a
// snapshot.
func TestModel(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		dir, remove := tempDir(rt)
		defer remove()
		db := openDB(rt, filepath.Join(dir, "a"))
		defer db.Close()
		h := &history{T: rt, m: newMachine(rt, db), truth: newModel()}
		h.run(rapid.IntRange(1, 120).Draw(rt, "length"))
		h.check()
		want := h.m.hash()
		switch rapid.IntRange(0, 4).Draw(rt, "then") {
		case 0:
			second := openDB(rt, filepath.Join(dir, "b"))
			defer second.Close()
			replay(rt, second, h.m.log, len(h.m.log))
			if got := (&machine{t: rt, db: second}).hash(); got != want {
				rt.Fatalf("hash of the second replica: got %x, want %x", got, want)
			}
		case 1:
			crashes(rt, filepath.Join(dir, "c"), h.m.log, want)
		case 2:
			installed(rt, db, filepath.Join(dir, "d"), want)
		}
	})
}

// TestModelOfEntries is TestModel with several requests per entry. Their rows have the same index,
// and each request sees the changes of those before it.
func TestModelOfEntries(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		dir, remove := tempDir(rt)
		defer remove()
		db := openDB(rt, dir)
		defer db.Close()
		h := &history{T: rt, m: newMachine(rt, db), truth: newModel()}
		h.m.group = func() int { return rapid.IntRange(1, 12).Draw(rt, "requests") }
		defer h.m.flush()
		h.run(rapid.IntRange(1, 120).Draw(rt, "length"))
		h.m.flush()
		h.check()
	})
}

// replay applies the log up to entry `to` in batches of random sizes.
func replay(rt *rapid.T, db *table.DB, log []*ompb.Request, to int) {
	for at := applied(db); at < to; at = applied(db) {
		n := min(rapid.IntRange(1, 12).Draw(rt, "batch"), to-at)
		applyAll(rt, db, log[at:at+n], uint64(at), 1)
	}
}

// installed creates another replica from a snapshot of db.
func installed(rt *rapid.T, db *table.DB, dir string, want [32]byte) {
	var snapshot bytes.Buffer
	view := db.View()
	defer view.Discard()
	if err := view.Export(&snapshot); err != nil {
		rt.Fatalf("export: %v", err)
	}
	if _, _, err := table.Import(dir, &snapshot, table.Options{Log: zerolog.Nop(), MemTableSize: 1 << 20}); err != nil {
		rt.Fatalf("import: %v", err)
	}
	other := openDB(rt, dir)
	defer other.Close()
	got := (&machine{t: rt, db: other}).hash()
	if got != want {
		rt.Fatalf("the installed replica: hash: got %x, want %x", got, want)
	}
	if index, wantIndex := applied(other), applied(db); index != wantIndex {
		rt.Fatalf("the installed replica: applied index: got %v, want %v", index, wantIndex)
	}
}

func applied(db *table.DB) int {
	index, _ := db.Applied()
	return int(index)
}

// crashes replays the log with barriers and power losses in between. After each power loss, data
// since the last barrier is kept, truncated or zeroed at random.
func crashes(rt *rapid.T, dir string, log []*ompb.Request, want [32]byte) {
	for round := 0; ; round++ {
		safe := memTables(dir)
		db := openDB(rt, dir)
		durable := applied(db)
		replay(rt, db, log, rapid.IntRange(durable, len(log)).Draw(rt, "barrier at"))
		if rapid.Bool().Draw(rt, "barrier") {
			if _, _, err := db.Barrier(); err != nil {
				rt.Fatalf("barrier: %v", err)
			}
			safe = memTables(dir)
		}
		replay(rt, db, log, rapid.IntRange(applied(db), len(log)).Draw(rt, "crash at"))
		if round == 3 {
			replay(rt, db, log, len(log))
			got := (&machine{t: rt, db: db}).hash()
			if err := db.Close(); err != nil {
				rt.Fatalf("close: %v", err)
			}
			if got != want {
				rt.Fatalf("hash of the state after crashes: got %x, want %x", got, want)
			}
			return
		}
		next := dir + "x"
		powerLoss(rt, dir, next, safe)
		if err := db.Close(); err != nil {
			rt.Fatalf("close: %v", err)
		}
		dir = next
	}
}

// memTables returns the content of badger's memtable logs.
func memTables(dir string) map[string][]byte {
	out := map[string][]byte{}
	names, _ := filepath.Glob(filepath.Join(dir, "*.mem"))
	for _, name := range names {
		if b, err := os.ReadFile(name); err == nil { // else it was just flushed
			out[filepath.Base(name)] = b
		}
	}
	return out
}

// powerLoss copies dir as it may be after a power loss: each page of a log that has changed since
// the barrier is either new or old. badger flushes in the background, so powerLoss repeats the copy
// until the set of files is the same twice. Then the later copy has all files that its manifest
// names, completely.
func powerLoss(rt *rapid.T, dir, to string, safe map[string][]byte) {
	before, files := copyOfDir(dir), copyOfDir(dir)
	for !sameFiles(before, files) {
		before, files = files, copyOfDir(dir)
	}
	if err := os.MkdirAll(to, 0o700); err != nil {
		rt.Fatalf("%v", err)
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if strings.HasSuffix(name, ".mem") {
			damage(rt, files[name], safe[name])
		}
		if err := os.WriteFile(filepath.Join(to, name), files[name], 0o600); err != nil {
			rt.Fatalf("%v", err)
		}
	}
}

func copyOfDir(dir string) map[string][]byte {
	out := map[string][]byte{}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil
	}
	for _, e := range entries {
		if e.Name() == "LOCK" || strings.HasSuffix(e.Name(), ".vlog") {
			continue
		}
		if b, err := os.ReadFile(filepath.Join(dir, e.Name())); err == nil { // else it went away meanwhile
			out[e.Name()] = b
		}
	}
	return out
}

// sameFiles reports whether two copies have the same names, sizes and manifest.
func sameFiles(a, b map[string][]byte) bool {
	return maps.EqualFunc(a, b, func(x, y []byte) bool { return len(x) == len(y) }) &&
		slices.Equal(a["MANIFEST"], b["MANIFEST"])
}

func damage(rt *rapid.T, now, before []byte) {
	const page = 4096
	before = append(slices.Clone(before), make([]byte, max(0, len(now)-len(before)))...)
	for at := 0; at < len(now); at += page {
		end := min(at+page, len(now))
		if !slices.Equal(now[at:end], before[at:end]) && rapid.Bool().Draw(rt, "page lost") {
			copy(now[at:end], before[at:end])
		}
	}
}
