package membership

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestWhichRecordsTakeTheVote(t *testing.T) {
	// The digits are the directories of om1, om2 and om3, as one of these oms has recorded them.
	record := func(digits int64) map[string]int64 {
		return map[string]int64{"om1": digits / 100, "om2": digits / 10 % 10, "om3": digits % 10}
	}
	for name, c := range map[string]struct {
		om1, om2, om3 int64 // 0: silent or empty
		roleOfOM2     string
		replaced      bool // om1
	}{
		"all agree":                     {111, 111, 111, "FOLLOWER", false},
		"one is down":                   {111, 111, 0, "FOLLOWER", false},
		"old, and om3 is empty":         {111, 211, 0, "FOLLOWER", true},
		"old, like om3":                 {111, 212, 111, "FOLLOWER", true},
		"old, and all have moved since": {111, 222, 222, "FOLLOWER", true},
		"only om2 is old":               {222, 111, 222, "FOLLOWER", false},
		"a learner has missed a move":   {211, 111, 211, "LEARNER", false},
		"only a learner knows":          {111, 211, 0, "LEARNER", true},
	} {
		peers := map[string]*ompb.GroupInfo{}
		members := []*ompb.Role{{Id: "om2", Role: c.roleOfOM2}, {Id: "om3", Role: "FOLLOWER"}}
		for id, digits := range map[string]int64{"om2": c.om2, "om3": c.om3} {
			if digits != 0 {
				peers[id] = &ompb.GroupInfo{Id: id, Members: members, Joined: record(digits)}
			}
		}
		if got := wasReplaced("om1", record(c.om1), peers); got != c.replaced {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestNewFileTimesMakeNoOtherDirectory(t *testing.T) {
	m := &Member{cfg: Config{ID: "om1", Dir: t.TempDir(), JoinOnly: true}}
	if err := raftnode.WriteIdentity(m.cfg.Dir, raftnode.Identity{Cluster: "CID-1"}); err != nil {
		t.Fatal(err)
	}
	before, later := m.knownDirectories()["om1"], time.Now().Add(time.Hour)
	if err := os.Chtimes(filepath.Join(m.cfg.Dir, "cluster"), later, later); err != nil {
		t.Fatal(err)
	}
	if after := m.knownDirectories()["om1"]; after != before {
		t.Errorf("the directory was %d, and is %d", before, after)
	}
}
