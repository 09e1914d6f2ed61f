package history

import (
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// An attacker cannot hide deletions or overwrites by spreading them over many hours.
func TestSlowChangesAddUpForEachUser(t *testing.T) {
	at := func(hour int64) int64 { return int64(minSettledAge) + hour*int64(time.Hour) }
	settled := &ompb.KeyInfo{WrittenNs: 0}
	changes := slowChanges{}
	for hour := range int64(3) {
		changes.add(&ompb.Removal{User: "mallory", TimeNs: at(hour), Size: 1}, settled)
		changes.add(&ompb.Removal{User: "mallory", TimeNs: at(hour), Size: 10, Overwritten: true}, settled)
		changes.add(&ompb.Removal{User: "mallory", TimeNs: at(hour), Size: 10, Overwritten: true}, settled)
	}
	changes.add(&ompb.Removal{User: "alice", TimeNs: at(1), Size: 5, Overwritten: true}, settled)
	changes.add(&ompb.Removal{User: "cache", TimeNs: at(0), Size: 7}, &ompb.KeyInfo{WrittenNs: 1}) // just too young

	wantTotals := func(when string, want ...*ompb.ChangeSet) {
		t.Helper()
		got := changes.totalsByUser()
		if !slices.EqualFunc(got, want, func(a, b *ompb.ChangeSet) bool { return proto.Equal(a, b) }) {
			t.Errorf("%s: got the totals %v, want %v", when, got, want)
		}
	}
	alice := &ompb.ChangeSet{User: "alice", FirstNs: at(1), LastNs: at(1), Overwritten: 1, Bytes: 5}
	wantTotals("of three hours", alice,
		&ompb.ChangeSet{User: "mallory", FirstNs: at(0), LastNs: at(2), Deleted: 3, Overwritten: 6, Bytes: 63})
	changes.forgetBefore(at(1))
	wantTotals("without the first hour", alice,
		&ompb.ChangeSet{User: "mallory", FirstNs: at(1), LastNs: at(2), Deleted: 2, Overwritten: 4, Bytes: 42})
}
