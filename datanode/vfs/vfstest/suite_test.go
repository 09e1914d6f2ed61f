package vfstest_test

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// TestSuite runs the same tests on every file system.
func TestSuite(t *testing.T) {
	for name, open := range map[string]func(t *testing.T) (vfs.FS, string){
		"disk":  func(t *testing.T) (vfs.FS, string) { return vfs.Disk{}, t.TempDir() },
		"mem":   func(*testing.T) (vfs.FS, string) { return vfstest.NewMem(0), "/" },
		"fault": func(*testing.T) (vfs.FS, string) { return vfstest.NewFault(vfstest.NewMem(0), nil), "/" },
	} {
		t.Run(name, func(t *testing.T) {
			for _, c := range suite {
				t.Run(c.name, func(t *testing.T) {
					fsys, root := open(t)
					dir := root + "/dir"
					if err := fsys.MkdirAll(dir); err != nil {
						t.Fatal(err)
					}
					c.run(t, fsys, dir)
				})
			}
		})
	}
}

var suite = []struct {
	name string
	run  func(t *testing.T, fsys vfs.FS, dir string)
}{
	{"create, write, read", func(t *testing.T, fsys vfs.FS, dir string) {
		f := create(t, fsys, dir+"/a")
		if _, err := f.WriteAt([]byte("hello"), 3); err != nil {
			t.Fatal(err)
		}
		p := make([]byte, 8)
		switch n, err := f.ReadAt(p, 0); {
		case err != nil:
			t.Fatalf("ReadAt: %v", err)
		case n != 8:
			t.Fatalf("bytes read: got %d, want 8", n)
		case string(p) != "\x00\x00\x00hello":
			t.Fatalf("got %q, want three zeros and hello", p)
		}
		if n, err := f.ReadAt(p, 4); n != 4 {
			t.Fatalf("short read: bytes: got %v, want 4", n)
		} else if err != io.EOF {
			t.Fatalf("short read: error: got %v, want %v", err, io.EOF)
		}
		if n, err := f.ReadAt(p, 8); n != 0 {
			t.Fatalf("read at the end: bytes: got %v, want 0", n)
		} else if err != io.EOF {
			t.Fatalf("read at the end: error: got %v, want %v", err, io.EOF)
		}
		size, err := f.Size()
		if err != nil {
			t.Fatalf("Size: got error %v, want none", err)
		}
		if size != 8 {
			t.Fatalf("Size: got %v, want 8", size)
		}
	}},
	{"reads of cached bytes", func(t *testing.T, fsys vfs.FS, dir string) {
		f := create(t, fsys, dir+"/a")
		if _, err := f.WriteAt([]byte("hello"), 0); err != nil {
			t.Fatal(err)
		}
		p := make([]byte, 5)
		if _, err := f.ReadCached(p, 0); err != vfs.ErrNotCached {
			if err != nil {
				t.Fatalf("ReadCached: got error %v, want none or %v", err, vfs.ErrNotCached)
			}
			if string(p) != "hello" {
				t.Fatalf("ReadCached: got %q, want %q", p, "hello")
			}
		}
		if _, err := f.ReadCached(p, 1); err != vfs.ErrNotCached {
			t.Fatalf("read beyond the end: %v", err)
		}
	}},
	{"create twice", func(t *testing.T, fsys vfs.FS, dir string) {
		create(t, fsys, dir+"/a")
		if _, err := fsys.Create(dir + "/a"); !errors.Is(err, fs.ErrExist) {
			t.Fatal(err)
		}
	}},
	{"missing names", func(t *testing.T, fsys vfs.FS, dir string) {
		_, e1 := fsys.Open(dir + "/x")
		_, e2 := fsys.OpenWrite(dir + "/x")
		_, e3 := fsys.List(dir + "/x")
		_, e4 := fsys.Create(dir + "/x/y")
		for i, err := range []error{e1, e2, e3, e4, fsys.Remove(dir + "/x"), fsys.Rename(dir+"/x", dir+"/y"), fsys.SyncDir(dir + "/x")} {
			if !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("%d: %v", i, err)
			}
		}
	}},
	{"open for reading can't write", func(t *testing.T, fsys vfs.FS, dir string) {
		create(t, fsys, dir+"/a")
		f, err := fsys.Open(dir + "/a")
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		if _, err := f.WriteAt([]byte("x"), 0); err == nil {
			t.Fatal("a write to a read-only file has succeeded")
		}
	}},
	{"rename replaces", func(t *testing.T, fsys vfs.FS, dir string) {
		for _, name := range []string{"a", "b"} {
			if err := vfs.WriteFile(fsys, dir+"/"+name, []byte(name)); err != nil {
				t.Fatal(err)
			}
		}
		if err := fsys.Rename(dir+"/a", dir+"/b"); err != nil {
			t.Fatal(err)
		}
		names, err := fsys.List(dir)
		if err != nil {
			t.Fatalf("List: got error %v, want none", err)
		}
		if !slices.Equal(names, []string{"b"}) {
			t.Fatalf("List: got %q, want only b", names)
		}
		b, err := vfs.ReadFile(fsys, dir+"/b", 10)
		if err != nil {
			t.Fatalf("the renamed file: got error %v, want none", err)
		}
		if string(b) != "a" {
			t.Fatalf("the renamed file: got %q, want %q", b, "a")
		}
	}},
	{"removed file stays readable", func(t *testing.T, fsys vfs.FS, dir string) {
		f := create(t, fsys, dir+"/a")
		if _, err := f.WriteAt([]byte("x"), 0); err != nil {
			t.Fatal(err)
		}
		if err := fsys.Remove(dir + "/a"); err != nil {
			t.Fatal(err)
		}
		p := make([]byte, 1)
		if _, err := f.ReadAt(p, 0); err != nil {
			t.Fatalf("reading the removed file: got error %v, want none", err)
		} else if p[0] != 'x' {
			t.Fatalf("reading the removed file: got %q, want %q", p[0], 'x')
		}
	}},
	{"truncate and grow reads zeros", func(t *testing.T, fsys vfs.FS, dir string) {
		f := create(t, fsys, dir+"/a")
		if _, err := f.WriteAt(bytes.Repeat([]byte("x"), 100), 0); err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(f.Truncate(10), f.Truncate(20)); err != nil {
			t.Fatal(err)
		}
		p := make([]byte, 20)
		if _, err := f.ReadAt(p, 0); err != nil {
			t.Fatalf("reading the truncated file: got error %v, want none", err)
		} else if !bytes.Equal(p, append(bytes.Repeat([]byte("x"), 10), make([]byte, 10)...)) {
			t.Fatalf("reading the truncated file: got %q, want 10 times x and 10 zeros", p)
		}
	}},
	{"punch reads zeros", func(t *testing.T, fsys vfs.FS, dir string) {
		f := create(t, fsys, dir+"/a")
		if _, err := f.WriteAt(bytes.Repeat([]byte("x"), 3*vfs.PageSize), 0); err != nil {
			t.Fatal(err)
		}
		if err := f.PunchHole(100, 2*vfs.PageSize); err != nil { // contains one whole page
			t.Fatal(err)
		}
		if err := f.PunchHole(100, 200); err != nil { // contains no whole page
			t.Fatal(err)
		}
		p := make([]byte, 3*vfs.PageSize)
		if _, err := f.ReadAt(p, 0); err != nil {
			t.Fatal(err)
		}
		for i, b := range p {
			hole := i >= 100 && i < 100+2*vfs.PageSize
			if hole != (b == 0) {
				t.Fatalf("byte %d is %q", i, b)
			}
		}
		if size, _ := f.Size(); size != 3*vfs.PageSize {
			t.Fatalf("size %d", size)
		}
		if err := errors.Join(f.Sync(), f.Writeback(0, 4096)); err != nil {
			t.Fatal(err)
		}
	}},
	{"closed file", func(t *testing.T, fsys vfs.FS, dir string) {
		f, err := fsys.Create(dir + "/a")
		if err != nil {
			t.Fatal(err)
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
		_, e1 := f.ReadAt(make([]byte, 1), 0)
		_, e2 := f.WriteAt(make([]byte, 1), 0)
		for i, err := range []error{e1, e2, f.Sync(), f.Truncate(0), f.Close()} {
			if !errors.Is(err, fs.ErrClosed) {
				t.Errorf("%d: %v", i, err)
			}
		}
	}},
	{"lock", func(t *testing.T, fsys vfs.FS, dir string) {
		l, err := fsys.Lock(dir + "/lock")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := fsys.Lock(dir + "/lock"); !errors.Is(err, vfs.ErrLocked) {
			t.Fatal(err)
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		if l, err = fsys.Lock(dir + "/lock"); err != nil {
			t.Fatal(err)
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	}},
	{"usage", func(t *testing.T, fsys vfs.FS, dir string) {
		switch u, err := fsys.Usage(dir); {
		case err != nil:
			t.Fatalf("Usage: %v", err)
		case u.Capacity == 0:
			t.Fatalf("got %+v, want a capacity", u)
		case u.Free > u.Capacity:
			t.Fatalf("got %d free bytes, want at most the capacity of %d", u.Free, u.Capacity)
		}
	}},
	{"write file", func(t *testing.T, fsys vfs.FS, dir string) {
		f := create(t, fsys, dir+"/a.tmp") // left behind by a crash
		_ = f
		for _, text := range []string{"one", ""} {
			if err := vfs.WriteFile(fsys, dir+"/a", []byte(text)); err != nil {
				t.Fatal(err)
			}
			if b, err := vfs.ReadFile(fsys, dir+"/a", 3); err != nil {
				t.Fatalf("ReadFile: got error %v, want none", err)
			} else if string(b) != text {
				t.Fatalf("ReadFile: got %q, want %q", b, text)
			}
		}
		if err := vfs.WriteFile(fsys, dir+"/a", []byte("four")); err != nil {
			t.Fatal(err)
		}
		if _, err := vfs.ReadFile(fsys, dir+"/a", 3); err == nil {
			t.Fatal("read beyond the limit")
		}
	}},
}

func create(t *testing.T, fsys vfs.FS, name string) vfs.File {
	t.Helper()
	f, err := fsys.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := f.Close(); err != nil {
			t.Error(err)
		}
	})
	return f
}

