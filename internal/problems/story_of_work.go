// Like a problem, long work is logged once when it begins, and once when it ends.

package problems

import (
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// workEpisode is the time in which the status has one piece of work.
type workEpisode struct {
	latest      *ompb.Work
	began       time.Time
	absentSince time.Time // since when the work is absent; zero: it is present
	isLogged    bool
}

// logWork logs the long work that has begun or ended. It reports whether some work is still too young to be logged.
// safety says which losses the store survives now.
func (s *statusLog) logWork(now time.Time, present []*ompb.Work, safety string) (hasUnlogged bool) {
	for _, w := range present {
		e := s.noteWorkPresent(w, now)
		switch {
		case e.isLogged: // its beginning is in the log already
		case now.Sub(e.began) < beginsAfter:
			hasUnlogged = true
		default:
			e.isLogged = true
			s.log.Warn().Str("work", w.Kind).Time("since", e.began).Str("progress", w.Summary()).
				Msg("work began: " + w.Title())
		}
	}
	s.logEndedWork(now, present, safety)
	return hasUnlogged
}

// logEndedWork logs the end of background work that has disappeared from the status, and stops tracking that work.
// present is the work that the status still lists. safety says how safe the data are now, for the log line.
func (s *statusLog) logEndedWork(now time.Time, present []*ompb.Work, safety string) {
	var ongoing []*workEpisode
	for _, tracked := range s.work {
		// tracked.latest points into the most recent status that has listed this work.
		if isStillListed := slices.Contains(present, tracked.latest); isStillListed {
			ongoing = append(ongoing, tracked)
			continue
		}
		if !tracked.isLogged { // its beginning was never logged, so drop it silently
			continue
		}

		// Wait for endsAfter, so that work that comes and goes does not flood the log.
		if tracked.absentSince.IsZero() {
			tracked.absentSince = now
		}
		if now.Sub(tracked.absentSince) < endsAfter {
			ongoing = append(ongoing, tracked)
		} else {
			s.writeWorkEnded(tracked, safety)
		}
	}
	s.work = ongoing
}

// writeWorkEnded writes the log line for the end of some background work. safety says what losses the store can survive
// now. The line shows the last progress, because work can end unfinished: a repair stops if the lost disk returns.
func (s *statusLog) writeWorkEnded(ended *workEpisode, safety string) {
	lasted := ended.absentSince.Sub(ended.began).Round(time.Second)
	s.log.Warn().Str("work", ended.latest.Kind).Time("at", ended.absentSince).Str("lasted", lasted.String()).
		Str("safety", safety).Str("last_progress", ended.latest.Summary()).
		Msg("work ended: " + ended.latest.Title())
}

// noteWorkPresent records that the current status lists some background work. It returns the record that tracks this
// work from its beginning to its end, and creates the record if the work is new.
func (s *statusLog) noteWorkPresent(work *ompb.Work, now time.Time) *workEpisode {
	for _, tracked := range s.work {
		if tracked.latest.Key() == work.Key() {
			tracked.latest = work
			tracked.absentSince = time.Time{}
			return tracked
		}
	}
	added := &workEpisode{latest: work, began: now}
	s.work = append(s.work, added)
	return added
}
