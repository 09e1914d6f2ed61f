// Package undowarning words the warnings of an undo, for both the command line and the web console.
package undowarning

import "slices"

// Kind is the reason for a warning. Its values are part of om's protocol.
type Kind string

// The kinds of warnings. Text explains them. The last four concern the whole bucket, and name no key.
const (
	LockFile               Kind = "lock-file"
	JobFile                Kind = "job-file"
	CreatedInPeriod        Kind = "newer"
	ShortLived             Kind = "short-lived"
	NotEmptied             Kind = "filled"
	ChangedBySeveralUsers  Kind = "shared"
	ChangedUnderOtherNames Kind = "of-others"
	ChangedSinceByOthers   Kind = "changed-since"
	ChangedAfterPeriod     Kind = "keeps-later"
	DeleteMarkerErased     Kind = "uncovered"
	BlockedByLaterDeletion Kind = "superseded"
	Expired                Kind = "expired"
	RestoredWithPublicACL  Kind = "published"
	RestoredPrivate        Kind = "unpublished"
	Relabelled             Kind = "relabelled"
	KeyOccupied            Kind = "taken"
	DeletedByOther         Kind = "deleted-by-other"
	Uploads                Kind = "uploads"
	Incomplete             Kind = "incomplete"
	LostNewObjects         Kind = "lost-new-objects"
	LostVersions           Kind = "lost-versions"
	LostDeletions          Kind = "lost-deletions"
)

// Text returns the warning that the user sees. It has no full stop, so that a list of the affected object keys can be
// appended. by is the user whose changes are undone.
func (k Kind) Text(by string) string {
	switch k {
	case LockFile:
		return "Left out as lock files"
	case JobFile:
		return "Left out as temporary files of Hadoop or Spark, which the next job would add to its table"
	case CreatedInPeriod:
		return "Left as they are, because they were both created and overwritten in the period"
	case ShortLived:
		return "Included although they were created only after the period began, so they may be temporary files"
	case NotEmptied:
		return "Not emptied, because these files had just been created at that point in time"
	case ChangedBySeveralUsers:
		return "Changed by " + by + " and by another user, so only an undo for all users goes back " +
			"to that point in time"
	case ChangedUnderOtherNames:
		return "Left alone, because they were changed under other names than " + by
	case ChangedSinceByOthers:
		return "Not restored, because users other than " + by + " have changed these keys since"
	case ChangedAfterPeriod:
		return "Left as they are, because they were changed again after the period"
	case DeleteMarkerErased:
		return "Visible although they had been deleted, because their delete markers were erased"
	case BlockedByLaterDeletion:
		return "Old versions stay away until the later deletion of their successors is undone, " +
			"because they would become current"
	case Expired:
		return "Not restored, because lifecycle rules deleted them, which " + by + " may have caused"
	case RestoredWithPublicACL:
		return "These objects come back with a public ACL, which they may not have had at that point in time"
	case RestoredPrivate:
		return "These objects come back without their public ACL, which has not been in effect the whole time"
	case Relabelled:
		return "Check the tags and ACLs of these keys, which have changed since that point in time and are not undone"
	case KeyOccupied:
		return "Left out, because the new bucket has another object there"
	case DeletedByOther:
		return "Check that these keys should be back, because they and the bucket were deleted by different users"
	case Uploads:
		return "Unfinished uploads that began after that point in time stay, and take space"
	case Incomplete:
		return "The history is incomplete: some objects may have left the undo window, or were purged, " +
			"or evicted for lack of space"
	case LostNewObjects:
		return "The history is incomplete: it has all objects of that point in time, " +
			"but some that were written later have been evicted for lack of space"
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
