package state

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TestAllRequests sends random sequences of all requests that can change versions, from ordinary and from hostile
// callers. The model does not predict which requests om accepts. It applies what om has acknowledged, and after each
// step the store must show exactly that.
func TestAllRequests(t *testing.T) {
	testenv.Medium(t)
	testenv.WithoutRace(t)
	const trials = 150
	first := testenv.Seed(t)
	acknowledged, passed := map[string]int{}, uint64(0)
	for seed := first; seed < first+trials; seed++ {
		if testenv.Quick() && seed >= first+30 && len(neverDrawn(acknowledged)) == 0 {
			break
		}
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			newTrial(t, seed, acknowledged).run()
			passed++
		})
	}
	t.Log("acknowledged requests:", acknowledged)
	if names := neverDrawn(acknowledged); passed == trials && len(names) > 0 {
		t.Errorf("no trial has made the requests %v: add moves, or list them as ones that change no version", names)
	}
}

// neverDrawn returns the logged requests that om has never acknowledged, unless they cannot affect versions.
func neverDrawn(acknowledged map[string]int) (names []string) {
	changeNoVersion := strings.Fields(`
		create_volume delete_volume set_user delete_user change_iam forget_events prune_results forget_layouts
		create_container set_container_state set_container_replicas set_container_shards fence_containers
		forget_containers set_missing_blocks set_bad_blocks register_node set_node_state forget_node
		init_cluster set_feature_level reserve_ids skip_ids set_token_keys replace_secrets replace_data_keys record_key_uses
		resume_from_copy resume_after_restore expect_backup record_check mend note_routine hand_over_objects`)
	fields := (&ompb.Request{}).ProtoReflect().Descriptor().Oneofs().ByName("op").Fields()
	for i := range fields.Len() {
		req, name := &ompb.Request{}, string(fields.Get(i).Name())
		req.ProtoReflect().Mutable(fields.Get(i))
		if req.Operation().Logged() && acknowledged[name] == 0 && !slices.Contains(changeNoVersion, name) {
			names = append(names, name)
		}
	}
	return names
}

// trial is one random sequence of steps on a new store.
type trial struct {
	*testing.T
	*rand.Rand
	m *machine

	// Each trial has its own character, so that rare combinations are frequent in some trials.
	moves         []move // frequent ones are repeated
	hostility     int    // percentage of the choices that no ordinary client would make
	restlessness  int    // percentage of the steps before which a part of the habit changes
	unsteadyClock bool
	habit         habit

	seen         *storeView   // after the previous step
	want         *expectation // for the end of this step
	planned      []func()     // steps that come before any is drawn
	uploads      []*knownUpload
	pointsInTime []int64 // times whose states are watched

	// What callers have seen anywhere, at any time.
	ids    []string
	dates  []int64
	blocks []*commonpb.Block

	lastBlock    uint64
	sent         []exchange
	acknowledged map[string]int // by the name of the request
}

type exchange struct {
	index    uint64
	request  *ompb.Request
	response *ompb.Response
}

