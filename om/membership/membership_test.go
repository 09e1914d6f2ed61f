package membership

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"go.uber.org/goleak"

	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// An empty om starts a new group only if all peers are empty too and have the same configuration.
func TestBootstrapDecision(t *testing.T) {
	peers := []raftnode.Peer{{ID: "om1", RaftAddress: "h1:1"}, {ID: "om2", RaftAddress: "h2:1"}, {ID: "om3", RaftAddress: "h3:1"}}
	members := func(addresses ...string) (out []*ompb.Role) {
		for i, a := range addresses {
			out = append(out, &ompb.Role{Id: peers[i].ID, RaftAddress: a})
		}
		return out
	}
	alike := members("h1:1", "h2:1", "h3:1")
	said := func(i *ompb.GroupInfo) peerResponse { return peerResponse{info: i} }
	fresh := said(&ompb.GroupInfo{Fresh: true, Members: alike})
	silent := peerResponse{err: errors.New("connection refused")}
	dir := t.TempDir()
	if err := raftnode.WriteIdentity(dir, raftnode.Identity{Cluster: "CID-1"}); err != nil {
		t.Fatal(err)
	}
	led := func(leader string) peerResponse {
		return said(&ompb.GroupInfo{Members: alike, Leader: leader, Term: 2})
	}
	for name, c := range map[string]struct {
		om2, om3    peerResponse
		leader, why string
	}{
		"all empty":                                       {fresh, fresh, "", ""},
		"one away":                                        {fresh, silent, "", "no answer from om3"},
		"all away":                                        {silent, silent, "", "no answer from om2"},
		"one leads, one empty":                            {led("om2"), fresh, "om2", ""},
		"one leads, one away":                             {led("om2"), silent, "om2", ""},
		"one follows a silent leader":                     {led("om3"), silent, "om3", ""},
		"one has a past but no leader":                    {led(""), fresh, "", "om2 is part of a group that has no leader"},
		"both have a past but no leader":                  {led(""), led(""), "", "om2, om3 are part of a group"},
		"this om is named as the leader: it was wiped":    {led("om1"), led("om1"), "", "no leader at the moment"},
		"this om is named as the leader, another answers": {led("om1"), led("om3"), "om3", ""},
		"other address":                                   {fresh, said(&ompb.GroupInfo{Fresh: true, Members: members("h1:1", "h2:1", "h3:2")}), "", "configured for other metadata servers"},
		"fewer oms":                                       {fresh, said(&ompb.GroupInfo{Fresh: true, Members: members("h1:1", "h2:1")}), "", "configured for other metadata servers"},
		"empty, without members yet":                      {said(&ompb.GroupInfo{Fresh: true}), fresh, "", "configured for other metadata servers"},
		"another key":                                     {fresh, said(&ompb.GroupInfo{Fresh: true, Members: alike, SecretKey: []byte("other")}), "", "key of S3 secrets differs from that of om3"},
		"another key, leads":                              {led("om3"), said(&ompb.GroupInfo{Leader: "om3", SecretKey: []byte("other")}), "", "key of S3 secrets differs from that of om3"},
		"another cluster leads":                           {said(&ompb.GroupInfo{Leader: "om2", ClusterId: "CID-2"}), silent, "", "om2 belongs to cluster CID-2"},
		"our cluster and another lead":                    {said(&ompb.GroupInfo{Leader: "om2", ClusterId: "CID-1"}), said(&ompb.GroupInfo{Leader: "om3", ClusterId: "CID-2"}), "om2", ""},
		"our cluster leads":                               {said(&ompb.GroupInfo{Leader: "om2", ClusterId: "CID-1"}), silent, "om2", ""},
	} {
		m := &Member{cfg: Config{ID: "om1", Peers: peers, Dir: dir, SecretKey: []byte("mine")}}
		answers := map[string]peerResponse{"om2": c.om2, "om3": c.om3}
		m.dismissForeign(answers)
		leader, why := m.chooseGroup(answers)
		if leader != c.leader {
			t.Errorf("%s: the leader is %q, want %q", name, leader, c.leader)
		}
		if (why == "") != (c.why == "") {
			t.Errorf("%s: the reason to wait is %q, want %q", name, why, c.why)
		} else if !strings.Contains(why, c.why) {
			t.Errorf("%s: the reason to wait: got %q, want %q in it", name, why, c.why)
		}
	}
}

// startPeer starts an om that only answers GetGroup.
func startPeer(t *testing.T, info *ompb.GroupInfo) raftnode.Peer {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := rpc.NewServer(zerolog.Nop())
	s.Unary("om.Submit", func(context.Context, *ompb.Request) (*ompb.Response, error) {
		return &ompb.Response{Result: &ompb.Response_Group{Group: info}}, nil
	})
	var wg sync.WaitGroup
	wg.Go(func() { _ = s.Serve(l) })
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
		wg.Wait()
	})
	return raftnode.Peer{ID: info.Id, RaftAddress: "h1:1", RPCAddress: l.Addr().String()}
}

// An empty om ends if another process with its id leads the group, even if that process did not
// answer at first. Otherwise it would wait forever for another leader.
func TestAnotherProcessLeadsUnderThisID(t *testing.T) {
	peers := []raftnode.Peer{startPeer(t, &ompb.GroupInfo{Id: "om1", Leader: "om1"}), startPeer(t, &ompb.GroupInfo{Id: "om2", Leader: "om1"})}
	m := New(t.Context(), Config{ID: "om1", Dir: t.TempDir(), Peers: peers, MaxClockOffset: time.Second,
		Raft: raftnode.DefaultConfig()}, zerolog.Nop())
	if _, err := m.decideBootstrap(); err == nil || !strings.Contains(err.Error(), "om1 already runs at "+peers[0].RPCAddress) {
		t.Errorf("got %v, want an error with %q", err, "om1 already runs at "+peers[0].RPCAddress)
	}
	if err := m.Close(); err != nil {
		t.Error(err)
	}
}

// An om refuses to start if a running peer has another key of S3 secrets. A leader sees whether an om
// that wants to join is empty.
func TestPeersAreCompared(t *testing.T) {
	peer := startPeer(t, &ompb.GroupInfo{Id: "om1", SecretKey: []byte("mine")})
	for _, key := range []string{"mine", "other"} {
		m := New(t.Context(), Config{Raft: raftnode.DefaultConfig(), ID: "om9", Dir: t.TempDir(), Peers: []raftnode.Peer{peer, {ID: "om9"}}, SecretKey: []byte(key), MaxClockOffset: time.Second}, zerolog.Nop())
		if err := m.checkKeys(); (err != nil) != (key == "other") {
			t.Errorf("key %q: %v", key, err)
		}
		if !m.hasState(t.Context(), "om1") {
			t.Error("hasState(om1) is false, want true")
		}
		if m.hasState(t.Context(), "om9") {
			t.Error("hasState(om9) is true, want false")
		}
		if err := m.Close(); err != nil {
			t.Error(err)
		}
	}
}
