package chaos

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"text/tabwriter"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// Config has the settings of a run. DefaultConfig returns the usual ones.
type Config struct {
	Bin  string // directory with the programs; with Failpoint among Kinds, built with -tags failpoints
	Dir  string // data, logs and the journal; must exist
	Seed uint64

	// Secure turns on secure mode (ozone.security.enabled). Settle then needs several oms.
	Secure                   bool
	OMs, Datanodes, Gateways int
	Clients                  int
	Rate                     float64 // maximum number of operations per second of all clients together

	Calm     time.Duration // load before the first fault
	Duration time.Duration // of the faults
	Pause    time.Duration // mean time between two steps of the schedule
	Down     time.Duration // maximum time that a server is down
	Frozen   time.Duration // and that it is frozen
	Kinds    []Kind        // of faults
	Kills    int           // end the faults early after this many kills of processes; 0: no limit
	Once     []string      // instead of a schedule: reach each of these failpoints once
	Lossy    int           // maximum number of faults that destroy data; 0: no limit

	// Floor is the number of acknowledged operations per second that a valid run needs before the
	// faults. During the faults it needs a quarter of that.
	Floor float64
	// Settle limits the wait for full redundancy. At the end it limits the wait until datanodes store
	// exactly what om refers to. 0: the data on the datanodes is not checked.
	Settle time.Duration
	// Upkeep makes datanodes verify, compare and compact their data within seconds. Settle implies it.
	Upkeep bool
	// Scheme is that of erasure coding, from which the bucket is converted to others and back during the run; "": none.
	// With Settle, all large blocks must be encoded at the end.
	Scheme string

	Log func(format string, args ...any) // may be nil
}

// DefaultConfig returns the settings for three oms, five datanodes and two gateways with all faults.
func DefaultConfig() Config {
	return Config{
		OMs: 3, Datanodes: 5, Gateways: 2, Clients: 8, Rate: 150,
		Calm: 5 * time.Second, Duration: time.Minute, Pause: 1500 * time.Millisecond, Down: 2 * time.Second, Frozen: 29 * time.Second,
		Kinds: Kinds(), Floor: 10, Settle: 3 * time.Minute,
	}
}

// conf returns settings with which the servers do within minutes what usually takes hours.
func (c *Config) conf() map[string]string {
	keys := map[string]string{
		// Containers are filled and closed, and blocks are deleted, during the run.
		"ozone.scm.block.size": "2MB", "ozone.scm.container.size": "24MB",
		"ozone.om.block.deleting.grace": "1s", "ozone.block.deleting.service.interval": "1s",
		"mini.om.undo.window":           "0s",
		"ozone.scm.stale.node.interval": "3s", "ozone.scm.dead.node.interval": "8s",
		// An om that was away for a few seconds needs a snapshot.
		"ozone.om.ratis.snapshot.auto.trigger.threshold": "200", "ozone.om.ratis.log.purge.gap": "100",
		"mini.datanode.om.backup.interval": "5m", // the log is kept for backups too
	}
	if c.Settle > 0 || c.Upkeep { // bad replicas are found and repaired at once, and unreferenced data is deleted
		maps.Copy(keys, map[string]string{
			"hdds.scm.replication.thread.interval": "1s", "mini.om.replication.settle": "2s",
			"mini.om.container.open.max": "15s", "mini.om.container.check.interval": "5s",
			// Longer than any freeze, because a thawed server may still commit its blocks.
			"ozone.om.open.key.expire.threshold": "40s", "mini.datanode.quarantine": "3s",
			"mini.datanode.compact.min.dead":          "1MB",
			"mini.datanode.compact.interval":          "5s",
			"hdds.container.scrub.data.scan.interval": "10s", "hdds.container.scrub.volume.bytes.per.second": "50MB",
		})
	}
	if c.Upkeep {
		// Datanodes punch holes every second. A compaction that always follows it would never find dead bytes.
		keys["mini.datanode.compact.interval"] = "330ms"
	}
	if c.Scheme != "" {
		maps.Copy(keys, map[string]string{
			"mini.om.encoding.default": c.Scheme, "mini.om.encoding.after": "0s", "mini.om.encoding.min.size": "0",
			"ozone.scm.block.size": "8MB", "ozone.scm.container.size": "8MB", "mini.om.container.open.max": "5s",
			"hdds.scm.replication.thread.interval": "300ms", "mini.om.replication.settle": "1s",
			// The remains of unfinished writes are deleted after this time.
			"ozone.om.open.key.expire.threshold": (c.Frozen + 11*time.Second).String(),
		})
	}
	return keys
}

// ErrInvalid means that a run proves nothing, because its load was too low.
var ErrInvalid = errors.New("the run is invalid")

// maxViolations is the number of violations that are kept. More would not help.
const maxViolations = 200

