package client

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

func TestRestoredFolders(t *testing.T) {
	for _, c := range []struct {
		prefix, keys string
		want         []string
	}{
		{"", "db/t/p=0/a db/t/p=0/b", []string{"db/t/p=0/"}},
		{"", "db/t/p=0/a db/t/p=1/b", []string{"db/t/"}},
		{"", "a/x/1 a/y/2 ab/z/3", []string{"a/", "ab/z/"}},
		{"", "a/1 b c/2", []string{""}},
		{"", "a/1 b/1 c/1 d/1 e/1 f/1 g/1", []string{""}},
		{"db/", "db/t/p=0/a", []string{"db/"}},
		{"db/t", "db/t1/p=0/a db/t2/b", []string{"db/t1/p=0/", "db/t2/"}},
		{"db/part", "db/part-0", []string{"db/part"}},
	} {
		var token undoToken
		for key := range strings.FieldsSeq(c.keys) {
			token.addFolder(c.prefix, key)
		}
		if !slices.Equal(token.Folders, c.want) {
			t.Errorf("%s with the prefix %q: the folders are %q, want %q", c.keys, c.prefix, token.Folders, c.want)
		}
	}
}

// A user of the console who may list only one folder must not get the names of newer objects in another.
func TestUndoTokenCannotLeaveThePrefix(t *testing.T) {
	forged, err := json.Marshal(undoToken{Folders: []string{"home/bob/"}})
	if err != nil {
		t.Fatal(err)
	}
	_, err = parseUndoToken(UndoOptions{Prefix: "home/alice/", After: forged})
	if !errors.Is(err, ozerr.InvalidArgument) {
		t.Errorf("got %v, want %v", err, ozerr.InvalidArgument)
	}
}