func TestMemCrash(t *testing.T) {
	kept, lost, torn := 0, 0, 0
	for seed := range testenv.Seeds(t, 300) {
		m := vfstest.NewMem(0)
		if err := vfs.MkdirSynced(m, "/d"); err != nil {
			t.Fatal(err)
		}
		f := create(t, m, "/d/f")
		old, changed := bytes.Repeat([]byte("o"), 8192), bytes.Repeat([]byte("n"), 8192)
		write(t, f, old, 0)
		if err := errors.Join(f.Sync(), m.SyncDir("/d")); err != nil {
			t.Fatal(err)
		}
		write(t, f, changed, 4096)
		create(t, m, "/d/g")
		after := m.Crash(rand.New(rand.NewPCG(seed, 0)))
		b, err := vfs.ReadFile(after, "/d/f", 1<<20)
		switch {
		case err != nil:
			t.Fatalf("seed %d: %v", seed, err)
		case len(b) < 8192:
			t.Fatalf("seed %d: got %d bytes, want at least the 8192 synced ones", seed, len(b))
		case !bytes.Equal(b[:4096], old[:4096]):
			t.Fatalf("seed %d: the synced first page has changed", seed)
		}
		switch page := b[4096:8192]; {
		case bytes.Equal(page, old[:4096]):
			lost++
		case bytes.Equal(page, changed[:4096]):
			kept++
		default:
			torn++
		}
		killed, err := vfs.ReadFile(m.Kill(), "/d/f", 1<<20)
		if err != nil {
			t.Fatalf("seed %v: reading after a kill: got error %v, want none", seed, err)
		}
		if !bytes.Equal(killed[4096:], changed) {
			t.Fatalf("seed %v: a kill lost bytes: got %d bytes that differ from the %d wanted",
				seed, len(killed[4096:]), len(changed))
		}
	}
	switch {
	case kept == 0:
		t.Fatal("no crash has kept the unsynced page")
	case lost == 0:
		t.Fatal("no crash has lost the unsynced page")
	case torn == 0:
		t.Fatal("no crash has torn the unsynced page")
	}
}

