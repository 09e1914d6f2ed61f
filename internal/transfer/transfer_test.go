package transfer

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

func TestHowManyRunAtOnce(t *testing.T) {
	for _, row := range []struct{ size, buffer, want int64 }{
		{0, 0, 32}, {1 << 20, 0, 32}, {1 << 30, 0, 8}, {UnknownSize, 0, 8}, {1 << 30, 16 << 20, 3}, {1 << 40, 1 << 30, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			err := Run(t.Context(), new(Progress), func(g *Group) error {
				for range 96 {
					if err := g.Go(row.size, row.buffer, func(*Meter) error { time.Sleep(time.Second); return nil }); err != nil {
						return err
					}
				}
				return nil
			})
			if got := int64(96 * time.Second / time.Since(began)); err != nil || got != row.want {
				t.Errorf("size %d, buffer %d: %d at once (%v), want %d", row.size, row.buffer, got, err, row.want)
			}
		})
	}
}

func TestAfterAFailureTheRunningFinishAndNoneStarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		broken := errors.New("broken")
		var finished atomic.Int64
		err := Run(t.Context(), new(Progress), func(g *Group) error {
			for i := range 1000 {
				_ = g.Go(0, 0, func(*Meter) error { // even a plan that overlooks the failure does not hide it
					time.Sleep(time.Second)
					if i == 7 {
						return broken
					}
					time.Sleep(time.Second)
					finished.Add(1)
					return nil
				})
			}
			return nil
		})
		if !errors.Is(err, broken) || finished.Load() != AtOnce-1 {
			t.Errorf("got %v after %d transfers, want %v after %d", err, finished.Load(), broken, AtOnce-1)
		}
	})
}

// The store fails each transfer that begins while three others run.
func TestOverloadNarrowsTheGroupAndLosesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var running, refused, arrived atomic.Int64
		err := Run(t.Context(), new(Progress), func(g *Group) error {
			for range 1000 {
				_ = g.Go(0, 0, func(*Meter) error {
					isTooMany := running.Add(1) > 3
					defer running.Add(-1)
					time.Sleep(time.Second)
					if isTooMany {
						refused.Add(1)
						return fmt.Errorf("file: %w", Overload{errors.New("slow down")})
					}
					arrived.Add(1)
					return nil
				})
			}
			return nil
		})
		if err != nil || arrived.Load() != 1000 || refused.Load() > 100 {
			t.Errorf("%d have arrived after %d refusals (%v), want 1000 after few", arrived.Load(), refused.Load(), err)
		}
	})
}

func TestOverloadOfASingleTransferIsFinal(t *testing.T) {
	for files, wantAttempts := range map[int]int64{1: 1, 5: 6} {
		synctest.Test(t, func(t *testing.T) {
			var attempts atomic.Int64
			err := Run(t.Context(), new(Progress), func(g *Group) error {
				for range files {
					_ = g.Go(0, 0, func(*Meter) error {
						attempts.Add(1)
						time.Sleep(time.Second)
						return Overload{os.ErrDeadlineExceeded}
					})
				}
				return nil
			})
			if !errors.Is(err, os.ErrDeadlineExceeded) || attempts.Load() != wantAttempts {
				t.Errorf("%d files: got %v after %d attempts, want the error after %d", files, err, attempts.Load(), wantAttempts)
			}
		})
	}
}

func TestAnInterruptedRunFails(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	if err := Run(ctx, new(Progress), func(*Group) error { cancel(); return nil }); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want %v", err, context.Canceled)
	}
}

func TestEachByteCountsOnce(t *testing.T) {
	var p Progress
	err := Run(t.Context(), &p, func(g *Group) error {
		moves := func(n int64) func(*Meter) error { return func(m *Meter) error { m.Add(n); m.Add(n); return nil } }
		return errors.Join(g.Go(100, 0, moves(70)), g.Go(1000, 0, moves(0)), g.Go(UnknownSize, 0, moves(5)))
	})
	if err != nil || p.Copied.Load() != 3 || p.CopiedBytes.Load() != 1110 {
		t.Errorf("got %d files and %d bytes (%v), want 3 and 1110", p.Copied.Load(), p.CopiedBytes.Load(), err)
	}
}

