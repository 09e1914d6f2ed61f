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

// nameIn returns the name of a person in the claims of a token, or "".
func nameIn(claims map[string]any) string {
	// isUnverified alone would accept an address about which the provider says nothing.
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

// FindPerson returns the one person whom name means; see PeopleNamed. Users and access keys take precedence: the result
// is nil if one of them has the name, and also if nobody has it. An ambiguous name is an error.
func (s *State) FindPerson(name string) (*Mark, error) {
	if s.Identity(User, name) != nil || s.AccessKeyOwner(name) != nil {
		return nil, nil
	}
	people := s.PeopleNamed(name)
	// Unlike a name, an Actor is unique.
	if i := slices.IndexFunc(people, func(m Mark) bool { return m.Actor == name }); i >= 0 {
		return &people[i], nil
	}
	switch len(people) {
	case 0:
		return nil, nil
	case 1:
		return &people[0], nil
	}
	return nil, invalid("Several people have signed in as %s. Name one of %q.", name, actorsOf(people))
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

func actorsOf(people []Mark) (actors []string) {
	for _, m := range people {
		actors = append(actors, m.Actor)
	}
	return actors
}

// CheckNamesakes returns an error if a person with the name of a user that was just disabled can still sign in. The
// administrator may have meant the person.
func (d *Directory) CheckNamesakes(name string) error {
	admitted := slices.DeleteFunc(d.state.Load().PeopleNamed(name), func(m Mark) bool { return m.Disabled })
	if len(admitted) == 0 {
		return nil
	}
	return invalid("The user %s is disabled, but a person with that name can still sign in. "+
		"To lock the person out, disable one of %q.", name, actorsOf(admitted))
}

// SetPersonDisabled locks a person out, or lets the person sign in again. The error is NoSuchEntity if nobody has
// a similar name.
func (d *Directory) SetPersonDisabled(ctx context.Context, name string, disabled bool) error {
	return d.Update(ctx, func(tx *Tx) error {
		m, err := tx.FindPerson(name)
		switch {
		case err != nil:
			return err
		case m == nil:
			return tx.NoSuchUser(name)
		case m.Disabled == disabled:
			return nil
		}
		// m.Time ends all sessions that began until then. Enabling advances it too, because a gateway may have begun
		// a session before it knew of the lock-out. It stays a second behind, so that a new sign-in works at once.
		lastSecond := tx.Now.Add(-time.Second)
		if disabled {
			m.Time = tx.Now
		} else if lastSecond.After(m.Time) {
			m.Time = lastSecond
		}
		m.Disabled = disabled
		tx.put(PersonMark(m.WebIdentity), m, nil)
		return nil
	})
}

// NoSuchUser returns the error for a name that FindPerson does not know, with the people who may be meant.
func (s *State) NoSuchUser(name string) error {
	similar := slices.Concat(s.PeopleNamed(name), s.PeopleNamed(unverifiedPrefix+name))
	if len(similar) == 0 {
		return noSuchEntity("user", name)
	}
	return invalid("IAM has no user %s. If you mean a person, name one of %q.", name, actorsOf(similar))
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

// notePerson stores the name of a person who signs in through an identity provider, so that histories can show the name
// and an administrator can lock the person out.
func (c *call) notePerson(t *token) error {
	document := PersonMark(t.WebIdentity)
	name := nameIn(c.web.claims)
	known, isKnown := c.state.marks[document]
	// The jobs of a CI system have no name, and assume roles under ever new subjects, so they are not recorded.
	isProgram := name == "" && t.Kind != signOnSession
	isUnchanged := isKnown && known.Name == name
	if isProgram || isUnchanged {
		return nil
	}
	return c.dir.Update(c.ctx, func(tx *Tx) error {
		m := tx.marks[document]
		m.WebIdentity = t.WebIdentity
		m.Name = name
		// The Actor is the name in histories and logs. It is chosen at the first sign-in, and never changes.
		m.Actor = cmp.Or(m.Actor, tx.unusedActor(name, t.WebIdentity))
		tx.put(document, m, nil)
		return nil
	})
}

// unusedActor chooses the unique name under which histories and logs show a new person: "NAME (PROVIDER)" or, if
// another person has that already, "NAME (PROVIDER SUBJECT)". webIdentity is "PROVIDER SUBJECT".
func (s *State) unusedActor(name, webIdentity string) string {
	if name == "" {
		return webIdentity
	}
	provider, _, _ := strings.Cut(webIdentity, " ")
	actor := name + " (" + provider + ")"
	for _, other := range s.marks {
		if other.Actor == actor {
			return name + " (" + webIdentity + ")"
		}
	}
	return actor
}
