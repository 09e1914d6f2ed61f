package backup

import (
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/proto/backuppb"
)

func TestFullRepositoryKeepsWhatMayBeNeeded(t *testing.T) {
	f := newFixture(t)
	for name, c := range map[string]struct {
		trouble func(last string)
		freed   bool
		refusal string
	}{
		"none":              {func(string) {}, true, ""},
		"a running check":   {func(string) { f.w.beginCheck() }, false, ""},
		"a damaged point":   {f.damage, false, ""},
		"an unlisted point": {func(last string) { f.unlisted = last }, false, "does not list"},
		"hidden points":     {func(string) { f.files["points/0"] = memoryFile{} }, false, "may hide"},
		"hidden packs":      {func(string) { f.files["packs/0"] = memoryFile{} }, false, "may hide"},
		"an outage":         {func(last string) { f.failOn(http.MethodGet, last, http.StatusConflict) }, false, "read "},
	} {
		f.row(name, func(t *testing.T) {
			f.index = 1
			c.trouble(f.putChain()["point"][2])
			f.wantUnchanged(t)
			orphan := f.putPack(f.w.Last()).Name
			defer delete(f.files, orphan)
			freed, err := f.w.freeUnneeded(t.Context())
			wantRefusal(t, err, c.refusal)
			wantEqual(t, "freed", freed, c.freed)
			wantEqual(t, "the unused pack is gone", f.files[orphan].content == nil, c.freed)
		})
	}
}

func TestWhatPruningKeeps(t *testing.T) {
	f := newFixture(t)
	ago := func(days time.Duration) time.Time { return time.Now().Add(-days * day) }
	cutoff := baseAt(ago(31), 1, 5)
	verified := baseAt(ago(50), 1, 1)
	for name, c := range map[string]struct {
		point Point
		kept  bool
	}{
		"an older point":                 {baseAt(ago(32), 1, 4), false},
		"the oldest needed base":         {cutoff, true},
		"the verified point":             {verified, true},
		"a later point with an old date": {baseAt(ago(99), 1, 6), true},
		"a recent point of the original": {baseAt(ago(1), 0, 9), true},
		"an old point dated ahead":       {baseAt(ago(-9), 1, 4), false},
	} {
		f.row(name, func(t *testing.T) {
			f.putPoint(c.point, &backuppb.Point{Cluster: "c"})
			f.w.lastPoint = verified
			remaining, err := f.w.beginCheck().pruneChains(t.Context(), []Point{c.point}, cutoff)
			must(t, err)
			wantEqual(t, "remains", len(remaining) == 1, c.kept)
			wantEqual(t, "exists", f.files[c.point.Name()].content != nil, c.kept)
		})
	}
	for name, c := range map[string]struct {
		written       time.Time
		planned, kept bool
	}{
		"an old pack":                     {ago(31), false, false},
		"an old pack for the next point":  {ago(31), true, true},
		"a pack whose point may yet come": {ago(29), false, true},
	} {
		f.row(name, func(t *testing.T) {
			f.putChain()
			pack := f.putPack(baseAt(c.written, 0, 0))
			if c.planned {
				f.w.catalog.add(pack)
			}
			_, err := f.w.Check(t.Context())
			must(t, err)
			wantEqual(t, "exists", f.files[pack.Name].content != nil, c.kept)
			wantEqual(t, "intact points", len(f.intact()), 3)
		})
	}
	f.row("the cut is not after the verified chain", func(t *testing.T) {
		f.writeChains(45, 38, 31, 24, 17, 10, 3)
		points := f.points()
		f.w.lastPoint = points[3]
		base, err := f.w.beginCheck().oldestNeededBase(t.Context(), points)
		must(t, err)
		wantEqual(t, "first kept point", base, points[2])
	})
}

func TestOnlyASettingShortensTheRetention(t *testing.T) {
	for _, c := range []struct {
		isDefault    bool
		stored, want time.Duration
	}{{true, 90 * day, 90 * day}, {true, day, 30 * day}, {false, 90 * day, 30 * day}} {
		w := &Writer{keep: 30 * day}
		w.inheritSettings(&backuppb.Point{KeepNs: int64(c.stored)}, Config{KeepIsDefault: c.isDefault})
		wantEqual(t, "retention", w.keep, c.want)
	}
}

func TestLockCountsAsRenewedOnlyIfItWas(t *testing.T) {
	f := newFixture(t)
	for name, c := range map[string]struct {
		left           time.Duration
		fails, renewed bool
	}{"not due": {46 * day, false, false}, "due": {44 * day, false, true}, "failed": {44 * day, true, false}} {
		f.row(name, func(t *testing.T) {
			f.w.hasLocks = true
			pack := f.putPack(baseAt(time.Now(), 0, 1))
			before := time.Now().Add(c.left).UnixNano()
			pack.LockedUntilNs = before
			f.failure = func(_, name string) int {
				if c.fails && name == pack.Name {
					return http.StatusConflict
				}
				return 0
			}
			err := f.w.renewLocks(t.Context(), []*backuppb.Pack{pack})
			wantEqual(t, "fails", err != nil, c.fails)
			wantEqual(t, "counts as damage", errors.Is(err, backend.ErrDamaged), false)
			wantEqual(t, "renewed", pack.LockedUntilNs > before, c.renewed)
		})
	}
}

func TestWhenACheckIsDue(t *testing.T) {
	now := time.Now()
	for name, c := range map[string]struct {
		change func(*Writer)
		want   bool
	}{
		"just verified":       {func(*Writer) {}, false},
		"a day later":         {func(w *Writer) { w.verifiedAt = now.Add(-25 * time.Hour) }, true},
		"a clock set back":    {func(w *Writer) { w.verifiedAt = now.Add(2 * day) }, true},
		"a failed check":      {func(w *Writer) { w.checkBegan = now.Add(-2 * time.Hour) }, true},
		"a very recent check": {func(w *Writer) { w.checkBegan = now }, false},
		"a failed round":      {func(w *Writer) { w.lastRoundFailed = true }, true},
		"the chain ends":      {func(w *Writer) { w.baseTime = now.Add(-day) }, true},
	} {
		w := &Writer{keep: 30 * day, verifiedAt: now.Add(-3 * time.Hour), baseTime: now, lastPoint: Point{Time: now},
			checksInARow: 20}
		w.header.Index = 1
		c.change(w)
		wantEqual(t, name, w.CheckDue(), c.want)
	}
}
