// An identity provider identifies a person by a subject that nobody can read. So the store notes the name of each
// person who signs in. The note gives no rights: it names the person in the history, and can lock the person out.
//
// Invariant: the note belongs to the provider and the subject. A person who changes a name at the provider stays locked
// out, and never gets the Actor of another person.

package iam

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"
)

// Person is the part of a Mark that describes a user of an identity provider. The sessions that had begun until the
// time of the Mark have ended.
type Person struct {
	WebIdentity string `json:",omitempty"` // as in Caller
	Name        string `json:",omitempty"` // the verified email address or the user name, at the last sign-in
	// Actor is the name in histories and logs, such as "ann@example.com (id.example.com)". It never changes, and its
	// space tells it from the name of any user.
	Actor    string `json:",omitempty"`
	Disabled bool   `json:",omitempty"`
}

// PersonRecord is what the store keeps about a person: a Mark of which only Person and Time are used.
type PersonRecord = Mark

// PersonMark returns the name of the document of a web identity.
func PersonMark(webIdentity string) string {
	return fmt.Sprintf("%sperson-%x", markKind, sha256.Sum256([]byte(webIdentity)))
}

// readableName matches the names that cannot be mistaken for anything else in a line of output.
var readableName = regexp.MustCompile(`^[\pL\pN_][\pL\pN_.+=@'#-]*$`)

// isReadableName counts the characters itself, because a counted repetition of all letters compiles to 2 MiB.
func isReadableName(name string) bool {
	return utf8.RuneCountInString(name) <= 100 && readableName.MatchString(name)
}

// unverifiedPrefix marks a user name that looks like an email address, because many providers let people choose any
// user name. No readableName has a colon.
const unverifiedPrefix = "unverified:"

// nameIn returns a person's name from the claims of a token: the e-mail address if the identity provider has verified
// it, or else the user name. It returns "" if neither is usable.
func nameIn(claims map[string]any) string {
	// The claim email_verified must be present and true. isUnverified alone would accept a missing claim.
	isVerified := claims["email_verified"] != nil && !isUnverified(claims, "email")
	if email, _ := claims["email"].(string); isVerified && isReadableName(email) {
		return email
	}
	name, _ := claims["preferred_username"].(string)
	if !isReadableName(name) {
		return ""
	}
	// Many providers let people choose any user name, so one with an @ must not pass for a verified address.
	if strings.Contains(name, "@") {
		return unverifiedPrefix + name
	}
	return name
}

// FindPerson looks up a person by name. A person is somebody who signs in through an external identity provider, as
// opposed to a user that IAM manages. The result is nil if the name does not refer to a person. An ambiguous name is an
// error.
func (s *State) FindPerson(name string) (*PersonRecord, error) {
	// Users and access keys take precedence over a person with the same name.
	if s.Identity(User, name) != nil || s.AccessKeyOwner(name) != nil {
		return nil, nil
	}

	matches := s.PeopleNamed(name)
	// Several people can be called "ann", but each has a unique name in logs, the Actor: "ann (id.example.com)".
	for i := range matches {
		if matches[i].Actor == name {
			return &matches[i], nil
		}
	}
	switch len(matches) {
	case 0:
		return nil, nil
	case 1:
		return &matches[0], nil
	}
	return nil, invalid("Several people have signed in as %s. Name one of %q.", name, uniqueNamesOf(matches))
}

// PeopleNamed searches the people who have signed in through an identity provider. name can be a person's present or
// original name, in upper or lower case, or else the exact Actor or web identity. The result is sorted by Actor.
func (s *State) PeopleNamed(name string) (people []Mark) {
	if name == "" {
		return nil
	}
	for _, m := range s.marks {
		originalName, _, _ := strings.Cut(m.Actor, " (") // an Actor is "NAME (PROVIDER)", from the first sign-in
		hasName := strings.EqualFold(m.Name, name) || strings.EqualFold(originalName, name)
		hasIdentity := m.Actor == name || m.WebIdentity == name
		if hasName || hasIdentity {
			people = append(people, m)
		}
	}
	slices.SortFunc(people, func(a, b Mark) int { return strings.Compare(a.Actor, b.Actor) })
	return people
}

func uniqueNamesOf(people []Mark) (actors []string) {
	for _, m := range people {
		actors = append(actors, m.Actor)
	}
	return actors
}

// CheckNamesakes is called after an administrator has disabled the IAM user with the given name.
//
// A person who signs in through an external identity provider can have the same name, and the administrator may have
// meant that person. So CheckNamesakes returns an error if any such person can still sign in.
func (d *Directory) CheckNamesakes(name string) error {
	namesakes := d.state.Load().PeopleNamed(name)
	stillEnabled := slices.DeleteFunc(namesakes, func(person PersonRecord) bool { return person.Disabled })
	if len(stillEnabled) == 0 {
		return nil
	}
	return invalid("The user %s is disabled, but a person with that name can still sign in. "+
		"To lock the person out, disable one of %q.", name, uniqueNamesOf(stillEnabled))
}

