package membership

import (
	"errors"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TestTrialRemembersSilentOMs: om1 was recovered too and has newer metadata. Its own trial ends first, and while it
// opens its state, it does not answer. The older state must not be used because of that.
func TestTrialRemembersSilentOMs(t *testing.T) {
	const silenceWait, leaderWait = 5 * time.Second, 15 * time.Second
	silent := peerResponse{err: errors.New("om1 is not ready")}
	tr := newTrial(raftnode.Recovery{ID: 20, From: 5}, "")
	check := func(om1 peerResponse, first bool, newer string, limit time.Duration) {
		t.Helper()
		if got := tr.hear(map[string]peerResponse{"om1": om1, "om2": silent}); got != first {
			t.Errorf("an om answers for the first time: %t", got)
		}
		if n, l := tr.compare(2, leaderWait); n != newer || l != limit {
			t.Errorf("newer: %q, wait %s; want %q and %s", n, l, newer, limit)
		}
	}
	check(silent, false, "", silenceWait)
	check(peerResponse{info: &ompb.GroupInfo{UnusedRecovery: 10, UnusedFrom: 9}}, true, "om1", leaderWait)
	check(silent, false, "om1", leaderWait)
	if sign := tr.ledBy("om3"); sign != "" {
		t.Errorf("needless: %s", sign)
	}
	check(peerResponse{info: &ompb.GroupInfo{Recovery: 10, Applied: 11, Leader: "om1"}}, false, "om1", leaderWait)
	if tr.ledBy("om3") == "" {
		t.Error("the leader of an earlier recovery is not taken as a sign")
	}
}

// TestTrialEndsWithALaterRecovery: the other om was recovered later and leads, so this one has to join it.
func TestTrialEndsWithALaterRecovery(t *testing.T) {
	tr := newTrial(raftnode.Recovery{ID: 20, From: 5}, "")
	tr.hear(map[string]peerResponse{"om1": {info: &ompb.GroupInfo{UnusedRecovery: 30}}})
	if err := tr.overtaken(); err != nil {
		t.Errorf("before the later recovery is used: %v", err)
	}
	tr.hear(map[string]peerResponse{"om1": {info: &ompb.GroupInfo{Recovery: 30, Leader: "om1"}}})
	if err := tr.overtaken(); !errors.Is(err, raftnode.ErrAbandoned) {
		t.Errorf("got %v", err)
	}
}
