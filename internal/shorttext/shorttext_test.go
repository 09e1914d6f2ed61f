package shorttext

import "testing"

func TestCut(t *testing.T) {
	for _, c := range []struct{ text, ending, want string }{
		{"abcdef", "...", "abcdef"},
		{"abcdefg", "...", "abc..."},
		{"abcdefg", "…", "abc…"},
		{"abcdefg", "", "abcdef"},
		{"abéefg", "...", "ab?..."},
		{"a\xff\xfeb", "...", "a?b"},
	} {
		if got := Cut(c.text, 6, c.ending); got != c.want {
			t.Errorf("%q with the ending %q: got %q, want %q", c.text, c.ending, got, c.want)
		}
	}
}