func TestNamesAgreeWithAMap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var names Names[int]
	oracle := map[string]int{}
	for i := range 50_000 {
		name := fmt.Sprint(random.IntN(30_000))
		want, has := oracle[name]
		if got := names.Find(name); (got != nil) != has || (has && *got != want) {
			t.Fatalf("Find(%s): got %v, want %d, %v", name, got, want, has)
		}
		if !has {
			oracle[name] = i
		}
		if got, isNew := names.Add(name, i); got != oracle[name] || isNew == has {
			t.Fatalf("Add(%s): got %d, %v, want %d, %v", name, got, isNew, oracle[name], !has)
		}
	}
}

func TestAMillionNamesTakeAFewDozenBytesEach(t *testing.T) {
	testenv.Medium(t)
	live := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	before := live()
	names := new(Names[[2]int64])
	for i := range 1_000_000 {
		names.Add(fmt.Sprint("customers/eu-west/2026/12/31/camera-frontdoor/original-resolution/", i), [2]int64{})
	}
	if each := (live() - before) / 1_000_000; each > 36 {
		t.Errorf("a name takes %d bytes, want at most 36", each)
	}
	runtime.KeepAlive(names)
}

func TestClaims(t *testing.T) {
	var targets Targets
	got := []Claim{targets.Claim("t", "a"), targets.Claim("t", "b"), targets.Claim("t", "a"), targets.Claim("u", "b")}
	if want := []Claim{Granted, Taken, Repeated, Granted}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestClaimsOfFiles(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/A", nil, 0o666); err != nil {
		t.Fatal(err)
	}
	_, err := os.Stat(dir + "/a")
	if got, want := ignoresCase(dir+"/new/folder"), err == nil; got != want {
		t.Errorf("the file system ignores case: got %v, want %v", got, want)
	}
	for ignores, want := range map[bool][]Claim{
		true:  {Granted, Taken, Taken, Taken, Taken, Granted, Taken, Granted, Taken, BelowFile},
		false: {Granted, Granted, Granted, Taken, Taken, Granted, Granted, Granted, Granted, BelowFile},
	} {
		targets := Targets{ignoresCase: &ignores}
		var got []Claim
		for _, key := range []string{"d/Read", "d/read", "D/Read", "d//Read", "d//read", "\u00fc", "u\u0308", "ΟΔΟΣ", "οδος", "d/read/x"} {
			got = append(got, targets.ClaimFile(dir+"/"+key, key))
		}
		if has := targets.HasFile(dir + "/d/READ"); !slices.Equal(got, want) || has != ignores {
			t.Errorf("case is ignored: %v; got %v, want %v; d/READ is claimed: %v", ignores, got, want, has)
		}
	}
}

// The walk finds what filepath.WalkDir finds, however few names it takes at once, and also if it deletes them.
func TestWalkInPortions(t *testing.T) {
	dir := t.TempDir()
	for i := range 1100 {
		file := filepath.Join(dir, map[int]string{0: "1-b", 1: "1/a"}[i%50], fmt.Sprint(i, ".x"))
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o777), os.WriteFile(file, nil, 0o666)); err != nil {
			t.Fatal(err)
		}
	}
	var want []string
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, _ fs.DirEntry, err error) error {
		want = append(want, name)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, atOnce := range []int{namesAtOnce, 500, 37} {
		got := []string{"."}
		err := walk(t.Context(), dir+"/", "", atOnce, func(name string, info fs.FileInfo, problem error) error {
			got = append(got, name)
			if problem == nil && atOnce == 37 && !info.IsDir() {
				return os.Remove(filepath.Join(dir, name))
			}
			return problem
		})
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%d at once: got %d names (%v), want the %d of WalkDir in their order", atOnce, len(got), err, len(want))
		}
	}
}
