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
		return inPeriod && s.names(by)
	})
}

// names reports whether an author has used the suspect's credentials. It prefers the access key to the name, because
// the sessions of one key act under many names.
func (s *Suspect) names(by *Author) bool {
	switch {
	case strings.HasPrefix(s.User, RolePrefix): // the author's name includes the path of the role
		return strings.HasPrefix(by.User, RolePrefix) && path.Base(s.User) == path.Base(by.User)
	case s.User == Root: // without an access key, the author is an operator with that login name
		return by.User == Root && by.AccessKey != ""
	case s.AccessKey != "" || by.AccessKey != "":
		return s.AccessKey == by.AccessKey
	case s.User == AnyWebIdentity:
		// The name of a web identity has a space between the provider and the subject, and user names have none.
		return strings.Contains(by.User, " ")
	}
	return s.User == by.User
}

// HasSigner reports whether a gateway sends the request for a caller whose signature it has verified.
func (r *Request) HasSigner() bool { return r.AccessKey != "" || r.Actor != "" }
