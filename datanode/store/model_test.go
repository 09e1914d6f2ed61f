package store_test

import (
	"bytes"
	"errors"
	"flag"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"
	"pgregory.net/rapid"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// TestMain sets how many random histories the model tests run: MINI_OZONE_SEQUENCES if it is
// set, for example to 100000, else a small number.
func TestMain(m *testing.M) {
	flag.Parse()
	n := os.Getenv("MINI_OZONE_SEQUENCES")
	if n == "" {
		n = strconv.Itoa(testenv.Cases(1000))
	}
	if err := flag.Set("rapid.checks", n); err != nil {
		panic(err)
	}
	goleak.VerifyTestMain(m)
}

// name is a block in the model.
type name struct{ container, local uint64 }

func (n name) id() *commonpb.BlockID { return block(n.container, n.local) }

// model has the datanode under test, and the blocks that it must have.
type model struct {
	t     *rapid.T
	mem   *vfstest.Mem
	fault *vfstest.Fault
	set   *store.Set

	live     map[name][]byte // certainly committed
	maybe    map[name][]byte // the commit was not acknowledged
	dying    map[name]bool   // the deletion was not acknowledged
	dead     map[name]bool   // certainly deleted
	open     map[name][]byte // being written
	touched  map[name]time.Time
	closed   map[uint64]bool
	draining map[uint64]bool // certainly closing
	closing  map[uint64]bool // may be closing or closed, because the power failed; the next write may show it
	now      time.Time
	next     uint64
	crashMu  sync.Mutex
	crashed  *vfstest.Mem // what a power loss in the middle of an operation left
}

func newModel(t *rapid.T) *model {
	m := &model{
		t: t, mem: vfstest.NewMem(0),
		live: map[name][]byte{}, maybe: map[name][]byte{}, dying: map[name]bool{}, dead: map[name]bool{},
		open: map[name][]byte{}, touched: map[name]time.Time{},
		closed: map[uint64]bool{}, draining: map[uint64]bool{}, closing: map[uint64]bool{}, now: time.Unix(1_000_000, 0), next: 1,
	}
	m.start()
	return m
}

func (m *model) start() {
	m.fault = vfstest.NewFault(m.mem, nil)
	var err error
	if m.set, err = openMemAt(m.fault, func() time.Time { return m.now }); err != nil {
		m.t.Fatalf("open: %v", err)
	}
	m.open = map[name][]byte{}
}

// step runs an operation. A planned power loss may happen during one of its disk operations. The
// result of the operation is then ignored.
func (m *model) step(op func() error) (acked bool, err error) {
	err = op()
	m.crashMu.Lock()
	defer m.crashMu.Unlock()
	if m.crashed != nil {
		return false, err
	}
	if err != nil && !expected(err) {
		m.t.Fatalf("no fault, but %v", err)
	}
	return err == nil, err
}

// expected reports whether an error is a normal answer of the protocol, not a failure.
func expected(err error) bool {
	return errors.Is(err, ozerr.ContainerClosed) || errors.Is(err, ozerr.BlockNotFound) || errors.Is(err, store.ErrClosing)
}

func (m *model) pick(from map[name][]byte) (name, bool) {
	names := slices.SortedFunc(maps.Keys(from), func(a, b name) int {
		return int(a.container-b.container)*1_000_000 + int(a.local) - int(b.local)
	})
	if len(names) == 0 {
		return name{}, false
	}
	return names[rapid.IntRange(0, len(names)-1).Draw(m.t, "which")], true
}

// write writes a whole block with one request.
func (m *model) write() {
	n := m.newName()
	data := bytesFor(n.local, rapid.SampledFrom([]int{0, 1, 100, 4096, 5000, unit + 7}).Draw(m.t, "size"))
	m.commit(n, commitReq(n.id(), 0, data, data), data, data)
}

func (m *model) newName() name {
	n := name{rapid.Uint64Range(1, 3).Draw(m.t, "container"), m.next}
	m.next++
	return n
}

func (m *model) commit(n name, req *dnpb.WriteRequest, data, whole []byte) {
	_, begun := m.open[n]
	delete(m.open, n)
	acked, err := m.step(func() error { return m.set.Write(ctx, req, data) })
	m.admitted(n, begun, acked)
	switch {
	case acked:
		m.live[n] = whole
	case err == nil || !expected(err):
		m.maybe[n] = whole
	}
}

// admitted checks whether a write was rightly accepted or refused. An open container must accept
// new blocks. The rest of an unfinished block must be accepted in any case, even while the
// container is closing.
func (m *model) admitted(n name, begun, acked bool) {
	c := n.container
	switch {
	case m.crashed != nil:
	case begun && !acked:
		m.t.Fatalf("%v was begun and is refused; closing %t", n, m.draining[c])
	case acked && !begun && (m.closed[c] || m.draining[c]):
		m.t.Fatalf("%v is new and is taken; closed %t, closing %t", n, m.closed[c], m.draining[c])
	case !acked && !m.closed[c] && !m.draining[c] && !m.closing[c]:
		m.t.Fatalf("%v is refused by an open container", n)
	}
}

// begin writes the first chunks of a block, each of one unit.
func (m *model) begin() {
	n, ok := m.pick(m.open)
	if !ok || rapid.Bool().Draw(m.t, "another") {
		n = m.newName()
	}
	whole := bytesFor(n.local, len(m.open[n])+unit)
	req := chunkReq(n.id(), len(m.open[n]), whole[len(m.open[n]):])
	_, begun := m.open[n]
	acked, _ := m.step(func() error { return m.set.Write(ctx, req, whole[len(m.open[n]):]) })
	m.admitted(n, begun, acked)
	if acked {
		m.open[n], m.touched[n] = whole, m.now
	} else {
		delete(m.open, n)
	}
}

// finish commits an unfinished block, with a last chunk, or by sealing it at a random length.
func (m *model) finish() {
	n, ok := m.pick(m.open)
	if !ok {
		return
	}
	has := len(m.open[n])
	if rapid.Bool().Draw(m.t, "seal") {
		whole := m.open[n][:rapid.IntRange(0, has).Draw(m.t, "length")]
		req := commitReq(n.id(), 0, nil, whole)
		req.Truncate = true
		m.commit(n, req, nil, whole)
		return
	}
	last := rapid.SampledFrom([]int{0, 1, 3000}).Draw(m.t, "last")
	whole := bytesFor(n.local, has+last)
	if !bytes.Equal(whole[:has], m.open[n]) {
		m.t.Fatal("the test's data isn't stable")
	}
	m.commit(n, commitReq(n.id(), has, whole[has:], whole), whole[has:], whole)
}

func (m *model) remove() {
	n, ok := m.pick(m.live)
	if !ok {
		return
	}
	acked, err := m.step(func() error { return m.set.Delete(ctx, []*commonpb.BlockID{n.id()}) })
	switch {
	case acked:
		delete(m.live, n)
		m.dead[n] = true
	case m.crashed == nil:
		m.t.Fatalf("delete: %v", err)
	default:
		m.dying[n] = true
	}
}

func (m *model) closeOne() {
	c := rapid.Uint64Range(1, 3).Draw(m.t, "container")
	acked, err := m.step(func() error { return m.set.CloseContainer(ctx, c) })
	if m.crashed != nil {
		m.closing[c] = true
		return
	}
	left := m.forget(c, closingIdle)
	switch {
	case acked && left == 0:
		m.closed[c] = true
		delete(m.draining, c)
	case errors.Is(err, store.ErrClosing) && left > 0:
		m.draining[c] = true
	default:
		m.t.Fatalf("close with %d unfinished blocks: %v", left, err)
	}
}

// The values of store.DefaultOptions.
const idle, closingIdle = 10 * time.Minute, 30 * time.Second

// forget drops the unfinished blocks of the container that have been idle for longer than after,
// and returns how many are left.
func (m *model) forget(c uint64, after time.Duration) (left int) {
	for n := range m.open {
		if n.container != c {
			continue
		}
		if m.now.Sub(m.touched[n]) > after {
			delete(m.open, n)
		} else {
			left++
		}
	}
	return left
}

// again repeats a commit, as a client does after a lost response, and tries to write a deleted block again.
func (m *model) again() {
	if n, ok := m.pick(m.live); ok {
		_, err := m.step(func() error { return m.set.Write(ctx, commitReq(n.id(), 0, m.live[n], m.live[n]), m.live[n]) })
		if err != nil && m.crashed == nil {
			m.t.Fatalf("repeated commit of %v: %v", n, err)
		}
	}
	for n := range m.dead {
		err := m.set.Write(ctx, commitReq(n.id(), 0, []byte("x"), []byte("x")), []byte("x"))
		if err == nil {
			m.t.Fatalf("deleted %v was written again", n)
		}
		break
	}
}

// maintain lets time pass, and then runs the datanode's maintenance.
func (m *model) maintain() {
	m.now = m.now.Add(rapid.SampledFrom([]time.Duration{0, 20 * time.Second, 40 * time.Second, time.Hour}).Draw(m.t, "later"))
	_, err := m.step(func() error { return m.set.Maintain(ctx, m.now) })
	if m.crashed != nil {
		maps.Copy(m.closing, m.draining)
		return
	}
	if err != nil {
		m.t.Fatalf("maintain: %v", err)
	}
	for c := range uint64(5) {
		after := idle
		if m.draining[c] {
			after = closingIdle
		}
		if left := m.forget(c, after); m.draining[c] && left == 0 {
			m.closed[c] = true
			delete(m.draining, c)
		}
	}
	m.states()
}

// restart stops the datanode cleanly, by a kill, or by a power loss, and starts it again.
func (m *model) restart() {
	how := rapid.SampledFrom([]string{"stop", "kill", "power"}).Draw(m.t, "restart")
	rng := rand.New(rand.NewPCG(rapid.Uint64().Draw(m.t, "seed"), 0))
	next := m.mem
	switch how {
	case "kill":
		next = m.mem.Kill()
	case "power":
		next = m.mem.Crash(rng)
	}
	if how != "stop" {
		m.fault.SetHook(nil) // no planned power loss during the stop
	}
	if err := m.set.Close(ctx); err != nil {
		m.t.Fatalf("close: %v", err)
	}
	if m.crashedNow() {
		return // see recover
	}
	if how != "stop" { // only a clean stop keeps the state CLOSING
		maps.Copy(m.closing, m.draining)
		clear(m.draining)
	}
	m.mem = next
	m.start()
	m.audit()
}

// plan plans a power loss at one of the next disk operations.
func (m *model) plan() {
	in := rapid.IntRange(0, rapid.SampledFrom([]int{12, 60}).Draw(m.t, "soon")).Draw(m.t, "crash in")
	rng := rand.New(rand.NewPCG(rapid.Uint64().Draw(m.t, "seed"), 1))
	at := m.fault.Count() + in
	m.fault.SetHook(func(op vfstest.Op) error {
		m.crashMu.Lock()
		defer m.crashMu.Unlock()
		if op.N >= at && m.crashed == nil {
			m.crashed = m.mem.Crash(rng)
		}
		return nil
	})
}

// recover restarts the datanode if the planned power loss has happened.
func (m *model) recover() {
	m.crashMu.Lock()
	crashed := m.crashed
	m.crashMu.Unlock()
	if crashed == nil {
		return
	}
	if err := m.set.Close(ctx); err != nil {
		m.t.Fatalf("close: %v", err)
	}
	maps.Copy(m.closing, m.draining)
	clear(m.draining)
	m.mem, m.crashed = crashed, nil
	m.start()
	m.audit()
}

// audit compares everything that the datanode has with the model. Where an outcome was unknown,
// it updates the model.
func (m *model) audit() {
	listed := m.list()
	for n, data := range m.live {
		if m.dying[n] && !m.there(n) {
			delete(m.live, n)
			m.dead[n] = true
			continue
		}
		m.same(n, data)
	}
	m.dying = map[name]bool{}
	for n, data := range m.maybe {
		if m.there(n) {
			m.same(n, data)
			m.live[n] = data
		}
	}
	m.maybe = map[name][]byte{}
	for n := range m.dead {
		if _, _, err := read(ctx, m.set, &dnpb.ReadRequest{Block: n.id()}); err == nil {
			m.t.Fatalf("deleted %v is back", n)
		}
	}
	for n := range listed {
		if _, ok := m.live[n]; !ok {
			m.t.Fatalf("%v is visible but was never committed, or was deleted", n)
		}
	}
	m.states()
}

// states compares the reported states with the model. A close that was not acknowledged may have
// succeeded.
func (m *model) states() {
	reports, _, _ := m.set.Reports(0)
	for _, r := range reports {
		switch {
		case r.State == dnpb.ContainerState_UNHEALTHY:
			m.t.Fatalf("container %d is unhealthy without a fault", r.Id)
		case m.closed[r.Id] && r.State != dnpb.ContainerState_CLOSED, m.draining[r.Id] && r.State != dnpb.ContainerState_CLOSING:
			m.t.Fatalf("container %d was closed %t, closing %t, now %v", r.Id, m.closed[r.Id], m.draining[r.Id], r.State)
		case r.State == dnpb.ContainerState_OPEN:
		case !m.closed[r.Id] && !m.draining[r.Id] && !m.closing[r.Id]:
			m.t.Fatalf("container %d is %v, but was never closed", r.Id, r.State)
		case r.State == dnpb.ContainerState_CLOSED:
			m.closed[r.Id] = true
		case r.State == dnpb.ContainerState_CLOSING:
			m.draining[r.Id] = true
		}
	}
}

func (m *model) list() map[name]uint32 {
	out := map[name]uint32{}
	reports, _, _ := m.set.Reports(0)
	for _, r := range reports {
		req := &dnpb.ListBlocksRequest{Container: r.Id, Limit: 3}
		for {
			resp, err := m.set.List(ctx, req)
			if err != nil {
				m.t.Fatalf("list: %v", err)
			}
			for _, b := range resp.Blocks {
				out[name{r.Id, b.Local}] = b.Crc32C
				req.AfterLocal = b.Local
			}
			if !resp.Truncated {
				break
			}
		}
	}
	return out
}

// same checks the whole block and a random range of it.
func (m *model) same(n name, data []byte) {
	crc := uint64(crc32c.Sum(data))
	got, err := verified(m.set, n.id(), 0, uint64(len(data)), crc)
	if err != nil {
		m.t.Fatalf("%v: got error %v, want none", n, err)
	}
	if !bytes.Equal(got, data) {
		m.t.Fatalf("%v: got %d bytes that differ from the %d wanted", n, len(got), len(data))
	}
	off := rapid.Uint64Range(0, uint64(len(data))).Draw(m.t, "off")
	length := rapid.Uint64Range(0, uint64(len(data))-off).Draw(m.t, "n")
	got, err = verified(m.set, n.id(), off, length, crc)
	if err != nil {
		m.t.Fatalf("%v [%v,+%v): got error %v, want none", n, off, length, err)
	}
	if !bytes.Equal(got, data[off:off+length]) {
		m.t.Fatalf("%v [%v,+%v): got %v bytes that differ from the %v wanted", n, off, length, len(got), length)
	}
}

// TestHistories runs random histories with stops, kills and power losses, between operations and
// during them. The datanode must have every acknowledged block, no deleted one, and nothing
// else.
func TestHistories(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := newModel(t)
		defer func() { _ = m.set.Close(ctx) }() // also after a failure, so that nothing leaks
		ops := []func(){m.write, m.write, m.begin, m.begin, m.finish, m.remove, m.again, m.maintain, m.closeOne, m.restart, m.plan, m.repair, m.repair, m.compact, m.aside, m.deleteContainer}
		for range rapid.IntRange(1, 25).Draw(t, "steps") {
			ops[rapid.IntRange(0, len(ops)-1).Draw(t, "op")]()
			m.recover()
		}
		m.fault.SetHook(nil)
		m.restart()
	})
}