// Report has the results of a run.
type Report struct {
	Seed          uint64
	Took          time.Duration
	Operations    int // acknowledged ones
	Unknown       int // without an answer, or 503
	Writes        int // acknowledged changes
	Keys          int
	CalmRate      float64 // acknowledged operations per second before the faults
	Rate          float64 // and during them
	Kills         int
	Missed        []string // failpoints in Config.Once that were not reached
	Faults        map[Kind]int
	LongestSettle time.Duration // until the datanodes stored only what om refers to
	Stored        string
	Violations    []string
}

// run is a run in progress.
type run struct {
	cfg     Config
	s3      *s3
	storage *storage
	journal *journal
	fleet   *fleet
	clients []*client
	report  Report

	impatient atomic.Bool // something did not recover in time, so the next waits are shorter

	mu                    sync.Mutex
	operations, unsettled int
	writes                int
}

// Run carries out a run. Broken promises are in the report. The error is ErrInvalid, or the reason why
// the run was not possible.
func Run(ctx context.Context, cfg Config) (*Report, error) {
	if cfg.Log == nil {
		cfg.Log = func(string, ...any) {}
	}
	r := &run{cfg: cfg, report: Report{Seed: cfg.Seed}}
	began := time.Now()
	conf := cfg.conf()
	var key []byte
	if cfg.Secure {
		var err error
		if key, err = secured(cfg.Dir, conf); err != nil {
			return nil, err
		}
	}
	c, err := harness.Launch(ctx, harness.Options{
		Kind: harness.Separate,
		Bin:  cfg.Bin, Dir: cfg.Dir, OMs: several(cfg.OMs), Datanodes: cfg.Datanodes, Gateways: several(cfg.Gateways), Conf: conf})
	if err != nil {
		return nil, err
	}
	defer c.Close()
	r.fleet = newFleet(c, cfg.Dir)
	r.s3 = newS3(c.Endpoints, cfg.Clients)
	if cfg.Secure {
		r.s3.sign = s3raw.SignAs(secureUser, secureSecret)
	}
	defer r.s3.http.CloseIdleConnections()
	if r.journal, err = newJournal(filepath.Join(cfg.Dir, "journal.jsonl")); err != nil {
		return nil, err
	}
	if r.storage, err = newStorage(c.OMAddresses, rpc.ClientOptions{Key: key}); err != nil {
		return nil, errors.Join(err, r.journal.close())
	}
	if cfg.Scheme != "" {
		r.storage.dir = cfg.Dir
	}
	err = r.all(ctx)
	err = errors.Join(err, r.journal.close(), r.storage.close())
	r.report.Took = time.Since(began)
	return &r.report, err
}

// several returns n for harness.Options, where 0 means a single server without a number.
func several(n int) int {
	if n == 1 {
		return 0
	}
	return n
}

// all carries out the whole run.
func (r *run) all(ctx context.Context) error {
	if r.cfg.Secure {
		if err := r.storage.makeUser(ctx); err != nil {
			return err
		}
	}
	if err := r.makeBucket(ctx); err != nil {
		return err
	}
	if err := r.storm(ctx); err != nil {
		return err
	}
	r.s3.http.CloseIdleConnections()
	r.cfg.Log("quiet after %d kills; %d keys are read", r.report.Kills, r.report.Keys)
	if err := r.audit(ctx); err != nil {
		return err
	}
	bad, err := r.fleet.complaints(r.cfg.Dir)
	for _, line := range bad {
		r.violate("%s", line)
	}
	return err
}

func (r *run) makeBucket(ctx context.Context) error {
	return r.eventually(ctx, func() s3raw.Response {
		return r.s3.do(ctx, 0, request{method: http.MethodPut, path: "/" + bucket})
	})
}

// work runs the clients until ctx ends.
func (r *run) work(ctx context.Context) {
	var wg sync.WaitGroup
	for i := range r.cfg.Clients {
		c := newClient(r, i)
		r.clients = append(r.clients, c)
		wg.Go(func() { c.work(ctx) })
	}
	wg.Wait()
}

// storm runs the load, first without and then with faults.
func (r *run) storm(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	wg.Go(func() { r.work(ctx) })
	if r.cfg.Scheme != "" {
		wg.Go(func() { r.convert(ctx) })
	}
	r.sleep(r.cfg.Calm)
	calm, began := r.counted(), time.Now()
	r.report.CalmRate = float64(calm) / r.cfg.Calm.Seconds()
	if r.report.CalmRate < r.cfg.Floor {
		return fmt.Errorf("%w: %.1f operations per second before any fault, the floor is %.1f", ErrInvalid, r.report.CalmRate, r.cfg.Floor)
	}
	if err := r.faults(ctx); err != nil {
		return err
	}
	took := time.Since(began)
	if err := r.fleet.restore(ctx); err != nil { // before the load ends, which may wait for a frozen gateway
		return fmt.Errorf("after the faults: %w", err)
	}
	r.report.Rate = float64(r.counted()-calm) / took.Seconds()
	stop()
	wg.Wait()
	if r.cfg.Scheme != "" {
		if err := r.setScheme(context.WithoutCancel(ctx), ""); err != nil {
			return err
		}
	}
	for _, c := range r.clients {
		r.report.Keys += len(c.objects)
	}
	r.mu.Lock()
	r.report.Operations, r.report.Unknown, r.report.Writes = r.operations, r.unsettled, r.writes
	r.mu.Unlock()
	if len(r.cfg.Kinds) > 0 && r.report.Rate < r.cfg.Floor/4 {
		return fmt.Errorf("%w: %.1f operations per second under faults, the floor is %.1f", ErrInvalid, r.report.Rate, r.cfg.Floor/4)
	}
	return nil
}

