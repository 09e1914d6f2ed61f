package sim

import (
	"fmt"
	"math"
	"runtime"
	"slices"
	"strings"
)

// level has the quantities that must not grow for ever, by name.
type level map[string]float64

func (l level) String() string {
	var parts []string
	for name, value := range l {
		parts = append(parts, fmt.Sprintf("%s %.1f", name, value))
	}
	slices.Sort(parts)
	return strings.Join(parts, ", ")
}

func (s *season) measure() {
	now := level{"disk %": 100 * s.fullness(), "repository MiB": s.vault.usedBytes() / (1 << 20),
		"heap MiB": heapOfServers() / (1 << 20), "goroutines": float64(runtime.NumGoroutine())}
	s.levels = append(s.levels, now)
	use := s.status().Use
	s.t.Logf("day %d: %v; KiB of objects %d, history %d, uploads %d, dead %d, metadata %d", s.today(), now,
		use.Objects>>10, use.History>>10, use.Uploads>>10, use.Dead>>10, use.Metadata>>10)
}

// wantLevel compares the mean of the last days with that of the same days of an earlier week. The repository can level
// off only late, because each of its files is locked for 60 days.
func (s *season) wantLevel() {
	for _, want := range []struct {
		name        string
		days, apart int
		growth      float64
	}{{"disk %", 7, 28, 1.04}, {"heap MiB", 14, 21, 1.15}, {"goroutines", 7, 28, 1.1}, {"repository MiB", 2, 7, 1.03}} {
		var before, now float64
		for i := len(s.levels) - want.days; i < len(s.levels); i++ {
			before += s.levels[i-want.apart][want.name] / float64(want.days)
			now += s.levels[i][want.name] / float64(want.days)
		}
		s.t.Logf("FIGURE %s, %s: %.1f, and %.1f after %d more days", s.layout.name, want.name, before, now, want.apart)
		if now > want.growth*before {
			s.violation("%q does not level off", want.name)
		}
	}
}

// heapOfServers returns the bytes of the live heap, without the contents of the simulated disks.
func heapOfServers() (bytes float64) {
	runtime.GC()
	runtime.GC() // pools are empty only now
	n, _ := runtime.MemProfile(nil, false)
	records := make([]runtime.MemProfileRecord, 2*n)
	n, _ = runtime.MemProfile(records, false)
	isDisk := func(pc uintptr) bool { return strings.Contains(runtime.FuncForPC(pc).Name(), "vfstest.") }
	for _, r := range records[:n] {
		if !slices.ContainsFunc(r.Stack(), isDisk) {
			size := float64(r.InUseBytes()) / float64(r.InUseObjects())
			sampled := 1 - math.Exp(-size/float64(runtime.MemProfileRate)) // the part of such objects in the profile
			bytes += float64(r.InUseBytes()) / sampled
		}
	}
	return bytes
}
