package iam

import (
	"context"
	"slices"
)

// Members returns the users in a group, sorted by name.
func (s *State) Members(group string) []*Identity { return s.lists().members[group] }

// CreateGroup creates a group without members.
func (d *Directory) CreateGroup(ctx context.Context, name string) error {
	return d.Update(ctx, func(tx *Tx) error { return tx.create(&Identity{Kind: Group, Name: name, Path: "/"}) })
}

// maxMembersInChange is the number of documents that om accepts in one change, less one for the group.
const maxMembersInChange = 99

// SetMembership adds users to a group, which is created if it is missing, or removes them from the group. Up to
// maxMembersInChange users change in one step.
func (d *Directory) SetMembership(ctx context.Context, group string, users []string, isMember bool) error {
	users = slices.Compact(slices.Sorted(slices.Values(users)))
	// The sender comes last, because its own change may take away its right to the others.
	sender := senderIn(ctx).Caller.User
	if i := slices.Index(users, sender); i >= 0 {
		users = append(slices.Delete(users, i, i+1), sender)
	}
	for {
		batch := users[:min(len(users), maxMembersInChange)]
		err := d.Update(ctx, func(tx *Tx) error {
			if isMember && tx.Identity(Group, group) == nil {
				if err := tx.create(&Identity{Kind: Group, Name: group, Path: "/"}); err != nil {
					return err
				}
			}
			// The users of later batches are looked up too, so that a wrong name changes nothing.
			for i, name := range users {
				user, err := d.Find(ctx, tx.State, User, name)
				if err != nil {
					return err
				}
				if i >= len(batch) {
					continue
				}
				user = user.editableCopy()
				user.Groups = slices.DeleteFunc(user.Groups, func(g string) bool { return g == group })
				if isMember {
					user.Groups = append(user.Groups, group)
				}
				tx.PutIdentity(user)
			}
			return nil
		})
		users = users[len(batch):]
		if err != nil || len(users) == 0 {
			return err
		}
	}
}

// DeleteGroup deletes a group, which must have no members, and detaches its policies.
func (d *Directory) DeleteGroup(ctx context.Context, name string) error {
	return d.Update(ctx, func(tx *Tx) error {
		switch {
		case tx.Identity(Group, name) == nil:
			return noSuchEntity("group", name)
		case len(tx.Members(name)) > 0:
			return deleteConflict("must remove users from group first.")
		}
		tx.delete(string(Group) + "/" + name)
		return nil
	})
}

func createGroup(c *call) (fields, error) {
	g, err := c.newIdentity(Group, maxGroupName)
	if err != nil {
		return nil, err
	}
	if err := c.dir.Update(c.ctx, func(tx *Tx) error { return tx.create(g) }); err != nil {
		return nil, err
	}
	return fields{{"Group", g.responseFields(inFull)}}, nil
}

func getGroup(c *call, g *Identity) (fields, error) {
	show := func(u *Identity) fields { return u.responseFields(asListed) }
	page, err := pageOfSorted(c, "Users", c.state.Members(g.Name), sortKey, show)
	return append(fields{{"Group", g.responseFields(inFull)}}, page...), err
}

func addUserToGroup(c *call, tx *Tx, u *Identity) error {
	g, err := c.identity(tx.State, Group)
	switch {
	case err != nil:
		return err
	case slices.Contains(u.Groups, g.Name):
		return nil
	case len(u.Groups) == maxGroups:
		return limitExceeded("GroupsPerUser", maxGroups)
	}
	u.Groups = append(u.Groups, g.Name)
	return nil
}

func removeUserFromGroup(c *call, tx *Tx, u *Identity) error {
	g, err := c.identity(tx.State, Group)
	if err != nil {
		return err
	}
	u.Groups = slices.DeleteFunc(u.Groups, func(name string) bool { return name == g.Name })
	return nil
}

func listGroupsForUser(c *call, u *Identity) (fields, error) {
	groups := list{}
	for _, name := range u.Groups {
		if g := c.state.Identity(Group, name); g != nil {
			groups = append(groups, g.responseFields(asListed))
		}
	}
	return c.page("Groups", groups, "GroupName")
}
