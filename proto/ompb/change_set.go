package ompb

import (
	"cmp"
	"fmt"
	"path"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
)

// A complete ChangeSetList has at most so many of the latest change sets, and so many of the largest of the others.
const LatestChangeSets, LargestChangeSets = 5, 10

// LifecycleActor is the user whom the history names for what om deletes because it has expired.
const LifecycleActor = "lifecycle rules"

// StoreActor is the user whom the history names for the store's other changes, such as more copies after a growth.
const StoreActor = "(store)"

// UserName returns the name by which people select a recorded user. Requests without a signature record no name.
func UserName(recorded string) string { return cmp.Or(recorded, "anonymous") }

// Objects returns the number of objects that were deleted or overwritten.
func (a *ChangeSet) Objects() uint64 { return a.Deleted + a.Overwritten }

// Describe returns a sentence such as "alice deleted 48,112 objects (31 GiB) in holiday/". A single object is named
// if its key is known, as in "alice deleted holiday/1.jpg (2.0 MiB)".
func (a *ChangeSet) Describe() string {
	user := UserName(a.User)
	size := humanize.IBytes(a.Bytes)
	verb := "deleted"
	count := a.Deleted
	alsoOverwrote := ""
	if a.Deleted == 0 {
		verb = "overwrote"
		count = a.Overwritten
	} else if a.Overwritten > 0 {
		alsoOverwrote = " and overwrote " + humanize.Comma(int64(a.Overwritten))
	}

	// For a single object, Prefix is normally the object's key. But if delete markers were removed as well, Prefix is
	// only the common folder of all changes. A folder can be recognized by its empty file name.
	_, fileName := path.Split(a.Prefix)
	prefixIsKey := a.Objects() == 1 && fileName != ""
	if prefixIsKey {
		return fmt.Sprintf("%s %s %s (%s)", user, verb, a.Prefix, size)
	}

	text := fmt.Sprintf("%s %s %s %s%s (%s)", user, verb, humanize.Comma(int64(count)),
		english.PluralWord(int(count), "object", ""), alsoOverwrote, size)
	if a.Prefix != "" {
		text += " in " + a.Prefix
	}
	return text
}

// CommonFolder returns the longest prefix of both keys that ends with a slash, or "".
func CommonFolder(a, b string) string {
	for {
		a = a[:strings.LastIndexByte(a, '/')+1]
		if strings.HasPrefix(b, a) {
			return a
		}
		a = a[:len(a)-1]
	}
}
