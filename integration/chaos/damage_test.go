package chaos

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/table/tabletest"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

var (
	damageCases    = flag.Int("chaos.damage", 40, "files that TestDamageIsRepaired damages")
	damageClusters = flag.Int("chaos.damage.clusters", 2, "clusters it does that to, each its part; as many at a time as -parallel says")
)

const (
	// repairedWithin limits a repair. Most of this time is for the load of the machine.
	repairedWithin = 4 * time.Minute
	damageObjects  = 24
	// maxRestarts is how often a supervisor may have to start an om that has found damage, until the om
	// has joined again.
	maxRestarts = 5
)

// TestDamageIsRepaired damages files of one server in a cluster of three oms and three datanodes: it
// flips a bit, or cuts off the end. The files are container logs, their checkpoints, the identity of a
// datanode, and the log, table and markers of an om. The server is stopped or killed, or in the case of
// a datanode running. Meanwhile every object is read through S3, and no byte may be wrong. Then the
// cluster must repair everything by itself: every block of om's list is read from each datanode that
// has it, and all oms must have the same rows at the same entry of the log.
//
// The test mostly waits, so it uses several clusters at a time.
// The long form is -chaos.damage=2000 -chaos.damage.clusters=3 -parallel=3.
func TestDamageIsRepaired(t *testing.T) {
	testenv.Long(t)
	seed := testenv.Seed(t)
	t.Logf("-chaos.damage=%d -chaos.damage.clusters=%d MINI_OZONE_SEED=%d", *damageCases, *damageClusters, seed)
	programs(t) // builds them, which may take longer than the first rounds
	for i := range *damageClusters {
		t.Run(fmt.Sprintf("cluster%d", i), func(t *testing.T) {
			t.Parallel()
			damageCluster(t, seed, uint64(i), (*damageCases+*damageClusters-1) / *damageClusters)
		})
	}
}

// damageCluster starts a cluster and damages this many of its files.
func damageCluster(t *testing.T, seed, cluster uint64, cases int) {
	began := time.Now()
	w := newDamageWorld(t, rand.New(rand.NewPCG(seed, cluster)))
	t.Logf("the cluster is there and has its objects after %v", time.Since(began).Round(time.Millisecond))
	for round := 0; w.cases < cases; round++ {
		w.rewrite(3)
		at := time.Now()
		var what string
		switch k := round % 8; {
		case k == 3 && (round/8+int(cluster))%4 == 0: // so that every run has this case
			what = w.renameDatanode()
		case k == 3:
			what = w.damageIdentity()
		case k == 1 || k == 5:
			what = w.damageOM()
		default:
			what = w.damageBlocks()
		}
		if w.rng.IntN(2) == 0 { // otherwise only the servers themselves look for the damage
			w.readAll()
		}
		w.awaitWhole(what)
		w.readAll()
		t.Logf("round %d, %d cases: %s: whole after %v", round, w.cases, what, time.Since(at).Round(time.Millisecond))
	}
	w.sameState("at the end")
	w.wholeOnDisk()
	for _, o := range slices.Sorted(maps.Keys(w.outcomes)) {
		t.Logf("%5d %s", w.outcomes[o], o)
	}
	t.Logf("FIGURE %d files damaged, 0 wrong bytes, 0 unrepaired, in %v; %d reads, %d of them repeated after a 503; longest until all was whole: %v",
		w.cases, time.Since(began).Round(time.Second), w.reads, w.repeated, w.longest.Round(time.Millisecond))
}

// damageWorld is a cluster and what is stored in it.
type damageWorld struct {
	t   *testing.T
	c   *harness.Store
	s3  *s3
	st  *storage
	dir string
	rng *rand.Rand

	bodies   [][]byte // of the objects
	cases    int
	outcomes map[string]int
	longest  time.Duration

	mu              sync.Mutex
	reads, repeated int
}

