package iam

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
)

// noEntity stands for a user or role that does not exist.
var noEntity = authz.Entity{Kind: authz.ID}.String()

// Principals maps the users, roles and sessions that a policy names to their permanent ids, such as "user/alice" to
// "id/AIDA…". The result must be stored with the policy, for authz.Policy.Bind: as on AWS, the policy does not apply to
// others who get these names later. The error is authz.ErrPrincipal if a user or role of this account does not exist.
func (d *Directory) Principals(ctx context.Context, p *authz.Policy) (map[string]string, error) {
	named := p.Entities()
	if len(named) == 0 {
		return nil, nil
	}
	s, err := d.newest(ctx)
	if err != nil {
		return nil, err
	}
	ids := map[string]string{}
	for e, ofThisAccount := range named {
		id, err := d.resolve(ctx, s, e)
		switch {
		case err != nil:
			return nil, err
		case id == noEntity && ofThisAccount:
			return nil, authz.ErrPrincipal
		}
		ids[e.String()] = id
	}
	return ids, nil
}

// resolve returns the permanent form of the entity that e means now, such as "id/AIDA…" for "user/alice", or
// noEntity if there is none.
func (d *Directory) resolve(ctx context.Context, s *State, e authz.Entity) (string, error) {
	if entity := resolvePermanent(e); entity != "" {
		return entity, nil
	}
	switch e.Kind {
	case authz.Role:
		if r := s.Identity(Role, nameWithoutPath(e)); r != nil && entityOf(r.ARN()) == e {
			return r.entity().String(), nil
		}
		return noEntity, nil
	case authz.RoleSession:
		role, session, _ := strings.Cut(e.Name, "/")
		if r := s.Identity(Role, role); r != nil {
			return authz.Entity{Kind: authz.ID, Name: r.ID + ":" + session}.String(), nil
		}
		return noEntity, nil
	case authz.CanonicalUser:
		if u := s.grantees()[e.Name]; u != nil {
			return u.entity().String(), nil
		}
		return d.resolveUser(ctx, s, e, client.UserQuery{CanonicalID: e.Name})
	}
	return d.resolveUser(ctx, s, e, client.UserQuery{Name: e.Name})
}

// nameWithoutPath returns "alice" for the user or role "team/alice".
func nameWithoutPath(e authz.Entity) string { return e.Name[strings.LastIndexByte(e.Name, '/')+1:] }

// resolveUser returns the permanent id of the user e, such as "id/AIDA…", or noEntity. It first looks among the
// documents of IAM in s, and then sends the query to om.
func (d *Directory) resolveUser(ctx context.Context, s *State, e authz.Entity, query client.UserQuery) (string, error) {
	// A user of IAM matches only if e has the user's path too.
	const asOwner = false
	namesake := s.Identity(User, nameWithoutPath(e))
	if namesake != nil && slices.Contains(authz.UserEntities(namesake.Path, namesake.Name, asOwner), e) {
		return namesake.entity().String(), nil
	}
	// Only om knows the users without a document, and finds a user by the canonical id of its name.
	u, err := d.store.GetUser(ctx, query)
	switch {
	case errors.Is(err, ozerr.UserNotFound):
		return noEntity, nil
	case err != nil:
		return "", err
	}
	if i := s.Identity(User, u.Name); i != nil {
		if e.Kind == authz.User { // i has another path, so it is another user
			return noEntity, nil
		}
		return i.entity().String(), nil
	}
	return PlainUser(u).entity().String(), nil
}

// entity returns the entity that never means another user or role. Users of "ozone s3" are identified by name, like
// their buckets.
func (i *Identity) entity() authz.Entity {
	if i.Owner != "" {
		return authz.Entity{Kind: authz.Owner, Name: i.Owner}
	}
	return authz.Entity{Kind: authz.ID, Name: i.ID}
}

// GranteeID returns the canonical id by which ACLs name a user. That of a user of IAM comes from the unique id, so a
// grant never passes to a later user with the same name.
func (d *Directory) GranteeID(ctx context.Context, u client.User) (string, error) {
	s, err := d.newest(ctx)
	if err != nil {
		return "", err
	}
	// Only users of "ozone s3" have an Owner. They keep the canonical id of their name.
	if i := s.Identity(User, u.Name); i != nil && i.Owner == "" {
		return identity.CanonicalID(i.ID), nil
	}
	return u.CanonicalID, nil
}

// Grantee returns the name of the user of IAM whose GranteeID is id, "" if there is none.
func (d *Directory) Grantee(ctx context.Context, id string) (string, error) {
	s, err := d.State(ctx, anyVersion)
	if err != nil {
		return "", err
	}
	if u := s.grantees()[id]; u != nil {
		return u.Name, nil
	}
	return "", nil
}
