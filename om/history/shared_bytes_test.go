package history

import (
	"fmt"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func (r *rig) copy(bucket, key, toBucket, toKey string) {
	r.change(ompb.New(&ompb.CopyKey{Source: ref(bucket), SourceKey: key, Ref: ref(toBucket), Key: toKey}))
}

// wantPastBytes measures without the pause, and checks the size of all histories.
func (r *rig) wantPastBytes(after string, want uint64) {
	r.t.Helper()
	r.sharing.again = time.Time{}
	for more := true; more; {
		var err error
		if more, err = r.MeasureSharing(r.t.Context()); err != nil {
			r.t.Fatal(err)
		}
	}
	got, err := raftnode.Read(r.node, r.PastBytes)
	if err != nil {
		r.t.Fatal(err)
	}
	if got != want {
		r.t.Errorf("after %s, the history has %d bytes, want %d", after, got, want)
	}
}

func TestSharedBytesAreNoHistory(t *testing.T) {
	r := newRig(t)
	r.put("one", "attempt")
	r.copy("one", "attempt", "one", "task")
	r.remove("one", "attempt")
	r.copy("one", "task", "one", "part")
	r.remove("one", "task")
	r.wantPastBytes("two renames", 0)

	r.copy("one", "part", "two", "part")
	r.remove("one", "part")
	r.wantPastBytes("a move to another bucket", 0)

	r.remove("two", "part")
	r.wantPastBytes("the deletion of the last copy", 100)

	r.put("two", "other")
	r.remove("two", "other")
	r.wantPastBytes("the deletion of another object", 200)
}

func TestSharingIsMeasuredOnAllPages(t *testing.T) {
	r := newRig(t)
	r.put("one", "kept")
	copies := &ompb.DeleteKeys{Ref: ref("one")}
	for i := range 1000 {
		copies.Keys = append(copies.Keys, &ompb.KeyToDelete{Key: fmt.Sprint(i)})
		r.copy("one", "kept", "one", fmt.Sprint(i))
	}
	r.change(ompb.New(copies))
	r.copy("one", "kept", "one", "last")
	r.remove("one", "last")
	r.wantPastBytes("the deletion of 1,001 copies", 0)
}
