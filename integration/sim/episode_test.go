package sim

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7/pkg/lifecycle"
	"github.com/minio/minio-go/v7/pkg/sse"

	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/integration/chaos"
	"github.com/mini-ozone/mini-ozone/integration/lin"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/om"
)

var (
	episodes  = flag.Int("sim.episodes", 0, "how many episodes TestFaults runs; 0: the usual number")
	onlyFault = flag.String("sim.fault", "", "use only the faults whose names contain this text")
)

const (
	// recoveryLimit is the time in which the cluster must work again after a fault.
	recoveryLimit = time.Minute
	// repairLimit is the time in which all data must have all their copies again. A datanode is dead after two minutes.
	repairLimit = 10 * time.Minute
)

// TestFaults runs clients against a cluster while faults strike. Every response must be one that S3 allows, all
// responses together must be linearizable, and the cluster must work again after each fault. At the end, everything
// that was acknowledged must be there, with all its replicas or shards.
func TestFaults(t *testing.T) {
	testenv.Medium(t)
	first := testenv.Seed(t)
	var failed atomic.Bool
	wanted := cmp.Or(*episodes, testenv.Cases(4))
	for seed := first; seed < first+uint64(wanted); seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			if failed.Load() {
				t.Skip("another episode has failed")
			}
			defer func() { failed.CompareAndSwap(false, t.Failed()) }()
			var history *lin.History
			simnet.Run(t, func(t *testing.T) { history = runEpisode(t, seed) })
			if history == nil {
				return
			}
			// The check has a time limit, which needs the real clock.
			if text := (lin.Report{Violations: history.Check()}).Describe(); text != "" {
				t.Errorf("the responses are not linearizable:\n%s", text)
			}
		})
	}
}

// episode is a cluster with its clients.
type episode struct {
	*cluster
	shared   *lin.Load       // clients that compete for a few small objects
	own      *chaos.Workload // clients with keys of their own, and objects of several blocks that are written as stripes
	undo     *undoClient
	ledger   *ledger // of the clients whose keys rest
	throttle throttle
	hits     map[string]int // how many faults have struck inside each critical step
}

// runEpisode returns the history of the shared keys.
func runEpisode(t *testing.T, seed uint64) *lin.History {
	e := newEpisode(t, seed)
	ctx, stop := context.WithCancel(context.Background())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer e.heal()
	defer stop()
	clients.Go(func() { e.shared.Run(ctx) })
	clients.Go(func() { e.own.Run(ctx) })
	clients.Go(func() { e.undo.run(ctx) })
	storyteller := e.newStoryteller()
	clients.Go(func() { storyteller.run(ctx) })
	for _, s := range steps {
		e.aimAt(s)
	}
	struck := e.strikeFaults()
	if seed%2 == 1 && !t.Failed() {
		e.strike(disasters[e.rng.IntN(len(disasters))])
		time.Sleep(10 * time.Second)
	}
	stop()
	clients.Wait()
	e.aimAt(fullDisks)
	if !t.Failed() {
		e.rest()
	}
	e.note("%d random faults; inside critical steps: %v; %s", struck, e.hits, e.audit())
	return e.shared.History
}

func newEpisode(t *testing.T, seed uint64) *episode {
	e := &episode{cluster: newCluster(t, seed, setEpisodeSizes), throttle: throttle{hurry: make(chan struct{})},
		hits: map[string]int{}}
	e.createStoryBuckets()
	e.createSharedBucket(seed)
	e.createBucket(chaos.Bucket, "rs-2-2-1024k", 0)
	e.createBucket(undoBucket, "", 24*time.Hour)
	network, urls, endpoints := e.net.Process("users"), map[string]string{}, []string{}
	for _, name := range gateways {
		urls[name] = "http://" + name + ":9878"
		endpoints = append(endpoints, urls[name])
	}
	e.shared = lin.NewLoad(seed, "shared", urls, 2, network.Dial)
	e.shared.Think, e.shared.Races = e.throttle.think, 5
	e.undo = newUndoClient(t, seed, network)
	e.ledger = &ledger{t: t, http: e.undo.http, store: e.newClientOf("users", oms, true)}
	var err error
	cfg := chaos.Config{Dir: e.root, Seed: seed, Clients: 2, Rate: 1, Log: t.Errorf}
	e.own, err = chaos.NewWorkload(cfg, network, endpoints, addresses(oms, "9862"))
	e.must(err)
	t.Cleanup(func() { e.must(e.own.Close()) })
	return e
}

// setEpisodeSizes gives blocks several stripes, and lets datanodes rewrite containers with few dead bytes.
func setEpisodeSizes(c *cluster) {
	c.changeOM = func(cfg *om.Config) { cfg.Blocks.BlockSize = blockSize }
	c.changeDatanode = func(cfg *datanode.Config) { cfg.Compact.MinDead = 256 << 10 }
}

