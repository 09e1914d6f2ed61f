package backup

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/backuppb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// unreliable is a store and a bucket. Of all calls to them, the one fails that takes left to zero.
type unreliable struct {
	*madeUpStore
	repo *backend.Backend
	left atomic.Int64
}

func (u *unreliable) Submit(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	if u.left.Add(-1) == 0 {
		return nil, errors.New("this call fails")
	}
	return u.madeUpStore.Submit(ctx, req)
}

func (u *unreliable) RoundTrip(r *http.Request) (*http.Response, error) {
	if u.left.Add(-1) == 0 {
		return (&httptest.ResponseRecorder{Code: http.StatusForbidden}).Result(), nil
	}
	return sparseBucket(u.dir).RoundTrip(r)
}

// newUnreliable returns a Writer that puts two blocks in each pack.
func newUnreliable(t *testing.T, address string) (u *unreliable, w *Writer) {
	u = &unreliable{madeUpStore: &madeUpStore{dir: t.TempDir(), block: make([]byte, madeUpBlock)}}
	c := client.New(u, u, client.DefaultConfig())
	t.Cleanup(func() { must(t, c.Close()) })
	var err error
	options := backend.Options{Address: address, Password: "long enough", Transport: u}
	u.repo, err = backend.Open(t.Context(), options, true)
	must(t, err)
	w, err = NewWriter(t.Context(), Store{Client: c, OMs: []ombackup.Source{u}}, u.repo,
		Config{Keep: 30 * day, PackSize: 2 * madeUpBlock})
	must(t, err)
	return u, w
}

func (u *unreliable) addBlocks() { u.before, u.blocks, u.index = u.blocks, u.blocks+3, u.index+1 }

// wantAllBlocks checks that the newest point has every block, in packs that exist.
func (u *unreliable) wantAllBlocks(t *testing.T) {
	points, err := Points(t.Context(), u.repo)
	must(t, err)
	newest, damage, err := Newest(t.Context(), u.repo, points)
	must(t, errors.Join(append(damage, err)...))
	files, err := u.repo.List(t.Context(), packsFolder)
	must(t, err)
	catalog := NewCatalog(newest.Packs()).without(func(p *backuppb.Pack) bool { return !files.Has(p.Name, p.Size) })
	for i := range u.blocks {
		if !catalog.Has(1, 1<<50+i, madeUpBlock) {
			t.Fatalf("%s lacks block %d of %d", newest.Name(), i, u.blocks)
		}
	}
}

// TestNoFailedCallLeavesAPointIncomplete lets the first call of a round fail, then the second, and so on. Only a round
// that reports the failure is repeated.
func TestNoFailedCallLeavesAPointIncomplete(t *testing.T) {
	testenv.Medium(t)
	u, w := newUnreliable(t, "http://key:secret@host/bucket")
	for _, base := range []bool{true, false} {
		for n, struck := int64(1), true; struck; n++ {
			u.addBlocks()
			if base {
				w.header = ombackup.Header{}
			}
			u.left.Store(n)
			err := w.Round(t.Context(), false)
			struck = u.left.Swap(0) <= 0
			if err != nil {
				must(t, w.Round(t.Context(), false))
			}
			u.wantAllBlocks(t)
		}
	}
}

// TestDamageBreaksAllLaterPoints damages each file of a chain in turn.
func TestDamageBreaksAllLaterPoints(t *testing.T) {
	dir := testenv.FastTempDir(t)
	u, w := newUnreliable(t, dir)
	intactWithout := map[string]int{}
	for round := range 3 {
		u.addBlocks()
		must(t, w.Round(t.Context(), false))
		names, _ := filepath.Glob(dir + "/p*s/*/*") // packs and points
		for _, name := range names {
			if _, older := intactWithout[name]; !older {
				intactWithout[name] = round
			}
		}
	}
	points, err := Points(t.Context(), u.repo)
	must(t, err)
	if len(intactWithout) != 9 {
		t.Fatalf("the files are %v", intactWithout)
	}
	for name, want := range intactWithout {
		content, err := os.ReadFile(name)
		must(t, errors.Join(err, os.WriteFile(name, make([]byte, len(content)), 0o600)))
		if v, err := Verify(t.Context(), u.repo, points, func(int) {}); err != nil {
			t.Errorf("with damage in %v: got error %v, want none", name, err)
		} else if len(v.Intact) != want {
			t.Errorf("with damage in %v: intact points: got %v, want %v", name, len(v.Intact), want)
		}
		must(t, os.WriteFile(name, content, 0o600))
	}
}

// After a failed round, a pack may have the only copy of a block, wherever in the pack or in om's list the block is.
func TestANeededPackIsNotRetiredAfterAFailure(t *testing.T) {
	for needed := range 5 {
		w := &Writer{catalog: NewCatalog(nil), packSize: packSize, lastRoundFailed: true}
		addLacking(w.catalog, listOf(t, 5, func(int) uint64 { return 1 }), func(piece, *backuppb.Pack) {})
		left := listOf(t, 5, func(i int) uint64 { return map[int]uint64{needed: 1}[i] })
		if w.choosePacksToRetire(left, time.Now(), true)[w.catalog.packs[0]] {
			t.Errorf("the pack with block %d is retired", needed)
		}
	}
}

func TestNextPointHasANewSecretKey(t *testing.T) {
	f := newFixture(t)
	for i, key := range []string{"old", "new and old"} {
		f.secretKey = []byte(key)
		wantError(t, f.round(uint64(i+1)), nil)
		if got := f.newest().Files[0].SecretKey; string(got) != key {
			t.Errorf("a restore would get the secret key %q, want %q", got, key)
		}
	}
}