// SetPersonDisabled locks out a person who signs in through an identity provider, or lets the person sign in again.
// Both changes end the person's existing sessions.
func (d *Directory) SetPersonDisabled(ctx context.Context, name string, disabled bool) error {
	return d.Update(ctx, func(tx *Tx) error {
		person, err := tx.FindPerson(name)
		switch {
		case err != nil:
			return err
		case person == nil:
			return tx.NoSuchUser(name) // NoSuchEntity, unless it can suggest who was meant
		case person.Disabled == disabled:
			return nil
		}

		// The field Time is a cutoff: sessions that began in that second or earlier are invalid.
		if disabled {
			person.Time = tx.Now
		} else {
			// A gateway that learned of the lock-out late may have begun a session after the cutoff. End such sessions
			// too, but spare the current second, so that the person can sign in at once.
			previousSecond := tx.Now.Add(-time.Second)
			if previousSecond.After(person.Time) {
				person.Time = previousSecond
			}
		}
		person.Disabled = disabled
		tx.putPerson(*person)
		return nil
	})
}

// person returns the record of the person with the given web identity (identity provider and subject), if there is one.
func (s *State) person(webIdentity string) (record PersonRecord, exists bool) {
	record, exists = s.marks[PersonMark(webIdentity)]
	return record, exists
}

// putPerson stores the record of a person who signs in through an identity provider.
func (tx *Tx) putPerson(record PersonRecord) { tx.putMark(PersonMark(record.WebIdentity), record) }

// NoSuchUser returns the error for a name that FindPerson does not know, with the people who may be meant.
func (s *State) NoSuchUser(name string) error {
	similar := slices.Concat(s.PeopleNamed(name), s.PeopleNamed(unverifiedPrefix+name))
	if len(similar) == 0 {
		return noSuchEntity("user", name)
	}
	return invalid("IAM has no user %s. If you mean a person, name one of %q.", name, uniqueNamesOf(similar))
}

// hasLockedOut reports whether a session belongs to a person who is or was locked out.
func (s *State) hasLockedOut(t *token) bool {
	if t.WebIdentity == "" {
		return false
	}
	m := s.marks[PersonMark(t.WebIdentity)]
	return m.Disabled || t.Issued <= m.Time.Unix()
}

// actorOf returns the name of a web identity in histories and logs.
func (s *State) actorOf(webIdentity string) string {
	if webIdentity == "" {
		return ""
	}
	return cmp.Or(s.marks[PersonMark(webIdentity)].Actor, webIdentity)
}

// recordPerson stores the name of a person who signs in through an identity provider, so that histories can show the
// name and an administrator can lock the person out.
func (c *call) recordPerson(session *token) error {
	name := nameIn(c.web.claims)
	if name == "" && session.Kind != signOnSession {
		// This is a program that assumes a role, such as a CI job. Every job has a new identity, so none is recorded.
		return nil
	}
	if stored, exists := c.state.person(session.WebIdentity); exists && stored.Name == name {
		return nil // without a write, known people can sign in even while the disk is full
	}

	return c.dir.Update(c.ctx, func(tx *Tx) error {
		person, _ := tx.person(session.WebIdentity) // empty at the first sign-in
		person.WebIdentity = session.WebIdentity
		person.Name = name
		// The Actor is the person's unique name in histories and logs. Once chosen, it never changes.
		if person.Actor == "" {
			person.Actor = tx.uniqueDisplayName(name, session.WebIdentity)
		}
		tx.putPerson(person)
		return nil
	})
}

// uniqueDisplayName chooses the unique name under which histories and logs show a person who signs in for the first
// time. webIdentity consists of the identity provider and the person's id there, as in "id.example.com 1234".
func (s *State) uniqueDisplayName(name, webIdentity string) string {
	if name == "" {
		return webIdentity
	}
	provider, _, _ := strings.Cut(webIdentity, " ")
	short := name + " (" + provider + ")" // "ann (id.example.com)"
	if !s.isDisplayNameTaken(short) {
		return short
	}
	return name + " (" + webIdentity + ")" // "ann (id.example.com 1234)"
}

// isDisplayNameTaken reports whether histories and logs already show some person under the given name.
func (s *State) isDisplayNameTaken(name string) bool {
	// Each person has a record in s.marks, with the display name in Actor. In all other records, Actor is empty.
	for _, record := range s.marks {
		if record.Actor == name {
			return true
		}
	}
	return false
}
