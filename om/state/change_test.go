package state

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// No handler makes these edits. If one ever does, change is the last guard of the version.
func TestChangeRefusesEditsThatWouldHarmAVersion(t *testing.T) {
	t.Parallel()
	m := lockedMachine(t)
	m.must(commit("locked", "k", nil))
	m.hold("locked", "k", "", true, "")
	m.must(commit("locked", "k", nil))
	tx := m.db.Update()
	defer tx.Discard()
	c := &call{tx: tx, index: m.index + 1, req: &ompb.Request{TimeNs: m.now}}
	bucket := c.bucketRow("vol", "locked")
	current := c.current(bucket, "k")
	held := c.findByOrder(bucket, "k", orderOf(c.nextOlder(bucket, current)))
	withHeldID := &ompb.KeyInfo{Key: "k", VersionId: held.VersionId}
	withHeldOrder := &ompb.KeyInfo{Key: "k", Serial: held.Serial, OrderNs: held.OrderNs}
	for _, row := range []struct {
		name string
		why  cause
		edit edit
		want ozerr.Code
	}{
		{"an append", byClient, edit{old: held, new: proto.CloneOf(held), appended: &ompb.KeyInfo{}}, ozerr.KeyLocked},
		{"a removal by a release of locks", byRelease, edit{old: held}, ozerr.KeyLocked},
		{"a removal by an administrator's undo", byAdminUndo, edit{old: held}, ozerr.KeyLocked},
		{"a new version with its id", byClient, edit{new: withHeldID}, ozerr.Internal},
		{"a replacement of another version with its id", byClient, edit{old: current, new: withHeldID}, ozerr.Internal},
		{"a restored version with its order", byUndo, edit{new: withHeldOrder, needsNewID: true}, ozerr.Internal},
	} {
		harmless := edit{new: &ompb.KeyInfo{Key: "other"}, needsNewID: true}
		wantEqual(t, row.name, ozerr.CodeOf(c.change(bucket, row.why, harmless, row.edit)), row.want)
		wantEqual(t, row.name+": the edit before it is made", c.current(bucket, "other") != nil, false)
	}
}
