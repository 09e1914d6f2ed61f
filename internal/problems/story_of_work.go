// Like a problem, long work is logged once when it begins, and once when it ends.

package problems

import (
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// workEpisode is the time in which the status has one piece of work.
type workEpisode struct {
	latest *ompb.Work
	began  time.Time
	gone   time.Time // since when the work is absent; zero: it is present
	isTold bool
}

// tellWork logs the long work that has begun or ended. It reports whether some work is still too young to be logged.
// safety says which losses the store survives now.
func (s *story) tellWork(now time.Time, present []*ompb.Work, safety string) (hasUnlogged bool) {
	for _, w := range present {
		e := s.workEpisodeOf(w, now)
		switch {
		case e.isTold: // its beginning is in the log already
		case now.Sub(e.began) < beginsAfter:
			hasUnlogged = true
		default:
			e.isTold = true
			s.log.Warn().Str("work", w.Kind).Time("since", e.began).Str("progress", w.Summary()).
				Msg("work began: " + w.Title())
		}
	}
	s.tellEndedWork(now, present, safety)
	return hasUnlogged
}

// tellEndedWork logs and forgets the work that has been absent for endsAfter. Without that delay, work that comes and
// goes would fill the log.
func (s *story) tellEndedWork(now time.Time, present []*ompb.Work, safety string) {
	var ongoing []*workEpisode
	for _, e := range s.work {
		isPresent := slices.Contains(present, e.latest)
		if !isPresent && e.gone.IsZero() {
			e.gone = now
		}
		switch {
		case !isPresent && !e.isTold: // it was too short for the log
		case isPresent || now.Sub(e.gone) < endsAfter:
			ongoing = append(ongoing, e)
		default:
			s.log.Warn().Str("work", e.latest.Kind).Time("at", e.gone).
				Str("lasted", e.gone.Sub(e.began).Round(time.Second).String()).Str("safety", safety).
				Str("last_progress", e.latest.Summary()). // work also ends if its reason does, as when a disk returns
				Msg("work ended: " + e.latest.Title())
		}
	}
	s.work = ongoing
}

// workEpisodeOf records that some work is present.
func (s *story) workEpisodeOf(w *ompb.Work, now time.Time) *workEpisode {
	i := slices.IndexFunc(s.work, func(e *workEpisode) bool { return e.latest.Key() == w.Key() })
	if i < 0 {
		i = len(s.work)
		s.work = append(s.work, &workEpisode{began: now})
	}
	e := s.work[i]
	e.latest = w
	e.gone = time.Time{}
	return e
}
