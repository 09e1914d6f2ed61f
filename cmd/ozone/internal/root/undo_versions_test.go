package root

import (
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
)

func TestUndoFailsIfAnErasedMarkerLeavesADeletedObjectVisible(t *testing.T) {
	t.Parallel()
	w := newCompromise(t)
	w.set("alice", client.BucketChange{Versioning: "Enabled"})
	w.put("app", "withdrawn")
	deleted, err := w.c.DeleteObjects(w.as("app"), w.ref, []client.DeleteKey{{Key: "withdrawn"}}, "")
	w.must(nil, err)
	w.ozone("sh snapshot create /s3v/photos intact", "", 0)
	marker := client.DeleteKey{Key: "withdrawn", VersionID: deleted[0].VersionID}
	w.must(w.c.DeleteObjects(w.as("thief"), w.ref, []client.DeleteKey{marker}, ""))
	w.ozone("sh snapshot create /s3v/photos halfway", "", 0)
	w.erase("withdrawn")

	const undo = "sh bucket undo /s3v/photos --by thief --at "
	w.ozone(undo+"halfway", "", 255, "markers were erased: withdrawn.", "--exact")
	w.ozone(undo+"intact", "", 255, "markers were erased: withdrawn.", "--exact")
	w.ozone(undo+"intact --exact", "", 0, "Deleted 1 key")
	w.ozone(undo+"intact", "", 0)
}

func TestUndoThatAnErasedMarkerBlocksAdvisesAnExactUndoOfTheKey(t *testing.T) {
	t.Parallel()
	w := newCompromise(t)
	w.set("alice", client.BucketChange{Versioning: "Enabled"})
	w.put("app", "twice")
	w.put("app", "twice")
	newer, err := w.c.GetObject(w.Context(), w.key("twice"), "")
	w.must(nil, err)
	deleted, err := w.c.DeleteObjects(w.as("app"), w.ref, []client.DeleteKey{{Key: "twice"}}, "")
	w.must(nil, err)
	w.ozone("sh snapshot create /s3v/photos intact", "", 0)
	for _, id := range []string{deleted[0].VersionID, newer.VersionID} {
		w.must(w.c.DeleteObjects(w.as("app"), w.ref, []client.DeleteKey{{Key: "twice", VersionID: id}}, ""))
	}
	w.put("app", "unrelated")

	out := w.ozone("undo /s3v/photos --at intact --yes", "", 255, "ozone undo /s3v/photos/KEY --exact --at TIME")
	if strings.Contains(out, "undo that deletion") {
		t.Errorf("the advice names a deletion that does not exist:\n%s", out)
	}
	w.ozone("undo /s3v/photos/twice --exact --at intact --yes", "", 0, "Deleted 1 key")
	w.ozone("undo /s3v/photos --at intact --yes", "", 0)
}
