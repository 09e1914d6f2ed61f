package blame

import (
	"strings"
	"testing"
)

func TestLedger(t *testing.T) {
	// A history is the first value, and then each change by the thief, the owner or an undo. Capitals are documents.
	for history, want := range map[string]string{
		"a thief:ab owner:abc":           "+b -",
		"a thief:b":                      "+b -a",
		"a thief:b thief:a":              "+ -",
		"a thief: thief:a thief:":        "+ -a",
		"a thief:ab owner:a undo:ab":     "+b -",
		"a thief:ab owner:a owner:ab":    "+ -",
		"a thief: undo:a owner: thief:a": "+a -",
		"A thief:B owner:C":              "+C -A",
		"A thief:B owner:A":              "+ -",
		"A thief:AB owner:A owner:AC":    "+ -",
	} {
		var ledger Ledger
		var present []Item
		for step := range strings.FieldsSeq("owner:" + history) {
			author, letters, _ := strings.Cut(step, ":")
			var next []Item
			for _, letter := range letters {
				next = append(next, Item{Value: string(letter), IsDocument: letter < 'a'})
			}
			if author != "undo" {
				ledger.Note(present, next, author == "thief")
			}
			present = next
		}
		added, removed := Values(ledger.Added(present)), Values(ledger.Removed(present))
		if got := "+" + strings.Join(added, "") + " -" + strings.Join(removed, ""); got != want {
			t.Errorf("%s: %s, want %s", history, got, want)
		}
	}
}
