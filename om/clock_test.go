package om

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/expiration"
	"github.com/mini-ozone/mini-ozone/internal/system/bootid"
	"github.com/mini-ozone/mini-ozone/internal/testenv/advice"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	testDay  = 24 * time.Hour
	farAhead = 60 * testDay
)

// wallClock is a correct clock that a test can set wrong.
type wallClock struct{ clock }

func (w *wallClock) now() time.Time { return time.Now().Add(w.clock.now().Sub(time.Time{})) }

// lockedBucket has object lock, and a rule that expires objects after 30 days.
func lockedBucket(t testing.TB, s *Server) *ompb.BucketRef {
	t.Helper()
	rules := &expiration.Config{Rules: []*expiration.Rule{{Id: "1", Enabled: true, ExpireDays: 30}}}
	content, err := expiration.Encode(rules)
	if err != nil {
		t.Fatal(err)
	}
	submit(t, s, &ompb.Request{User: "u", Op: &ompb.Request_CreateBucket{CreateBucket: &ompb.CreateBucket{
		Volume: "s3u", Bucket: "locked", S3: true, ObjectLock: true,
		Documents: []*ompb.BucketDocument{{Kind: "lifecycle", Content: content}}}}})
	return &ompb.BucketRef{Volume: "s3u", Bucket: "locked"}
}

func putLocked(t testing.TB, s *Server, ref *ompb.BucketRef, key string, until time.Time) *ompb.KeyInfo {
	t.Helper()
	op := &ompb.CommitKey{Ref: ref, Key: key}
	if !until.IsZero() {
		op.Retention = &ompb.Retention{Mode: "COMPLIANCE", UntilNs: until.UnixNano()}
	}
	return submit(t, s, &ompb.Request{User: "u", Op: &ompb.Request_CommitKey{CommitKey: op}}).GetKey().GetKey()
}

func deleteVersion(t testing.TB, s *Server, ref *ompb.BucketRef, v *ompb.KeyInfo) error {
	t.Helper()
	resp := submit(t, s, &ompb.Request{User: "u", Op: &ompb.Request_DeleteKeys{DeleteKeys: &ompb.DeleteKeys{
		Ref: ref, Keys: []*ompb.KeyToDelete{{Key: v.Key, VersionId: v.VersionId}}}}})
	return ozerr.FromProto(resp.GetDeletes().Results[0].Error)
}

func wantsTrueDate(t testing.TB, when string, v *ompb.KeyInfo) {
	t.Helper()
	if off := time.Until(time.Unix(0, v.ModifiedNs)); off.Abs() > time.Minute {
		t.Errorf("%s an object is dated %s ahead", when, off.Round(time.Second))
	}
}

// A clock that is 60 days ahead for a moment must not end the lock of a version, nor expire objects,
// uploads or the responses for retries. When the clock is correct again, so are the dates of new objects.
func TestClockJumpDoesNoLastingDamage(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	wall := &wallClock{}
	cfg.WallClock, cfg.Lifecycle.Enabled = wall.now, false
	cfg.Secure = true
	s := openServer(t, cfg)
	defer closeServer(t, s)
	ref := lockedBucket(t, s)
	v := putLocked(t, s, ref, "kept", time.Now().Add(30*testDay))
	upload := submit(t, s, &ompb.Request{User: "u", Op: &ompb.Request_CreateUpload{CreateUpload: &ompb.CreateUpload{
		Ref: ref, Key: "upload"}}}).GetUpload()

	wall.advance(farAhead)
	putLocked(t, s, ref, "during", time.Time{})
	if err := deleteVersion(t, s, ref, v); !errors.Is(err, ozerr.KeyLocked) {
		t.Errorf("a locked version was deleted while the clock was wrong: %v", err)
	}
	_, err := s.lifecycle.AbortExpiredUploads(testContext(t), s.node)
	if err := errors.Join(err, s.lifecycle.Round(testContext(t), s.node)); err != nil {
		t.Fatal(err)
	}
	if got := submit(t, s, &ompb.Request{Op: &ompb.Request_GetKey{GetKey: &ompb.GetKey{Ref: ref, Key: "kept"}}}).GetKey().GetKey(); got.GetVersionId() != v.VersionId {
		t.Errorf("the object expired while the clock was wrong: %v", got)
	}
	submit(t, s, &ompb.Request{Op: &ompb.Request_GetUpload{GetUpload: &ompb.GetUpload{Ref: ref, Key: "upload", UploadId: upload.UploadId}}})

	wall.advance(-farAhead)
	wantsTrueDate(t, "after the clock was set right", putLocked(t, s, ref, "after", time.Time{}))
}

