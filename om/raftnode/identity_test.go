package raftnode

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func initCluster(id string) *ompb.Request {
	return &ompb.Request{Op: &ompb.Request_InitCluster{InitCluster: &ompb.InitCluster{
		ClusterId: id, FeatureLevel: ompb.FeatureLevel}}}
}

// An om with the state of another cluster runs under the id and at the address of a member. Raft would
// replace the state of one by that of the other, so each refuses every message of the other.
func TestMessagesOfAnotherCluster(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		c := newCluster(t, nil)
		c.propose(initCluster("CID-A"))
		leader := c.propose(createVolume("ours"))
		foreign := c.followers(leader)[0]
		c.stop(foreign)
		c.dirs[foreign] = filepath.Join(t.TempDir(), "foreign")
		alone := oneConfig(t, c.dirs[foreign])
		alone.ID, alone.Peers = foreign, []Peer{{ID: foreign}}
		n := openOne(t, alone)
		mustPropose(t, n, initCluster("CID-B"))
		mustPropose(t, n, createVolume("theirs"))
		closeNode(t, n)
		c.start(foreign, false)
		other := c.nodes[foreign]
		if err := other.WaitLeader(testContext(t)); err != nil {
			t.Fatal(err)
		}

		for _, way := range [][2]*Node{{leader, other}, {other, leader}} {
			from, to := way[0], way[1]
			from.trans.Transport.(*raft.NetworkTransport).CloseStreams() // those to the om that was at the address before
			for name, err := range sendAll(from, to) {
				if err == nil || !strings.Contains(err.Error(), "belongs to cluster CID-") {
					t.Errorf("%s from %s to %s: got %v, want an error with %q", name, from.cfg.ID, to.cfg.ID, err, "belongs to cluster CID-")
				}
			}
		}
		delete(c.nodes, foreign)
		defer closeNode(t, other)
		leader = c.propose(createVolume("more"))
		mustPropose(t, other, createVolume("more"))
		for n, own := range map[*Node]string{leader: "ours", other: "theirs"} {
			for _, name := range []string{"ours", "theirs"} {
				if hasVolume(t, n, name) != (name == own) {
					t.Errorf("%s of the cluster with %q: the clusters were mixed", n.cfg.ID, own)
				}
			}
		}
	})
}

// sendAll sends one message of each kind, in a term above all others, and returns the errors.
func sendAll(from, to *Node) map[string]error {
	t, id, term := from.trans, raft.ServerID(to.cfg.ID), uint64(1_000_000)
	h := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(from.cfg.ID),
		Addr: t.EncodePeer(raft.ServerID(from.cfg.ID), t.LocalAddr())}
	heartbeat := &raft.AppendEntriesRequest{RPCHeader: h, Term: term}
	heartbeat.Addr = sender{raft: string(t.LocalAddr())}.encode() // made before the first leader named the cluster
	entries := &raft.AppendEntriesRequest{RPCHeader: h, Term: term, PrevLogEntry: 1, PrevLogTerm: 1}
	vote := &raft.RequestVoteRequest{RPCHeader: h, Term: term, LastLogIndex: term}
	preVote := &raft.RequestPreVoteRequest{RPCHeader: h, Term: term, LastLogIndex: term}
	snapshot := &raft.InstallSnapshotRequest{RPCHeader: h, Term: term, Size: 7}
	return map[string]error{
		"heartbeat": t.AppendEntries(id, "", heartbeat, new(raft.AppendEntriesResponse)),
		"entries":   t.AppendEntries(id, "", entries, new(raft.AppendEntriesResponse)),
		"vote":      t.RequestVote(id, "", vote, new(raft.RequestVoteResponse)),
		"pre-vote":  t.RequestPreVote(id, "", preVote, new(raft.RequestPreVoteResponse)),
		"election":  t.TimeoutNow(id, "", &raft.TimeoutNowRequest{RPCHeader: h}, new(raft.TimeoutNowResponse)),
		"snapshot":  t.InstallSnapshot(id, "", snapshot, new(raft.InstallSnapshotResponse), strings.NewReader("content")),
	}
}

// The file with the cluster's id is there as soon as the state has it, and is removed when an
// empty directory starts a new cluster.
func TestClusterFile(t *testing.T) {
	cfg := oneConfig(t, t.TempDir())
	if err := WriteIdentity(cfg.Dir, Identity{Cluster: "CID-old"}); err != nil {
		t.Fatal(err)
	}
	n := openOne(t, cfg)
	if id := n.Identity().Cluster; id != "" {
		t.Errorf("a new cluster has the id %q", id)
	}
	mustPropose(t, n, initCluster("CID-A"))
	if id := n.Identity().Cluster; id != "CID-A" {
		t.Errorf("it has the id %q", id)
	}
	if id := ReadIdentity(cfg.Dir).Cluster; id != "CID-A" {
		t.Errorf("the file has %q when the request is answered", id)
	}
	closeNode(t, n)
	if err := ForgetIdentity(cfg.Dir); err != nil {
		t.Fatal(err)
	}
	closeNode(t, openOne(t, cfg))
	if id := ReadIdentity(cfg.Dir).Cluster; id != "CID-A" {
		t.Errorf("the file has %q after a start", id)
	}
}

// A damaged file counts as missing. It is read when the state is damaged, and then it must not keep the om
// from its own cluster.
func TestDamagedClusterFile(t *testing.T) {
	dir, note := t.TempDir(), []byte(crc32c.FormatLine("CID-1"))
	noted := func(b []byte) string {
		if err := os.WriteFile(filepath.Join(dir, identityFile), b, 0o600); err != nil {
			t.Fatal(err)
		}
		return ReadIdentity(dir).Cluster
	}
	for at := range note {
		flipped := bytes.Clone(note)
		flipped[at] ^= 1 << (at % 8)
		if got := noted(flipped) + noted(note[:at]); got != "" {
			t.Errorf("damaged at %d: %q", at, got)
		}
	}
	if got := noted(note); got != "CID-1" {
		t.Errorf("whole: %q", got)
	}
}
