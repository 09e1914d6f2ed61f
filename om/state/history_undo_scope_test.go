package state

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// isInScope reads all pages of the search in the bucket bkt.
func (m *machine) isInScope(r *ompb.FindUndoScope) bool {
	m.t.Helper()
	r.Ref = ref("bkt")
	for {
		page := m.must(ompb.New(r)).GetUndoScope()
		if len(page.Next) == 0 {
			return page.Exists
		}
		r.From = page.Next
	}
}

// An undo for a misspelled user or prefix must not report that there was nothing to undo.
func TestUndoScopeFindsEveryTraceOfAUserOrAPrefix(t *testing.T) {
	m := versionedMachine(t)
	removed := m.putAs("author of a removed version", 1)
	m.putAs("author of a noncurrent version", 2)
	m.putAs("author of the current version", 3)
	m.removed(by("remover", removeVersion("bkt", "k", removed)))
	gone := m.must(commit("bkt", "gone/k", nil, block(4, 4))).GetKey().Key.VersionId
	m.removed(removeVersion("bkt", "gone/k", gone))
	m.put("bkt", "stored/k", 5)

	for user, want := range map[string]bool{
		"author of a removed version":    true,
		"author of a noncurrent version": true,
		"author of the current version":  true,
		"remover":                        true,
		"author":                         false,
	} {
		wantEqual(t, "changes by "+user, m.isInScope(&ompb.FindUndoScope{FindUser: true, By: user}), want)
	}
	for prefix, want := range map[string]bool{"gone/": true, "stored/": true, "other/": false} {
		wantEqual(t, "keys under "+prefix, m.isInScope(&ompb.FindUndoScope{Prefix: prefix}), want)
	}
}
