package root

import (
	"fmt"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/undowarning"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const partOfTheDamage = "only a part of the damage"

func (w *theft) putAll(user string, names ...string) {
	w.Helper()
	for _, name := range names {
		w.put(user, name)
	}
}

func (w *theft) deleteAll(user string, names ...string) {
	w.Helper()
	var keys []client.DeleteKey
	for _, name := range names {
		keys = append(keys, client.DeleteKey{Key: name})
	}
	w.must(w.c.DeleteObjects(w.as(user), w.ref, keys, ""))
}

// addLine deletes new objects, which begins a line in the list of accidents.
func (w *theft) addLine(user string, names ...string) {
	w.Helper()
	w.putAll(user, names...)
	w.deleteAll(user, names...)
}

// fillList hides all earlier lines with fewer than three objects.
func (w *theft) fillList() {
	w.Helper()
	for i := range ompb.LatestAccidents + ompb.LargestAccidents {
		w.addLine(fmt.Sprint("job", i), "jobs/a", "jobs/b", "jobs/c")
	}
}

func TestUndoFindsOverwritesThatAFullListHides(t *testing.T) {
	w := newTheft(t)
	w.putAll("alice", "a", "b")
	w.ozone("sh snapshot create s3v/photos before", "", 0)
	w.putAll("thief", "a", "b")
	w.fillList()
	w.addLine("thief", "c")
	w.ozone("undo photos -y", "1\n", 255, "Restored 1 key", partOfTheDamage)
	w.ozone("undo photos -y --at before --by thief", "", 0, "Restored 2 keys")
	w.ozone("undo photos -y", "1\n", 0)
}

func TestUndoOfALineThatTheListOfTheBucketLacks(t *testing.T) {
	w := newTheft(t)
	w.addLine("thief", "p/a")
	w.addLine("thief", "p/b")
	lines, err := w.c.ListAccidents(t.Context(), w.ref, client.UndoOptions{})
	w.must(nil, err)
	w.fillList()
	plan, err := w.c.PlanUndo(t.Context(), w.ref, lines[0].Undo)
	if err != nil || !plan.Warnings.Has(undowarning.Adjacent) {
		t.Errorf("a line that has left the list has the warnings %v (%v)", plan.Warnings, err)
	}
	w.ozone("undo photos --prefix p/ -y", "1\n", 255, "Restored 1 key", partOfTheDamage)
	w.ozone("undo photos --prefix p/ -y", "2\n", 0, "Restored 1 key")
}

func TestUndoLooksForAdjacentLinesInTheNamedFolder(t *testing.T) {
	w := newTheft(t)
	w.putAll("alice", "p/a", "p/b")
	w.put("thief", "p/a")
	w.addLine("thief", "q/a") // within the time of the other line
	w.put("thief", "p/b")
	w.ozone("undo photos -y", "2\n", 255, partOfTheDamage)
	w.ozone("undo photos --prefix p/ -y", "1\n", 0)
}

// The history cannot tell a file that a wrong sync has overwritten from a manifest that an application keeps rewriting.
// Only if the file was deleted too, the undo of the deletions has dealt with it.
func TestUndoWarnsOfASingleOverwriteThatStays(t *testing.T) {
	for _, c := range []struct {
		listIsFull bool
		deleted    string
		exitCode   int
	}{{false, "b", 255}, {true, "b", 255}, {false, "index.html", 0}, {true, "index.html", 0}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			w := newTheft(t)
			w.putAll("alice", "index.html", "b")
			for i := range 2 {
				w.put("deployer", "index.html")
				w.ozone(fmt.Sprint("sh snapshot create s3v/photos deployed", i), "", 0) // keeps so young a version
			}
			if c.listIsFull {
				w.fillList()
			}
			w.put("deployer", "a")
			w.deleteAll("deployer", "a", c.deleted)
			out := w.ozone("undo photos -y", "1\n", c.exitCode, "Restored 2 keys")
			if warns := strings.Contains(out, partOfTheDamage); warns != (c.exitCode != 0) {
				t.Error(out)
			}
			// The last page of a large undo also finds the keys restored already.
			w.ozone("undo photos -y --by deployer", "1\n", c.exitCode)
		})
	}
}

func TestUndoWarnsOfNewObjectsThatWereOverwrittenDuringItsLine(t *testing.T) {
	w := newTheft(t)
	w.putAll("alice", "a", "b", "c")
	w.putAll("thief", "a", "b", "new1", "new2")
	w.ozone("sh snapshot create s3v/photos uploaded", "", 0) // keeps such young versions
	w.putAll("thief", "new1", "new2", "c")
	w.ozone("undo photos -y", "2\n", 255, "Restored ", partOfTheDamage)
}
