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
	// unthrottledChanges is how many changes are logged without that pause.
	unthrottledChanges = 3
)

// statusLog remembers what the log has said.
type statusLog struct {
	log      zerolog.Logger
	episodes []*episode
	work     []*workEpisode
}

// episode is the time in which the status has one kind of problem.
type episode struct {
	latest      *ompb.Problem
	began       time.Time
	absentSince time.Time // since when the problem is absent; zero: it is present
	returns     int       // how often it has come back within endsAfter

	lastLogged   *ompb.Problem // as in the last line; nil: there is none yet
	lastLoggedAt time.Time
	changes      int // lines after the first
}

// logProblems compares the present problems with what has been logged so far, and logs those that have begun, changed
// or ended. safety is a sentence for these lines, which says what losses the store can survive now.
//
// A new problem is logged only once it has lasted for beginsAfter. hasUnlogged reports that a problem is still waiting
// for that, so the caller should check again soon.
func (s *statusLog) logProblems(now time.Time, present []*ompb.Problem, safety string) (hasUnlogged bool) {
	for _, problem := range present {
		tracked := s.notePresent(problem, now)
		isNew := tracked.lastLogged == nil
		switch {
		case isNew && now.Sub(tracked.began) < beginsAfter:
			hasUnlogged = true
		case isNew:
			tracked.markLogged(now)
			s.describe(problem, safety).Time("since", tracked.began).Msg("problem began: " + problem.Title)
		case tracked.shouldLogChange(now):
			tracked.changes++
			tracked.markLogged(now)
			s.describe(problem, safety).Msg("problem changed: " + problem.Title)
		}
	}

	isHealthy := len(present) == 0
	for _, ended := range s.removeEnded(now, present) {
		s.logEnd(ended, isHealthy, safety)
	}
	return hasUnlogged
}

// removeEnded stops tracking the problems that are over, and returns those whose end must be logged. A logged problem
// is over only when it has been absent for endsAfter, so that a flapping problem does not flood the log.
func (s *statusLog) removeEnded(now time.Time, present []*ompb.Problem) (ended []*episode) {
	var ongoing []*episode
	for _, tracked := range s.episodes {
		if slices.Contains(present, tracked.latest) {
			ongoing = append(ongoing, tracked)
			continue
		}
		if tracked.lastLogged == nil { // its beginning was never logged, so drop it silently
			continue
		}

		if tracked.absentSince.IsZero() {
			tracked.absentSince = now
		}
		if now.Sub(tracked.absentSince) < endsAfter {
			ongoing = append(ongoing, tracked)
		} else {
			ended = append(ended, tracked)
		}
	}
	s.episodes = ongoing
	return ended
}

// markLogged records that the problem has been logged in its latest state.
func (e *episode) markLogged(now time.Time) {
	e.lastLogged = e.latest
	e.lastLoggedAt = now
}

// notePresent records that a problem is present, and returns its episode. An episode lasts from the beginning of a
// problem to its end, across short absences.
func (s *statusLog) notePresent(p *ompb.Problem, now time.Time) *episode {
	i := slices.IndexFunc(s.episodes, func(e *episode) bool { return e.latest.Kind == p.Kind })
	if i < 0 {
		i = len(s.episodes)
		s.episodes = append(s.episodes, &episode{began: now})
	}
	e := s.episodes[i]
	if !e.absentSince.IsZero() {
		e.returns++
		e.absentSince = time.Time{}
	}
	e.latest = p
	return e
}

// shouldLogChange reports whether an ongoing problem needs another log line because its list of affected items has
// changed, as when a second disk fails.
func (e *episode) shouldLogChange(now time.Time) bool {
	if e.latest.Cause != "" { // the problem follows from another problem, whose changes are logged instead
		return false
	}
	// The first few changes are logged at once. After that, the lines are at least changeEvery apart.
	if e.changes >= unthrottledChanges && now.Sub(e.lastLoggedAt) < changeEvery {
		return false
	}

	// An item is a name followed by details, such as an age, that change all the time. Compare only the names.
	haveSameName := func(a, b string) bool { return itemName(a) == itemName(b) }
	return !slices.EqualFunc(e.lastLogged.Items, e.latest.Items, haveSameName)
}

// itemName returns the first word of an item, which names the affected thing. The rest has reasons and ages.
func itemName(item string) string {
	word, _, _ := strings.Cut(item, " ")
	return word
}

// describe begins a log entry about a present problem. A problem that follows from another problem names that cause
// instead of giving advice. safety says what losses the store can survive now.
func (s *statusLog) describe(problem *ompb.Problem, safety string) *zerolog.Event {
	level := zerolog.WarnLevel
	if problem.Severity == Error {
		level = zerolog.ErrorLevel
	}
	entry := withItems(s.log.WithLevel(level), problem)
	if problem.Cause != "" {
		return entry.Str("cause", problem.Cause)
	}
	return entry.Str("meaning", problem.Meaning).Str("advice", problem.Action).Str("safety", safety)
}

// logEnd logs the end of a problem, with how long it has lasted and how often it came back meanwhile. isHealthy says
// that no problem is left, and safety says which losses the store survives now.
func (s *statusLog) logEnd(e *episode, isHealthy bool, safety string) {
	entry := withItems(s.log.Warn(), e.lastLogged).Time("at", e.absentSince).
		Str("lasted", e.absentSince.Sub(e.began).Round(time.Second).String())
	if e.returns > 0 {
		entry.Int("returns", e.returns)
	}
	if isHealthy {
		safety = "Healthy. " + safety
	}
	entry.Str("safety", safety).Msg("problem ended: " + e.lastLogged.Title)
}

func withItems(entry *zerolog.Event, p *ompb.Problem) *zerolog.Event {
	entry.Str("problem", p.Kind)
	if len(p.Items) > 0 {
		entry.Strs("affected", p.Items)
	}
	return entry
}
