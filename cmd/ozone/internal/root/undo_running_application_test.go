package root

import (
	"sync/atomic"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// An application finds its bucket empty, and writes a new manifest.
func TestUndoNamesAKeyThatWasWrittenAfterItsPeriod(t *testing.T) {
	t.Parallel()
	w := newCompromise(t)
	w.putAll("app", "manifest", "segment")
	w.deleteAll("thief", "manifest", "segment")
	w.put("app", "manifest")
	out := w.ozone("undo photos -y", "1\n", 0, "Restored 1 key", "after the period: manifest.")
	w.follow(out, "To revert the later changes too", "Restored 1 key")
	w.ozone("undo photos -y --by thief", "1\n", 0)
}

func TestUndoByUserFailsForAKeyThatAnotherUserHasWrittenSince(t *testing.T) {
	t.Parallel()
	w := newCompromise(t)
	w.putAll("app", "manifest", "segment")
	w.ozone("sh snapshot create /s3v/photos intact", "", 0)
	w.deleteAll("thief", "manifest", "segment")
	w.put("app", "manifest")
	const undo = "sh bucket undo /s3v/photos --at intact"
	w.ozone(undo+" --by thief", "", 255, "Restored 1 key", "since: manifest.")
	w.ozone(undo+" --prefix manifest", "", 0, "Restored 1 key")
	w.ozone(undo+" --by thief", "", 0)
}

func TestReversalNamesTheKeysThatWereWrittenAfterTheUndo(t *testing.T) {
	t.Parallel()
	w := newCompromise(t)
	w.putAll("app", "manifest", "segment")
	w.deleteAll("thief", "manifest", "segment")
	out := w.ozone("undo photos -y", "1\n", 0, "Restored 2 keys")
	w.put("app", "manifest")
	w.follow(out, "To take this undo back", "Deleted 1 key", "after the period: manifest.")
}

func TestUndoFailsForAKeyThatIsWrittenMeanwhile(t *testing.T) {
	store := ozonetest.Start(t)
	c, replies := connect(t, store)
	other, _ := connect(t, store)
	w, app := &compromise{t, c, client.S3Bucket("photos")}, &compromise{t, other, client.S3Bucket("photos")}
	var hasWritten atomic.Bool
	replies.edit = func(r *ompb.Response) {
		if r.GetUndoPlan() != nil && !hasWritten.Swap(true) {
			app.put("app", "manifest")
		}
	}
	w.ozone("sh bucket create s3v/photos", "", 0)
	w.addLine("app", "manifest", "segment")
	w.ozone("undo photos -y", "1\n", 255, "Restored 1 key", "such as manifest", "stop those clients")
	w.follow(w.ozone("undo photos -y", "1\n", 0), "To revert the later changes too", "Restored 1 key")
}

func TestUndoLeavesWhatWasWrittenAfterItsPreview(t *testing.T) {
	for written, exitCode := range map[string]int{"new": 0, "untouched": 0, "manifest": 255} {
		store := ozonetest.Start(t)
		c, replies := connect(t, store)
		other, _ := connect(t, store)
		w, app := &compromise{t, c, client.S3Bucket("photos")}, &compromise{t, other, client.S3Bucket("photos")}
		var hasWritten atomic.Bool
		replies.edit = func(r *ompb.Response) {
			if r.GetUndoPlan() != nil && !hasWritten.Swap(true) {
				app.put("bob", written)
			}
		}
		w.ozone("sh bucket create s3v/photos", "", 0)
		w.putAll("app", "manifest", "segment", "untouched")
		w.ozone("sh snapshot create s3v/photos before", "", 0)
		w.deleteAll("app", "manifest", "segment")
		w.ozone("undo photos --at before --exact", "yes\n", exitCode, "Would restore 2 keys")
		if o, err := c.StatObject(t.Context(), w.key(written), ""); err != nil {
			t.Errorf("%v: got error %v, want none", written, err)
		} else if o.Owner != "bob" {
			t.Errorf("%v: owner: got %q, want %q", written, o.Owner, "bob")
		}
	}
}