// faults causes faults for the configured time.
func (r *run) faults(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.Duration)
	defer cancel()
	log, err := os.Create(filepath.Join(r.cfg.Dir, "faults.log"))
	if err != nil {
		return err
	}
	defer log.Close()
	f := &faults{run: r, fleet: r.fleet, log: log, done: map[Kind]int{}, enough: cancel, plan: &schedule{
		seed: r.cfg.Seed, kinds: r.cfg.Kinds, failpoints: r.cfg.failpoints(), pause: r.cfg.Pause, down: r.cfg.Down, frozen: r.cfg.Frozen,
	}}
	for _, s := range r.fleet.servers {
		f.plan.roles = append(f.plan.roles, s.role)
	}
	switch {
	case len(r.cfg.Once) > 0:
		err = f.once(ctx, r.cfg.Once)
	case len(r.cfg.Kinds) > 0:
		err = f.play(ctx)
	default:
		<-ctx.Done()
	}
	r.report.Kills, r.report.Faults = f.kills, f.done
	return err
}

// violate records a broken promise.
func (r *run) violate(format string, args ...any) {
	v := fmt.Sprintf(format, args...)
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.report.Violations) < maxViolations {
		r.report.Violations = append(r.report.Violations, v)
		r.cfg.Log("VIOLATION: %s", v)
	}
}

// reads are the operations that change nothing.
var reads = []string{"GET", "GET-RANGE", "HEAD", "LIST"}

func (r *run) count(e entry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case e.Outcome == acknowledged && !slices.Contains(reads, e.Op):
		r.operations++
		r.writes++
	case e.Outcome == acknowledged:
		r.operations++
	case e.Outcome == unknown:
		r.unsettled++
	}
}

func (r *run) counted() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.operations
}

// sleep waits between requests or faults. Nothing relies on its exact length.
func (r *run) sleep(d time.Duration) { time.Sleep(d) }

// eventually repeats do until it succeeds or gets a 404. A cluster that has just been restarted may
// return 503 for a while.
func (r *run) eventually(ctx context.Context, do func() s3raw.Response) error {
	patience := 2 * time.Minute
	if r.impatient.Load() {
		patience = 5 * time.Second
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		a := do()
		if a.OK() || a.Err == nil && a.Status == http.StatusNotFound {
			return nil
		}
		if ctx.Err() != nil {
			r.impatient.Store(true)
			return fmt.Errorf("still %v after %v of quiet", a, patience)
		}
		r.sleep(50 * time.Millisecond)
	}
}

// rateLimiter limits the rate of a client.
type rateLimiter struct {
	every time.Duration
	next  time.Time
}

func newRateLimiter(rate float64) *rateLimiter {
	return &rateLimiter{every: time.Duration(float64(time.Second) / rate)}
}

func (p *rateLimiter) wait(ctx context.Context) {
	now := time.Now()
	if p.next = p.next.Add(p.every); p.next.Before(now) {
		p.next = now
		return
	}
	t := time.NewTimer(p.next.Sub(now))
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
}

// versions returns the possible versions of a key, for messages.
func versions(may map[int]bool) []int {
	var all []int
	for v := range may {
		all = append(all, v)
	}
	slices.Sort(all)
	return all
}

// String returns the report as text.
func (r *Report) String() string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	line := func(what, format string, args ...any) {
		fmt.Fprintf(w, "%s\t%s\n", what, fmt.Sprintf(format, args...))
	}
	line("seed", "%d", r.Seed)
	line("took", "%s", r.Took.Round(time.Second))
	line("operations", "%d acknowledged (%d changes), %d of unknown outcome", r.Operations, r.Writes, r.Unknown)
	line("load", "%.0f/s before, %.0f/s under faults", r.CalmRate, r.Rate)
	line("keys", "%d", r.Keys)
	line("processes killed", "%d", r.Kills)
	var kinds []string
	for k, n := range r.Faults {
		kinds = append(kinds, fmt.Sprintf("%s %d", k, n))
	}
	slices.Sort(kinds)
	line("faults", "%s", strings.Join(kinds, ", "))
	line("stored", "%s", r.Stored)
	line("violations", "%d", len(r.Violations))
	_ = w.Flush() // to memory
	for _, v := range r.Violations[:min(len(r.Violations), 20)] {
		b.WriteString("  " + v + "\n")
	}
	return b.String()
}

// RandomSeed returns a seed for a run without a given one.
func RandomSeed() uint64 { return rand.Uint64N(1 << 32) }
