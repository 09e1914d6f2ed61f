package backup

import (
	"errors"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/proto/backuppb"
)

// row runs a subtest with an empty store and backup. The key stays, because deriving one is slow. Files get no locks,
// which would hide wrong deletions.
func (f *fixture) row(name string, run func(t *testing.T)) {
	parent := f.t
	defer func() { f.t = parent }()
	parent.Run(name, func(t *testing.T) {
		f.t = t
		f.failure = nil
		f.unlisted = ""
		f.index = 0
		f.recovery = 0
		clear(f.blocks)
		maps.DeleteFunc(f.files, func(name string, _ memoryFile) bool { return !strings.HasPrefix(name, "key") })
		f.repo.Forget(nil)
		f.repo.Expect("key")
		f.restart()
		f.w.hasLocks = false
		run(t)
	})
}

// wantUnchanged fails the test if the bucket has other files at the end than now.
func (f *fixture) wantUnchanged(t *testing.T) {
	before := maps.Clone(f.files)
	t.Cleanup(func() { wantEqual(t, "the bucket is unchanged", reflect.DeepEqual(f.files, before), true) })
}

func wantEqual[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

// wantRefusal expects an error that contains text, or none if text is empty.
func wantRefusal(t *testing.T, err error, text string) {
	t.Helper()
	if text == "" {
		must(t, err)
	} else if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got error %v, want one with %q", err, text)
	}
}

func (f *fixture) putPack(p Point) *backuppb.Pack {
	pack := &backuppb.Pack{Name: newName(packsFolder, p), Size: 1}
	must(f.t, f.repo.Write(f.t.Context(), pack.Name, []byte{0}, time.Time{}))
	return pack
}

func (f *fixture) putPoint(p Point, file *backuppb.Point) {
	must(f.t, writePoint(f.t.Context(), f.repo, p.Name(), file, time.Time{}))
}

func baseAt(at time.Time, recovery, serial uint64) Point {
	return Point{Time: at, serial: serial, chain: chain{recovery: recovery, start: stampOf(at), parent: noParent}}
}

// putChain writes a base and two increments, and returns the names of their files by kind.
func (f *fixture) putChain() map[string][]string {
	names := map[string][]string{}
	p := baseAt(time.Now().Add(-time.Hour), 0, 1)
	for range 3 {
		pack := f.putPack(p)
		metadata := f.putPack(p)
		f.putPoint(p, &backuppb.Point{Cluster: "c", Packs: []*backuppb.Pack{pack}, Metadata: []*backuppb.Pack{metadata}})
		names["point"] = append(names["point"], p.Name())
		names["pack"] = append(names["pack"], pack.Name)
		names["metadata"] = append(names["metadata"], metadata.Name)
		p.number++
		p.serial++
	}
	f.restart()
	f.repo.Expect("key") // so that a missing point counts as damage, and not as a swapped repository
	return names
}

func TestDamageAnywhereInAChainIsReported(t *testing.T) {
	f := newFixture(t)
	harms := map[string]func(string){"damaged": f.damage, "deleted": func(name string) { delete(f.files, name) }}
	for _, kind := range []string{"point", "pack", "metadata"} {
		for number, position := range []string{"first", "middle", "last"} {
			for how, harm := range harms {
				f.row(how+" "+position+" "+kind, func(t *testing.T) {
					name := f.putChain()[kind][number]
					f.putPack(baseAt(time.Now().Add(-99*day), 0, 0)) // which only a check without findings may prune
					points := f.points()
					wantEqual(t, "intact points before", len(f.intact()), 3)
					harm(name)
					f.wantUnchanged(t)
					f.wantBrokenFrom(points, number)
					if kind == "point" {
						f.wantFallBack(points, number)
					}
					f.wantCheckFindsDamage(name)
				})
			}
			f.row("outage at the "+position+" "+kind, func(t *testing.T) {
				f.failOn(http.MethodGet, f.putChain()[kind][number], http.StatusConflict)
				f.wantUnchanged(t)
				_, verifyErr := Verify(t.Context(), f.repo, f.points(), func(int) {})
				_, checkErr := f.w.Check(t.Context())
				_, _, chooseErr := Choose(t.Context(), f.repo, f.points(), Wish{})
				wantRefusal(t, verifyErr, "read ")
				wantRefusal(t, checkErr, "read ")
				wantEqual(t, "Choose fails", chooseErr != nil, kind == "point")
				wantEqual(t, "counts as damaged", f.w.pointDamaged, false)
				wantEqual(t, "never verified", f.w.verifiedAt.IsZero(), true)
			})
		}
	}
	f.row("a pack that is readable but not listed", func(*testing.T) {
		f.unlisted = f.putChain()["pack"][2]
		f.wantBrokenFrom(f.points(), 2)
	})
}

