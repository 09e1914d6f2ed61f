package ompb

import "cmp"

// SameVersion reports whether v and w are the same version, perhaps at different times. It is false if one is nil.
func (v *KeyInfo) SameVersion(w *KeyInfo) bool {
	if v == nil || w == nil {
		return false
	}
	return v.Serial == w.Serial
}

// SameObject reports whether two versions hold the content of the same upload and the same appends, for
// example because an undo has copied one from the other. It returns false if either is nil.
func (v *KeyInfo) SameObject(w *KeyInfo) bool {
	if v == nil || w == nil {
		return false
	}
	return v.Origin == w.Origin
}

// MadeCurrentBy returns the actor who has made a version the current one.
func (v *KeyInfo) MadeCurrentBy() string { return cmp.Or(v.Writer, v.Owner) }

// FollowsBucket reports whether a version has a writer but no owner of its own, as after the first secure start. It
// belongs to whoever owns its bucket.
func (v *KeyInfo) FollowsBucket() bool { return v.GetOwner() == "" && v.GetWriter() != "" }

// Author returns the actor who first added a version to its key. MadeCurrentBy can name another actor if an undo, or
// the removal of newer versions, has made the version current again.
func (v *KeyInfo) Author() string { return cmp.Or(v.AddedBy, v.MadeCurrentBy()) }
