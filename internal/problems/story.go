// The log has one line when a problem begins, and one when it ends. All these lines are warnings or errors, because
// "ozone server" logs nothing less by default.

package problems

import (
	"slices"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	// beginsAfter is how long a problem must last to be logged. A busy store has unconfirmed copies for a second.
	beginsAfter = 5 * time.Second
	// endsAfter is how long a problem must stay away. A new leader first has to hear from the other servers, and a
	// problem that comes and goes should not fill the log.
	endsAfter = 20 * time.Second
	// changeEvery is the shortest time between two lines about one problem whose items keep changing.
	changeEvery = 10 * time.Minute
	// promptChanges is how many changes are logged without that pause.
	promptChanges = 3
)

// story remembers what the log has said.
type story struct {
	log      zerolog.Logger
	episodes []*episode
	work     []*workEpisode
}

// episode is the time in which the status has one kind of problem.
type episode struct {
	latest  *ompb.Problem
	began   time.Time
	gone    time.Time // since when the problem is absent; zero: it is present
	returns int       // how often it has come back within endsAfter

	told    *ompb.Problem // as in the last line; nil: there is none yet
	toldAt  time.Time
	changes int // lines after the first
}

// tell logs the problems that have begun, changed or ended. It reports whether a problem is still too young to be
// logged, so that the caller looks again soon. safety says which losses the store survives now.
func (s *story) tell(now time.Time, present []*ompb.Problem, safety string) (hasUnlogged bool) {
	for _, p := range present {
		e := s.notePresent(p, now) // e.told is the problem as it was last logged, and nil before its first line
		switch {
		case e.told == nil && now.Sub(e.began) < beginsAfter:
			hasUnlogged = true
		case e.told == nil:
			s.describe(e, now, safety).Time("since", e.began).Msg("problem began: " + p.Title)
		case e.isChangeDue(now):
			e.changes++
			s.describe(e, now, safety).Msg("problem changed: " + p.Title)
		}
	}
	// A problem counts as ended only after an absence of endsAfter, so that one that comes and goes does not fill the
	// log.
	var ongoing, ended []*episode
	for _, e := range s.episodes {
		isPresent := slices.Contains(present, e.latest)
		if !isPresent && e.gone.IsZero() {
			e.gone = now
		}
		switch {
		case !isPresent && e.told == nil: // it was too short for the log
		case isPresent || now.Sub(e.gone) < endsAfter:
			ongoing = append(ongoing, e)
		default:
			ended = append(ended, e)
		}
	}
	s.episodes = ongoing
	for _, e := range ended {
		isHealthy := len(present) == 0
		s.tellEnd(e, isHealthy, safety)
	}
	return hasUnlogged
}

// notePresent records that a problem is present, and returns its episode. An episode lasts from the beginning of a
// problem to its end, across short absences.
func (s *story) notePresent(p *ompb.Problem, now time.Time) *episode {
	i := slices.IndexFunc(s.episodes, func(e *episode) bool { return e.latest.Kind == p.Kind })
	if i < 0 {
		i = len(s.episodes)
		s.episodes = append(s.episodes, &episode{began: now})
	}
	e := s.episodes[i]
	if !e.gone.IsZero() {
		e.returns++
		e.gone = time.Time{}
	}
	e.latest = p
	return e
}

// isChangeDue reports whether other things are affected than the log has said, as when a second disk fails.
func (e *episode) isChangeDue(now time.Time) bool {
	isThrottled := e.changes >= promptChanges && now.Sub(e.toldAt) < changeEvery
	isConsequence := e.latest.Cause != "" // only the changes of its cause are logged
	if isThrottled || isConsequence {
		return false
	}
	return !slices.EqualFunc(e.told.Items, e.latest.Items, func(a, b string) bool { return subject(a) == subject(b) })
}

// subject returns the first word of an item, which names the affected thing. The rest has reasons and ages.
func subject(item string) string {
	word, _, _ := strings.Cut(item, " ")
	return word
}

// describe begins a log entry about a present problem, and notes the problem as logged. A problem that follows from
// another one names that cause instead of giving advice.
func (s *story) describe(e *episode, now time.Time, safety string) *zerolog.Event {
	p := e.latest
	e.told = p
	e.toldAt = now
	level := zerolog.WarnLevel
	if p.Severity == Error {
		level = zerolog.ErrorLevel
	}
	entry := withItems(s.log.WithLevel(level), p)
	if p.Cause != "" {
		return entry.Str("cause", p.Cause)
	}
	return entry.Str("meaning", p.Meaning).Str("advice", p.Action).Str("safety", safety)
}

// tellEnd logs the end of a problem, with how long it has lasted and how often it came back meanwhile. isHealthy says
// that no problem is left, and safety says which losses the store survives now.
func (s *story) tellEnd(e *episode, isHealthy bool, safety string) {
	entry := withItems(s.log.Warn(), e.told).Time("at", e.gone).
		Str("lasted", e.gone.Sub(e.began).Round(time.Second).String())
	if e.returns > 0 {
		entry.Int("returns", e.returns)
	}
	if isHealthy {
		safety = "Healthy. " + safety
	}
	entry.Str("safety", safety).Msg("problem ended: " + e.told.Title)
}

func withItems(entry *zerolog.Event, p *ompb.Problem) *zerolog.Event {
	entry.Str("problem", p.Kind)
	if len(p.Items) > 0 {
		entry.Strs("affected", p.Items)
	}
	return entry
}
