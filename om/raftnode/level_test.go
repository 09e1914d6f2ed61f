package raftnode

import (
	"errors"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func setLevel(level uint32) *ompb.Request {
	return &ompb.Request{Op: &ompb.Request_SetFeatureLevel{SetFeatureLevel: &ompb.SetFeatureLevel{Level: level}}}
}

// nextRelease plays a release that has added a request and a field.
func nextRelease() ompb.Release {
	return ompb.Release{NextFields: []protoreflect.FullName{"ozone.om.Request.change_iam", "ozone.om.CommitKey.key"}}
}

// A request that an om of an older release would not understand is refused until the feature
// level is raised.
func TestNewRequestsNeedTheFeatureLevel(t *testing.T) {
	cfg := oneConfig(t, t.TempDir())
	cfg.Release = nextRelease()
	n := openOne(t, cfg)
	defer closeNode(t, n)
	change := &ompb.Request{User: "u", Op: &ompb.Request_ChangeIam{ChangeIam: &ompb.ChangeIAM{}}}
	if _, err := n.Propose(testContext(t), change); !errors.Is(err, ozerr.NotSupported) {
		t.Errorf("a new request at the old level: %v", err)
	}
	if _, err := n.Propose(testContext(t), ompb.New(&ompb.DeleteKeys{})); err != nil {
		t.Errorf("an old request at the old level: %v", err)
	}
	mustPropose(t, n, setLevel(ompb.FeatureLevel+1))
	if _, err := n.Propose(testContext(t), change); err != nil {
		t.Errorf("a new request at the new level: %v", err)
	}
}

// An entry of an older leader can have fields that the leader has only passed on. Older oms ignore
// them, so newer ones must too.
func TestEntryOfAnOlderLeader(t *testing.T) {
	body, err := proto.Marshal(ompb.New(&ompb.CommitKey{Key: "new field"}))
	if err != nil {
		t.Fatal(err)
	}
	for level, want := range map[uint32]string{ompb.FeatureLevel: "", ompb.FeatureLevel + 1: "new field"} {
		got, bodies, err := splitEntry(nextRelease(), appendRequest(newEntry(level, 1, 0), body, stamp{time: 5}, nil))
		if err != nil {
			t.Fatal(err)
		}
		reqs, err := decodeRequests(nextRelease(), got, bodies)
		if err != nil {
			t.Fatalf("level %d: %v", level, err)
		}
		if len(reqs) != 1 {
			t.Fatalf("level %d: got %d requests, want 1", level, len(reqs))
		}
		if key := reqs[0].GetCommitKey().GetKey(); key != want {
			t.Errorf("level %d: the key is %q, want %q", level, key, want)
		}
		if reqs[0].TimeNs != 5 {
			t.Errorf("level %d: the time is %d, want 5", level, reqs[0].TimeNs)
		}
	}
}

// After the level was raised, an older version refuses to open the directory, but does not treat it as
// damaged.
func TestDowngradeIsRefused(t *testing.T) {
	cfg := oneConfig(t, t.TempDir())
	n := openOne(t, cfg)
	mustPropose(t, n, setLevel(ompb.FeatureLevel+1))
	var level uint32
	if err := n.View(func(tx *table.Txn) error { level = state.FeatureLevel(tx); return nil }); err != nil {
		t.Fatalf("View: got %v, want no error", err)
	}
	if level != ompb.FeatureLevel+1 {
		t.Fatalf("the feature level: got %v, want %v", level, ompb.FeatureLevel+1)
	}
	closeNode(t, n)
	n, err := Open(cfg)
	if err == nil {
		closeNode(t, n)
		t.Fatal("the node opens a state of a higher feature level, want an error")
	}
	if errors.Is(err, ErrDamaged) {
		t.Errorf("opening the node: got %v, want an error other than %v", err, ErrDamaged)
	}
	if !strings.Contains(err.Error(), "install the newer version") {
		t.Errorf("opening the node: got %q, want it to contain %q", err, "install the newer version")
	}
}
