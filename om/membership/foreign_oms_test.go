package membership

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// lone returns the configuration of an om without peers, whose cluster has this id.
func lone(t *testing.T, cluster string) raftnode.Config {
	t.Helper()
	cfg := raftnode.DefaultConfig()
	cfg.ID, cfg.Dir, cfg.Peers, cfg.Bootstrap = "om1", t.TempDir(), []raftnode.Peer{{ID: "om1"}}, true
	cfg.Fatal = func(err error) { t.Error(err) }
	n := openLone(t, cfg)
	name := ompb.New(&ompb.InitCluster{ClusterId: cluster, FeatureLevel: ompb.FeatureLevel})
	if _, err := n.Change(t.Context(), name); err != nil {
		t.Fatal(err)
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	return cfg
}

func openLone(t *testing.T, cfg raftnode.Config) *raftnode.Node {
	t.Helper()
	n, err := raftnode.Open(cfg)
	if err == nil {
		err = n.WaitLeader(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// An om with the state of one cluster does not start with the settings of another. Its state stays as it is.
func TestStateOfAnotherCluster(t *testing.T) {
	own := lone(t, "CID-own")
	peers := []raftnode.Peer{{ID: "om1", RaftAddress: "127.0.0.1:0"},
		startPeer(t, &ompb.GroupInfo{Id: "om2", ClusterId: "CID-theirs", Leader: "om2"}),
		startPeer(t, &ompb.GroupInfo{Id: "om3", ClusterId: "CID-theirs", Leader: "om2"})}
	m := New(t.Context(), Config{ID: "om1", Dir: own.Dir, Peers: peers, MaxClockOffset: time.Second, Raft: own}, zerolog.Nop())
	_, err := m.Open()
	want := "belongs to cluster CID-own, but om2 and om3 belong to cluster CID-theirs"
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want an error with %q", err, want)
	}
	if err := m.Close(); err != nil {
		t.Error(err)
	}
	n := openLone(t, own)
	if id, err := n.Read(state.ClusterID); err != nil {
		t.Errorf("reading the cluster id: got %v, want no error", err)
	} else if id != "CID-own" {
		t.Errorf("the cluster id: got %q, want %q", id, "CID-own")
	}
	if err := n.Close(); err != nil {
		t.Error(err)
	}
}

// An om belongs to the cluster of most configured oms. One foreign om stops no other.
func TestOutnumbered(t *testing.T) {
	ours, theirs := &ompb.GroupInfo{ClusterId: "CID-own"}, &ompb.GroupInfo{ClusterId: "CID-theirs"}
	dir := t.TempDir()
	m := &Member{cfg: Config{ID: "om1", Dir: dir}}
	for name, c := range map[string]struct {
		answers  []*ompb.GroupInfo // nil: silent
		recovery uint64
		advice   string
	}{
		"one foreign, one friend":    {[]*ompb.GroupInfo{theirs, ours}, 0, ""},
		"one foreign, one silent":    {[]*ompb.GroupInfo{theirs, nil}, 0, ""},
		"two foreign":                {[]*ompb.GroupInfo{theirs, theirs}, 0, "start this metadata server with an empty directory"},
		"a new group after a backup": {[]*ompb.GroupInfo{theirs, theirs}, 1, "start all metadata servers: they will join this one"},
		"two from before a recovery": {[]*ompb.GroupInfo{ours, ours}, 1, ""},
		"foreign, of two clusters":   {[]*ompb.GroupInfo{theirs, {ClusterId: "CID-third"}}, 0, ""},
	} {
		if err := raftnode.WriteIdentity(dir, raftnode.Identity{Cluster: "CID-own", Recovery: c.recovery}); err != nil {
			t.Fatal(err)
		}
		answers := map[string]peerResponse{}
		for i, info := range c.answers {
			a := peerResponse{info: info}
			if info == nil {
				a.err = errors.New("silent")
			}
			answers[fmt.Sprintf("om%d", i+2)] = a
		}
		m.dismissForeign(answers)
		err := m.checkNotOutnumbered(answers)
		if (err == nil) != (c.advice == "") {
			t.Errorf("%s: got the error %v, want one: %t", name, err, c.advice != "")
		} else if err != nil && !strings.Contains(err.Error(), c.advice) {
			t.Errorf("%s: got %v, want an error with %q", name, err, c.advice)
		}
	}
}

// An empty om joins the cluster of most other oms. If they disagree, it waits.
func TestEmptyOMBesideAForeignOne(t *testing.T) {
	peers := []raftnode.Peer{{ID: "om1"}, {ID: "om2"}, {ID: "om3"}, {ID: "om4"}}
	of := func(cluster, leader string) peerResponse {
		return peerResponse{info: &ompb.GroupInfo{ClusterId: cluster, Leader: leader}}
	}
	m := &Member{cfg: Config{ID: "om1", Dir: t.TempDir(), Peers: peers}}
	for om4, want := range map[peerResponse]string{of("CID-1", "om2"): "om2", {err: errors.New("silent")}: ""} {
		answers := map[string]peerResponse{"om2": of("CID-1", "om2"), "om3": of("CID-2", "om3"), "om4": om4}
		m.dismissForeign(answers)
		leader, why := m.chooseGroup(answers)
		both := strings.Contains(why, "om2 belongs to cluster CID-1, om3 belongs to cluster CID-2")
		if leader != want {
			t.Errorf("it joins %q, want %q: %s", leader, want, why)
		}
		if both != (want == "") {
			t.Errorf("the reason %q names both clusters: %t, want %t", why, both, want == "")
		}
	}
}
