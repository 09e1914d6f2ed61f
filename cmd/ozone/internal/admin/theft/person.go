package theft

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
)

// addPerson suspects a person from an identity provider, if the stolen name is a person's.
func (t *trace) addPerson(ctx context.Context, c *client.Client, present []client.IAMDocument) error {
	recorded, err := cli.RecordedName(ctx, c, t.name)
	if err != nil || !isWebIdentity(recorded) {
		t.namesakes = iam.StateOf(present).PeopleNamed(t.name)
		return err
	}
	if t.person, err = iam.StateOf(present).FindPerson(recorded); t.person == nil {
		return err
	}
	for _, name := range []string{t.person.Actor, t.person.WebIdentity} { // the latter until the store knew the name
		t.suspects = append(t.suspects, &ompb.Suspect{User: name, FromNs: t.since.UnixNano()})
	}
	return nil
}

// lockPersonOut ends the sessions of the person with the stolen name, and refuses new ones.
func (p *Plan) lockPersonOut() {
	switch person := p.trace.person; {
	case person == nil:
	case person.Disabled:
		p.Disabled = append(p.Disabled, "person "+person.Actor)
	default:
		p.step("person %s: lock out, because you have named this person", person.Actor)
		person.Disabled = true
		person.Time = time.Now()
		document := client.IAMDocument{Name: iam.PersonMark(person.WebIdentity), Content: encode(person)}
		p.documents = append(p.documents, document)
	}
}

// personIn returns the zero Person for the document of any other mark.
func personIn(d client.IAMDocument) iam.Person { return markIn([]client.IAMDocument{d}, d.Name).Person }

// noteLockOut records, by the name of the document, whether a person was locked out before the thief changed that.
// A later decision of somebody else ends the record.
func (t *trace) noteLockOut(change *ompb.IAMChange, hostile bool) {
	before := personIn(client.IAMDocumentFrom(change.Before))
	after := client.IAMDocumentFrom(change.After)
	_, isRecorded := t.wasLockedOut[after.Name]
	switch {
	case before.Disabled == personIn(after).Disabled:
	case !hostile:
		delete(t.wasLockedOut, after.Name)
	case !isRecorded:
		t.wasLockedOut[after.Name] = before.Disabled
	}
}

// changedLockOuts returns the people whom the thief has let in or locked out. As for users, no command lets anybody in.
func (p *Plan) changedLockOuts() (found []Finding) {
	for _, document := range slices.Sorted(maps.Keys(p.trace.wasLockedOut)) {
		person := personIn(p.present[document])
		isStolen := p.trace.person != nil && p.trace.person.Actor == person.Actor
		switch {
		case isStolen, person.Disabled == p.trace.wasLockedOut[document]:
		case person.Disabled:
			found = append(found, finding("person "+person.Actor+": locked out"))
		default:
			found = append(found, finding("person "+person.Actor+": no longer locked out",
				"ozone mc admin user disable -- store "+cli.ShellWord(person.Actor)))
		}
	}
	return found
}