// createSharedBucket creates the bucket of the shared keys. Depending on the seed it is plain, encrypts by default, or
// has versions that a lifecycle rule deletes. None of this may change what clients see of the current versions, so one
// model judges all three.
func (e *episode) createSharedBucket(seed uint64) {
	e.createBucket("shared", "", 0)
	switch seed % 3 {
	case 1:
		e.must(e.s3().SetBucketEncryption(e.ctx(), "shared", sse.NewConfigurationSSES3()))
	case 2:
		e.must(e.s3().EnableVersioning(e.ctx(), "shared"))
		e.must(e.s3().SetBucketLifecycle(e.ctx(), "shared", &lifecycle.Configuration{Rules: []lifecycle.Rule{{
			ID: "old versions", Status: "Enabled", Expiration: lifecycle.Expiration{DeleteMarker: true},
			NoncurrentVersionExpiration: lifecycle.NoncurrentVersionExpiration{NoncurrentDays: 1},
		}}}))
	}
}

// createBucket creates a bucket. Without an undo window, its deletions free blocks during the episode.
func (c *cluster) createBucket(name, scheme string, undoWindow time.Duration) {
	c.t.Helper()
	_, err := c.admin.CreateBucket(c.ctx(), client.CreateBucketOptions{Volume: "s3v", Bucket: name, S3: true, Scheme: scheme})
	c.must(err)
	_, err = c.admin.SetBucket(c.ctx(), client.S3Bucket(name), client.BucketChange{UndoWindow: &undoWindow}, "")
	c.must(err)
}

// strikeFaults goes through all faults in a random order, again and again for five minutes, or two under the race
// detector. It returns how many have struck.
func (e *episode) strikeFaults() (struck int) {
	var next []int
	length := time.Duration(max(2, testenv.Cases(5))) * time.Minute
	for end := time.Now().Add(length); time.Now().Before(end) && !e.t.Failed(); next = next[1:] {
		if len(next) == 0 {
			next = e.rng.Perm(len(faults))
		}
		if f := faults[next[0]]; strings.Contains(f.name, *onlyFault) {
			e.strike(f)
			struck++
		}
	}
	return struck
}

// strike causes a fault, ends it, and waits until the cluster works again.
func (e *episode) strike(f fault) {
	e.hold(5 * time.Second)
	e.note("%s", f.name)
	f.strike(e)
	e.heal()
	e.start(servers...)
	e.await("the cluster works again", recoveryLimit, e.healthy)
	if problems := e.shared.Problems(); len(problems) > 0 {
		e.t.Errorf("VIOLATION: %s", strings.Join(problems, "\n"))
	}
	gaps, _ := e.own.UnnoticedGaps(e.ctx()) // after an error, the next fault's check looks again
	for _, gap := range gaps {
		e.t.Errorf("VIOLATION: %s", gap)
	}
}

func (e *episode) redundant() error { return e.own.Redundant(e.ctx()) }

// audit reads everything, and returns a summary of the episode.
func (e *episode) audit() string {
	if e.t.Failed() {
		return "stopped after the first failure"
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
	defer cancel()
	reading, cancelReading := context.WithTimeout(ctx, 5*time.Minute)
	defer cancelReading()
	e.must(e.shared.FinalReads(reading))
	facts := e.ledger.audit()
	e.await("all data are redundant", repairLimit, e.redundant)
	own, err := e.own.Audit(ctx)
	e.must(err)
	undone := e.undo.audit(ctx)
	e.wantSoundStore()
	shared := e.shared.History.Acknowledged()
	if shared < 500 {
		e.t.Errorf("the episode proves nothing: only %d requests for the shared keys were answered", shared)
	}
	return fmt.Sprintf("shared keys: %d responses; own keys: %s; %d undos; %d facts", shared, own, undone, facts)
}

// throttle makes the clients of the shared keys slow, except around the moments at which a fault begins or ends. Their
// requests are what takes processor time.
type throttle struct {
	mu    sync.Mutex
	until time.Time     // of the rush
	hurry chan struct{} // closed when a rush begins
}

// rushTime is how long the clients stay fast.
const rushTime = 600 * time.Millisecond

// rush makes the clients send requests in quick succession, and returns in the middle of that.
func (e *episode) rush() {
	e.throttle.mu.Lock()
	e.throttle.until = time.Now().Add(rushTime)
	close(e.throttle.hurry)
	e.throttle.hurry = make(chan struct{})
	e.throttle.mu.Unlock()
	time.Sleep(rushTime / 2)
}

// think waits between two requests of a client.
func (p *throttle) think(ctx context.Context, rng *rand.Rand) {
	p.mu.Lock()
	most, hurry := 10*time.Second, p.hurry
	if time.Now().Before(p.until) {
		most = 60 * time.Millisecond
	}
	p.mu.Unlock()
	ticks.Wait(ctx, time.Duration(rng.Int64N(int64(most))), hurry)
}
