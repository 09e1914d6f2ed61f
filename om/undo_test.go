package om

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func bucketInfo(t testing.TB, s *Server, ref *ompb.BucketRef) *ompb.BucketInfo {
	t.Helper()
	return submit(t, s, &ompb.Request{Op: &ompb.Request_GetBucket{GetBucket: &ompb.GetBucket{Ref: ref}}}).GetBucket()
}

func forkBucket(source *ompb.BucketRef, name string) (*ompb.Request, *ompb.BucketRef) {
	op := &ompb.ForkBucket{Source: source, Bucket: &ompb.CreateBucket{Volume: source.Volume, Bucket: name}}
	return &ompb.Request{User: "u", Op: &ompb.Request_ForkBucket{ForkBucket: op}}, &ompb.BucketRef{Volume: source.Volume, Bucket: name}
}

// TestDeletionsFreeSpaceInAFullStore: with the default window, the blocks of deleted objects stay while there is space.
// When there is none, those of a short-lived object are deleted, and the status says how to free the others.
func TestDeletionsFreeSpaceInAFullStore(t *testing.T) {
	testenv.Medium(t)
	cfg, _ := testConfig(t, t.TempDir())
	cfg.History = DefaultConfig().History
	cfg.Secure = true // protects the first object
	cfg.DiskSpace = func() (uint64, uint64, error) { return 100 << 30, 50 << 30, nil }
	s := openServer(t, cfg)
	defer closeServer(t, s)
	all, ref := startNodes(t, s, 3), makeBucket(t, s)
	for _, n := range all {
		n.answerProbes() // the status advises no purge while a datanode is silent
	}
	const size = 20 << 20 // a tenth of each disk, and more than a datanode needs to take blocks again
	for range 2 {
		commit(t, s, ref, "k", leaseBlocks(t, s, 1, "THREE")[0], size)
		deleteKey(t, s, ref, "k")
	}
	h := bucketInfo(t, s, ref).History
	if h.Bytes != 2*size {
		t.Fatalf("bytes of the history: got %v, want %v", h.Bytes, 2*size)
	}
	if h.WindowNs != int64(24*time.Hour) {
		t.Fatalf("window of the history: got %v, want %v", h.WindowNs, int64(24*time.Hour))
	}
	for _, n := range all {
		// The store has filled the disk, and no other program.
		n.beat.Disks = []*dnpb.Disk{{Capacity: 10 * size, Used: n.beat.Remaining}}
		n.beat.Capacity, n.beat.Remaining = 10*size, 0
	}
	until(t, all, "the block is deleted", func() bool {
		return slices.ContainsFunc(all[0].taken, func(o *dnpb.Order) bool { return o.GetDeleteBlocks() != nil })
	})
	for _, n := range all { // otherwise the store would be right to evict the other object too
		n.beat.Remaining = size
	}
	until(t, all, "the status warns", func() bool {
		status, err := s.Status(testContext(t))
		return err == nil && slices.ContainsFunc(status.Problems, func(p *ompb.Problem) bool { return p.Title == "The undo window has shrunk" }) &&
			slices.ContainsFunc(status.Problems, func(p *ompb.Problem) bool { return strings.Contains(p.Action, "purge-history") })
	})
}

// TestNextLeaderCompletesAFork: the first leader has no time for its background work.
func TestNextLeaderCompletesAFork(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	cfg.TaskInterval = time.Hour
	s := openServer(t, cfg)
	startNodes(t, s, 3)
	source := makeBucket(t, s)
	commit(t, s, source, "k", leaseBlocks(t, s, 1, "THREE")[0], 10)
	req, fork := forkBucket(source, "fork")
	submit(t, s, req)
	deleteKey(t, s, source, "k")
	if b := bucketInfo(t, s, fork); b.Fork == nil {
		t.Errorf("it is complete already: %v", b)
	}
	closeServer(t, s)

	cfg.TaskInterval = 5 * time.Millisecond
	s = openServer(t, cfg)
	defer closeServer(t, s)
	until(t, nil, "the fork is complete, and the source has no history", func() bool {
		return bucketInfo(t, s, fork).Fork == nil && bucketInfo(t, s, source).History.Objects == 0
	})
	if k := submit(t, s, &ompb.Request{Op: &ompb.Request_GetKey{GetKey: &ompb.GetKey{Ref: fork, Key: "k"}}}).GetKey().Key; k.Size != 10 {
		t.Errorf("the fork has %v", k)
	}
}

