package ombackup

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// fakeOM serves backups of its state. Every third answer is lost.
type fakeOM struct {
	spool *Spool
	state []byte
	index uint64
	calls int
	lost  bool // all further answers are lost
}

func newFakeOM(t *testing.T) *fakeOM {
	o := &fakeOM{state: bytes.Repeat([]byte("0123456789abcdef"), 1000), index: 7}
	o.spool = NewSpool(filepath.Join(t.TempDir(), "spool"), func(_ *ompb.GetBackup, write func(Header, func(io.Writer) error) error) error {
		return write(Header{Cluster: "CID-1", Index: o.index, Time: time.Now()}, func(w io.Writer) error {
			_, err := w.Write(o.state)
			return err
		})
	}, func() (uint64, error) { return 1 << 30, nil })
	return o
}

func (o *fakeOM) Submit(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	if o.calls++; o.lost || o.calls%3 == 0 {
		return nil, ozerr.New(ozerr.Unavailable, "the connection broke")
	}
	part, err := o.spool.Read(ctx, req.GetGetBackup(), o.index)
	return &ompb.Response{Result: &ompb.Response_Backup{Backup: part}}, err
}

func TestFetch(t *testing.T) {
	om, dir := newFakeOM(t), filepath.Join(t.TempDir(), "backups")
	om.state = make([]byte, 3<<20) // more than one part, even if compressed
	for i := range om.state {
		om.state[i] = byte(i * i >> 3 * i >> 7)
	}
	path, h, err := Fetch(t.Context(), om, &ompb.GetBackup{}, dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	if h.Index != 7 {
		t.Fatalf("the backup has index %d, want 7", h.Index)
	}
	if h.Cluster != "CID-1" {
		t.Fatalf("the backup is of cluster %q, want CID-1", h.Cluster)
	}
	found, _, skipped, err := Find(dir)
	if err != nil {
		t.Fatal(err)
	}
	if found != path {
		t.Errorf("found %s, want %s", found, path)
	}
	if len(skipped) > 0 {
		t.Errorf("skipped %v, want nothing", skipped)
	}
	_, stream, err := Open(path)
	if err != nil {
		t.Fatal(err)
	}
	got, err := io.ReadAll(stream)
	if err := errors.Join(err, stream.Close()); err != nil {
		t.Errorf("reading the backup: got %v, want no error", err)
	} else if !bytes.Equal(got, om.state) {
		t.Errorf("the backup: got %d bytes that differ from the %d wanted", len(got), len(om.state))
	}
	if path, _, err := Fetch(t.Context(), om, &ompb.GetBackup{Have: 7}, dir, nil); err != nil {
		t.Errorf("Fetch when nothing changed: got %v, want no error", err)
	} else if path != "" {
		t.Errorf("nothing changed: got the file %q, want none", path)
	}
	om.lost = true
	if _, _, err := Fetch(t.Context(), om, &ompb.GetBackup{}, dir, nil); err == nil {
		t.Error("Fetch succeeded although om was lost, want an error")
	}
	if all, err := os.ReadDir(dir); err != nil {
		t.Errorf("ReadDir: got %v, want no error", err)
	} else if len(all) != 1 {
		t.Errorf("after an interrupted copy: got the files %v, want only the earlier one", all)
	}
}

// An export may take any time while it makes progress. One that hangs fails its caller, and those behind it.
func TestHangingExport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		thaw := make(chan struct{})
		spool := NewSpool(t.TempDir(), func(_ *ompb.GetBackup, write func(Header, func(io.Writer) error) error) error {
			return write(Header{Cluster: "CID-1", Time: time.Now()}, func(w io.Writer) (err error) {
				for range 120 {
					time.Sleep(time.Minute)
					_, err = w.Write(nil)
				}
				<-thaw
				return err
			})
		}, func() (uint64, error) { return 1 << 30, nil })
		ctx, cancel := context.WithTimeout(t.Context(), beginTimeout)
		defer cancel()
		began := time.Now()
		for range 2 {
			_, err := spool.Read(ctx, &ompb.GetBackup{}, 1)
			if err == nil {
				t.Error("the read of a hanging export succeeded, want an error")
			}
			if took := time.Since(began); took < 2*time.Hour || took > 3*time.Hour {
				t.Errorf("the read ended after %v, want two to three hours", took)
			}
		}
		close(thaw)
		if _, err := spool.Read(ctx, &ompb.GetBackup{}, 1); err != nil {
			t.Errorf("when the disk answers again: %v", err)
		}
	})
}

