package ompb

import (
	"path"
	"slices"
	"strings"
)

// AnyWebIdentity is the Suspect.User that stands for all users of identity providers.
const AnyWebIdentity = "*"

// RolePrefix begins the Suspect.User and the Author.User that stand for the sessions of a role.
const RolePrefix = "role/"

// Root is the Suspect.User and the Author.User that stand for the root credentials, whatever their access key.
const Root = "root"

// Suspects are the credentials that an attacker has had.
type Suspects []*Suspect

// Include reports whether a suspect is the author of a change.
func (all Suspects) Include(by *Author) bool {
	return slices.ContainsFunc(all, func(s *Suspect) bool {
		beforeEnd := s.UntilNs == 0 || by.DateNs < s.UntilNs
		inPeriod := s.FromNs <= by.DateNs && beforeEnd
		return inPeriod && s.matchesAuthor(by)
	})
}

// matchesAuthor reports whether the author of a change has used the suspect's credentials.
func (s *Suspect) matchesAuthor(author *Author) bool {
	// A role and root are matched by name, whichever access key was used.
	if strings.HasPrefix(s.User, RolePrefix) {
		// The author's name includes the path of the role, as in role/team/admin, so only the last parts are compared.
		return strings.HasPrefix(author.User, RolePrefix) && path.Base(s.User) == path.Base(author.User)
	}
	if s.User == Root {
		// An operator's login name can be "root" too. Only the store's root user comes with an access key.
		return author.User == Root && author.AccessKey != ""
	}

	// For other users, compare access keys rather than names. Whoever holds a key can create temporary sessions with
	// it, and their changes are recorded with that key but under other names.
	if s.AccessKey != "" || author.AccessKey != "" {
		return s.AccessKey == author.AccessKey
	}

	// Neither side has an access key, which leaves only the names.
	if s.User == AnyWebIdentity {
		// A web identity is named "PROVIDER SUBJECT", whereas user names contain no space.
		return strings.Contains(author.User, " ")
	}
	return s.User == author.User
}

// HasSigner reports whether a gateway sends the request for a caller whose signature it has verified.
func (r *Request) HasSigner() bool { return r.AccessKey != "" || r.Actor != "" }