// TestForkSurvivesAFailOver: the leader stops after it has copied one key. The test does the background work, so that
// the fork cannot be complete earlier.
func TestForkSurvivesAFailOver(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		servers := threeServers(t, func(c *Config) { c.TaskInterval = time.Hour })
		var sequence uint64
		change := func(req *ompb.Request) *Server {
			sequence++
			req.User, req.ClientId, req.Sequence = "u", "test", sequence
			return submitAny(t, servers, req)
		}
		onLeader := func(what string, done func(*Server) bool) {
			until(t, nil, what, func() bool { return slices.ContainsFunc(servers, done) })
		}
		source := &ompb.BucketRef{Volume: "s3u", Bucket: "bucket"}
		create := &ompb.CreateBucket{Volume: source.Volume, Bucket: source.Bucket, S3: true}
		change(&ompb.Request{Op: &ompb.Request_CreateBucket{CreateBucket: create}})
		onLeader("the leader has prepared its term", func(s *Server) bool {
			_, err := s.leader(testContext(t))
			return err == nil
		})
		for _, key := range []string{"a", "b", "c", "d"} {
			change(&ompb.Request{Op: &ompb.Request_CommitKey{CommitKey: &ompb.CommitKey{Ref: source, Key: key}}})
		}
		req, fork := forkBucket(source, "fork")
		change(req)
		remove := func(ref *ompb.BucketRef, key string) *Server {
			op := &ompb.DeleteKeys{Ref: ref, Keys: []*ompb.KeyToDelete{{Key: key}}}
			return change(&ompb.Request{Op: &ompb.Request_DeleteKeys{DeleteKeys: op}})
		}
		onLeader("a key is copied", func(s *Server) bool {
			op := &ompb.Request_CopyFork{CopyFork: &ompb.CopyFork{Ref: fork, Limit: 1}}
			_, err := s.node.Change(testContext(t), &ompb.Request{Op: op})
			return err == nil
		})
		remove(source, "c")
		leader := remove(fork, "d")
		closeServer(t, leader)
		servers = slices.DeleteFunc(servers, func(s *Server) bool { return s == leader })

		hasItsKeys := func(s *Server) bool {
			resp, _ := s.Submit(testContext(t), &ompb.Request{Op: &ompb.Request_ListKeys{ListKeys: &ompb.ListKeys{Ref: fork}}})
			return slices.EqualFunc(resp.GetKeys().GetKeys(), []string{"a", "b", "c"},
				func(k *ompb.KeyInfo, name string) bool { return k.Key == name })
		}
		onLeader("the fork has its keys", hasItsKeys)
		onLeader("the fork is complete", func(s *Server) bool {
			_, failed := s.history.Round(testContext(t))
			resp, err := s.Submit(testContext(t), &ompb.Request{Op: &ompb.Request_GetBucket{GetBucket: &ompb.GetBucket{Ref: fork}}})
			return failed == nil && err == nil && resp.GetBucket().Fork == nil
		})
		onLeader("the complete fork has its keys", hasItsKeys)
	})
}

func TestMissingPastVersionsAreListedSeparately(t *testing.T) {
	s, _, clk, _ := redundantServer(t, 3)
	ref := &ompb.BucketRef{Volume: "s3u", Bucket: "bucket"}
	submit(t, s, &ompb.Request{Op: &ompb.Request_CreateSnapshot{CreateSnapshot: &ompb.CreateSnapshot{Ref: ref}}})
	clk.advance(121 * time.Second)
	until(t, nil, "all objects are listed", func() bool { return len(missingKeys(t, s)) == 8 })
	key := missingKeys(t, s)[0]
	deleteKey(t, s, ref, key)
	past := submit(t, s, &ompb.Request{Op: &ompb.Request_ListMissingObjects{ListMissingObjects: &ompb.ListMissingObjects{Past: true}}})
	if list := past.GetMissingObjects().Objects; len(list) != 1 {
		t.Errorf("got the missing past versions %v, want one", list)
	} else if list[0].Key != key {
		t.Errorf("key of the missing past version: got %q, want %q", list[0].Key, key)
	}
	if got := missingKeys(t, s); len(got) != 7 {
		t.Errorf("got the missing objects %q, want 7", got)
	}
}

func TestOnlyOMTakesScheduledSnapshots(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	s := openServer(t, cfg)
	defer closeServer(t, s)
	op := &ompb.CreateSnapshot{Ref: makeBucket(t, s), Schedule: "daily"}
	if _, err := s.Submit(testContext(t), &ompb.Request{Op: &ompb.Request_CreateSnapshot{CreateSnapshot: op}}); !errors.Is(err, ozerr.PermissionDenied) {
		t.Error(err)
	}
}
