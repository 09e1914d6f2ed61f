package diskspace

import "testing"

func TestSharesOfTheHistoryAreInOrder(t *testing.T) {
	for _, d := range fullDisks() {
		h := History{Capacity: d.Capacity, Margin: d.Threshold(Full) - d.Threshold(Reserve)}
		for _, c := range []struct {
			why             string
			larger, smaller uint64
		}{
			{"the budget is more than eviction keeps free", h.Budget(), h.Short()},
			{"freed blocks go before any history", h.Short(), max(h.KeptFree(), h.KeptFreeOfOriginals())},
			{"the last resort lets uploads through", h.KeptFreeOfOriginals() + 1, h.Margin},
			{"the spared histories do not block uploads", h.KeptFreeOfOriginals(), Negligible(d.Capacity)},
		} {
			if c.larger <= c.smaller {
				t.Errorf("on a disk of %d bytes, want that %s: got %d and %d", d.Capacity, c.why, c.larger, c.smaller)
			}
		}
		if (Usable{Capacity: d.Capacity, Free: h.Short()}).NearFull() {
			t.Errorf("a disk of %d bytes warns before freed blocks are deleted quickly", d.Capacity)
		}
	}
}

func TestExcessOfTheHistory(t *testing.T) {
	for name, c := range map[string]struct{ history, free, written, want uint64 }{
		"a tenth is free":                  {500, 100, 0, 0},
		"less is free":                     {500, 70, 0, 30},
		"writers would use the free space": {500, 200, 300, 200},
		"objects fill the store":           {50, 10, 0, 20},
		"the history is as large as that":  {30, 30, 0, 0},
		"writers need all":                 {30, 30, 100, 30},
	} {
		if got := (History{Capacity: 1000, Written: c.written}).Excess(c.history, c.free); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}
