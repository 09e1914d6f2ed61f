package blame

import (
	"strings"
	"testing"
)

func TestLedger(t *testing.T) {
	// A history has the changes of the value a. The result is the earlier value, with a star if it was changed since.
	for history, want := range map[string]string{
		"owner:b":                         "",
		"thief:b thief:c":                 "a",
		"thief:":                          "a",
		"thief:b thief:a":                 "",
		"thief:b owner:c":                 "a*",
		"thief:b owner:a owner:c":         "",
		"thief:b owner:c thief:d":         "a*",
		"thief:b owner:c thief:a":         "c*",
		"thief:b owner:c thief:d owner:a": "",
		"thief:b owner:a owner:c thief:d": "c",
	} {
		var ledger Ledger
		present := "a"
		for step := range strings.FieldsSeq(history) {
			author, next, _ := strings.Cut(step, ":")
			ledger.Note(present, next, author == "thief")
			present = next
		}
		got, _ := ledger.Earlier(present)
		if ledger.ChangedSince {
			got += "*"
		}
		if got != want {
			t.Errorf("%s: %q, want %q", history, got, want)
		}
	}
}
