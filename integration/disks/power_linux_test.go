package disks

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

var powerCuts = flag.Int("power.cuts", 20, "power losses in TestPowerLoss")

const (
	powerBucket  = "power-test"
	powerClients = 8
)

// TestPowerLoss runs om, datanodes and a gateway on disks whose power can be cut (see PowerDisk).
// Clients send puts, conditional puts, deletes and multipart uploads. At random moments, the power of
// an om or of all processes fails. A quarter of the cuts are in a cluster with three oms. Then
// everything starts again from what the disks have kept. Every acknowledged change must be there, no
// deleted key may come back, and conditional requests must have been decided correctly. The load then
// continues from that state.
//
// om's files are small, so that cuts hit markers, memtable flushes and log rotations as often as
// appends. -power.cuts=200 is the long form. MINI_OZONE_SEED repeats a run, except for the scheduling of
// processes.
func TestPowerLoss(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	if harness.InOwnMounts(t) {
		return
	}
	seed := testenv.Seed(t)
	t.Logf("MINI_OZONE_SEED=%d", seed)
	for _, part := range []struct {
		name string
		oms  int // 0: one without a service
		cuts int
	}{{"one om", 0, *powerCuts - *powerCuts/4}, {"three oms", 3, *powerCuts / 4}} {
		t.Run(part.name, func(t *testing.T) { losePower(t, seed, part.oms, part.cuts) })
	}
}

func losePower(t *testing.T, seed uint64, oms, cuts int) {
	rig := startPowerRig(t, rand.New(rand.NewPCG(seed, uint64(oms))), oms)
	clients := make([]*mutator, powerClients)
	for i := range clients {
		clients[i] = newMutator(rig.s3, seed, i)
	}
	began, acknowledged := time.Now(), 0
	for cut := range cuts {
		acknowledged += rig.loadAndCut(t, clients)
		rig.audit(t, clients, cut == cuts-1)
		rig.undamaged(t)
		if t.Failed() {
			t.Fatalf("cut %d of %d (MINI_OZONE_SEED=%d)", cut+1, cuts, seed)
		}
	}
	keys := 0
	for _, c := range clients {
		keys += len(c.keys)
	}
	t.Logf("%d cuts in %s, %d of them of everything, %d acknowledged changes of %d keys", cuts, time.Since(began).Round(time.Second), rig.whole, acknowledged, keys)
	if acknowledged < 20*cuts {
		t.Errorf("only %d changes were acknowledged: the load was no load", acknowledged)
	}
}

// powerRig is a cluster with a power disk for each process that stores data.
type powerRig struct {
	cluster *harness.Store
	disks   []*harness.PowerDisk // those of the oms, then those of the datanodes
	s3      *s3raw.Client
	rng     *rand.Rand
	whole   int // cuts of everything
}

func startPowerRig(t *testing.T, rng *rand.Rand, oms int) *powerRig {
	t.Helper()
	rig := &powerRig{rng: rng}
	dir := t.TempDir()
	names := []string{"datanode0", "datanode1", "datanode2"}
	if oms == 0 {
		names = slices.Insert(names, 0, "om")
	}
	for i := range oms {
		names = slices.Insert(names, i, fmt.Sprint("om", i+1))
	}
	for _, name := range names {
		rig.disks = append(rig.disks, harness.MountPowerDisk(t, filepath.Join(dir, name)))
	}
	rig.cluster = harness.Start(t, harness.Options{Kind: harness.Separate, Dir: dir, OMs: oms, Conf: map[string]string{
		"ozone.om.ratis.segment.size": "256KB", "mini.om.table.memtable.size": "1MB",
		"ozone.om.ratis.snapshot.auto.trigger.threshold": "200", "mini.om.marker.period": "300ms",
		"ozone.scm.block.size": "1MB", "ozone.scm.container.size": "8MB",
		"ozone.om.block.deleting.grace": "0s", "ozone.block.deleting.service.interval": "1s",
		"mini.om.undo.window": "0s",
	}})
	rig.s3 = s3raw.New(rig.cluster.Endpoint)
	t.Cleanup(rig.s3.HTTP.CloseIdleConnections)
	if err := s3raw.Eventually(t.Context(), func() (int, error) { return rig.s3.Put("/"+powerBucket, nil) }); err != nil {
		t.Fatal(err)
	}
	return rig
}

