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

// resolvePermanent returns the entity for a principal that is written as a unique id, or as arn:aws:iam::NAME:root.
// These forms never change their meaning, and need no lookup. It returns "" for all others.
func resolvePermanent(e authz.Entity) string {
	owner := ownerARN.FindStringSubmatch(e.Name)
	switch {
	case e.Kind != authz.User:
		return ""
	case uniqueID.MatchString(e.Name):
		return authz.Entity{Kind: authz.ID, Name: e.Name}.String()
	case owner != nil:
		return authz.Entity{Kind: authz.Owner, Name: owner[1]}.String()
	}
	return ""
}

// GrowthByUniqueIDs returns by how many bytes a valid policy gets longer at most, if its principals are deleted. These
// bytes count towards the policy's limit. bound is the result of Principals.
func GrowthByUniqueIDs(text []byte, bound map[string]string) (growth int) {
	_, _ = authz.RenamePrincipals(text, func(key, value string) (string, error) { // only invalid JSON fails
		named, _ := authz.NamedEntity(key, value)
		if entity, isBound := bound[named.String()]; isBound {
			growth += max(len(permanentName(entity))-len(value), 0)
		}
		return value, nil
	})
	return growth
}

// PresentPolicy returns the text of a bucket policy with the names that hold now. bound is the result of Principals
// from the time when the policy was stored. The text is unchanged unless a name has changed its meaning.
func (d *Directory) PresentPolicy(ctx context.Context, text []byte, bound map[string]string) ([]byte, error) {
	return d.withPresentNames(ctx, text, bound, authz.MaxPolicy-len(text))
}

// withPresentNames updates the principals in a stored policy for display. If alice has been renamed to ann, the result
// has ann's ARN. If alice has been deleted, it has her unique id.
//
// bound says what each name meant when the policy was stored, such as "id/AIDA…" for "user/alice". The text may grow by
// spare bytes. If a new ARN does not fit, the unique id is shown instead.
func (d *Directory) withPresentNames(
	ctx context.Context, text []byte, bound map[string]string, spare int,
) ([]byte, error) {
	if len(bound) == 0 {
		return text, nil
	}
	s, err := d.newest(ctx)
	if err != nil {
		return nil, err
	}
	spare -= GrowthByUniqueIDs(text, bound) // reserved, so that the unique ids always fit
	return authz.RenamePrincipals(text, func(key, value string) (string, error) {
		named, _ := authz.NamedEntity(key, value)
		entity, isBound := bound[named.String()]
		if !isBound {
			return value, nil
		}
		meantNow, err := d.resolve(ctx, s, named)
		if err != nil {
			return value, err
		}
		if meantNow == entity {
			return value, nil
		}
		// The name no longer means the entity. Show the new ARN of a renamed user, or else the unique id.
		arn := s.userARN(entity)       // roles cannot be renamed
		quoted, _ := json.Marshal(arn) // a string cannot fail; a path may have characters that need escapes
		growth := len(quoted) - len(`""`) - len(value)
		if renamed, isValid := authz.NamedEntity(key, arn); isValid && growth <= spare {
			// The new ARN is shown only if storing it would name the same entity again.
			meantByARN, err := d.resolve(ctx, s, renamed)
			if err != nil || meantByARN == entity {
				spare -= growth
				return arn, err
			}
		}
		return permanentName(entity), nil
	})
}

// PermanentTrust returns the trust policy of a role with unique ids in place of the names of users and roles. Whenever
// that text is stored, the role trusts the same entities as now.
func (i *Identity) PermanentTrust() string {
	text, err := authz.RenamePrincipals([]byte(i.Trust), func(key, value string) (string, error) {
		named, _ := authz.NamedEntity(key, value)
		if entity, isBound := i.Trusted[named.String()]; isBound {
			return permanentName(entity), nil
		}
		return value, nil
	})
	if err != nil { // such a text names nobody
		return i.Trust
	}
	return string(text)
}

// userARN returns the ARN of the user who is an entity, or "".
func (s *State) userARN(entity string) string {
	for _, u := range s.All(User) {
		if u.entity().String() == entity {
			return u.ARN()
		}
	}
	return ""
}

// shown is Identity.shown with the present text of a role's trust policy.
func (c *call) shown(i *Identity, complete bool) (fields, error) {
	trust, err := c.dir.withPresentNames(c.ctx, []byte(i.Trust), i.Trusted, maxTrust-policySize(i.Trust))
	present := *i
	present.Trust = string(trust)
	return present.shown(complete), err
}
