// Package undowarning words the warnings of an undo, for both the command line and the web console.
package undowarning

import "slices"

// Kind is the reason for a warning. Its values are part of om's protocol.
type Kind string

// The kinds of warnings. Text explains them. The last four concern the whole bucket, and name no key.
const (
	LockFile        Kind = "lock-file"
	Newer           Kind = "newer"
	Shared          Kind = "shared"
	OfOthers        Kind = "of-others"
	ChangedSince    Kind = "changed-since"
	RestoredEarlier Kind = "restored-earlier"
	ReplacesLater   Kind = "replaces-later"
	KeepsLater      Kind = "keeps-later"
	Uncovered       Kind = "uncovered"
	Superseded      Kind = "superseded"
	Expired         Kind = "expired"
	Relabelled      Kind = "relabelled"
	Taken           Kind = "taken"
	DeletedByOther  Kind = "deleted-by-other"
	Uploads         Kind = "uploads"
	Adjacent        Kind = "adjacent"
	Incomplete      Kind = "incomplete"
	LostVersions    Kind = "lost-versions"
	LostDeletions   Kind = "lost-deletions"
)

// Text returns a sentence without its full stop, which the keys can follow. by is the user whose changes are undone.
func (k Kind) Text(by string) string {
	switch k {
	case LockFile:
		return "Left out as lock files"
	case Newer:
		return "Created after that point in time and overwritten since, so only a later one helps"
	case Shared:
		return "Changed by " + by + " and by another user, so only an undo for all users goes back " +
			"to that point in time"
	case OfOthers:
		return "Left alone, because they were changed under other names than " + by
	case ChangedSince:
		return "Not restored, because users other than " + by + " have changed these keys since"
	case RestoredEarlier:
		return "These keys keep their content, because another undo has restored an even earlier state"
	case ReplacesLater:
		return "Check these keys, because the undo also replaces what was written to them after the chosen changes"
	case KeepsLater:
		return "Left as they are, because they were written again after the chosen changes"
	case Uncovered:
		return "Visible although they had been deleted, because their delete markers were erased"
	case Superseded:
		return "Old versions stay away until the later deletion of their successors is undone, " +
			"because they would become current"
	case Expired:
		return "Not restored, because lifecycle rules deleted them, which " + by + " may have caused"
	case Relabelled:
		return "Check the tags and ACLs of these keys, which have changed since that point in time and are not undone"
	case Taken:
		return "Left out, because the new bucket has another object there"
	case DeletedByOther:
		return "Check that these keys should be back, because they and the bucket were deleted by different users"
	case Uploads:
		return "Unfinished uploads that began after that point in time stay, and take space"
	case Adjacent:
		return "This may be only a part of the damage, because " + by +
			" deleted or overwrote more objects within a minute of it"
	case Incomplete:
		return "Some versions of that point in time may have left the undo window, or were purged, " +
			"or evicted for lack of space"
	case LostVersions:
		return "Older versions that were deleted by their id may have been evicted for lack of space"
	case LostDeletions:
		return "Replicas of this bucket may still have versions that were deleted here, also as current ones"
	}
	return string(k) // from a newer om
}

// Warning says how many keys have one kind of problem.
type Warning struct {
	Kind  Kind
	Count uint64
	First string // the first of the keys
}

// List has at most one warning of each kind.
type List []Warning

// Add adds warnings, and sums up those of the same kind.
func (l *List) Add(more ...Warning) {
	for _, w := range more {
		if i := l.index(w.Kind); i >= 0 {
			(*l)[i].Count += w.Count
		} else {
			*l = append(*l, w)
		}
	}
}

// Has reports whether the list has a warning of a kind.
func (l List) Has(kind Kind) bool { return l.index(kind) >= 0 }

func (l List) index(kind Kind) int {
	return slices.IndexFunc(l, func(w Warning) bool { return w.Kind == kind })
}