func newDamageWorld(t *testing.T, rng *rand.Rand) *damageWorld {
	w := &damageWorld{t: t, dir: keptDir(t), rng: rng, bodies: make([][]byte, damageObjects), outcomes: map[string]int{}}
	w.c, w.s3 = start(t, harness.Options{Dir: w.dir, OMs: 3, Datanodes: 3, Conf: map[string]string{
		// Small files, so that there are many kinds of files and many containers.
		"ozone.om.ratis.segment.size": "64KB", "mini.om.table.memtable.size": "1MB",
		"ozone.om.ratis.snapshot.auto.trigger.threshold": "100", "mini.om.marker.period": "300ms",
		"ozone.om.ratis.log.purge.gap": "200",
		"ozone.scm.block.size":         "1MB", "ozone.scm.container.size": "6MB",
		// Everything that looks for damage does so within seconds.
		"hdds.container.scrub.data.scan.interval": "2s", "mini.om.container.check.interval": "3s",
		"mini.om.container.open.max": "2s", "ozone.om.open.key.expire.threshold": "5s",
		"hdds.scm.replication.thread.interval": "500ms", "mini.om.replication.settle": "500ms",
		"ozone.scm.stale.node.interval": "3s", "ozone.scm.dead.node.interval": "6s",
		"ozone.om.block.deleting.grace": "0s", "ozone.block.deleting.service.interval": "1s",
		"mini.om.undo.window": "0s",
	}})
	var err error
	w.st, err = newStorage(w.c.OMAddresses, rpc.ClientOptions{})
	w.must(err)
	t.Cleanup(func() { w.must(w.st.close()) })
	for i := range w.bodies {
		w.put(i)
	}
	return w
}

func (w *damageWorld) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// put writes new bytes to an object, which is empty, small, or has several units or blocks.
func (w *damageWorld) put(i int) {
	sizes := []int{0, 1, 700, 5000, 40_000, 262_144, 300_000, 700_000, 1 << 20, 1_300_000, 2_500_000, 90_000}
	body := make([]byte, sizes[i%len(sizes)])
	_, _ = rand.NewChaCha8([32]byte{byte(i), byte(w.cases), byte(w.cases >> 8), byte(w.rng.IntN(256))}).Read(body) // never fails
	mustDo(w.t, w.s3, request{method: http.MethodPut, path: objectPath(fmt.Sprint(i)), body: body})
	w.bodies[i] = body
}

// rewrite overwrites some objects, so that there are open containers and freed blocks. It aborts one
// PUT half way, so that there are blocks without a reference.
func (w *damageWorld) rewrite(n int) {
	for range n {
		w.put(w.rng.IntN(len(w.bodies)))
	}
	const half = 1_200_000
	body := io.MultiReader(bytes.NewReader(make([]byte, half)), brokenReader{})
	a := s3raw.Read(w.s3.gateway(0).Open(w.t.Context(), http.MethodPut, objectPath("given up"), body, 2*half))
	if a.Status/100 == 2 {
		w.t.Errorf("half a PUT was answered %d", a.Status)
	}
}

// errGivenUp ends a body in the middle.
var errGivenUp = errors.New("given up")

type brokenReader struct{}

func (brokenReader) Read([]byte) (int, error) { return 0, errGivenUp }

// readAll reads every object several times, whole and in part, so that each replica is the first choice
// at least once. It repeats reads that get 503 because an om is down.
func (w *damageWorld) readAll() {
	w.t.Helper()
	type piece struct{ object, off, n int }
	var pieces []piece
	for i, b := range w.bodies {
		for range 3 {
			off := w.rng.IntN(len(b) + 1)
			pieces = append(pieces, piece{i, 0, -1}, piece{i, off, w.rng.IntN(len(b) - off + 1)})
		}
	}
	work := make(chan piece)
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for p := range work {
				if err := w.read(p.object, p.off, p.n); err != nil {
					w.t.Error(err)
				}
			}
		})
	}
	for _, p := range pieces {
		work <- p
	}
	close(work)
	wg.Wait()
	if w.t.Failed() {
		w.t.FailNow()
	}
}