func (f *fixture) wantBrokenFrom(points []Point, first int) {
	verdict, err := Verify(f.t.Context(), f.repo, points, func(int) {})
	must(f.t, err)
	if !slices.Equal(verdict.Intact, points[:first]) || !slices.Equal(verdict.Broken, points[first:]) {
		f.t.Errorf("got %+v, want the first %d points intact, and the others broken", verdict, first)
	}
	wantError(f.t, errors.Join(verdict.Damage...), backend.ErrDamaged)
	wantEqual(f.t, "foreign files", len(verdict.Junk), 0)
}

// wantFallBack expects that a restore takes the last intact point with a warning, but never in place of a named one.
func (f *fixture) wantFallBack(points []Point, firstBroken int) {
	for i, point := range points {
		_, _, err := Choose(f.t.Context(), f.repo, points, Wish{Name: point.ShortName()})
		if i < firstBroken {
			must(f.t, err)
		} else {
			wantError(f.t, err, backend.ErrDamaged)
		}
	}
	chosen, warnings, err := Choose(f.t.Context(), f.repo, points, Wish{})
	if firstBroken == 0 {
		wantError(f.t, err, backend.ErrDamaged)
		return
	}
	must(f.t, err)
	wantEqual(f.t, "chosen point", chosen.Point, points[firstBroken-1])
	wantError(f.t, errors.Join(warnings...), backend.ErrDamaged)
}

func (f *fixture) wantCheckFindsDamage(name string) {
	checked, err := f.w.Check(f.t.Context())
	must(f.t, err)
	wantError(f.t, errors.Join(checked.Damage...), backend.ErrDamaged)
	wantEqual(f.t, "counts as damaged", f.w.pointDamaged, true)
	isUsed := slices.ContainsFunc(f.w.catalog.packs, func(p *backuppb.Pack) bool { return p.Name == name })
	wantEqual(f.t, "the file is still used", isUsed, false)
	_, err = f.w.Check(f.t.Context())
	must(f.t, err)
	wantEqual(f.t, "never verified", f.w.verifiedAt.IsZero(), true)
}

