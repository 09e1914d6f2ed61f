package coreutils

import "testing"

func TestCutSelectsTheListedPositions(t *testing.T) {
	for list, want := range map[string]string{
		"2": "b", "2-4": "bcd", "4-": "def", "-2": "ab", "-2,5": "abe", "5,1-2,2": "abe", "7-": "",
	} {
		selected, err := parseRanges(list)
		if err != nil {
			t.Errorf("cut -c%s: got error %v, want none", list, err)
			continue
		}
		got := ""
		for i, letter := range "abcdef" {
			if selected(i + 1) {
				got += string(letter)
			}
		}
		if got != want {
			t.Errorf("cut -c%s: got %q, want %q", list, got, want)
		}
	}
}

func TestCutRefusesMalformedLists(t *testing.T) {
	for _, list := range []string{"", "x", "x-2", "1-x", "1,,2", "1-2-3"} {
		if _, err := parseRanges(list); err == nil {
			t.Errorf("cut -c%s: got no error, want one", list)
		}
	}
}