// read reads n bytes of an object at off, or the whole object if n is -1.
func (w *damageWorld) read(object, off, n int) error {
	want := w.bodies[object]
	r := request{method: http.MethodGet, path: objectPath(fmt.Sprint(object))}
	if n > 0 {
		want = want[off : off+n]
		r.header = map[string]string{"Range": fmt.Sprintf("bytes=%d-%d", off, off+n-1)}
	}
	for end := time.Now().Add(time.Minute); ; {
		a := w.s3.do(w.t.Context(), 0, r)
		w.mu.Lock()
		w.reads++
		w.mu.Unlock()
		switch {
		case a.OK() && bytes.Equal(a.Body, want):
			return nil
		case a.OK():
			return fmt.Errorf("object %d [%d,+%d): wrong bytes, %d of them, want %d", object, off, n, len(a.Body), len(want))
		case a.Err != nil || a.Status != http.StatusServiceUnavailable || time.Now().After(end):
			return fmt.Errorf("object %d [%d,+%d): %v", object, off, n, a)
		}
		w.mu.Lock()
		w.repeated++
		w.mu.Unlock()
		time.Sleep(50 * time.Millisecond) // before the next try
	}
}

// end stops or kills a server, and returns a description.
func (w *damageWorld) end(p *harness.Process) string {
	if w.rng.IntN(2) == 0 {
		p.Kill()
		return "killed"
	}
	w.must(p.Stop())
	return "stopped"
}

// damageBlocks damages container files of a datanode.
func (w *damageWorld) damageBlocks() string {
	victim := w.c.Datanodes[w.rng.IntN(len(w.c.Datanodes))]
	how := "running"
	if w.rng.IntN(3) > 0 {
		how = w.end(victim)
	}
	what := w.damage("datanode "+how, filepath.Join(w.dir, victim.Name), 1+w.rng.IntN(16), func(rel string) bool {
		return rel == "scrub" || strings.HasPrefix(rel, "containers/")
	})
	if how != "running" {
		w.must(victim.Start())
		w.must(victim.WaitReady(w.t.Context()))
	}
	return victim.Name + " " + how + ": " + what
}

// damageIdentity damages a file with the identity of a datanode, which must keep this identity.
func (w *damageWorld) damageIdentity() string {
	victim := w.c.Datanodes[w.rng.IntN(len(w.c.Datanodes))]
	was := w.datanodeID(victim)
	how := w.end(victim)
	what := w.damage("datanode "+how, filepath.Join(w.dir, victim.Name), 1, func(rel string) bool {
		return slices.Contains([]string{"version", "datanode.id", "cluster.id", "directories"}, strings.TrimSuffix(rel, ".copy"))
	})
	w.must(victim.Start())
	w.must(victim.WaitReady(w.t.Context()))
	if is := w.datanodeID(victim); is != was {
		w.t.Fatalf("%s: %s came back as %s, not %s", what, victim.Name, is, was)
	}
	return victim.Name + ": " + what
}

func (w *damageWorld) datanodeID(p *harness.Process) string {
	id, err := os.ReadFile(filepath.Join(w.dir, p.Name, "datanode.id"))
	w.must(err)
	return strings.TrimSpace(string(id))
}

// renameDatanode restarts a datanode under another name with all its containers, as when disks are
// moved to a new installation.
func (w *damageWorld) renameDatanode() string {
	victim := w.c.Datanodes[w.rng.IntN(len(w.c.Datanodes))]
	how := w.end(victim)
	file := filepath.Join(w.dir, victim.Name, "datanode.id")
	w.must(errors.Join(os.Remove(file+".copy"), os.WriteFile(file, []byte(uuid.NewString()+"\n"), 0o600)))
	w.must(victim.Start())
	w.must(victim.WaitReady(w.t.Context()))
	w.outcomes["datanode "+how+" that came back under another name"]++
	w.cases++
	return victim.Name + " " + how + ", under another name"
}