// A leader whose clock becomes wrong logs no wrong time, keeps locked versions, and transfers
// leadership to an om with a good clock.
func TestWrongClockDoesNotLead(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		walls := map[string]*wallClock{}
		servers := threeServers(t, func(cfg *Config) {
			wall := &wallClock{}
			walls[cfg.ID] = wall
			cfg.WallClock = wall.now
		})
		nodes := []*dnpb.Heartbeat{newNode(t, nil, "dn1").beat, newNode(t, nil, "dn2").beat, newNode(t, nil, "dn3").beat}
		beat := func() {
			for _, s := range servers {
				for _, hb := range nodes {
					hb.TimeNs = time.Now().UnixNano()
					if response, err := s.Heartbeat(testContext(t), hb); err == nil && response.ClusterId != "" {
						hb.ClusterId = response.ClusterId
					}
				}
			}
		}
		leader, _ := leaderOf(t, servers, beat)
		until(t, nil, "the leader compares its clock", func() bool { beat(); return leader.member.Clocks.Status().Others == 5 && leader.member.Clocks.Good() })
		ref := lockedBucket(t, leader)
		v := putLocked(t, leader, ref, "kept", time.Now().Add(30*testDay))

		remove := &ompb.Request{User: "u", Op: &ompb.Request_DeleteKeys{DeleteKeys: &ompb.DeleteKeys{
			Ref: ref, Keys: []*ompb.KeyToDelete{{Key: v.Key, VersionId: v.VersionId}}}}}
		put := &ompb.Request{User: "u", Op: &ompb.Request_CommitKey{CommitKey: &ompb.CommitKey{Ref: ref, Key: "during"}}}
		walls[leader.cfg.ID].advance(farAhead)
		var next *Server
		until(t, nil, "another om leads", func() bool {
			beat()
			// These fail when the leader has just lost its leadership.
			if resp, err := leader.Submit(testContext(t), put); err == nil {
				wantsTrueDate(t, "at the jump", resp.GetKey().GetKey())
			}
			if resp, err := leader.Submit(testContext(t), remove); err == nil {
				if code := resp.GetDeletes().Results[0].Error.GetCode(); code != string(ozerr.KeyLocked) {
					t.Errorf("a locked version was deleted while the clock was wrong: %q", code)
				}
			}
			i := slices.IndexFunc(servers, func(s *Server) bool { return s != leader && s.member.Leads() })
			if i >= 0 {
				next = servers[i]
			}
			return next != nil
		})
		if leader.member.Clocks.Good() {
			t.Errorf("the old leader's clock counts as good, want bad: %s", leader.member.Clocks.Status())
		}
		if !next.member.Clocks.Good() {
			t.Errorf("the next leader's clock counts as bad, want good: %s", next.member.Clocks.Status())
		}
		until(t, nil, "the new leader names the wrong clock", func() bool {
			for _, r := range submit(t, next, &ompb.Request{Op: &ompb.Request_GetRoles{GetRoles: &ompb.GetRoles{}}}).GetRoles().Roles {
				if (r.Clock != "") != (r.Id == leader.cfg.ID) {
					return false
				}
			}
			return true
		})
		if _, err := leader.Heartbeat(testContext(t), nodes[0]); err != nil {
			t.Errorf("it serves no more: %v", err)
		}
		statusOf(t, next).Follow(t, advice.Quotes{"clocks-disagree": "Correct the clocks"}, func() {
			walls[leader.cfg.ID].advance(-farAhead)
		})
		until(t, nil, "the clock is good again", leader.member.Clocks.Good)
	})
}

