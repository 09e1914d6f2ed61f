package backup

import "testing"

// On a disk, the folder of a chain appears before its first point.
func TestTakeoverIsNoticedInAFolderThatWasEmpty(t *testing.T) {
	f := newFixture(t)
	must(t, f.round(1))
	original := f.w

	f.recovery = 1 // the restored copy
	f.restart()
	must(t, f.round(2))
	f.recovery = 0

	f.unlisted = f.w.Last().Name()
	must(t, original.checkNotTakenOver(t.Context()))
	f.unlisted = ""
	wantError(t, original.checkNotTakenOver(t.Context()), errOtherWriter)
}
