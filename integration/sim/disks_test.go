package sim

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// swappedDisks are the disks of one server with their labels and their journal, in real folders. The test takes the
// place of om, which is a process of its own there.
type swappedDisks struct {
	t     *testing.T
	rng   *rand.Rand
	o     disks.Options
	paths []string // also those that were added

	set     *disks.Set // nil: the server is stopped
	ctx     context.Context
	cancel  func()
	running sync.WaitGroup

	acked   []string // the records that must be in the journal
	written int
	history []string
}

func newSwappedDisks(t *testing.T, seed uint64, n int) *swappedDisks {
	m, root := &swappedDisks{t: t, rng: rand.New(rand.NewPCG(seed, 0))}, t.TempDir()
	for i := range n {
		m.paths = append(m.paths, fmt.Sprintf("%s/%c", root, 'a'+i))
	}
	m.o = disks.Options{Paths: slices.Clone(m.paths), Fstab: root + "/fstab"}
	t.Cleanup(m.stop)
	m.must(m.start())
	return m
}

func (m *swappedDisks) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatalf("%v, after:\n%s", err, strings.Join(m.history, "\n"))
	}
}

func (m *swappedDisks) note(words ...any) {
	m.history = append(m.history, strings.TrimSpace(fmt.Sprintln(words...)))
}

func (m *swappedDisks) start() (err error) {
	m.ctx, m.cancel = context.WithCancel(context.Background())
	if m.set, err = disks.Open(m.ctx, m.o); err == nil {
		m.running.Go(func() { m.set.Run(m.ctx) })
	}
	m.note("start:", err)
	return err
}

// stop ends the server wherever it is, also in the middle of a change that waits for a disk.
func (m *swappedDisks) stop() {
	m.cancel()
	m.running.Wait()
	synctest.Wait()
	if m.set != nil {
		m.must(m.set.Close())
		m.set = nil
	}
}

// mount connects or disconnects a disk. The file in the place of its folder cannot be used.
func (m *swappedDisks) mount(path string, wanted bool) {
	switch _, err := os.Stat(path + ".away"); {
	case err == nil && wanted:
		m.note("mount", filepath.Base(path))
		m.must(cmp.Or(os.Remove(path), os.Rename(path+".away", path)))
	case err != nil && !wanted:
		m.note("unmount", filepath.Base(path))
		m.must(cmp.Or(os.Rename(path, path+".away"), os.WriteFile(path, nil, 0o600)))
	}
}

// hang makes a disk do nothing for a while, or until the server stops.
func (m *swappedDisks) hang(d *disks.Disk, howLong time.Duration) {
	m.note("hang", filepath.Base(d.Path), howLong)
	queued, leave := context.WithCancel(m.ctx)
	leave()
	stopped := m.ctx.Done()
	_ = m.set.Do(queued, d, func() error { // nobody waits for it, so the server has to notice by itself
		select {
		case <-time.After(howLong):
		case <-stopped:
		}
		return nil
	})
}

// write checks that the journal has everything that was acknowledged, and appends a record. It reports whether the
// server has accepted that within a minute.
func (m *swappedDisks) write() bool {
	ctx, cancel := context.WithTimeout(m.ctx, time.Minute)
	defer cancel()
	j := m.set.Journal(ctx)
	records, err := j.Records(1) // they fit in one file
	if err != nil {
		return false
	}
	has := make([]string, len(records))
	for i, r := range records {
		has[i] = string(r)
	}
	if len(has) < len(m.acked) || !slices.Equal(has[:len(m.acked)], m.acked) {
		m.must(fmt.Errorf("the journal has %v, but %v were acknowledged", has, m.acked))
	}
	m.written++
	m.acked = has // om would apply a record that was not acknowledged, too
	_, err = j.Append(uint64(len(has)+1), fmt.Append(nil, m.written))
	m.note("write", m.written, err)
	if err == nil {
		m.acked = append(m.acked, fmt.Sprint(m.written))
	}
	return err == nil
}

// strike does one thing that can happen to a machine.
func (m *swappedDisks) strike() {
	var inUse []*disks.Disk
	if m.set != nil {
		inUse = m.set.InUse()
	}
	ctx, cancel := context.WithTimeout(m.ctx, time.Duration(1+m.rng.IntN(40))*time.Second)
	defer cancel()
	switch n := m.rng.IntN(20); {
	case n < 6 || len(inUse) == 0:
		m.stop()
		half := m.rng.Perm(len(m.paths))[:len(m.paths)/2+m.rng.IntN(2)]
		for i, path := range m.paths {
			m.mount(path, slices.Contains(half, i) || n%3 == 0)
		}
		_ = m.start() // it may refuse
	case n < 12:
		m.mount(m.paths[m.rng.IntN(len(m.paths))], n < 8)
	case n < 16:
		m.hang(inUse[m.rng.IntN(len(inUse))], time.Duration(m.rng.IntN(100))*time.Second)
	case n < 18:
		d := inUse[m.rng.IntN(len(inUse))]
		m.note("fail", filepath.Base(d.Path))
		d.Fail(os.ErrInvalid)
	case n == 18:
		path := fmt.Sprintf("%s/%c", filepath.Dir(m.paths[0]), 'a'+len(m.paths))
		m.must(os.Mkdir(path, 0o750))
		m.paths, m.o.Paths = append(m.paths, path), append(slices.Clone(m.paths), path)
		m.note("add", filepath.Base(path), m.set.Add(ctx, path, true))
	default:
		d := m.set.Status().Disks[0]
		m.note("remove", filepath.Base(d.Path), m.set.Remove(ctx, d.ID))
	}
	time.Sleep(time.Duration(m.rng.IntN(5000)) * time.Millisecond)
}

// TestWhoMayWrite starts a server with any half of its disks, while disks go away, hang, fail, return, join and leave.
// Whenever it accepts a write, it must have all earlier ones. With all disks it must accept writes.
func TestWhoMayWrite(t *testing.T) {
	testenv.Medium(t)
	first := testenv.Seed(t)
	for seed := first; seed < first+uint64(max(*episodes, testenv.Cases(6))); seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newSwappedDisks(t, seed, []int{4, 2, 6, 4, 3, 5}[seed%6])
				for range 60 {
					m.strike()
					if m.set != nil && m.rng.IntN(4) > 0 {
						m.write()
					}
				}
				m.stop()
				for _, path := range m.paths {
					m.mount(path, true)
				}
				m.must(m.start())
				if !m.write() {
					m.must(fmt.Errorf("no write with all disks: %+v", m.set.Status()))
				}
				t.Logf("%d writes", len(m.acked))
			})
		})
	}
}

// The journal goes on within 10 s after any one disk has begun to hang, and at once after one has failed.
func TestPauseOfTheJournal(t *testing.T) {
	testenv.Long(t)
	for _, n := range []int{3, 4, 12} {
		synctest.Test(t, func(t *testing.T) {
			m := newSwappedDisks(t, 1, n)
			writeWithin := func(limit time.Duration) {
				if began := time.Now(); !m.write() || time.Since(began) > limit {
					m.must(fmt.Errorf("a write has taken %v with %d disks", time.Since(began), n))
				}
			}
			for _, d := range m.set.InUse() {
				writeWithin(0)
				m.hang(d, 20*time.Second)
				writeWithin(10 * time.Second)
				time.Sleep(time.Minute)
				writeWithin(0)
				d.Fail(os.ErrInvalid)
				writeWithin(0)
				time.Sleep(70 * time.Second)
			}
		})
	}
}
