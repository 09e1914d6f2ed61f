package history

import (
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
		var use ForeignUse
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