func TestForgedPointIsNeitherChosenNorDamage(t *testing.T) {
	f := newFixture(t)
	for number, position := range []string{"first", "middle", "last"} {
		for order, serial := range map[string]uint64{"before": 0, "after": 9} {
			f.row(order+" the "+position+" point", func(t *testing.T) {
				f.putChain()
				genuine := f.points()
				forged := genuine[number]
				forged.serial = serial
				_, _, err := Choose(t.Context(), f.repo, genuine, Wish{Name: forged.ShortName()})
				wantError(t, err, ErrNoSuchPoint)
				f.files[forged.Name()] = f.files[genuine[number].Name()]
				_, _, err = Choose(t.Context(), f.repo, f.points(), Wish{Name: forged.ShortName()})
				wantError(t, err, ErrNoSuchPoint)
				chosen, _, err := Choose(t.Context(), f.repo, f.points(), Wish{})
				must(t, err)
				wantEqual(t, "chosen point", chosen.Point, genuine[2])
				verdict, err := Verify(t.Context(), f.repo, f.points(), func(int) {})
				must(t, err)
				wantEqual(t, "intact points", len(verdict.Intact), 3)
				wantEqual(t, "foreign files", len(verdict.Junk), 1)
				wantEqual(t, "findings", len(verdict.Broken)+len(verdict.Damage), 0)
			})
		}
	}
	f.row("a series at the end", func(t *testing.T) {
		f.putChain()
		genuine := f.points()[2]
		forged := genuine
		for range 3 {
			forged.number++
			f.files[forged.Name()] = f.files[genuine.Name()]
		}
		last, err := LastPoints(t.Context(), f.repo, f.points())
		must(t, err)
		wantEqual(t, "last point", last[0], genuine)
	})
}

func TestMissingFileIsNoticedAndReplaced(t *testing.T) {
	f := newFixture(t)
	f.metadata = maxMetadataInPoint + 1
	for kind, file := range map[string]func() string{
		"base":     func() string { return f.points()[0].Name() },
		"pack":     func() string { return f.newest().Packs()[0].Name },
		"metadata": func() string { return f.newest().Metadata()[0].Name },
	} {
		f.row(kind, func(t *testing.T) {
			must(t, errors.Join(f.round(1), f.round(2), f.w.confirmFiles(t.Context())))
			f.unlisted = file()
			wantError(t, f.w.confirmFiles(t.Context()), errUnlisted)
			wantEqual(t, "an unlisted file counts as damaged", f.w.pointDamaged, false)
			delete(f.files, f.unlisted)
			wantError(t, f.w.confirmFiles(t.Context()), backend.ErrDamaged)
			must(t, errors.Join(f.round(), f.w.confirmFiles(t.Context())))
			wantEqual(t, "intact points", len(f.intact()), 1)
			wantEqual(t, "counts as damaged", f.w.pointDamaged, false)
		})
	}
	f.row("a pack, at a start", func(t *testing.T) {
		must(t, errors.Join(f.round(1), f.round(2)))
		delete(f.files, f.newest().Packs()[1].Name)
		f.restart()
		wantEqual(t, "counts as damaged", f.w.pointDamaged, true)
		wantEqual(t, "incomplete", f.w.completeUpTo.IsZero(), true)
		must(t, f.round())
		f.wantBlocks(1, 2)
	})
	f.row("the previous point", func(t *testing.T) {
		must(t, f.round(1))
		delete(f.files, f.w.Last().Name())
		wantError(t, f.round(2), backend.ErrSwapped)
		wantEqual(t, "has a point", slices.ContainsFunc(slices.Collect(maps.Keys(f.files)), func(name string) bool {
			return strings.HasPrefix(name, pointsFolder)
		}), false)
	})
	f.row("a pack of this round", func(t *testing.T) {
		f.failure = func(_, name string) int {
			if strings.HasPrefix(name, packsFolder) {
				delete(f.files, name)
			}
			return 0
		}
		wantError(t, f.round(1), backend.ErrSwapped)
		wantEqual(t, "last point", f.w.Last(), Point{})
	})
}

func TestCheckReadsEveryPackThatIsNotListedWithItsSize(t *testing.T) {
	var c check
	listed := backend.Files{}
	for range 50 {
		pack := &backuppb.Pack{Name: newName(packsFolder, Point{}), Size: 1}
		c.packs = append(c.packs, pack)
		listed[pack.Name] = []int64{1}
	}
	wantEqual(t, "sample of listed packs", len(c.sample(listed)), 8)
	wantEqual(t, "sample of missing packs", len(c.sample(nil)), 50)
	for name := range listed {
		listed[name][0]++
	}
	wantEqual(t, "sample of packs with another size", len(c.sample(listed)), 50)
}