// The only om starts on a machine whose clock is 60 days ahead, and so are the clocks of the datanodes on it.
// Locked versions stay locked, and nothing expires, also after another start.
func TestStartWithAWrongClock(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	wall := &wallClock{}
	cfg.WallClock, cfg.Lifecycle.Enabled = wall.now, false
	cfg.Secure = true
	s := openServer(t, cfg)
	ref := lockedBucket(t, s)
	v := putLocked(t, s, ref, "kept", time.Now().Add(30*testDay))
	wall.advance(farAhead)
	for range 2 {
		closeServer(t, s)
		s = openServer(t, cfg)
		node := newNode(t, s, "dn1")
		node.beat.TimeNs, node.beat.BootId = wall.now().UnixNano(), bootid.Read()
		node.heartbeat()
		s.member.Clocks.Check()
		putLocked(t, s, ref, "during", time.Time{}) // the log gets the wrong date
		if err := deleteVersion(t, s, ref, v); !errors.Is(err, ozerr.KeyLocked) {
			t.Errorf("a locked version was deleted: %v", err)
		}
		if err := s.lifecycle.Round(testContext(t), s.node); err != nil {
			t.Fatal(err)
		}
		get := &ompb.Request{Op: &ompb.Request_GetKey{GetKey: &ompb.GetKey{Ref: ref, Key: "kept"}}}
		if got := submit(t, s, get).GetKey().GetKey(); got.GetVersionId() != v.VersionId {
			t.Errorf("the object expired: %v", got)
		}
	}
	closeServer(t, s)
}

// A jump of the clock removes no key of block tokens. The key that was made at the wrong time is not
// used afterwards.
func TestTokenKeysOutliveAClockJump(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	wall := &wallClock{}
	cfg.Now, cfg.WallClock, cfg.Secure, cfg.TaskInterval = nil, wall.now, true, time.Hour
	s := openServer(t, cfg)
	defer closeServer(t, s)
	keys := func() (ids []uint64) {
		t.Helper()
		list, err := s.tokenKeys.Valid()
		if err != nil {
			t.Fatal(err)
		}
		for _, k := range list {
			ids = append(ids, k.Id)
		}
		return ids
	}
	renew := func() {
		t.Helper()
		ten, err := s.leader(testContext(t))
		if err == nil {
			err = ten.tokens.Renew(testContext(t))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	before := keys()
	for _, jump := range []time.Duration{farAhead, -farAhead} {
		wall.advance(jump)
		renew()
		if got := keys(); !slices.Contains(got, before[0]) {
			t.Errorf("after a jump by %s the keys are %v, want %d among them", jump, got, before[0])
		}
		wall.advance(-jump)
		renew()
		if got := keys(); !slices.Equal(got, before) {
			t.Errorf("when the clock is right again the keys are %v, want %v", got, before)
		}
	}
}

// The status names datanodes whose heartbeats come with a wrong time.
func TestStatusNamesWrongClocks(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	s := openServer(t, cfg)
	defer closeServer(t, s)
	nodes := startNodes(t, s, 3)
	for i, n := range nodes {
		n.beat.TimeNs = time.Now().Add(time.Duration(i/2) * 2 * time.Hour).UnixNano() // dn3 is ahead
		n.beat.BootId = n.beat.Node.Id
		n.heartbeat()
	}
	problems, err := statusOf(t, s).Problems()
	if !slices.ContainsFunc(problems, func(p *ompb.Problem) bool {
		return p.Title == "Clocks disagree" && len(p.Items) == 1 && strings.HasPrefix(p.Items[0], "dn3 (dn3) is ") &&
			strings.HasSuffix(p.Items[0], " ahead of the metadata server")
	}) {
		t.Errorf("%v, %v", problems, err)
	}
	statusOf(t, s).Follow(t, advice.Quotes{"clocks-disagree": "Correct the clocks"}, func() {
		for range 20 { // om judges a clock by its last heartbeats
			nodes[2].beat.TimeNs = time.Now().UnixNano()
			nodes[2].heartbeat()
		}
	})
}

func TestOnlyOpenModeTrustsTheClock(t *testing.T) {
	for _, secure := range []bool{false, true} {
		simnet.Run(t, func(t *testing.T) {
			cfg, _ := testConfig(t, t.TempDir())
			wall := &wallClock{}
			cfg.WallClock = wall.now
			cfg.Secure = secure
			cfg.TaskInterval = time.Second
			s := openServer(t, cfg)
			defer closeServer(t, s)
			node := newNode(t, s, "dn1")
			node.beat.TimeNs = wall.now().UnixNano()
			node.heartbeat()
			ref := lockedBucket(t, s)
			v := putLocked(t, s, ref, "k", time.Now().Add(time.Hour))
			wall.advance(testDay)
			time.Sleep(15 * time.Second) // simulated
			if err := deleteVersion(t, s, ref, v); (err != nil) != secure {
				t.Errorf("secure mode %v: the deletion of a locked version after a jump returned %v", secure, err)
			}
		})
	}
}

// A machine without a clock battery boots in 1970, and logs a change. The log has seen the true date before, so the
// corrected date is no jump of decades that expiry would have to catch up with.
func TestBootIn1970DoesNotStopExpiry(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		cfg, _ := testConfig(t, t.TempDir())
		wall := &wallClock{}
		cfg.WallClock = wall.now
		cfg.Secure = true
		cfg.TaskInterval = time.Second
		s := openServer(t, cfg)
		ref := lockedBucket(t, s)
		v := putLocked(t, s, ref, "k", time.Now().Add(time.Minute))
		closeServer(t, s)

		behind := time.Since(time.Unix(30, 0))
		wall.advance(-behind)
		s = openServer(t, cfg)
		putLocked(t, s, ref, "during", time.Time{})
		closeServer(t, s)

		wall.advance(behind)
		s = openServer(t, cfg)
		defer closeServer(t, s)
		time.Sleep(2 * time.Minute) // simulated
		if err := deleteVersion(t, s, ref, v); err != nil {
			t.Errorf("a lock that has ended refuses the deletion: %v", err)
		}
	})
}

