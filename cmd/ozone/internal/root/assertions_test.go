package root

import (
	"regexp"
	"strings"
	"testing"
)

func (o outcome) wantCode(t *testing.T, want int) {
	t.Helper()
	if o.code != want {
		t.Errorf("got the exit code %d, want %d:\n%s", o.code, want, o)
	}
}

// wantFailure checks the exit code, and the beginning of the error.
func (o outcome) wantFailure(t *testing.T, prefix string) {
	t.Helper()
	o.wantCode(t, 255)
	if !strings.HasPrefix(o.err, prefix) {
		t.Errorf("got the error %q, want one that begins with %q", o.err, prefix)
	}
}

func wantEqual[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %#v, want %#v", what, got, want)
	}
}

func wantContains(t *testing.T, text, part string) {
	t.Helper()
	if !strings.Contains(text, part) {
		t.Errorf("want %q in:\n%s", part, text)
	}
}

func wantCount(t *testing.T, text, part string, want int) {
	t.Helper()
	if got := strings.Count(text, part); got != want {
		t.Errorf("got %q %d times, want %d times in:\n%s", part, got, want, text)
	}
}

func wantMatch(t *testing.T, text, pattern string) {
	t.Helper()
	if !regexp.MustCompile(pattern).MatchString(text) {
		t.Errorf("got %q, want a match for %s", text, pattern)
	}
}
