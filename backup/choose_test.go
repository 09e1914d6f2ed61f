package backup

import (
	"errors"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/backuppb"
)

// daysAgo returns the points of a lineage with these dates.
func daysAgo(now time.Time, recovery uint64, days ...int) (points []Point) {
	for i, n := range days {
		points = append(points, Point{Time: now.Add(-time.Duration(n) * day), serial: uint64(i), chain: chain{recovery: recovery}})
	}
	return points
}

func TestChooseUpTo(t *testing.T) {
	const newest, refused = 0, 0
	now := time.Now()
	for name, x := range map[string]struct {
		original, restored []int
		seen               uint64 // the serial number of the last point before the restore
		at, want           int    // days ago
	}{
		"a restored store follows its original": {[]int{9, 8}, []int{7, 6}, 1, newest, 6},
		"before the restore":                    {[]int{9, 8}, []int{7, 6}, 1, 8, 8},
		"the original has gone on":              {[]int{9, 5}, []int{7, 6}, 0, newest, refused},
		"a time after a rehearsal":              {[]int{9, 5}, []int{7, 6}, 0, 4, 5},
		"it has gone on with a slow clock":      {[]int{9, 8}, []int{7, 6}, 0, newest, refused},
		"the copy has a slow clock":             {[]int{5, 3}, []int{7, 6}, 1, newest, 6},
		"a time that the slow copy has seen":    {[]int{5, 3}, []int{7, 6}, 1, 4, refused},
		"both write":                            {[]int{9, 6}, []int{7, 5}, 0, newest, refused},
		"a time at which both write":            {[]int{9, 6, 4}, []int{7, 5}, 0, 3, refused},
		"the clock was ahead":                   {[]int{9, -365, 7, 5}, nil, 0, 6, 7},
		"the newest point has an old date":      {[]int{9, 8, 999}, nil, 0, newest, 999},
		"the clock was behind":                  {[]int{9, 7, 999, 5}, nil, 0, 8, refused},
	} {
		var limit time.Time
		if x.at != newest {
			limit = now.Add(-time.Duration(x.at) * day)
		}
		got, _, err := chooseUpTo(append(daysAgo(now, 0, x.original...), daysAgo(now, 1, x.restored...)...),
			succession{1: {0: x.seen}}, limit)
		_, ambiguous := errors.AsType[*AmbiguousError](err)
		if ambiguous != (x.want == refused) {
			t.Errorf("%v: got error %v, want a refusal as ambiguous: %v", name, err, x.want == refused)
		} else if !ambiguous && now.Sub(got.Time) != time.Duration(x.want)*day {
			t.Errorf("%v: age of the point: got %v, want %v days (error: %v)", name, now.Sub(got.Time), x.want, err)
		}
	}
}

func TestJumpsOfTheClockExpireNoPoints(t *testing.T) {
	now := time.Now()
	for name, x := range map[string]struct {
		days []int
		want int
	}{
		"a point each week":     {[]int{42, 35, 28, 21, 14, 7}, 2},
		"the clock has jumped":  {[]int{393, 386, 379, 372, 365}, 0},
		"a point after a jump":  {[]int{393, 386, 379, 372, 365, 0}, 0},
		"the clock was ahead":   {[]int{35, 28, 21, -365, 14, 7}, 1},
		"the clock was behind":  {[]int{21, 14, 999, 7}, 0},
		"a point every 50 days": {[]int{300, 250, 200, 150, 100, 50, 0}, 2},
	} {
		if got := len(expiredPoints(daysAgo(now, 0, x.days...), now, 0, 30*day)); got != x.want {
			t.Errorf("%s: %d points have expired, want %d", name, got, x.want)
		}
	}
}

// A point is dated a year ahead, and the clock of om is still wrong.
func TestWrongClockMisdatesNoLaterPoint(t *testing.T) {
	u, w := newUnreliable(t, testenv.FastTempDir(t))
	u.ahead = 365 * day
	h := ombackup.Header{Time: time.Now().Add(u.ahead)}
	wrong := w.nextPoint(h)
	must(t, writePoint(t.Context(), u.repo, wrong.Name(), &backuppb.Point{Cluster: "c"}, time.Time{}))
	w.advanceTo(wrong, nil, h)
	for number := range 2 {
		u.addBlocks()
		must(t, w.Round(t.Context(), false))
		points, err := Points(t.Context(), u.repo)
		must(t, err)
		p := points[len(points)-1]
		if p.Name() != w.lastPoint.Name() {
			t.Errorf("the last point is %s, want %s", p.Name(), w.lastPoint.Name())
		}
		if p.InFuture() {
			t.Errorf("the last point is dated %v, want no date in the future", p.Time)
		}
		if p.number != number {
			t.Errorf("the last point has number %d, want %d", p.number, number)
		}
	}
}