// undamaged checks that no om takes a power loss for damage. Such an om would discard its state and
// join again, and if all have lost power, there is no om to join.
func (r *powerRig) undamaged(t *testing.T) {
	t.Helper()
	for _, d := range r.disks {
		aside, err := filepath.Glob(filepath.Join(d.Dir(), "damaged-*"))
		if err != nil {
			t.Errorf("Glob: got error %v, want none", err)
		} else if len(aside) > 0 {
			t.Errorf("a power loss was taken for damage: got %v, want nothing set aside", aside)
		}
	}
}

// loadAndCut lets the clients work, cuts the power at a random moment, restores it, and returns the
// number of acknowledged changes.
func (r *powerRig) loadAndCut(t *testing.T, clients []*mutator) int {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var done atomic.Int64
	enough := make(chan struct{})
	want := int64(50 + r.rng.IntN(400))
	var wg sync.WaitGroup
	for _, c := range clients {
		wg.Go(func() {
			c.run(ctx, func() {
				if done.Add(1) == want {
					close(enough)
				}
			})
		})
	}
	select { // wait for acknowledged changes and not for a time, so that each cut has something to lose
	case <-enough:
	case <-time.After(s3raw.Timeout):
		t.Fatalf("%d changes in %s: the cluster does not work", done.Load(), s3raw.Timeout)
	}
	disks := r.cut(t)
	stop()
	r.restore(t, disks)
	wg.Wait() // a gateway that still runs retries its requests
	return int(done.Load())
}

