// Package advice tests the advice of the status: a test causes a problem, does what the advice says, and sees the
// problem end. A rule in internal/coderules requires such a test for every kind of problem.
package advice

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Quotes maps kinds of problems to the words of their advice that a test follows. Write the kinds as string literals
// inside of advice.Quotes{...}, where the rule finds them.
type Quotes map[string]string

// Status is the status of a running store.
type Status struct {
	// Problems returns the current problems. An error means that the status is unknown, as during a restart.
	Problems func() ([]*ompb.Problem, error)
	// Patience limits each wait. The default is a minute.
	Patience time.Duration
}

// Follow waits until the status has all quoted problems at once, and checks that their advice contains the quotes.
// Then Follow runs the remedy, and waits until the status has none of these problems.
func (s Status) Follow(t testing.TB, quotes Quotes, remedy func()) {
	t.Helper()
	for kind, p := range s.await(t, "the problems appear", quotes, len(quotes)) {
		quote := quotes[kind]
		if quote == "" {
			t.Fatalf("the test quotes nothing of the advice for %s, want words from %q", kind, p.Action)
		}
		if !strings.Contains(p.Action, quote) {
			t.Fatalf("the test follows the words %q, but the advice for %s is %q", quote, kind, p.Action)
		}
	}
	remedy()
	s.await(t, "the problems end after their advice was followed", quotes, 0)
}

// await waits until the status has the wanted number of the quoted problems, and returns those problems by kind.
func (s Status) await(t testing.TB, what string, quotes Quotes, want int) map[string]*ompb.Problem {
	t.Helper()
	found := map[string]*ompb.Problem{}
	what += ": " + strings.Join(slices.Sorted(maps.Keys(quotes)), ", ")
	testenv.EventuallyWithin(t, cmp.Or(s.Patience, time.Minute), what, func() (any, bool) {
		problems, err := s.Problems()
		if err != nil {
			return err, false
		}
		clear(found)
		for _, p := range problems {
			if _, quoted := quotes[p.Kind]; quoted {
				found[p.Kind] = p
			}
		}
		return problems, len(found) == want
	})
	return found
}
