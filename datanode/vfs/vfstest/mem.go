package vfstest

import (
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"sync"
	"syscall"

	"github.com/mini-ozone/mini-ozone/datanode/vfs"
)

// sector is the size of the largest write that is atomic on a disk.
const sector = 512

// Mem is a file system in memory that can simulate a power loss.
type Mem struct {
	mu       sync.Mutex
	live     map[string]*memNode // what a running program sees, by clean path
	durable  map[string]*memNode // names that survive a power loss
	locks    map[string]bool
	capacity int64 // 0: no limit
}

var _ vfs.FS = (*Mem)(nil)

// memNode is a file or a directory, without its name.
type memNode struct {
	dir                bool
	mu                 sync.RWMutex
	data               []byte // as read and written
	synced             []byte // as of the last Sync
	dirtyFrom, dirtyTo int64  // the range of data that may differ from synced
	punched            int64  // bytes of the pages that PunchHole has freed
}

// NewMem returns an empty file system of the given capacity; 0 means without limit.
func NewMem(capacity int64) *Mem {
	root := &memNode{dir: true}
	return &Mem{
		live:     map[string]*memNode{"/": root, ".": root},
		durable:  map[string]*memNode{"/": root, ".": root},
		locks:    map[string]bool{},
		capacity: capacity,
	}
}

// SetCapacity changes the capacity; 0 means without limit.
func (m *Mem) SetCapacity(n int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.capacity = n
}

// Kill returns a copy of the file system as a new process would find it if this one were killed
// now. Everything written is there, nothing more has become durable, and no lock is held. The
// receiver does not change.
func (m *Mem) Kill() *Mem { return m.clone(nil) }

// Crash returns a copy of the file system as it would be after a power loss now. rng decides
// which unsynced changes survive: for bytes in units of 512, for names one by one. The receiver
// does not change.
func (m *Mem) Crash(rng *rand.Rand) *Mem { return m.clone(rng) }

// clone copies the file system as a power loss would leave it or, if rng is nil, as a killed process would.
func (m *Mem) clone(rng *rand.Rand) *Mem {
	m.mu.Lock()
	defer m.mu.Unlock()
	copies := map[*memNode]*memNode{}
	// Each node is copied once, so that names of the same file still share it.
	copyOf := func(n *memNode) *memNode {
		if copies[n] == nil {
			copies[n] = n.clone(rng)
		}
		return copies[n]
	}
	if rng == nil {
		return m.copyAllNames(copyOf)
	}
	return m.copySurvivingNames(rng, copyOf)
}

// copyAllNames returns a file system with the same names, synced or not. m.mu is held.
func (m *Mem) copyAllNames(copyOf func(*memNode) *memNode) *Mem {
	out := NewMem(m.capacity)
	for name, n := range m.live {
		out.live[name] = copyOf(n)
	}
	for name, n := range m.durable {
		out.durable[name] = copyOf(n)
	}
	return out
}

// copySurvivingNames returns a file system with the names that survive a power loss. A creation, rename or removal that
// was not synced is undone half of the time. A lost directory takes its files with it. m.mu is held.
func (m *Mem) copySurvivingNames(rng *rand.Rand, copyOf func(*memNode) *memNode) *Mem {
	out := NewMem(m.capacity)
	for _, name := range sortedNames(m.live, m.durable) { // parents before children
		survivor := m.live[name]
		if synced := m.durable[name]; survivor != synced && rng.IntN(2) == 0 {
			survivor = synced
		}
		if parent := out.live[path.Dir(name)]; survivor != nil && parent != nil {
			out.live[name] = copyOf(survivor)
		}
	}
	out.durable = maps.Clone(out.live)
	return out
}

func sortedNames(a, b map[string]*memNode) []string {
	all := maps.Clone(a)
	maps.Copy(all, b)
	return slices.Sorted(maps.Keys(all))
}

// clone copies n. With rng, the copy is what a power loss would leave.
func (n *memNode) clone(rng *rand.Rand) *memNode {
	n.mu.RLock()
	defer n.mu.RUnlock()
	if n.dir {
		return &memNode{dir: true}
	}
	if rng == nil {
		return &memNode{data: slices.Clone(n.data), synced: slices.Clone(n.synced), dirtyFrom: n.dirtyFrom,
			dirtyTo: n.dirtyTo,
			punched: n.punched}
	}
	data := n.survivors(rng)
	return &memNode{data: data, synced: slices.Clone(data), punched: n.punched}
}

// survivors returns the bytes found after a power loss. A page is old, new, or torn
// by sectors; a file that grew or shrank has one of its lengths, or one between.
func (n *memNode) survivors(rng *rand.Rand) []byte {
	size := int64(len(n.synced))
	// An unsynced change of the length by d survives two times in three, and in a third of those only in part.
	if d := int64(len(n.data)) - size; d != 0 && rng.IntN(3) > 0 {
		size = int64(len(n.data))
		if rng.IntN(3) == 0 {
			size -= int64(float64(d) * rng.Float64())
		}
	}
	out := make([]byte, size)
	copy(out, n.synced)
	lo := n.dirtyFrom / vfs.PageSize * vfs.PageSize
	hi := min(n.dirtyTo, size, int64(len(n.data)))
	for page := lo; page < hi; page += vfs.PageSize {
		mode := rng.IntN(5) // 0: old, 1: torn, else new
		for at := page; at < min(page+vfs.PageSize, hi); at += sector {
			survivesTear := mode == 1 && rng.IntN(2) == 0
			if mode > 1 || survivesTear {
				copy(out[at:min(at+sector, hi)], n.data[at:])
			}
		}
	}
	return out
}

