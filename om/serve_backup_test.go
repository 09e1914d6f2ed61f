package om

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/membership"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TestBackupsHaveNoSecrets: datanodes keep backups, and must not learn S3 secrets from them.
func TestBackupsHaveNoSecrets(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	cfg.Secure = true
	s := openServer(t, cfg)
	defer closeServer(t, s)
	first, h, err := ombackup.Fetch(t.Context(), s, &ompb.GetBackup{}, t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	secret := submit(t, s, secretRequest("alice", ompb.GetSecret_GET, "")).GetUser().Secret
	keys, err := s.tokenKeys.Valid()
	if err != nil {
		t.Fatal(err)
	}
	if len(keys) == 0 {
		t.Fatal("keys of block tokens: got none, want at least one")
	}
	changes := &ompb.GetBackup{Have: h.Index, Term: h.Term, Cluster: h.Cluster}
	for want, dir := range map[*ompb.GetBackup]string{{}: t.TempDir(), changes: first + ".changes"} {
		path, h, err := ombackup.Fetch(t.Context(), s, want, dir, nil)
		if err != nil {
			t.Fatal(err)
		}
		if !h.Secure {
			t.Fatalf("got the header %+v, want Secure to be set", h)
		}
		_, stream, err := ombackup.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		all, err := io.ReadAll(stream)
		if err := errors.Join(err, stream.Close()); err != nil {
			t.Fatal(err)
		}
		if !bytes.Contains(all, []byte("alice")) {
			t.Errorf("the user is not in %s", path)
		}
		if bytes.Contains(all, []byte(secret)) {
			t.Errorf("the user's secret is in %v", path)
		}
		if bytes.Contains(all, keys[0].Secret) {
			t.Errorf("the key of block tokens is in %v", path)
		}
	}
}

// TestFewDatanodesKeepBackups: a large cluster does not copy its metadata to every datanode.
func TestFewDatanodesKeepBackups(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	s := openServer(t, cfg)
	defer closeServer(t, s)
	nodes := startNodes(t, s, 6)
	holders := func() (ids []string) {
		for _, n := range nodes {
			resp := submit(t, s, &ompb.Request{Op: &ompb.Request_GetBackup{GetBackup: &ompb.GetBackup{Node: n.beat.Node.Id, MaxAgeNs: 1e18}}})
			if resp.GetBackup().GetId() != "" {
				ids = append(ids, n.beat.Node.Id)
			}
		}
		return ids
	}
	if ids := holders(); !slices.Equal(ids, []string{"dn1", "dn2", "dn3"}) {
		t.Errorf("%v keep backups", ids)
	}
	// Datanodes without space leave it to the next ones.
	nodes[0].beat.Disks[0].Remaining, nodes[2].beat.Disks[0].Failed = ombackup.MinFree-1, true
	for _, n := range nodes {
		n.heartbeat()
	}
	if ids := holders(); !slices.Equal(ids, []string{"dn2", "dn4", "dn5"}) {
		t.Errorf("%v keep backups although dn1 and dn3 have no space", ids)
	}
}

// TestOnlyOMFromAnOlderCopy: the only om is started with an older copy of its directory. A datanode
// reports newer changes, so om ends, until an administrator accepts the loss.
func TestOnlyOMFromAnOlderCopy(t *testing.T) {
	testenv.Medium(t)
	cfg, _ := testConfig(t, t.TempDir())
	s := openServer(t, cfg)
	n := newNode(t, s, "dn1")
	n.heartbeat()
	closeServer(t, s)
	older := t.TempDir()
	if err := os.CopyFS(older, os.DirFS(cfg.Dir)); err != nil {
		t.Fatal(err)
	}
	s = openServer(t, cfg)
	for i := range 20 {
		submit(t, s, &ompb.Request{User: "u", Op: &ompb.Request_CreateVolume{CreateVolume: &ompb.CreateVolume{Volume: fmt.Sprint("volume-", i)}}})
	}
	n.s = s
	n.beat.Acknowledged = n.heartbeat().Acknowledged
	n.heartbeat()
	closeServer(t, s)

	s = openServer(t, cfg)
	if _, err := s.Heartbeat(testContext(t), n.beat); err != nil {
		t.Errorf("om with its newest directory: %v", err)
	}
	closeServer(t, s)

	cfg.Dir = older
	s = openServer(t, cfg)
	if response, err := s.Heartbeat(testContext(t), n.beat); err == nil {
		t.Errorf("om goes on with an older directory: %v", response)
	}
	if err := <-s.Failed(); !errors.Is(err, membership.ErrOutdated) {
		t.Errorf("it ends with %v", err)
	}
	closeServer(t, s)
	// Each start would make the log longer, until the loss no longer shows.
	if s, err := Open(cfg, zerolog.Nop()); err == nil {
		t.Error("om starts again with the older directory")
		closeServer(t, s)
	} else if !strings.Contains(err.Error(), "accept the loss with: ozone admin om recover") {
		t.Errorf("the next start: %v", err)
	}
	if err := raftnode.Recover(older, time.Now()); err != nil {
		t.Fatal(err)
	}
	s = openServer(t, cfg)
	defer closeServer(t, s)
	n.s, n.beat.Recovery, n.beat.Acknowledged = s, s.node.Identity().Recovery, 0 // as after its adoption
	if !n.heartbeat().Leader {
		t.Error("om does not lead the datanode after the recovery")
	}
}
