package backup

import (
	"net/http"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestPointsAreIncompleteUntilALostBlockReturns(t *testing.T) {
	f := newFixture(t)
	must(t, f.round(1))
	f.lost, f.freed = 3, true
	wantError(t, f.round(2, 3, 4, 5), ErrUnreadable)
	wantError(t, f.round(), ErrUnreadable) // a block that was only deleted is no loss
	f.freed = false
	wantError(t, f.w.Round(t.Context(), false), ErrUnreadable)
	wantError(t, f.round(), ErrIncomplete)
	wantError(t, f.round(6), ErrIncomplete)
	f.wantBlocks(1, 2, 4, 5, 6)
	restarted, err := NewWriter(t.Context(), f.store, f.repo, f.cfg)
	must(t, err)
	if !restarted.completeUpTo.IsZero() {
		t.Errorf("the backup is complete up to %v, want the zero time", restarted.completeUpTo)
	} else if intact := f.intact(); len(intact) != 1 {
		t.Errorf("intact points: got %v, want one", intact)
	}
	f.lost = 0
	must(t, f.round())
	f.wantBlocks(1, 2, 3, 4, 5, 6)
}

func TestWastefulPackWithTheOnlyCopyOfABlockStays(t *testing.T) {
	f := newFixture(t)
	must(t, f.round(1, 2))
	delete(f.blocks, 2)
	f.lost = 1
	f.restart()
	wantError(t, f.round(), ErrUnreadable)
	must(t, f.round())
	f.wantBlocks(1)
}

func TestNextPointHasWhatAFailedRoundHasStored(t *testing.T) {
	f := newFixture(t)
	must(t, f.round(1))
	f.w.packSize = madeUpBlock
	packs := 0
	f.failure = func(method, _ string) int {
		if method == http.MethodPut {
			if packs++; packs > packers { // so one packer has finished a pack
				return http.StatusConflict
			}
		}
		return 0
	}
	ofPack := f.round(2, 3, 4, 5, 6)
	f.failure = nil
	must(t, f.round())
	f.wantBlocks(1, 2, 3, 4, 5, 6)

	f.failOn(http.MethodPut, pointsFolder, http.StatusConflict) // the point is stored, but the Writer cannot know
	ofPoint := f.round(7)
	f.failure = nil
	must(t, f.round(8))
	f.wantBlocks(1, 6, 7, 8)
	if ofPack == nil {
		t.Error("the round whose pack fails: got no error, want one")
	}
	if ofPoint == nil {
		t.Error("the round whose point fails: got no error, want one")
	}
}

// om gives a block up after ozerr.BlockNotFound.
func TestOnlyDamageMakesARestoreLoseABlock(t *testing.T) {
	f := newFixture(t)
	must(t, f.round(1))
	for _, status := range []int{http.StatusBadRequest, http.StatusForbidden, http.StatusConflict} {
		d := f.serveNewest()
		f.failOn(http.MethodGet, packsFolder, status)
		wantError(t, restoreBlock(d, 1), ozerr.Unavailable)
		f.failure = nil
		must(t, restoreBlock(d, 1))
	}
	f.damage(f.newest().Packs()[0].Name)
	wantError(t, restoreBlock(f.serveNewest(), 1), ozerr.BlockNotFound)
}

func TestRestoreReadsNothingFromAfterTheAttack(t *testing.T) {
	f := newFixture(t)
	must(t, f.round(1))
	must(t, f.round(2))
	attack, name := time.Now().Add(time.Hour), f.newest().Packs()[1].Name
	f.files[name] = memoryFile{content: f.files[name].content, stored: attack.Add(time.Second)}
	s := &Service{untilShutdown: t.Context(), cfg: f.cfg}
	d, err := s.openPoint(t.Context(), &ompb.RestoreInfo{Point: f.w.Last().Name(), AttackedNs: attack.UnixNano()})
	must(t, err)
	must(t, restoreBlock(d, 1))
	wantError(t, restoreBlock(d, 2), ozerr.BlockNotFound)
}

// A restored store lacks a block because its pack is damaged. The first attempt to read the pack fails.
func TestNoPointReliesOnAPackThatARestoreFoundDamaged(t *testing.T) {
	f := newFixture(t)
	must(t, f.round(1, 2))
	s := &Service{untilShutdown: t.Context(), cfg: f.cfg, completeUpTo: time.Now()}
	s.writer.Store(f.w)
	f.damage(f.newest().Packs()[0].Name)
	f.lost, f.lacking = 1, true
	f.failOn(http.MethodGet, packsFolder, http.StatusConflict)
	if f.round() == nil {
		t.Error("a point was made although the pack could not be verified")
	}
	f.failure = nil
	wantError(t, f.w.Round(t.Context(), false), ErrUnreadable)
	wantError(t, s.step(t.Context(), t.Context()), ErrUnreadable)
	if !s.report().Complete.IsZero() {
		t.Error("the status says that the damaged backup is complete")
	}
	wantError(t, f.round(), ErrIncomplete)
	f.wantBlocks(2)
}

func TestDamagedMetadataIsFoundAndReplaced(t *testing.T) {
	f := newFixture(t)
	f.metadata = maxMetadataInPoint + 1
	must(t, f.round(1))
	f.damage(f.newest().Metadata()[0].Name)
	if c, err := f.w.Check(t.Context()); len(c.Damage) != 1 {
		t.Errorf("damage: got %v, want one finding (error: %v)", c.Damage, err)
	} else if intact := f.intact(); len(intact) != 0 {
		t.Errorf("intact points: got %v, want none (error: %v)", intact, err)
	}
	must(t, f.round())
	if len(f.intact()) != 1 {
		t.Errorf("after the next round, %v are intact", f.intact())
	}
}

// An excluded bucket gets another name, or a fork, so the next point needs its old blocks.
func TestBucketThatIsNoLongerExcludedIsSent(t *testing.T) {
	f := newFixture(t)
	f.excluded = "cache"
	must(t, f.round(1))
	f.excluded, f.blocks[2] = "", f.index
	must(t, f.round(3))
	f.wantBlocks(1, 2, 3)
}
