package access

import (
	"cmp"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
)

// ObjectOwner returns the owner of an object: its writer, unless the object ownership of the
// bucket says otherwise, either when the object was written or now (BucketOwnerEnforced).
func ObjectOwner(o *client.Object) string { return OwnerIn(o.Bucket, &o.ObjectInfo) }

// OwnerIn is ObjectOwner for an object in a listing of b. The Bucket of such objects is not set.
func OwnerIn(b client.Bucket, o *client.ObjectInfo) string {
	switch {
	case b.ObjectOwnership == authz.BucketOwnerEnforced:
		return b.Owner
	case o.ACL != nil && o.ACL.Owner != "":
		return o.ACL.Owner
	case o.FollowsBucket:
		return b.Owner
	}
	return o.Owner
}

// ownerOf returns the XML element for a user by name. In open mode the display name is the name.
func ownerOf(name string) s3xml.Owner {
	name = cmp.Or(name, identity.Anonymous)
	return s3xml.Owner{ID: identity.CanonicalID(name), DisplayName: name}
}

// Owners returns a function that converts user names to the XML elements for owners, initiators
// and grantees. In secure mode they contain the display name. If om does not know the user, or
// does not respond, the display name is the user name, so that listings do not fail.
func (a *Control) Owners(r *request.Request) func(name string) s3xml.Owner {
	if !a.Secure {
		return ownerOf
	}
	return func(name string) s3xml.Owner {
		owner := ownerOf(name)
		if u, err := a.usersByName.Get(r.Context(), name); err == nil && u.DisplayName != "" {
			owner.DisplayName = u.DisplayName
		}
		return owner
	}
}

// displayName returns the name of the user with that canonical id, "" if there is none. names
// caches the results.
func (a *Control) displayName(r *request.Request, id string, names map[string]string) (string, error) {
	if name, ok := names[id]; ok {
		return name, nil
	}
	// Users of IAM have ids that only the directory knows. om knows those of all other users.
	if a.Secure {
		name, err := a.IAM.Directory().UserNameByGranteeID(r.Context(), id)
		names[id] = name
		if name != "" || err != nil {
			return name, err
		}
	}
	u, err := a.store.GetUser(r.Context(), client.UserQuery{CanonicalID: id})
	if err != nil && !unknownUser(err) {
		return "", err
	}
	names[id] = cmp.Or(u.DisplayName, u.Name)
	return names[id], nil
}

// unknownUser reports whether err of GetUser means that the user does not exist.
func unknownUser(err error) bool {
	code := ozerr.CodeOf(err)
	return code == ozerr.UserNotFound || code == ozerr.NotSupported
}

// grantee returns a grant for the user or group with that id, URI or e-mail address. The caller
// sets its permission.
func (a *Control) grantee(r *request.Request, kind, who string) (authz.Grant, error) {
	who = request.Text(who)
	switch strings.ToLower(kind) {
	case "id":
		id, err := a.canonicalID(r, who)
		return authz.Grant{ID: id}, err
	case "uri":
		if !authz.IsGroup(who) {
			return authz.Grant{}, s3err.Argument("Group/URI", who, "Invalid group uri")
		}
		return authz.Grant{URI: who}, nil
	case "emailaddress":
		id, err := a.idOfEmail(r, who)
		return authz.Grant{ID: id}, err
	}
	return authz.Grant{}, s3err.Argument(kind, who, "Argument format not recognized")
}

// canonicalID checks a grantee of an ACL, given by canonical id or by user name, and returns the canonical id to store.
func (a *Control) canonicalID(r *request.Request, grantee string) (string, error) {
	const maxLength = 256
	if grantee == "" || len(grantee) > maxLength {
		return "", s3err.Argument("CanonicalUser/ID", grantee, "Invalid id")
	}
	// There is no user to look up in open mode, nor for the id of the account.
	if !a.Secure || grantee == identity.CanonicalID(identity.Account) {
		return grantee, nil
	}

	// Only IAM knows the canonical ids of its users. Ask IAM before om, which computes ids from user names: someone
	// with a specially chosen name could have the same id there, and would capture the grant.
	iamUserName, err := a.IAM.Directory().UserNameByGranteeID(r.Context(), grantee)
	if err != nil {
		return grantee, err
	}
	if isIDOfIAMUser := iamUserName != ""; isIDOfIAMUser {
		return grantee, nil
	}
	return a.findGranteeInOM(r, grantee)
}

// findGranteeInOM looks up a user in om, first by canonical id and then by name. It returns the id by which ACLs refer
// to that user.
func (a *Control) findGranteeInOM(r *request.Request, idOrName string) (string, error) {
	for _, query := range []client.UserQuery{{CanonicalID: idOrName}, {Name: idOrName}} {
		user, err := a.store.GetUser(r.Context(), query)
		if unknownUser(err) {
			continue
		}
		if err != nil {
			return "", err
		}
		// If the user was created through IAM, ACLs use an id that IAM has assigned, instead of om's.
		return a.IAM.Directory().GranteeID(r.Context(), user)
	}
	return "", s3err.Argument("CanonicalUser/ID", idOrName, "Invalid id")
}

// idOfEmail returns the canonical id of the user with that e-mail address.
func (a *Control) idOfEmail(r *request.Request, email string) (string, error) {
	if email != "" {
		u, err := a.store.GetUser(r.Context(), client.UserQuery{Email: email})
		if err == nil {
			return a.IAM.Directory().GranteeID(r.Context(), u)
		}
		if !unknownUser(err) {
			return "", err
		}
	}
	return "", s3err.UnresolvableGrantByEmailAddress.WithField("Email", email)
}
