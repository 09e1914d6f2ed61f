package theft

import (
	"context"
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