// TestDamageIsRefused: a backup is refused if it is truncated anywhere, or if any byte has changed.
func TestDamageIsRefused(t *testing.T) {
	dir := t.TempDir()
	path, _, err := Fetch(t.Context(), newFakeOM(t), &ompb.GetBackup{}, dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	bad := filepath.Join(dir, "om-99999999T000000Z-9"+Suffix) // according to its name, this is the newest backup
	refused := func(what string, at int, content []byte) {
		t.Helper()
		if err := os.WriteFile(bad, content, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Verify(bad); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s at %d: %v", what, at, err)
		}
	}
	for i := range whole {
		refused("cut", i, whole[:i])
		changed := bytes.Clone(whole)
		changed[i] ^= 1
		refused("changed", i, changed)
	}
	found, _, skipped, err := Find(dir)
	if err != nil {
		t.Fatal(err)
	}
	if found != path {
		t.Errorf("found %s, want %s", found, path)
	}
	if len(skipped) != 1 {
		t.Errorf("skipped %v, want one file", skipped)
	}
}

// TestKeep: the newest two backups of each recovery are kept, and damaged files do not count. The last
// one of the latest recovery is restored, even if the clock was wrong when they were created.
func TestKeep(t *testing.T) {
	for name, clock := range map[string][]int64{
		"right clock":          {1000, 1001, 1002, 1003, 1004, 1005},
		"ahead for some time":  {1000, 1001, 9001, 9002, 9003, 1005},
		"behind at the end":    {1000, 1001, 1002, 1003, 501, 502},
		"ahead until recovery": {9000, 9001, 9002, 1003, 1004, 1005},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			for i, recovery := range []uint64{0, 0, 0, 5, 5, 5} {
				h := Header{Cluster: "c", Index: uint64(i), Time: time.Unix(clock[i], 0), Recovery: recovery}
				f, err := os.Create(filepath.Join(dir, fileName(h)))
				if err != nil {
					t.Fatal(err)
				}
				if err := errors.Join(Write(f, h, func(io.Writer) error { return nil }), f.Close()); err != nil {
					t.Fatal(err)
				}
			}
			for _, damaged := range []string{"om-1", "om-8", "om-9"} {
				if err := os.WriteFile(filepath.Join(dir, damaged+Suffix), []byte("damaged"), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			if err := Prune(dir, 2); err != nil {
				t.Fatal(err)
			}
			all, err := List(dir)
			if err != nil {
				t.Fatal(err)
			}
			var left []uint64
			for _, f := range all {
				h, err := Verify(f.Path)
				if err != nil {
					t.Fatal(err)
				}
				left = append(left, h.Index)
			}
			if !slices.Equal(left, []uint64{1, 2, 4, 5}) {
				t.Errorf("%v are left", left)
			}
			if _, h, _, err := Find(dir); err != nil {
				t.Errorf("Find: got %v, want no error", err)
			} else if h.Index != 5 {
				t.Errorf("entry %d would be restored, want 5", h.Index)
			}
		})
	}
}

func TestNoSpace(t *testing.T) {
	om := newFakeOM(t)
	om.spool.usableSpace = func() (uint64, error) { return 10, nil }
	if _, err := om.spool.Read(t.Context(), &ompb.GetBackup{}, om.index); ozerr.CodeOf(err) != ozerr.Unavailable {
		t.Errorf("a backup on a full disk: %v", err)
	}
	if left, err := os.ReadDir(om.spool.dir); err != nil {
		t.Errorf("ReadDir: got %v, want no error", err)
	} else if len(left) > 0 {
		t.Errorf("left over: %v, want nothing", left)
	}
}
