package memory

import "testing"

func TestCacheKeepsTheRecentEntriesThatFit(t *testing.T) {
	c := NewCache[rune, bool](100_000)
	for _, step := range []struct {
		key   rune
		bytes int
		want  string
	}{
		{'a', 40_000, "a"}, {'b', 40_000, "ab"}, {'b', 40_000, "ab"}, {'c', 40_000, "bc"},
		{'d', 200_000, "d"}, {'a', 40_000, "a"}, {'b', 40_000, "ab"},
	} {
		c.Add(step.key, true, step.bytes)
		got := ""
		for _, key := range "abcd" {
			if _, found := c.Get(key); found {
				got += string(key)
			}
		}
		if got != step.want {
			t.Fatalf("after adding %c, the cache has %q, want %q", step.key, got, step.want)
		}
	}
}
