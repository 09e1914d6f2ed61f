package backup

import (
	"maps"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/proto/backuppb"
)

func TestEveryFileOfANewPointIsLocked(t *testing.T) {
	f := newFixture(t)
	f.metadata = maxMetadataInPoint + 1
	roundIsLocked := func(block uint64) {
		t.Helper()
		must(t, f.round(block))
		newest := f.newest()
		for _, file := range slices.Concat(newest.Packs(), newest.Metadata(), []*backuppb.Pack{{Name: newest.Name()}}) {
			if until, _ := time.Parse(time.RFC3339, f.files[file.Name].lockedUntil); time.Until(until) < f.cfg.Keep {
				t.Errorf("%s is locked until %v", file.Name, until)
			}
		}
	}
	roundIsLocked(1)
	roundIsLocked(2)
	f.version = "2" // the backup is copied to another bucket, which keeps neither ids nor locks
	for name, file := range f.files {
		f.files[name] = memoryFile{content: file.content, stored: file.stored}
	}
	f.restart()
	roundIsLocked(3)
}

// writeChains writes chains of two points that began so many days ago, without locks. Each point has a pack of its
// own, and each base also needs the last pack of its parent.
func (f *fixture) writeChains(days ...int) {
	newPack := func(p Point) *backuppb.Pack {
		pack := &backuppb.Pack{Name: newName(packsFolder, p), Size: 1}
		must(f.t, f.repo.Write(f.t.Context(), pack.Name, []byte{0}, time.Time{}))
		return pack
	}
	p := Point{chain: chain{start: stampOf(time.Unix(0, 0))}}
	last := newPack(p)
	for _, ago := range daysAgo(time.Now(), 0, days...) {
		p.Time, p.chain = ago.Time, chain{start: stampOf(ago.Time), parent: p.chain.start}
		for number, inherited := range [][]*backuppb.Pack{{last}, nil} {
			p.number, p.serial = number, p.serial+1
			last = newPack(p)
			file := &backuppb.Point{Cluster: "c", Packs: append(inherited, last)}
			must(f.t, writePoint(f.t.Context(), f.repo, p.Name(), file, time.Time{}))
		}
	}
}

// Each case runs two checks during some trouble. When the trouble is over, the expected points must be intact.
func TestPruningLeavesWhatMayBeNeeded(t *testing.T) {
	f := newFixture(t)
	f.writeChains(52, 45, 38, 31, 24, 17, 10, 3)
	all, files := f.points(), f.files
	forged := Point{Time: all[6].Time.Add(time.Hour), serial: all[7].serial}
	forged.chain = chain{start: stampOf(forged.Time), parent: all[6].chain.start}
	locked := files[all[3].Name()]
	locked.lockedUntil = time.Now().Add(day).Format(time.RFC3339)
	for name, c := range map[string]struct {
		trouble func()
		want    []Point
	}{
		"none":           {func() {}, all[6:]},
		"a restore":      {func() { f.restoring = true }, all},
		"hidden points":  {func() { f.files["points/0"] = memoryFile{} }, all},
		"hidden packs":   {func() { f.files["packs/0"] = memoryFile{} }, all},
		"a damaged pack": {func() { f.damage(f.newest().Packs()[2].Name) }, all[:15]},
		"a damaged base": {func() { f.damage(all[6].Name()) }, slices.Concat(all[4:6], all[8:])},
		"a forged base":  {func() { f.files[forged.Name()] = files[all[6].Name()] }, all[6:]},
		"a locked point": {func() { f.files[all[3].Name()] = locked }, slices.Concat(all[2:4], all[6:])},
		"an unreadable base of a locked point": {func() {
			f.files[all[3].Name()] = locked
			f.failOn(http.MethodGet, all[2].Name(), http.StatusConflict)
		}, slices.Concat(all[2:4], all[6:])},
	} {
		f.files = maps.Clone(files)
		f.restart()
		c.trouble()
		_, first := f.w.Check(t.Context())
		_, second := f.w.Check(t.Context())
		f.failure, f.restoring = nil, false
		delete(f.files, "points/0")
		delete(f.files, "packs/0")
		if got := f.intact(); !slices.Equal(got, c.want) {
			t.Errorf("%s: %d points are intact, want %d; the checks: %v, %v", name, len(got), len(c.want), first, second)
		}
		if deleted := len(files) - len(f.files); name == "none" && deleted != 12 {
			t.Errorf("%d files are deleted, want 6 points and 6 packs", deleted)
		}
	}
}