// damageOM damages files of an om. The om must recover the common state by itself.
func (w *damageWorld) damageOM() string {
	victim := w.c.OMs[w.rng.IntN(len(w.c.OMs))]
	dir := filepath.Join(w.dir, victim.Name)
	how := w.end(victim)
	what := w.damage("om "+how, dir, 1+w.rng.IntN(3), func(rel string) bool { return !strings.HasPrefix(rel, "damaged-") })
	w.rewrite(2) // while this om is down
	w.must(victim.Start())
	for restarts := 0; ; restarts++ {
		err := victim.WaitReady(w.t.Context())
		if err == nil {
			break
		}
		_, ended := victim.Ended()
		if !ended {
			w.t.Fatalf("%v: %v runs but is not ready, want it back: %v\n%s",
				what, victim.Name, err, victim.Tail(4<<10))
		}
		if restarts == maxRestarts {
			w.t.Fatalf("%v: %v still ends after %v restarts, want it back: %v\n%s",
				what, victim.Name, restarts, err, victim.Tail(4<<10))
		}
		victim.Kill()
		w.outcomes["om that ended itself and was started again"]++
		w.must(victim.Start())
	}
	w.await(what+": every om has its vote", w.st.voters)
	aside, err := filepath.Glob(filepath.Join(dir, "damaged-*"))
	w.must(err)
	verdict := "harmless"
	if len(aside) > 0 {
		verdict = "joined anew"
	}
	w.outcomes["om: "+verdict]++
	for _, a := range aside {
		w.must(os.RemoveAll(a))
	}
	w.sameState(what)
	return victim.Name + ", " + verdict + ": " + what
}

// damage damages n non-empty files below dir, and returns a description.
func (w *damageWorld) damage(who, dir string, n int, which func(rel string) bool) string {
	var files []string
	w.must(filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(dir, path)
		if err == nil && d.Type().IsRegular() && which(rel) {
			files = append(files, rel)
		}
		return err
	}))
	w.rng.Shuffle(len(files), func(i, j int) { files[i], files[j] = files[j], files[i] })
	var said []string
	for _, rel := range files {
		if len(said) == n {
			break
		}
		if what := w.damageFile(filepath.Join(dir, rel)); what != "" {
			said = append(said, what+" "+rel)
			w.outcomes[fmt.Sprintf("%s, %s %s", who, strings.Fields(what)[0], kindOf(rel))]++
			w.cases++
		}
	}
	return strings.Join(said, "; ")
}

// kindOf returns the directory and the extension of a file.
func kindOf(rel string) string {
	if ext := filepath.Ext(rel); ext != "" && ext != rel {
		return filepath.Join(filepath.Dir(rel), "*"+ext)
	}
	return rel
}

// damageFile flips a bit of a file, or in one of four cases cuts off its end. It returns "" if the file
// has no data. It does not damage the zeros at the end of preallocated files, where nothing can be
// lost.
func (w *damageWorld) damageFile(path string) string {
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return "" // of a running datanode
	}
	w.must(err)
	used := len(bytes.TrimRight(b, "\x00"))
	if used == 0 {
		return ""
	}
	at := w.rng.IntN(used)
	if w.rng.IntN(4) == 0 {
		w.must(os.Truncate(path, int64(at)))
		return fmt.Sprintf("cut at %d of %d", at, used)
	}
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	w.must(err)
	bit := w.rng.IntN(8)
	_, err = f.WriteAt([]byte{b[at] ^ 1<<bit}, int64(at))
	w.must(errors.Join(err, f.Close()))
	return fmt.Sprintf("flip at %d.%d of %d", at, bit, used)
}

// await waits until why returns "".
func (w *damageWorld) await(what string, why func(context.Context) (string, error)) {
	w.t.Helper()
	began := time.Now()
	testenv.EventuallyWithin(w.t, repairedWithin, what, func() (any, bool) {
		said, err := why(w.t.Context())
		if err == nil && said == "" {
			return nil, true
		}
		for _, p := range w.c.All() {
			if how, ended := p.Ended(); ended {
				w.t.Fatalf("%s: %s ended: %v\n%s", what, p.Name, how, p.Tail(4<<10))
			}
		}
		return []any{said, err}, false
	})
	w.longest = max(w.longest, time.Since(began))
}

// awaitWhole waits until each of the three datanodes has every block with all bytes correct, and om
// reports the same.
func (w *damageWorld) awaitWhole(what string) {
	w.t.Helper()
	w.await(what, func(ctx context.Context) (string, error) {
		if said, err := w.members(ctx); err != nil || said != "" {
			return said, err
		}
		return w.st.redundant(ctx)
	})
}

