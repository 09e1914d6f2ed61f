package backup

import (
	"net/http"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/backup/backend"
)

// limitPacks makes the repository refuse all packs beyond a number.
func (f *fixture) limitPacks(limit int) {
	f.failure = func(method, name string) int {
		packs := 0
		for file := range f.files {
			if strings.HasPrefix(file, packsFolder) {
				packs++
			}
		}
		if method != http.MethodPut || packs <= limit {
			return 0
		}
		delete(f.files, name)
		return http.StatusInsufficientStorage
	}
}

func TestFullRepositoryFreesWhatNoPointNeeds(t *testing.T) {
	for _, restart := range []bool{false, true} {
		f := newFixture(t)
		f.w.hasLocks, f.w.packSize = false, 1 // a pack for each block
		f.limitPacks(5)
		must(t, f.round(1))
		must(t, f.round(2))
		delete(f.blocks, 2) // only a restore point needs this block now
		tooMany := []uint64{3, 4, 5, 6, 7}
		if err := f.round(tooMany...); !backend.IsFull(err) {
			t.Fatalf("a round that does not fit: %v", err)
		}
		for _, id := range tooMany {
			delete(f.blocks, id)
		}
		if restart {
			f.restart()
		}
		must(t, f.round(8))
		f.wantBlocks(1, 8)
		if intact := f.intact(); len(intact) != 3 {
			t.Errorf("the intact points are %v", intact)
		}
	}
}