func TestPointsOfARestoredStoreFollowAllOfItsOriginal(t *testing.T) {
	original, restored := daysAgo(time.Now(), 0, 9, 5, 1), daysAgo(time.Now(), 1, 7, 8)
	points := slices.Concat(restored, original)
	slices.SortFunc(points, comparePoints)
	if !slices.Equal(points, slices.Concat(original, restored)) {
		t.Errorf("the order is %v", points)
	}
}

func TestRefusedBaseKeepsItsPacksUnlessItIsJunk(t *testing.T) {
	f := newFixture(t)
	f.writeChains(31, 24, 17, 10, 3)
	f.restart()
	all := f.points()
	f.failOn(http.MethodGet, all[0].Name(), http.StatusForbidden)
	_, err := f.w.Check(t.Context())
	wantError(t, err, backend.ErrRefused)

	junk := Point{Time: time.Now(), chain: chain{start: stampOf(time.Now()), parent: noParent}}
	f.files[junk.Name()] = f.files[all[0].Name()]
	f.failOn(http.MethodGet, junk.Name(), http.StatusForbidden)
	if _, err := f.w.Check(t.Context()); err != nil {
		t.Errorf("Check: got error %v, want none", err)
	} else if intact := f.intact(); !slices.Equal(intact, all) {
		t.Errorf("intact points: got %v, want %v", intact, all)
	}
}

// A second writer has made a single base, whose parent has been pruned since.
func TestRefusedBaseThatNothingContinuesKeepsItsPacks(t *testing.T) {
	f := newFixture(t)
	f.writeChains(31, 24, 17, 10, 3)
	first := f.points()[0]
	pack := &backuppb.Pack{Name: newName(packsFolder, Point{chain: chain{start: first.chain.parent}}), Size: 1}
	must(t, f.repo.Write(t.Context(), pack.Name, []byte{0}, time.Time{}))
	single := Point{Time: first.Time.Add(2 * day), serial: first.serial + 1}
	single.chain = chain{start: stampOf(single.Time), parent: first.chain.parent}
	file := &backuppb.Point{Cluster: "c", Packs: []*backuppb.Pack{pack}}
	must(t, writePoint(t.Context(), f.repo, single.Name(), file, time.Time{}))
	f.restart()
	all := f.points()
	f.failOn(http.MethodGet, single.Name(), http.StatusForbidden)
	_, err := f.w.Check(t.Context())
	f.failure = nil
	if !slices.Equal(f.intact(), all) {
		t.Errorf("%d of %d points are intact: %v", len(f.intact()), len(all), err)
	}
}

func TestLockOfTheKeyIsRenewedOnlyWhenDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, locks := newFixture(t), map[string]bool{}
		for range 10 {
			must(t, f.round())
			locks[f.files["key"].lockedUntil] = true
			time.Sleep(2 * day)
		}
		if len(locks) != 2 {
			t.Errorf("within 20 days, the key was locked until %v", locks)
		}
	})
}

func TestLockedPacksDoNotCountAsPruned(t *testing.T) {
	f := newFixture(t)
	f.writeChains(52, 45, 38, 31, 24, 17, 10, 3)
	f.restart()
	packs, err := f.repo.List(t.Context(), packsFolder)
	must(t, err)
	oldest := slices.Sorted(maps.Keys(packs))[0]
	locked := f.files[oldest]
	locked.lockedUntil = time.Now().Add(day).Format(time.RFC3339)
	f.files[oldest] = locked

	checked, err := f.w.Check(t.Context())
	must(t, err)
	if checked.Pruned != 5 {
		t.Errorf("%d packs count as pruned, want 5 of the 6 unneeded ones", checked.Pruned)
	}
}