// The log of an open store ends with a future date. Once the store is secured, a jump to that date ends no lock.
func TestSecuringForgetsTheDatesOfOpenMode(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		cfg, _ := testConfig(t, t.TempDir())
		wall := &wallClock{}
		cfg.WallClock = wall.now
		cfg.TaskInterval = time.Second
		wall.advance(farAhead)
		s := openServer(t, cfg)
		ref := lockedBucket(t, s)
		closeServer(t, s)

		wall.advance(-farAhead)
		cfg.Secure = true
		s = openServer(t, cfg)
		defer closeServer(t, s)
		v := putLocked(t, s, ref, "k", time.Now().Add(testDay))
		wall.advance(farAhead)
		time.Sleep(5 * time.Second) // simulated
		if err := deleteVersion(t, s, ref, v); !errors.Is(err, ozerr.KeyLocked) {
			t.Errorf("the deletion of a locked version: got %v, want %v", err, ozerr.KeyLocked)
		}
	})
}

// The log ends in the future, but nothing has proved that date. A default retention must not count from there.
func TestRestartBelievesACorrectedClock(t *testing.T) {
	for _, secure := range []bool{false, true} {
		simnet.Run(t, func(t *testing.T) {
			cfg, _ := testConfig(t, t.TempDir())
			wall := &wallClock{}
			cfg.WallClock = wall.now
			cfg.Secure = secure
			s := openServer(t, cfg)
			ref := lockedBucket(t, s)
			wall.advance(farAhead)
			putLocked(t, s, ref, "during", time.Time{})
			closeServer(t, s)

			wall.advance(-farAhead)
			s = openServer(t, cfg)
			defer closeServer(t, s)
			if _, err := s.leader(testContext(t)); err != nil {
				t.Fatal(err)
			}
			if ahead := time.Until(s.member.Clocks.Now().Latest); ahead > time.Minute {
				t.Errorf("secure mode %v: new periods count from %s in the future", secure, ahead)
			}
		})
	}
}
