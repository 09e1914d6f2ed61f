package diskspace

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/conf"
)

// fullDisks returns disks from 100 MiB to 100 TiB with default settings, in steps of a sixteenth.
func fullDisks() (disks []Disk) {
	for capacity := uint64(100 << 20); capacity <= 100<<40; capacity += capacity / 16 {
		disks = append(disks, Disk{Settings: Defaults(), Capacity: capacity, Used: capacity})
	}
	return disks
}

func TestLevelsAreInOrder(t *testing.T) {
	for _, d := range fullDisks() {
		if first := d.Threshold(BackfillFull); first > d.Capacity/3 {
			t.Errorf("a disk of %d bytes reaches its first level with %d bytes free", d.Capacity, first)
		}
		for level := BackfillFull; level < Exhausted; level++ {
			if here, next := d.Threshold(level), d.Threshold(level+1); here <= next {
				t.Errorf("a disk of %d bytes has %d free at level %d, and %d at the next", d.Capacity, here, level, next)
			}
		}
	}
}

// The kinds of work are declared in the order in which they stop, and each level stops some work.
func TestWorkIsInOrder(t *testing.T) {
	level := BackfillFull
	for w := Balancing; w <= Purge; w++ {
		if got := w.StopsAt(); got != level && got != level+1 {
			t.Errorf("work %d stops at level %d, and the work before it at %d", w, got, level)
		}
		level = w.StopsAt()
	}
	if level != Exhausted {
		t.Errorf("the last work stops at level %d, want %d", level, Exhausted)
	}
}

func TestCompactionLeavesWhatOMNeeds(t *testing.T) {
	for _, d := range fullDisks() {
		if left, needed := d.KeptFrom(Compaction), d.MetadataResumesAt(); left < needed {
			t.Errorf("on a disk of %d bytes, a compaction leaves %d, and om needs %d", d.Capacity, left, needed)
		}
	}
}

// Only a compaction frees the space of small blocks, so a full disk must be able to make one.
func TestFullDiskCanCompactItsLogs(t *testing.T) {
	for _, d := range fullDisks() {
		if d.Capacity < 400<<20 {
			continue // the logs have their smallest size, and fit only when most of their bytes are dead
		}
		log := min(LargestLog(d.Capacity), CompactableLog())
		if spare := d.Threshold(Reserve) - d.KeptFrom(Compaction); spare < log {
			t.Errorf("a full disk of %d bytes has %d for a compaction, and logs of %d", d.Capacity, spare, log)
		}
	}
}

// om must not plan a write that the datanode refuses.
func TestOMDoesNotOverrateADatanode(t *testing.T) {
	for _, d := range fullDisks() {
		free := d.Capacity / 2
		reported := Datanode{d.Capacity, d.Used, free - d.Threshold(Reserve), d.UploadMargin}
		for w := Balancing; w <= EndOfUpload; w++ {
			if got, real := reported.Available(w), int64(free-d.KeptFrom(w)); got > real {
				t.Errorf("om plans %d bytes of work %d on a disk of %d, which takes %d", got, w, d.Capacity, real)
			}
		}
	}
}

func TestDefaultsAreThoseOfTheSettings(t *testing.T) {
	settings := conf.WithDefaults(struct {
		Datanode uint64 `conf:"hdds.datanode.volume.min.free.space"`
		Metadata uint64 `conf:"mini.om.min.free.space"`
	}{})
	want := Defaults()
	want.DatanodeReserve = settings.Datanode
	want.MetadataReserve = settings.Metadata
	if got := Defaults(); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
