package state

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// The writer of an append can choose its size and its ETag, so neither says that the content is the same.
func TestUndoOfAForgedAppend(t *testing.T) {
	m := undoMachine(t)
	m.put("bkt", "k", 1)
	short := m.thisState()
	m.must(etag(appendAt("bkt", "k", 1, block(2, 20)), md5Hex("a")))
	genuine := m.thisState()
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: short, Exact: true})
	m.must(etag(appendAt("bkt", "k", 1, block(3, 20)), md5Hex("a")))
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: genuine, Exact: true})
	if v := m.must(get("bkt", "k")).GetKey().Key; v.Blocks[1].Id.Local != 2 {
		t.Error(v)
	}
}

// An undo to a time before an append must not leave a shortened version in the place of the whole one.
func TestUndoPutsBackWholeVersions(t *testing.T) {
	m := undoMachine(t)
	m.put("bkt", "k", 1)
	short := m.thisState()
	m.must(appendAt("bkt", "k", 1, block(2, 20)))
	m.must(setVersions("bkt", enabled))
	m.put("bkt", "k", 3)
	m.removed(removeVersion("bkt", "k", nullVersion))
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: short})
	m.wantKeys("bkt", nil, "k 1")
	if v := m.must(getVersion("bkt", "k", nullVersion)).GetKey().Key; v.Size != 21 {
		t.Error(v)
	}
}
