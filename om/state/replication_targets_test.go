package state

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Only a sender empties the queue of a target, so senders must find every target that has one.
func TestSendersFindATargetUntilItsQueueIsEmpty(t *testing.T) {
	setRules := func(m *machine, rules *ompb.ChangeTargets_Rules) {
		m.must(changeTargets("bkt", &ompb.ChangeTargets{Change: &ompb.ChangeTargets_Rules_{Rules: rules}}))
	}
	for name, c := range map[string]struct {
		change       func(m *machine, target uint64)
		wantOfBucket int // targets that the owner of the bucket sees
		wantWhenIdle int // targets that senders find once the queue is empty
	}{
		"enabled": {func(*machine, uint64) {}, 1, 1},
		"disabled": {func(m *machine, target uint64) {
			disabled := []*ompb.ReplicationRule{{Target: target, Disabled: true}}
			setRules(m, &ompb.ChangeTargets_Rules{Document: []byte("rules"), Rules: disabled})
		}, 1, 0},
		"removed": {func(m *machine, target uint64) {
			setRules(m, &ompb.ChangeTargets_Rules{})
			removal := &ompb.ChangeTargets{Target: target, Change: &ompb.ChangeTargets_Remove{Remove: true}}
			m.must(changeTargets("bkt", removal))
		}, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			m := undoMachine(t)
			count := func(bucket *ompb.BucketRef) int {
				return len(m.must(ompb.New(&ompb.ListTargets{Ref: bucket})).GetTargets().GetTargets())
			}
			s := m.replicate("bkt", false)
			m.put("bkt", "key", 1)
			c.change(m, s.target.Id)
			wantEqual(t, "targets of the bucket", count(ref("bkt")), c.wantOfBucket)
			wantEqual(t, "targets for senders while a change waits", count(nil), 1)
			s.catchUp(m)
			wantEqual(t, "targets for senders when nothing waits", count(nil), c.wantWhenIdle)
		})
	}
}
