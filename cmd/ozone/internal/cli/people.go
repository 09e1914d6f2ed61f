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

// RecordedName translates a name that an operator has typed into the name that the store's history uses for the same
// caller. For example, root may log in as "admin", but is always recorded as ompb.Root. An unknown name stays as it is.
func RecordedName(ctx context.Context, c *client.Client, name string) (string, error) {
	anonymous := ompb.UserName("")
	if needsNoLookup := slices.Contains([]string{"", ompb.Root, anonymous}, name); needsNoLookup {
		return name, nil
	}

	// Root's login name is known only to the gateways.
	gateways, err := c.RunningGateways(ctx)
	if err != nil {
		return "", err
	}
	if slices.ContainsFunc(gateways, func(g *ompb.AnnounceGateway) bool { return g.RootName == name }) {
		return ompb.Root, nil
	}

	// The store's own users are recorded under their plain names.
	_, err = c.GetUser(ctx, client.UserQuery{Name: name})
	if err == nil {
		return name, nil
	}
	if !errors.Is(err, ozerr.UserNotFound) {
		return name, err
	}

	// People from an identity provider come last. They can often choose their names, and must not pass for a user.
	return recordedNameOfPerson(ctx, c, name)
}

// recordedNameOfPerson returns the name that the history uses for a person who signs in through an identity provider,
// such as "ann (id.example.com)" for "ann". If there is no such person, name stays as it is.
func recordedNameOfPerson(ctx context.Context, c *client.Client, name string) (string, error) {
	const allDocuments = 0 // instead of only the changes after some version
	state, err := c.IAM(ctx, allDocuments)
	if err != nil {
		return "", err
	}
	person, err := iam.StateOf(state.Documents).FindPerson(name)
	if err != nil || person == nil {
		return name, err
	}

	// Until the store learns a person's readable name, it records changes under the provider's id for that person.
	// Leave that id untranslated, so that the operator can find those changes too.
	if name == person.WebIdentity {
		return name, nil
	}
	return person.Actor, nil
}
