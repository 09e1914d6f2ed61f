package raftnode

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/system/dirlock"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/truetime"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Damaged state is moved aside, so a fault of the surroundings must never count as damage.
func TestWhichErrorsAreDamage(t *testing.T) {
	for cause, want := range map[error]bool{
		table.ErrCorrupt: true,
		syscall.ENOENT:   true,
		table.ErrLocked:  false,
		dirlock.ErrInUse: false,
		errTooOld:        false,
		errRetired:       false,
		syscall.EIO:      false,
		syscall.EACCES:   false,
		syscall.ENOSPC:   false,
	} {
		err := markAsDamage(&fs.PathError{Op: "open", Path: "table", Err: cause})
		if got := errors.Is(err, ErrDamaged); got != want {
			t.Errorf("%v: is damage: got %v, want %v", cause, got, want)
		}
	}
}

func TestInvalidConfigurationsAreRefused(t *testing.T) {
	for name, change := range map[string]func(*Config){
		"valid":             func(*Config) {},
		"no directory":      func(c *Config) { c.Dir = "" },
		"no Fatal":          func(c *Config) { c.Fatal = nil },
		"journal and peers": func(c *Config) { c.Journal = &records{} },
		"a peer without id": func(c *Config) { c.Peers[1].ID = "" },
		"a peer twice":      func(c *Config) { c.Peers[1].ID = c.ID },
		"not among peers":   func(c *Config) { c.ID = "om3" },
	} {
		cfg := oneConfig(t, "dir")
		cfg.Peers = append(cfg.Peers, Peer{ID: "om2"})
		change(&cfg)
		if err, want := cfg.Validate(), name == "valid"; (err == nil) != want {
			t.Errorf("%s: got the error %v, want success: %v", name, err, want)
		}
	}
}

func TestNobodyLeadsWithoutAcknowledgedEntries(t *testing.T) {
	running := openOne(t, oneConfig(t, t.TempDir()))
	defer closeNode(t, running)
	last := running.LastIndex()
	requests := []any{
		&raft.RequestPreVoteRequest{LastLogIndex: last},
		&raft.RequestVoteRequest{LastLogIndex: last},
		&raft.TimeoutNowRequest{},
	}
	refuses := func(request any, acknowledged uint64, known bool) bool {
		n := &Node{raft: running.raft, cfg: Config{Acknowledged: func() (uint64, bool) { return acknowledged, known }}}
		responses := make(chan raft.RPCResponse, 1)
		return n.rejectElection(raft.RPC{Command: request, RespChan: responses}) && len(responses) == 1
	}
	for _, request := range requests {
		if !refuses(request, last+1, true) {
			t.Errorf("%T is accepted although an acknowledged entry is lacking, want a refusal", request)
		}
		if !refuses(request, 0, false) {
			t.Errorf("%T is accepted although it is unknown what was acknowledged, want a refusal", request)
		}
	}
	if refuses(requests[1], last, true) {
		t.Error("a candidate with all entries is refused, want it accepted")
	}
}

func TestMembershipChangesAreRefused(t *testing.T) {
	n := openOne(t, oneConfig(t, t.TempDir()))
	defer closeNode(t, n)
	ctx, last := testContext(t), n.LastIndex()
	for name, err := range map[string]error{
		"promote a stranger":     n.Promote(ctx, "om9", last),
		"remove a stranger":      n.Remove(ctx, "om9"),
		"remove the leader":      n.Remove(ctx, "om1"),
		"transfer to a stranger": n.Transfer(ctx, "om9"),
		"transfer to anybody":    n.Transfer(ctx, ""),
	} {
		if !errors.Is(err, ozerr.InvalidArgument) {
			t.Errorf("%s: got %v, want %v", name, err, ozerr.InvalidArgument)
		}
	}
	if err := errors.Join(n.Promote(ctx, "om1", last), n.Transfer(ctx, "om1")); err != nil {
		t.Errorf("asking for what is so already: %v", err)
	}
	if got := n.LastIndex(); got != last {
		t.Errorf("the log ends at entry %d, want %d", got, last)
	}
}

// An operator stops the next om when this check passes.
func TestWhenAFollowerHasCaughtUp(t *testing.T) {
	running := openOne(t, oneConfig(t, t.TempDir()))
	defer closeNode(t, running)
	applied := running.Applied()
	// raft counts an entry only after it has handed the entry to the state machine, which may have answered by then.
	testenv.Eventually(t, "raft has counted the last entry", func() bool {
		return running.raft.AppliedIndex() >= applied
	})
	for _, test := range []struct {
		name    string
		id      string
		commits []uint64 // that the leader has sent
		want    bool
	}{
		{"a little behind", "om1", []uint64{applied, applied + promoteLag}, true},
		{"far behind", "om1", []uint64{applied, applied + promoteLag + 1}, false},
		{"lacks an entry from before its start", "om1", []uint64{applied + 1}, false},
		{"has only got a heartbeat", "om1", []uint64{0}, false},
		{"has no vote", "om2", []uint64{applied}, false},
	} {
		n := &Node{raft: running.raft, fsm: running.fsm, trans: running.trans, cfg: running.cfg}
		n.cfg.ID = test.id
		n.trans.commits.first.Store(0)
		n.trans.commits.highest.Store(0)
		for _, index := range test.commits {
			n.trans.commits.note(raft.RPC{Command: &raft.AppendEntriesRequest{LeaderCommitIndex: index}})
		}
		if err := n.CheckCaughtUp(); (err == nil) != test.want {
			t.Errorf("%s: got the error %v, want success: %v", test.name, err, test.want)
		}
	}
}

