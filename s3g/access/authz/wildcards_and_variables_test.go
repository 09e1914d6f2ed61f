package authz

import (
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// matchesSlowly is match without its search, for comparison.
func matchesSlowly(p, s string) bool {
	switch {
	case p == "":
		return s == ""
	case p[:1] == star:
		for ; s != ""; s = s[width(s):] {
			if matchesSlowly(p[1:], s) {
				return true
			}
		}
		return matchesSlowly(p[1:], s)
	case s == "":
		return false
	case p[:1] == questionMark:
		return matchesSlowly(p[1:], s[width(s):])
	}
	return p[0] == s[0] && matchesSlowly(p[1:], s[1:])
}

func width(s string) int {
	_, n := utf8.DecodeRuneInString(s)
	return n
}

func FuzzMatch(f *testing.F) {
	for _, seed := range [][2]string{
		{"*a*b*", "xaxb"}, {"a*?b", "aäb"}, {"*a??c*", "aabcac"}, {"?*?", "ä"}, {"**", ""}, {"*ab", "abab"}, {"a*a", "a"}, {"*?a?b?*", "aaäbäx"},
		{"*?ä*", "äää"}, {"*a?", "aab"}, {"*b?*a", "abaa"},
	} {
		f.Add(seed[0], seed[1])
	}
	f.Fuzz(func(t *testing.T, source, s string) {
		if len(source) > 20 || len(s) > 20 || !utf8.ValidString(source) || !utf8.ValidString(s) {
			return
		}
		p := wildcardPattern(source).end
		if got, want := match(p, s), matchesSlowly(p, s); got != want {
			t.Errorf("match(%q, %q) = %v, want %v", source, s, got, want)
		}
	})
}

// Everyone who owns a bucket can write such patterns. With backtracking, each of them takes minutes.
func TestExpensivePatterns(t *testing.T) {
	testenv.WithoutRace(t)
	text := strings.Repeat("a", 1<<20)
	start := time.Now()
	for _, p := range []string{
		"*" + strings.Repeat("a", 10_000) + "b*", "*" + strings.Repeat("a?", 5000) + "b*", strings.Repeat("*a", 10_000) + "b",
	} {
		if glob(p, text) {
			t.Errorf("%.10s… matches", p)
		}
	}
	if took := time.Since(start); took > 5*time.Second {
		t.Errorf("it took %v", took)
	}
}

// With the largest ordinary policy, the budget is enough for as many keys as a request can have.
func TestBudgetOfLargePolicies(t *testing.T) {
	resources := strings.Repeat(`"arn:aws:s3:::bucket/*/some-team/*",`, 500)
	p, err := Parse([]byte(`{"Statement":{"Effect":"Deny","Principal":"*","Action":"s3:*","Resource":[`+resources+`"arn:aws:s3:::bucket"]}}`), "bucket")
	if err != nil {
		t.Fatal(err)
	}
	budget := new(Budget)
	for range 5000 {
		q := Question{Caller: "alice", Action: "s3:DeleteObject", Key: strings.Repeat("k", 150), Budget: budget,
			Bucket: Bucket{Name: "bucket", Owner: "alice", Policy: p}}
		if d := q.Decide(); !d.Allowed {
			t.Fatal(d.Reason)
		}
	}
}