// cut cuts the power of one om or of everything, and returns the disks that lost it. It freezes the
// processes first: if ext4 is shut down during an fsync, the fsync may succeed although an extent was
// never journaled (seen on Linux 6.18 in one of six cuts), and the write must not be acknowledged. What
// a disk does in the middle of an fsync is still part of the test.
func (r *powerRig) cut(t *testing.T) []*harness.PowerDisk {
	t.Helper()
	om := r.rng.IntN(len(r.cluster.OMs))
	disks, victims := r.disks[om:om+1], r.cluster.OMs[om:om+1]
	if r.rng.IntN(2) == 0 {
		disks, victims = r.disks, r.cluster.All()
		r.whole++
	}
	if r.rng.IntN(3) > 0 {
		for _, d := range disks {
			if err := d.Leak(r.rng); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, p := range victims {
		if err := p.Freeze(); err != nil {
			t.Fatal(err)
		}
	}
	for _, i := range r.rng.Perm(len(disks)) {
		if err := disks[i].Cut(); err != nil {
			t.Fatal(err)
		}
	}
	for _, p := range victims {
		p.Kill()
	}
	return disks
}

func (r *powerRig) restore(t *testing.T, disks []*harness.PowerDisk) {
	t.Helper()
	for _, d := range disks {
		if err := d.Restore(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	for _, p := range r.cluster.All() {
		if p.Running() {
			continue
		}
		if err := p.Start(); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.cluster.WaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// audit compares the listing with the state that the clients expect, and reads some or all objects.
// Afterwards the clients may write the keys whose state is known.
func (r *powerRig) audit(t *testing.T, clients []*mutator, whole bool) {
	t.Helper()
	listed, err := r.list(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range clients {
		if c.wrong != nil {
			t.Error(c.wrong)
		}
		for name, k := range c.keys {
			version, ok := k.match(name, listed[name])
			if !ok {
				t.Errorf("%s has ETag %q; it may be version %v (acknowledged last: %s)", name, listed[name], k.may, k.last)
			} else if whole || r.rng.IntN(len(c.keys)) < 20 {
				r.read(t, name, version)
			}
			delete(listed, name)
		}
		c.resume()
	}
	for name := range listed {
		t.Errorf("%s is listed and was never written", name)
	}
}

func (r *powerRig) read(t *testing.T, name string, version int) {
	t.Helper()
	var body []byte
	err := s3raw.Eventually(t.Context(), func() (status int, err error) {
		status, body, err = r.s3.Get(name)
		return status, err
	})
	switch {
	case version == 0 && errors.Is(err, s3raw.ErrNotFound):
	case err != nil:
		t.Errorf("%s, version %d, cannot be read: %v", name, version, err)
	case string(body) != string(smallContent(name, version)):
		t.Errorf("%s is not version %d: %d bytes", name, version, len(body))
	}
}

// list returns the ETags of all keys.
func (r *powerRig) list(ctx context.Context) (map[string]string, error) {
	all, token := map[string]string{}, ""
	for {
		var page s3raw.Page
		err := s3raw.Eventually(ctx, func() (int, error) {
			query := "?list-type=2"
			if token != "" {
				query += "&continuation-token=" + url.QueryEscape(token)
			}
			resp := r.s3.Do(ctx, http.MethodGet, "/"+powerBucket+query, nil)
			if resp.Err == nil && resp.Status == http.StatusOK {
				page, resp.Err = resp.Page()
			}
			return resp.Status, resp.Err
		})
		if err != nil {
			return nil, err
		}
		for _, o := range page.Contents {
			all["/"+powerBucket+"/"+o.Key] = strings.Trim(o.ETag, `"`)
		}
		token = page.NextContinuationToken
		if !page.IsTruncated {
			return all, nil
		}
	}
}

// smallContent returns the content of version v of a key. It is short, because this test is about om.
func smallContent(name string, v int) []byte {
	body := fmt.Appendf(nil, "%s is version %d. ", name, v)
	for n := v * 977 % 9000; len(body) < n; {
		body = append(body, body...)
	}
	return body
}

// uploaded reports whether a version is written as a multipart upload. So each version always has the
// same ETag.
func uploaded(v int) bool { return v%6 == 0 }

func etagOf(name string, v int) string {
	sum := md5.Sum(smallContent(name, v))
	if !uploaded(v) {
		return hex.EncodeToString(sum[:])
	}
	sum = md5.Sum(sum[:])
	return hex.EncodeToString(sum[:]) + "-1"
}

// powerKey is the expected state of a key.
type powerKey struct {
	may  []int  // possible versions; 0 means absent. After a request without a response there are several
	last string // the last acknowledged change, for messages
}

// match returns the possible version of the key that has this ETag ("": absent).
func (k *powerKey) match(name, etag string) (version int, ok bool) {
	for _, v := range k.may {
		if v == 0 && etag == "" || v != 0 && etag == etagOf(name, v) {
			return v, true
		}
	}
	return 0, false
}

// mutator changes its own keys, one request at a time. A request without a response may take effect
// later, so the mutator never writes that key again.
type mutator struct {
	s3       *s3raw.Client
	rng      *rand.Rand
	prefix   string
	keys     map[string]*powerKey
	open     []string // names that may be written: their state is known
	versions int
	wrong    error // the first response that contradicts the state
}

func newMutator(s3 *s3raw.Client, seed uint64, i int) *mutator {
	return &mutator{
		s3: s3, rng: rand.New(rand.NewPCG(seed, uint64(100+i))),
		prefix: fmt.Sprintf("/%s/c%d/", powerBucket, i), keys: map[string]*powerKey{},
	}
}

// run changes keys until ctx ends; acked is called after each acknowledged change.
func (m *mutator) run(ctx context.Context, acked func()) {
	for ctx.Err() == nil && m.wrong == nil {
		if len(m.open) < 12 || m.rng.IntN(8) == 0 {
			name := m.prefix + strconv.Itoa(len(m.keys))
			m.keys[name] = &powerKey{may: []int{0}, last: "nothing"}
			m.open = append(m.open, name)
		}
		i := m.rng.IntN(len(m.open))
		switch m.step(m.open[i], m.keys[m.open[i]]) {
		case outcomeDone:
			acked()
		case outcomeUnknown:
			m.open = append(m.open[:i], m.open[i+1:]...)
		case outcomeNotSent:
			select { // the gateway is down: no need to ask thousands of times
			case <-ctx.Done():
			case <-time.After(5 * time.Millisecond):
			}
		}
	}
}

// resume chooses the keys that the next round writes. Others must stay as they are.
func (m *mutator) resume() {
	m.open = m.open[:0]
	for name, k := range m.keys {
		if len(k.may) == 1 && len(m.open) < 50 {
			m.open = append(m.open, name)
		}
	}
	slices.Sort(m.open)
}

type outcome int

const (
	outcomeDone    outcome = iota // acknowledged
	outcomeRefused                // a condition did not hold
	outcomeUnknown                // no answer, or 5xx
	outcomeNotSent
)

// step performs one operation on a key whose state is known.
func (m *mutator) step(name string, k *powerKey) outcome {
	m.versions++
	v, now := m.versions, k.may[0]
	if uploaded(v) {
		return m.upload(name, k, v)
	}
	switch n := m.rng.IntN(12); {
	case n < 3:
		return m.settle(name, k, v, "put", true, m.put(name, v))
	case n < 5:
		return m.settle(name, k, v, "put if absent", now == 0, m.put(name, v, "If-None-Match", "*"))
	case n < 6:
		return m.settle(name, k, v, "put if another", false, m.put(name, v, "If-Match", `"`+etagOf(name, v)+`"`))
	case n < 8 && now != 0:
		return m.settle(name, k, v, "put if same", true, m.put(name, v, "If-Match", `"`+etagOf(name, now)+`"`))
	default:
		return m.settle(name, k, 0, "delete", true, func() (int, error) { return m.s3.Delete(name) })
	}
}

func (m *mutator) put(name string, v int, headers ...string) func() (int, error) {
	return func() (int, error) {
		resp := m.s3.Do(context.Background(), http.MethodPut, name, smallContent(name, v), headers...)
		return resp.Status, resp.Err
	}
}

// upload writes a version in one part. The key does not change before Complete.
func (m *mutator) upload(name string, k *powerKey, v int) outcome {
	id, err := m.s3.CreateUpload(name)
	if err != nil {
		return outcomeNotSent
	}
	etag, err := m.s3.PutPart(name, id, 1, smallContent(name, v))
	if err != nil {
		return outcomeNotSent
	}
	return m.settle(name, k, v, "upload", true, func() (int, error) { return m.s3.Complete(name, id, []string{etag}) })
}

// settle sends a request that sets the key to version v if allowed, and checks the response. The
// gateway retries requests while om is down: a condition that was true must not fail because the first
// attempt was carried out.
func (m *mutator) settle(name string, k *powerKey, v int, what string, allowed bool, do func() (int, error)) outcome {
	status, err := do()
	refused := status == http.StatusPreconditionFailed || status == http.StatusNotFound
	switch dial := (*net.OpError)(nil); {
	case errors.As(err, &dial) && dial.Op == "dial":
		return outcomeNotSent
	case err == nil && (status/100 == 2 && !allowed || refused && allowed):
		m.wrong = fmt.Errorf("%s of version %d to %s was answered %d; the key is %v (%s)", what, v, name, status, k.may, k.last)
		return outcomeUnknown
	case err == nil && refused:
		return outcomeRefused
	case err == nil && status/100 == 2:
		k.may, k.last = []int{v}, fmt.Sprintf("%s of version %d", what, v)
		return outcomeDone
	case !allowed:
		return outcomeRefused // in either case nothing has changed
	}
	k.may = append(k.may, v)
	return outcomeUnknown
}