// wholeOnDisk restarts everything and checks that no more repairs are necessary.
func (w *damageWorld) wholeOnDisk() {
	w.t.Helper()
	for _, p := range w.c.All() {
		p.Kill()
	}
	for _, p := range w.c.All() {
		w.must(p.Start())
	}
	w.must(w.c.WaitReady(w.t.Context()))
	var found *copies
	w.await("everything was killed", func(ctx context.Context) (said string, err error) {
		if said, err = w.members(ctx); err != nil || said != "" {
			return said, err
		}
		if found, err = w.st.look(ctx, true); err != nil {
			return "", err
		}
		return w.members(ctx) // datanodes without heartbeats were not checked
	})
	if why := found.complete(); why != "" {
		w.t.Errorf("after a restart: %s", why)
	}
	w.t.Logf("%d blocks of %d bytes in %d containers, %d replicas read after a restart", found.blocks, found.bytes, found.containers, found.replicas)
	w.readAll()
}

// members returns why not every container with blocks is healthy and on the three datanodes, according
// to om.
func (w *damageWorld) members(ctx context.Context) (string, error) {
	var ids []string
	for _, p := range w.c.Datanodes {
		ids = append(ids, w.datanodeID(p))
	}
	living, err := w.st.living(ctx)
	if err != nil {
		return "", err
	}
	for _, id := range ids {
		if living[id] == nil {
			return "datanode " + id + " is not healthy", nil
		}
	}
	for after := uint64(0); ; {
		resp, err := w.st.om.Submit(ctx, &ompb.Request{Op: &ompb.Request_ListContainers{ListContainers: &ompb.ListContainers{After: after, Limit: 100}}})
		if err != nil {
			return "", err
		}
		for _, c := range resp.GetContainers().GetContainers() {
			after = c.Id
			referenced, _, err := w.st.referenced(ctx, c.Id)
			if err != nil {
				return "", err
			}
			missing := slices.ContainsFunc(ids, func(id string) bool { return !slices.Contains(c.Nodes, id) })
			if len(referenced) > 0 && (missing || c.Health != "" && c.Health != "HEALTHY") {
				return fmt.Sprintf("container %d is %s on %v", c.Id, c.Health, c.Nodes), nil
			}
		}
		if !resp.GetContainers().GetTruncated() {
			return "", nil
		}
	}
}

// sameState waits until all oms have made the same log entry durable, stops them, and compares every
// row of their tables.
func (w *damageWorld) sameState(what string) {
	w.t.Helper()
	for end := time.Now().Add(repairedWithin); ; {
		w.await(what+": all oms at the same entry", w.sameApplied)
		for _, p := range w.c.OMs {
			p.Kill()
		}
		at, hashes := make([]uint64, 3), make([][32]byte, 3)
		for i, p := range w.c.OMs {
			db, err := table.Open(filepath.Join(w.dir, p.Name, "table"), table.Options{Log: zerolog.Nop(), MemTableSize: 1 << 20})
			if err != nil {
				w.t.Fatalf("%s: table of %s: %v", what, p.Name, err)
			}
			at[i], _ = db.Applied()
			tx := db.View()
			hashes[i] = tabletest.Hash(tx)
			tx.Discard()
			w.must(db.Close())
		}
		for _, p := range w.c.OMs {
			w.must(p.Start())
		}
		for _, p := range w.c.OMs {
			w.must(p.WaitReady(w.t.Context()))
		}
		switch {
		case at[0] == at[1] && at[1] == at[2]:
			if hashes[0] != hashes[1] || hashes[1] != hashes[2] {
				w.t.Fatalf("%s: the oms' tables differ at entry %d: %x", what, at[0], hashes)
			}
			return
		case time.Now().After(end):
			w.t.Fatalf("%s: the oms' tables are durable up to %v", what, at)
		}
	}
}

// sameApplied returns why not all oms have applied the same entry and made it durable.
func (w *damageWorld) sameApplied(ctx context.Context) (string, error) {
	const applied = "ozone_om_raft_applied_index"
	read := func() (all []float64, err error) {
		for _, p := range w.c.OMs {
			m, err := p.Metrics(ctx, applied)
			if err != nil {
				return nil, err
			}
			all = append(all, m[applied])
		}
		return all, nil
	}
	before, err := read()
	if err != nil || slices.Min(before) != slices.Max(before) {
		return fmt.Sprint(before), err
	}
	time.Sleep(700 * time.Millisecond) // the period of markers; changes in between are noticed
	after, err := read()
	if err != nil || !slices.Equal(before, after) {
		return fmt.Sprint(before, after), err
	}
	return "", nil
}