func TestMemCrashNames(t *testing.T) {
	seen := map[string]int{}
	for seed := range testenv.Seeds(t, 200) {
		m := vfstest.NewMem(0)
		if err := vfs.MkdirSynced(m, "/d"); err != nil {
			t.Fatal(err)
		}
		if err := vfs.WriteFile(m, "/d/a", []byte("a")); err != nil {
			t.Fatal(err)
		}
		create(t, m, "/d/b")
		if err := m.Remove("/d/a"); err != nil {
			t.Fatal(err)
		}
		names, err := m.Crash(rand.New(rand.NewPCG(seed, 0))).List("/d")
		if err != nil {
			t.Fatal(err)
		}
		seen[string(bytes.Join(toBytes(names), []byte(",")))]++
	}
	if len(seen) != 4 {
		t.Fatalf("unsynced names should survive or not, one by one: %v", seen)
	}
}

func toBytes(names []string) (out [][]byte) {
	for _, n := range names {
		out = append(out, []byte(n))
	}
	return out
}

func write(t *testing.T, f vfs.File, p []byte, off int64) {
	t.Helper()
	if _, err := f.WriteAt(p, off); err != nil {
		t.Fatal(err)
	}
}

func TestMemCapacity(t *testing.T) {
	m := vfstest.NewMem(1000)
	f := create(t, m, "/f")
	if n, err := f.WriteAt(make([]byte, 1500), 0); n != 1000 {
		t.Fatalf("bytes written: got %v, want 1000", n)
	} else if !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("WriteAt: got error %v, want %v", err, syscall.ENOSPC)
	}
	if err := f.Truncate(100); err != nil {
		t.Fatal(err)
	}
	if u, _ := m.Usage("/"); u.Free != 900 {
		t.Fatalf("free %d", u.Free)
	}
	m.SetCapacity(0)
	write(t, f, make([]byte, 5000), 0)
}

