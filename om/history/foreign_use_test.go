package history

import (
	"path/filepath"
	"testing"
	"time"
)

func TestOnlyAShortageFromOutsideIsWaitedFor(t *testing.T) {
	for name, c := range map[string]struct {
		freeAndOwn [][2]uint64
		taken      uint64
	}{
		"uploads":                       {[][2]uint64{{900, 0}, {0, 900}}, 0},
		"uploads with their metadata":   {[][2]uint64{{900, 0}, {450, 430}, {0, 860}}, 0},
		"uploads are reported late":     {[][2]uint64{{900, 0}, {0, 300}, {0, 900}}, 0},
		"another program":               {[][2]uint64{{800, 100}, {30, 100}}, 770},
		"another program after uploads": {[][2]uint64{{900, 0}, {200, 700}, {0, 700}}, 200},
		"it takes a rest after uploads": {[][2]uint64{{900, 0}, {30, 870}, {0, 870}}, 30},
		"it takes what the store frees": {[][2]uint64{{30, 870}, {0, 870}, {0, 800}}, 100},
		"it has gone again":             {[][2]uint64{{800, 100}, {30, 100}, {800, 100}}, 0},
	} {
		var use ForeignUse
		var taken uint64
		now := time.Now()
		note := func(l [2]uint64) { taken = use.Note(now, "disk", DiskUse{Free: l[0], Own: l[1]}) }
		for _, l := range c.freeAndOwn {
			note(l)
		}
		for minute := range 16 {
			if taken != c.taken {
				t.Errorf("%s: after %d minutes, %d bytes are taken, want %d", name, minute, taken, c.taken)
			}
			now = now.Add(time.Minute)
			note(c.freeAndOwn[len(c.freeAndOwn)-1])
		}
		if taken != 0 {
			t.Errorf("%s: in a lasting shortage, %d bytes are taken, want 0", name, taken)
		}
	}
}

func TestMetadataIsNoOtherProgram(t *testing.T) {
	var use ForeignUse
	use.Note(time.Now(), "disk", DiskUse{Free: 900, Metadata: 1})
	if got := use.Note(time.Now(), "disk", DiskUse{Own: 100, Metadata: 801}); got != 0 {
		t.Errorf("%d bytes are taken, want 0", got)
	}
}

func TestAStartWaitsOnlyForNewFilesOfOthers(t *testing.T) {
	path := filepath.Join(t.TempDir(), "foreign-use")
	for _, start := range []struct {
		name, disk string
		use        DiskUse
		taken      uint64
	}{
		{"a new store on a nearly full disk", "a", DiskUse{Free: 90, Own: 0, PresumedEarlierSpace: 0}, 0},
		{"the store has grown", "a", DiskUse{Free: 40, Own: 50, PresumedEarlierSpace: 1000}, 0},
		{"another program has taken the rest", "a", DiskUse{Free: 0, Own: 50, PresumedEarlierSpace: 1000}, 40},
		{"a disk of which nothing is known", "b", DiskUse{Free: 0, Own: 50, PresumedEarlierSpace: 1000}, 950},
		{"a restart during the shortage", "a", DiskUse{Free: 0, Own: 50, PresumedEarlierSpace: 1000}, 40},
		{"the store itself has taken the rest", "a", DiskUse{Free: 0, Own: 90, PresumedEarlierSpace: 1000}, 0},
	} {
		var use ForeignUse
		if err := use.Load(path); err != nil {
			t.Fatal(err)
		}
		if got := use.Note(time.Now(), start.disk, start.use); got != start.taken {
			t.Errorf("%s: %d bytes are taken, want %d", start.name, got, start.taken)
		}
		if err := use.Save(path); err != nil {
			t.Fatal(err)
		}
	}
}

func TestSpaceThatOthersHaveTakenCountsAsFree(t *testing.T) {
	r := newRig(t)
	r.space.Capacity = 10_000
	r.space.Taken = 5000
	r.churn("one", 8)
	r.wantPast("while another program has half of the disk", 8, 0)
	r.space.Taken = 10
	r.work()
	if r.freeSpace().AwaitingDeletion == 0 {
		t.Error("a tiny file of another program keeps a full store from evicting")
	}
}