func newTrial(t *testing.T, seed uint64, acknowledged map[string]int) *trial {
	dir, remove := tempDir(t)
	t.Cleanup(remove)
	db := openDB(t, dir)
	t.Cleanup(func() {
		if err := db.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	tr := &trial{T: t, Rand: rand.New(rand.NewPCG(seed, 41)), m: newMachine(t, db), acknowledged: acknowledged}
	tr.hostility, tr.restlessness, tr.unsteadyClock = oneOf(tr, 0, 10, 30), oneOf(tr, 10, 40, 100), tr.chance(20)
	for _, m := range allMoves() {
		tr.moves = append(tr.moves, slices.Repeat([]move{m}, m.weight*oneOf(tr, 0, 1, 1, 4))...)
	}
	tr.m.must(deleteBucket(ref("bkt")))
	tr.m.must(ompb.New(&ompb.InitCluster{ClusterId: "c", FeatureLevel: ompb.FeatureLevel}))
	tr.m.must(configureHistory(oneOf(tr, 0, time.Hour, time.Hour, time.Hour)))
	tr.seen = tr.observe()
	t.Cleanup(tr.explainFailure)
	return tr
}

func (t *trial) run() {
	for len(t.seen.existing()) < 2 {
		t.step(t.createBucket)
	}
	t.habit = t.newHabit()
	// Each step reads all versions, so a trial with many of them has fewer steps.
	for work := 0; work < 6000; work += 40 + t.seen.size() {
		if len(t.planned) > 0 {
			t.step(t.planned[0])
			t.planned = t.planned[1:]
			continue
		}
		if t.chance(t.restlessness) {
			t.changeHabit()
		}
		t.step(t.drawStep)
	}
	if found, _ := t.m.findings(nil); len(found) > 0 {
		t.Fatalf("the check of the store finds %v", found)
	}
	t.checkExclusion()
}

// step sends requests, and then checks the whole store.
func (t *trial) step(send func()) {
	t.want = expectNoChange(t.seen, len(t.sent))
	t.m.group = func() int { return 1 }
	send()
	t.m.flush()
	after := t.observe()
	t.check(after)
	t.seen = after
}

// drawStep makes one move, or several in one raft entry.
func (t *trial) drawStep() {
	t.m.now += int64(oneOf(t, 0, 0, 0, time.Second, time.Second, 2*time.Minute, 9*time.Hour))
	if t.chance(80) {
		oneOf(t, t.moves...).send(t)
		return
	}
	t.m.group = func() int { return 1000 }
	for range 3 + t.IntN(6) {
		if m := oneOf(t, t.moves...); m.joins {
			m.send(t)
		}
	}
}

// send applies a request as the leader would, and adds what om acknowledges to the expectation.
func (t *trial) send(req *ompb.Request) *ompb.Response {
	t.stamp(req)
	expect := t.prepareExpectation(req)
	resp := t.m.join(req)
	t.sent = append(t.sent, exchange{t.m.index, req, resp})
	if t.succeeded(resp.Error) {
		t.acknowledged[requestName(req)]++
		expect(resp)
	}
	return resp
}

// succeeded reports whether there is no error. No request may cause an internal one.
func (t *trial) succeeded(err *commonpb.Error) bool {
	if ozerr.Code(err.GetCode()) == ozerr.Internal {
		t.Fatalf("internal error: %v", err)
	}
	return err.GetCode() == ""
}

func (t *trial) stamp(req *ompb.Request) {
	t.m.now += oneOf[int64](t, 0, 1, 1000, 1000_000)
	req.User, req.Actor, req.TimeNs = oneOf(t, "alice", "mallory"), oneOf(t, "", "", "", "role"), t.m.now
	req.Entropy = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, t.Uint64()), t.Uint64())
	if t.unsteadyClock && t.chance(30) {
		req.TimeNs -= t.Int64N(int64(time.Hour))
		req.EarliestNs, req.LatestNs = req.TimeNs-int64(time.Hour), req.TimeNs+int64(time.Hour)
	}
}

// earliestTime returns the time by which a request may consider a lock to have ended.
func earliestTime(req *ompb.Request) int64 { return cmp.Or(req.EarliestNs, req.TimeNs) }

func requestName(req *ompb.Request) string {
	m := req.ProtoReflect()
	return string(m.WhichOneof(m.Descriptor().Oneofs().ByName("op")).Name())
}

// explainFailure prints the last requests.
func (t *trial) explainFailure() {
	if !t.Failed() {
		return
	}
	for _, e := range t.sent[max(len(t.sent)-40, 0):] {
		e.request.Entropy = nil
		t.Logf("@%d %.500v -> %s %v%v%v", e.index, e.request, e.response.GetKey().GetKey().GetVersionId(),
			e.response.Error, e.response.GetDeletes().GetResults(), e.response.GetRestores().GetErrors())
	}
}