func TestFault(t *testing.T) {
	m := vfstest.NewMem(0)
	fsys := vfstest.NewFault(m, nil)
	f := create(t, fsys, "/f")
	fsys.SetHook(vfstest.FailNth(fsys.Count(), syscall.EIO))
	if n, err := f.WriteAt([]byte("abcd"), 0); n != 2 {
		t.Fatalf("bytes written: got %v, want 2", n)
	} else if !errors.Is(err, syscall.EIO) {
		t.Fatalf("WriteAt: got error %v, want %v", err, syscall.EIO)
	}
	write(t, f, []byte("abcd"), 0)
	fsys.SetHook(vfstest.FailKind(vfstest.OpSync, syscall.EIO))
	if err := f.Sync(); !errors.Is(err, syscall.EIO) {
		t.Fatal(err)
	}
	fsys.SetHook(nil)
	fsys.AfterRead(func(op vfstest.Op) { op.Data[0] ^= 1 })
	p := make([]byte, 4)
	if _, err := f.ReadAt(p, 0); err != nil {
		t.Fatalf("ReadAt: got error %v, want none", err)
	} else if string(p) != "`bcd" {
		t.Fatalf("ReadAt: got %q, want %q", p, "`bcd")
	}
}

func TestDiskGivesSpaceBack(t *testing.T) {
	dir := t.TempDir()
	f := create(t, vfs.Disk{}, dir+"/f")
	write(t, f, make([]byte, 1<<20), 0)
	if err := f.Sync(); err != nil {
		t.Fatal(err)
	}
	before := blocks(t, dir+"/f")
	if err := f.PunchHole(0, 1<<20); err != nil {
		t.Fatal(err)
	}
	if after := blocks(t, dir+"/f"); after >= before && before > 0 {
		t.Fatalf("%d blocks before, %d after", before, after)
	}
}

func blocks(t *testing.T, name string) int64 {
	t.Helper()
	var st unix.Stat_t
	if err := unix.Stat(name, &st); err != nil {
		t.Fatal(err)
	}
	return st.Blocks
}
