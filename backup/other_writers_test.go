package backup

import (
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/backuppb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestOnlyTheOwnerContinuesABackup(t *testing.T) {
	f := newFixture(t)
	for name, c := range map[string]struct {
		cluster  string
		recovery uint64
		want     error
	}{
		"its own":         {"c", 5, nil},
		"of its original": {"c", 4, nil},
		"of its copy":     {"c", 6, errOtherWriter},
		"of a stranger":   {"d", 5, errOtherWriter},
	} {
		f.row(name, func(t *testing.T) {
			f.recovery = 5
			f.putPoint(baseAt(time.Now(), c.recovery, 1), &backuppb.Point{Cluster: c.cluster})
			f.wantUnchanged(t)
			_, err := NewWriter(t.Context(), f.store, f.repo, f.cfg)
			wantError(t, err, c.want)
		})
	}
	f.row("a copy takes over", func(t *testing.T) {
		must(t, f.round(1))
		ofCopy := baseAt(time.Now(), 1, 1)
		f.files[baseAt(time.Now(), 2, 1).Name()] = f.files[f.w.Last().Name()] // a forgery stops nothing
		must(t, f.round(2))
		f.putPoint(ofCopy, &backuppb.Point{Cluster: "c"})
		wantError(t, f.round(3), errOtherWriter)
		_, err := f.w.Check(t.Context())
		wantError(t, err, errOtherWriter)
	})
}

func TestOriginalCountsAsStoppedOnlyWithProof(t *testing.T) {
	f := newFixture(t)
	manual := &backuppb.Point{Cluster: "c"}
	hourly := &backuppb.Point{IntervalNs: int64(time.Hour)}
	stopped := &backuppb.Point{IntervalNs: int64(time.Hour), Stopped: true}
	for name, c := range map[string]struct {
		writers   []*backuppb.Point
		silentFor time.Duration
		refusal   string
	}{
		"stopped":                {[]*backuppb.Point{stopped}, 0, ""},
		"two silent intervals":   {[]*backuppb.Point{hourly}, 2 * time.Hour, ""},
		"a little less":          {[]*backuppb.Point{hourly}, 2*time.Hour - 1, "may still write"},
		"no schedule":            {[]*backuppb.Point{manual}, day, "cannot show"},
		"manual, then stopped":   {[]*backuppb.Point{manual, stopped}, 0, ""},
		"manual, then running":   {[]*backuppb.Point{manual, hourly}, 0, "may still write"},
		"stopped, then manual":   {[]*backuppb.Point{stopped, manual}, day, "cannot show"},
		"an earlier writer runs": {[]*backuppb.Point{hourly, stopped}, 0, "may still write"},
	} {
		f.row(name, func(t *testing.T) {
			for i, file := range c.writers {
				f.putPoint(baseAt(time.Now(), uint64(i), 1), file)
			}
			wantRefusal(t, checkWritersStopped(t.Context(), f.repo, f.points(), c.silentFor), c.refusal)
		})
	}
}

func TestWritesSinceARestoreAreNoticed(t *testing.T) {
	f := newFixture(t)
	file := &backuppb.Point{Cluster: "c"}
	const beat = progressFolder + "1/heartbeat"
	for name, c := range map[string]struct {
		change  func()
		refusal string
	}{
		"nothing":           {func() {}, ""},
		"the first lineage": {func() { f.putPoint(baseAt(time.Now(), 0, 2), file) }, "has added"},
		"the last lineage":  {func() { f.putPoint(baseAt(time.Now(), 1, 2), file) }, "has added"},
		"a new lineage":     {func() { f.putPoint(baseAt(time.Now(), 2, 1), file) }, "has added"},
		"a forgery":         {func() { f.files[baseAt(time.Now(), 1, 2).Name()] = f.files["key"] }, ""},
		"an old heartbeat":  {func() { f.files[beat] = memoryFile{} }, ""},
		"a new heartbeat":   {func() { f.files[beat+"2"] = memoryFile{} }, "has begun another"},
		"hidden points":     {func() { f.files["points/0"] = memoryFile{} }, "may hide"},
		"hidden heartbeats": {func() { f.files["progress/0"] = memoryFile{} }, "may hide"},
		"an outage":         {func() { f.failOn(http.MethodGet, pointsFolder, http.StatusConflict) }, "read "},
	} {
		f.row(name, func(t *testing.T) {
			restored := &ompb.RestoreInfo{}
			for recovery := range uint64(2) {
				point := baseAt(time.Now(), recovery, 1)
				f.putPoint(point, file)
				restored.LastPoints = append(restored.LastPoints, point.Name())
			}
			c.change()
			f.wantUnchanged(t)
			watch := progressWatch{f.repo.String(): {beat: time.Now().Add(-time.Hour)}}
			_, err := checkUnchangedSinceRestore(t.Context(), f.repo, restored, watch)
			wantRefusal(t, err, c.refusal)
		})
	}
}

func TestRollbackIsReported(t *testing.T) {
	f := newFixture(t)
	for name, c := range map[string]struct {
		index, recovery uint64
		later           time.Duration
		want            bool
	}{
		"a lower index":  {4, 0, time.Second, true},
		"the same index": {5, 0, time.Second, false},
		"a restore":      {4, 1, time.Second, false},
		"made earlier":   {4, 0, -time.Second, false},
	} {
		f.row(name, func(t *testing.T) {
			now := time.Now()
			f.putPoint(baseAt(now, 0, 1), &backuppb.Point{Index: 5})
			f.putPoint(baseAt(now.Add(c.later), c.recovery, 2), &backuppb.Point{Index: c.index})
			points := f.points()
			before, found := BeforeRollback(t.Context(), f.repo, points, points[1])
			wantEqual(t, "found", found, c.want)
			wantEqual(t, "names the first point", before == points[0], c.want)
		})
	}
}

func TestOvertakenWriterCatchesUp(t *testing.T) {
	for name, c := range map[string]struct {
		serial              uint64
		rivalPoints         int
		sinceCatchUp        time.Duration
		final, wantFullNext bool
	}{
		"ahead":                      {4, 3, day, false, false},
		"behind a former gateway":    {6, 2, 0, false, true},
		"behind a clone":             {6, 3, day, false, true},
		"behind a clone again":       {6, 3, 0, false, false},
		"behind a clone at the stop": {6, 3, 0, true, true},
	} {
		w := &Writer{lastPoint: Point{serial: 5}, finalRound: c.final, rivals: rivals{newest: Point{serial: c.serial},
			scheduledPoints: c.rivalPoints, scheduledSeenAt: time.Now(), lastCatchUp: time.Now().Add(-c.sinceCatchUp)}}
		w.header.Index = 1
		wantEqual(t, name+": overtaken", errors.Is(w.catchUpIfOvertaken(), errOvertaken), c.serial > 5)
		wantEqual(t, name+": a full point follows", w.mustWriteFullPoint(), c.wantFullNext)
	}
}