// Retentions end by the earliest possible time, so a restart must not replace it with a doubtful date.
func TestEarliestTimeOutlastsARestart(t *testing.T) {
	proved := time.Unix(1_700_000_000, 0)
	for _, provedTimes := range []bool{false, true} {
		cfg := oneConfig(t, t.TempDir())
		cfg.ProvedTimes = provedTimes
		cfg.Clock = func() truetime.Reading { return truetime.Certain(proved) }
		closeNode(t, openOne(t, cfg))

		unsure := truetime.Reading{Earliest: proved.Add(-time.Hour), Date: proved.Add(time.Hour)}
		unsure.Latest = unsure.Date.Add(time.Hour)
		cfg.Clock = func() truetime.Reading { return unsure }
		n := openOne(t, cfg)
		mustPropose(t, n, createVolume("volume"))
		closeNode(t, n)

		f, err := openFSM(filepath.Join(cfg.Dir, "table"), cfg.tableOptions(), ompb.Release{})
		if err != nil {
			t.Fatal(err)
		}
		want := unsure.Earliest
		if provedTimes { // a time that has passed stays passed
			want = proved
		}
		if got := time.Unix(0, f.earliest.Load()); !got.Equal(want) {
			t.Errorf("proved times %v: got the earliest time %v, want %v", provedTimes, got, want)
		}
		if err := f.close(); err != nil {
			t.Error(err)
		}
	}
}

func TestStampsHaveTheBoundsOfAnUnsureClock(t *testing.T) {
	now := truetime.Reading{Earliest: time.Unix(0, 1), Date: time.Unix(0, 2), Latest: time.Unix(0, 3)}
	p := &proposer{now: func() truetime.Reading { return now }, lastAppliedTime: func() int64 { return 0 }}
	if got, want := p.nextStamp(), (stamp{earliest: 1, time: 2, latest: 3}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestWhichCopiesARecoveryLacks(t *testing.T) {
	dir := t.TempDir()
	if OriginLacks(dir, 9, 9) {
		t.Error("without a recovery: a copy is lacking, want none")
	}
	record := fmt.Appendf(nil, originFormat, 7, 5, 100)
	if err := os.WriteFile(filepath.Join(dir, originFile), record, 0o600); err != nil {
		t.Fatal(err)
	}
	for other, want := range map[metadataVersion]bool{{5, 100}: false, {5, 101}: true, {4, 999}: false, {6, 1}: true} {
		if got := OriginLacks(dir, other.recovery, other.index); got != want {
			t.Errorf("lacks changes of %+v: got %v, want %v", other, got, want)
		}
		// The record says nothing about a later recovery that another node has made.
		for recovery, want := range map[uint64]bool{7: want, 8: false} {
			n := &Node{cfg: Config{Dir: dir}, fsm: &fsm{}}
			n.fsm.learnRecovery(recovery)
			if got := n.WasRecoveredFromOlderThan(other.recovery, other.index); got != want {
				t.Errorf("recovery %d is older than %+v: got %v, want %v", recovery, other, got, want)
			}
		}
	}
}

func TestSnapshotMustHaveWhatItsMetadataSays(t *testing.T) {
	for content, want := range map[[2]uint64]bool{{10, 2}: true, {9, 2}: false, {10, 1}: false} {
		s := &snapshots{dir: t.TempDir(), incoming: &snapshotFile{meta: raft.SnapshotMeta{Index: 10, Term: 2}}}
		if err := s.beginInstall(content[0], content[1]); (err == nil) != want {
			t.Errorf("index and term %v: got the error %v, want success: %v", content, err, want)
		}
		if _, err := os.Stat(filepath.Join(s.dir, installingFile)); (err == nil) != want {
			t.Errorf("index and term %v: looking for the checkpoint: got %v, want one: %v", content, err, want)
		}
	}
}

func TestEveryCutOfTheIDFileIsNoticed(t *testing.T) {
	dir := t.TempDir()
	if err := writeID(dir, "om1"); err != nil {
		t.Fatal(err)
	}
	content, err := os.ReadFile(filepath.Join(dir, idFile))
	if err != nil {
		t.Fatal(err)
	}
	for n := range len(content) + 1 {
		if _, got := parseIDFile(string(content[:n])); got != (n == len(content)) {
			t.Errorf("%d of %d bytes: valid: got %v, want %v", n, len(content), got, !got)
		}
	}
}
