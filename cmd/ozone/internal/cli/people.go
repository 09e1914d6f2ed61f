package cli

import (
	"context"
	"errors"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
)

// RecordedName returns the name under which the history has the changes of somebody: ompb.Root for root's login name,
// and iam.Person.Actor for a person from an identity provider. Any other name stays as it is. People can often choose
// their own names, so root and users take precedence over a person with the same name.
func RecordedName(ctx context.Context, c *client.Client, name string) (string, error) {
	// These names need no lookup. UserName("") is the name of anonymous callers.
	if slices.Contains([]string{"", ompb.Root, ompb.UserName("")}, name) {
		return name, nil
	}
	gateways, err := c.RunningGateways(ctx)
	if err != nil {
		return "", err
	}
	if slices.ContainsFunc(gateways, func(g *ompb.AnnounceGateway) bool { return g.RootName == name }) {
		return ompb.Root, nil
	}
	_, err = c.GetUser(ctx, client.UserQuery{Name: name})
	if err == nil { // a user has this name
		return name, nil
	}
	if !errors.Is(err, ozerr.UserNotFound) {
		return name, err
	}
	state, err := c.IAM(ctx, 0)
	if err != nil {
		return "", err
	}
	person, err := iam.StateOf(state.Documents).FindPerson(name)
	if err != nil {
		return name, err
	}
	// If the name is the person's web identity (provider and subject), it is not replaced, because changes from before
	// the store knew the person's name are recorded under that identity.
	if person == nil || name == person.WebIdentity {
		return name, nil
	}
	return person.Actor, nil
}