func (m *Mem) lookup(op, name string) (*memNode, error) {
	n := m.live[path.Clean(name)]
	if n == nil {
		return nil, &fs.PathError{Op: op, Path: name, Err: fs.ErrNotExist}
	}
	return n, nil
}

func (m *Mem) checkParent(op, name string) error {
	if n := m.live[path.Dir(path.Clean(name))]; n == nil || !n.dir {
		return &fs.PathError{Op: op, Path: name, Err: fs.ErrNotExist}
	}
	return nil
}

// Create implements FS.
func (m *Mem) Create(name string) (vfs.File, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.checkParent("create", name); err != nil {
		return nil, err
	}
	if m.live[path.Clean(name)] != nil {
		return nil, &fs.PathError{Op: "create", Path: name, Err: fs.ErrExist}
	}
	n := &memNode{}
	m.live[path.Clean(name)] = n
	return &memFile{fs: m, node: n, name: name, writable: true}, nil
}

// Open implements FS.
func (m *Mem) Open(name string) (vfs.File, error) { return m.open(name, false) }

// OpenWrite implements FS.
func (m *Mem) OpenWrite(name string) (vfs.File, error) { return m.open(name, true) }

func (m *Mem) open(name string, writable bool) (vfs.File, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	n, err := m.lookup("open", name)
	if err != nil {
		return nil, err
	}
	if n.dir {
		return nil, &fs.PathError{Op: "open", Path: name, Err: syscall.EISDIR}
	}
	return &memFile{fs: m, node: n, name: name, writable: writable}, nil
}

// Rename implements FS.
func (m *Mem) Rename(oldname, newname string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	n, err := m.lookup("rename", oldname)
	if err != nil {
		return err
	}
	if err := m.checkParent("rename", newname); err != nil {
		return err
	}
	delete(m.live, path.Clean(oldname))
	m.live[path.Clean(newname)] = n
	return nil
}

// Remove implements FS.
func (m *Mem) Remove(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, err := m.lookup("remove", name); err != nil {
		return err
	}
	delete(m.live, path.Clean(name))
	return nil
}

// MkdirAll implements FS.
func (m *Mem) MkdirAll(dir string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for d := path.Clean(dir); m.live[d] == nil; d = path.Dir(d) {
		m.live[d] = &memNode{dir: true}
	}
	return nil
}

// List implements FS.
func (m *Mem) List(dir string) ([]string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, err := m.lookup("list", dir); err != nil {
		return nil, err
	}
	return children(m.live, dir), nil
}

// children returns the sorted base names of those paths in names that are directly in dir.
func children(names map[string]*memNode, dir string) []string {
	dir = path.Clean(dir)
	var out []string
	for name := range names {
		if name != dir && path.Dir(name) == dir {
			out = append(out, path.Base(name))
		}
	}
	slices.Sort(out)
	return out
}

// SyncDir implements FS.
// The entries of dir that survive a power loss (m.durable) are replaced by the current ones (m.live).
func (m *Mem) SyncDir(dir string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, err := m.lookup("syncdir", dir); err != nil {
		return err
	}
	for _, base := range children(m.durable, dir) {
		delete(m.durable, path.Join(dir, base))
	}
	for _, base := range children(m.live, dir) {
		name := path.Join(dir, base)
		m.durable[name] = m.live[name]
	}
	return nil
}

// Lock implements FS; the lock lasts until Close. Copies of the file system do not have it.
func (m *Mem) Lock(name string) (io.Closer, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.checkParent("lock", name); err != nil {
		return nil, err
	}
	name = path.Clean(name)
	if m.locks[name] {
		return nil, &fs.PathError{Op: "lock", Path: name, Err: vfs.ErrLocked}
	}
	if m.live[name] == nil {
		m.live[name] = &memNode{}
	}
	m.locks[name] = true
	return unlocker(func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.locks, name)
	}), nil
}

type unlocker func()

func (u unlocker) Close() error { u(); return nil }

// Usage implements FS. The used space is the sum of the lengths of all files, without their holes.
func (m *Mem) Usage(dir string) (vfs.Usage, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, err := m.lookup("usage", dir); err != nil {
		return vfs.Usage{}, err
	}
	if m.capacity == 0 { // no limit
		return vfs.Usage{Capacity: 1 << 50, Free: 1 << 50}, nil
	}
	free := max(0, m.capacity-m.used())
	return vfs.Usage{Capacity: uint64(m.capacity), Free: uint64(free)}, nil
}

// used returns the sum of the lengths of all files, without their holes. m.mu is held.
func (m *Mem) used() (sum int64) {
	for _, n := range m.live {
		if !n.dir {
			n.mu.RLock()
			sum += max(int64(len(n.data))-n.punched, 0)
			n.mu.RUnlock()
		}
	}
	return sum
}

// free returns how many bytes a file may grow.
func (m *Mem) free() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.capacity == 0 {
		return 1 << 60
	}
	return max(0, m.capacity-m.used())
}
