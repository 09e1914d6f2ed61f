// A stored policy is bound to the users and roles that its names meant then. As on AWS, it is shown with the new name
// of a renamed one, and with the unique id of a deleted one.
//
// Invariant: storing the text that was shown binds the policy to the same entities again. That text is never too
// long, because a policy is stored only if it would also fit with the unique ids of its principals.

package iam

import (
	"cmp"
	"context"
	"encoding/json"
	"regexp"
	"strings"

	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
)

// uniqueID matches the id of a user, of a role, or of a session of a role.
var uniqueID = regexp.MustCompile(`^(AIDA[A-Z0-9]{17}|AROA[A-Z0-9]{17}(:.+)?)$`)

// ownerARN matches the ARN of a user of "ozone s3" as an account, which needs no such user to exist.
var ownerARN = regexp.MustCompile(`^arn:aws:iam::([^:]+):root$`)

// idOfNobody is shown for a name that meant nobody. A real id never has a zero.
const idOfNobody = "AIDA00000000000000000"

// permanentName returns a name that always means an entity, which is a result of Directory.resolve.
func permanentName(entity string) string {
	kind, name, _ := strings.Cut(entity, "/")
	if authz.Kind(kind) == authz.Owner {
		return "arn:aws:iam::" + name + ":root"
	}
	return cmp.Or(name, idOfNobody)
}

// resolveWithoutLookup returns the permanent id, such as "id/AIDA…", for a principal that a policy has written in a
// form that never changes its meaning. It returns "" for ordinary names, which have to be looked up.
func resolveWithoutLookup(principal authz.Entity) string {
	if principal.Kind != authz.User { // the policy parser classifies both forms below as users
		return ""
	}
	if uniqueID.MatchString(principal.Name) { // AIDA… or AROA…
		return authz.Entity{Kind: authz.ID, Name: principal.Name}.String()
	}
	if match := ownerARN.FindStringSubmatch(principal.Name); match != nil { // arn:aws:iam::OWNER:root
		return authz.Entity{Kind: authz.Owner, Name: match[1]}.String()
	}
	return ""
}

// GrowthByUniqueIDs returns how many bytes to reserve for a valid policy within its size limit.
//
// When a user or role is deleted, policies show its unique id in place of its name, as on AWS. The id can be longer
// than the name. The result is the growth in the worst case.
//
// bindings maps each principal in the policy to whom it means, such as "user/alice" to "id/AIDA…".
func GrowthByUniqueIDs(policy []byte, bindings map[string]string) (growth int) {
	forEachPrincipal(policy, func(principalType, name string) {
		principal, _ := authz.NamedEntity(principalType, name)
		if target, isBound := bindings[principal.String()]; isBound {
			shownAfterDeletion := permanentName(target)
			growth += max(len(shownAfterDeletion)-len(name), 0)
		}
	})
	return growth
}

// forEachPrincipal calls visit for each principal in a valid policy. principalType is its JSON key, such as "AWS".
func forEachPrincipal(policy []byte, visit func(principalType, name string)) {
	// RenamePrincipals already walks the policy, so use it and keep every name. It fails only for invalid JSON.
	_, _ = authz.RenamePrincipals(policy, func(principalType, name string) (string, error) {
		visit(principalType, name)
		return name, nil
	})
}

// PolicyWithCurrentNames returns the text of a bucket policy with the names that hold now. bound is the result of
// Principals from the time when the policy was stored. The text is unchanged unless a name has changed its meaning.
func (d *Directory) PolicyWithCurrentNames(ctx context.Context, text []byte, bound map[string]string) ([]byte, error) {
	return d.withPresentNames(ctx, text, bound, authz.MaxPolicy-len(text))
}

// withPresentNames updates the principals in a stored policy before a client reads it. If alice has been
// renamed to ann, the result has ann's ARN. If alice has been deleted, it has her unique id. bindings maps each
// name in the policy to the id that it stood for: "user/alice" to "id/AIDA…".
//
// The client must be able to store the result again without exceeding the size limit, so the policy grows by at
// most maxGrowth bytes.
func (d *Directory) withPresentNames(
	ctx context.Context, policy []byte, bindings map[string]string, maxGrowth int,
) ([]byte, error) {
	if len(bindings) == 0 {
		return policy, nil
	}
	state, err := d.Newest(ctx)
	if err != nil {
		return nil, err
	}

	// A principal whose new ARN does not fit is shown by its unique id. So set aside the bytes for the ids first.
	bytesForARNs := maxGrowth - GrowthByUniqueIDs(policy, bindings)
	renamer := principalRenamer{dir: d, state: state, bindings: bindings, bytesLeft: bytesForARNs}
	return authz.RenamePrincipals(policy, func(principalType, storedName string) (string, error) {
		return renamer.presentName(ctx, principalType, storedName)
	})
}

