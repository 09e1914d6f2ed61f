package history

import (
	"path/filepath"
	"testing"
	"time"
)

func TestOnlyAShortageFromOutsideIsWaitedFor(t *testing.T) {
	for name, c := range map[string]struct {
		freeAndOwn [][2]uint64
		foreign    bool
	}{
		"uploads":                       {[][2]uint64{{900, 0}, {20, 870}, {0, 870}}, false},
		"another program":               {[][2]uint64{{800, 100}, {30, 100}}, true},
		"another program after uploads": {[][2]uint64{{900, 0}, {200, 700}, {0, 700}}, true},
		"another program takes a rest":  {[][2]uint64{{30, 870}, {0, 870}}, true},
		"a start on a full disk":        {[][2]uint64{{0, 100}}, true},
		"a start on a nearly full disk": {[][2]uint64{{30, 780}}, true},
		"a start of a full store":       {[][2]uint64{{0, 900}}, false},
	} {
		use := ForeignUse{beforeStart: new(uint64)}
		now := time.Now()
		note := func(l [2]uint64) { use.Note(now, 1000, l[0], func() uint64 { return l[1] }) }
		for _, l := range c.freeAndOwn {
			note(l)
		}
		if use.Recent() != c.foreign {
			t.Errorf("%s: foreign is %v", name, !c.foreign)
		}
		for range 16 {
			now = now.Add(time.Minute)
			note(c.freeAndOwn[len(c.freeAndOwn)-1])
		}
		if use.Recent() {
			t.Errorf("%s: a lasting shortage evicts nothing", name)
		}
	}
}

func TestAStartWaitsOnlyForNewFilesOfOthers(t *testing.T) {
	path := filepath.Join(t.TempDir(), "foreign-use")
	for _, start := range []struct {
		name      string
		free, own uint64
		waits     bool
	}{
		{"a new store on a nearly full disk", 90, 0, false},
		{"the store has grown", 40, 50, false},
		{"another program has taken the rest", 0, 50, true},
		{"a restart during that shortage", 0, 50, true},
		{"the store itself has taken the rest", 0, 90, false},
	} {
		var use ForeignUse
		if err := use.Load(path); err != nil {
			t.Fatal(err)
		}
		use.Note(time.Now(), 1000, start.free, func() uint64 { return start.own })
		if got := use.Recent(); got != start.waits {
			t.Errorf("%s: waits is %v, want %v", start.name, got, start.waits)
		}
		if err := use.Save(path); err != nil {
			t.Fatal(err)
		}
	}
}