// principalRenamer finds the present names of the principals in one stored policy.
type principalRenamer struct {
	dir       *Directory
	state     *State
	bindings  map[string]string // whom each principal meant when the policy was stored; see Directory.Principals
	bytesLeft int               // by how much new ARNs may still lengthen the policy
}

// presentName returns the name to show for a principal of a stored policy. That is storedName, as long as it means the
// same user or role as when the policy was stored. principalType is the principal's JSON key, such as "AWS".
func (p *principalRenamer) presentName(ctx context.Context, principalType, storedName string) (string, error) {
	principal, _ := authz.NamedEntity(principalType, storedName)
	originalID, isBound := p.bindings[principal.String()]
	if !isBound { // not a particular user or role; "*", for example
		return storedName, nil
	}
	presentID, err := p.dir.resolve(ctx, p.state, principal)
	if err != nil {
		return "", err
	}
	if presentID == originalID {
		return storedName, nil
	}
	return p.replacementName(ctx, principalType, storedName, originalID)
}

// replacementName returns what a policy shows in place of oldName, after the user or role with the given permanent id
// has been renamed or deleted. It prefers the new ARN of a renamed user, and falls back to showing the id.
func (p *principalRenamer) replacementName(ctx context.Context, principalType, oldName, id string) (string, error) {
	fallback := permanentName(id)

	newARN := p.state.userARN(id) // "" for a deleted user, and for roles, which cannot be renamed
	newPrincipal, isValid := authz.NamedEntity(principalType, newARN)
	if !isValid {
		return fallback, nil
	}

	// The policy must stay within its size limit. Measure the ARN as JSON, because its path may need escapes.
	quoted, _ := json.Marshal(newARN) // a string cannot fail
	growth := len(quoted) - len(`""`) - len(oldName)
	if growth > p.bytesLeft {
		return fallback, nil
	}

	// A client may store the policy again as it is shown, so the ARN must lead back to the same user.
	resolvedID, err := p.dir.resolve(ctx, p.state, newPrincipal)
	if err != nil {
		return "", err
	}
	if resolvedID != id {
		return fallback, nil
	}
	p.bytesLeft -= growth
	return newARN, nil
}

// PermanentTrust returns the trust policy of a role with unique ids in place of the names of users and roles. A name
// can pass to somebody else, but an id cannot. So the result can be stored again later without changing who is trusted.
func (i *Identity) PermanentTrust() string {
	idsByPrincipal := i.Trusted // recorded when the trust policy was stored
	withIDs, err := authz.RenamePrincipals([]byte(i.Trust), func(principalType, name string) (string, error) {
		principal, _ := authz.NamedEntity(principalType, name)
		if id, ok := idsByPrincipal[principal.String()]; ok {
			return permanentName(id), nil
		}
		return name, nil
	})
	if err != nil {
		return i.Trust // the policy is empty or not valid JSON, so there are no names to replace
	}
	return string(withIDs)
}

// userARN returns the present ARN of the user with a permanent id such as "id/AIDA…", or "" if there is no such user.
func (s *State) userARN(permanentID string) string {
	for _, user := range s.All(User) {
		if user.permanentID().String() == permanentID {
			return user.ARN()
		}
	}
	return ""
}

// UserOfPrincipal returns the name of the user whom a principal means in a result of PolicyWithCurrentNames. If that
// user has been deleted, the name is the one in the policy, which for a user of IAM is the unique id.
func (d *Directory) UserOfPrincipal(ctx context.Context, value string) (name string, exists bool, err error) {
	state, err := d.Newest(ctx)
	if err != nil {
		return "", false, err
	}
	principal, _ := authz.NamedEntity("AWS", value)
	id := principal.String()
	if principal.Kind != authz.Owner {
		if id, err = d.resolve(ctx, state, principal); err != nil {
			return "", false, err
		}
	}
	if arn := state.userARN(id); arn != "" {
		return nameWithoutPath(entityOf(arn)), true, nil
	}
	name = nameWithoutPath(principal)
	user, err := d.Find(ctx, state, User, name)
	if HasCode(err, "NoSuchEntity") {
		return name, false, nil
	}
	return name, err == nil && user.permanentID().String() == id, err
}

// responseFields is Identity.responseFields with the present text of a role's trust policy.
func (c *call) responseFields(i *Identity, complete bool) (fields, error) {
	trust, err := c.dir.withPresentNames(c.ctx, []byte(i.Trust), i.Trusted, maxTrust-policySize(i.Trust))
	present := *i
	present.Trust = string(trust)
	return present.responseFields(complete), err
}
