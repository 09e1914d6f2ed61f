package authz

import (
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
)

// Entity is what an element of Principal can name, apart from "*" and the account. Entities of
// different kinds are never equal, whatever names their users choose.
type Entity struct {
	Kind Kind
	Name string
}

func (e Entity) String() string { return string(e.Kind) + "/" + e.Name }

// Kind is a kind of entity. Some are the types of resources in ARNs.
type Kind string

// The kinds of entities.
const (
	User          Kind = "user"           // of IAM or "ozone s3": its path without the first slash, and its name
	Owner         Kind = "owner"          // a user of "ozone s3", which corresponds to an account
	CanonicalUser Kind = "canonical-user" // the canonical id of a user
	Role          Kind = "role"
	RoleSession   Kind = "assumed-role"     // ROLE/SESSION
	AnyPath       Kind = "user-of-any-path" // a user by its name alone, which only a Deny applies to
	Provider      Kind = "oidc-provider"
	Service       Kind = "service"
	ID            Kind = "id" // the unique id of a user or role of IAM, or of a session of a role
)

// UserEntities returns all the entities by which a policy can name a user. path is the user's IAM path, such as "/" or
// "/team/". owns is true for a standalone user, who owns buckets and objects and so can be named like an account.
//
// As on AWS, the path is a part of the user's identity. Otherwise someone who may create users only below /team/ could
// obtain the rights of user/alice by creating user/team/alice.
func UserEntities(path, name string, owns bool) []Entity {
	all := []Entity{{User, path[1:] + name}, {AnyPath, name}, {CanonicalUser, identity.CanonicalID(name)}}
	if owns {
		all = append(all, Entity{Owner, name})
	}
	return all
}

// EntityOf returns the entity with that ARN. The partition and the account do not matter. It returns
// false for the ARNs of other things.
func EntityOf(arn string) (Entity, bool) {
	parsed, ok := parseARN(arn)
	if !ok || parsed.region != "" {
		return Entity{}, false
	}
	kind, name, _ := strings.Cut(parsed.resource, "/")
	if name == "" {
		return Entity{}, false
	}
	switch parsed.service + " " + kind {
	case "iam user":
		return userByNameOrID(name), true
	case "iam role", "iam oidc-provider", "sts assumed-role", "sts federated-user":
		return Entity{Kind(kind), name}, true
	}
	return Entity{}, false
}

// userByNameOrID returns the user with that name or canonical id. No new user can have a canonical id as its name.
func userByNameOrID(name string) Entity {
	if identity.IsCanonicalID(name) {
		return Entity{CanonicalUser, name}
	}
	return Entity{User, name}
}

// principals are the callers that a statement applies to.
type principals struct {
	everybody     bool
	account       bool // the root user; an Allow leaves the decision about others to the identity policies
	entities      []Entity
	ofThisAccount []Entity // those that are named as belonging to this account
}

// ErrPrincipal is the error for an invalid principal, such as a user of this account that does not exist.
var ErrPrincipal = malformed("Invalid principal in policy")

// parsePrincipals parses the principals of a policy statement: either "*", or an object such as {"AWS": ["arn:..."]}.
func parsePrincipals(n *node) (*principals, error) {
	p := &principals{}
	if n.kind == jsonString && n.text == "*" {
		p.everybody = true
		return p, nil
	}
	if n.kind != jsonObject || len(n.fields) == 0 {
		return nil, ErrPrincipal
	}
	for _, f := range n.fields {
		values, ok := f.value.strings()
		if !ok {
			return nil, ErrPrincipal
		}
		for _, v := range values {
			if err := p.add(f.name, v); err != nil {
				return nil, err
			}
		}
	}
	return p, nil
}

// add adds one value of a Principal element to p. In {"AWS": "alice"}, the kind is "AWS" and the value is "alice". It
// returns ErrPrincipal if the value is malformed.
func (p *principals) add(kind, value string) error {
	if value == "" {
		return ErrPrincipal
	}

	switch kind {
	case "AWS":
		return p.addAWS(value)
	case "CanonicalUser":
		return p.addCanonicalUser(value)
	case "Federated":
		// Callers can come only from OIDC providers, which are named by ARN. Another provider, such as
		// accounts.google.com, is valid in a policy, but matches no caller here and so needs no entry.
		if entity, ok := EntityOf(value); ok && entity.Kind == Provider {
			p.entities = append(p.entities, entity)
		}
		return nil
	case "Service":
		p.entities = append(p.entities, Entity{Kind: Service, Name: value})
		return nil
	}
	return ErrPrincipal
}

// addCanonicalUser adds one value of "Principal": {"CanonicalUser": …}, which identifies the account or a user.
func (p *principals) addCanonicalUser(id string) error {
	if strings.ContainsAny(id, "*?") { // a principal cannot be a pattern
		return ErrPrincipal
	}
	if id == identity.CanonicalID(identity.Account) {
		p.account = true
		return nil
	}
	p.entities = append(p.entities, userByNameOrID(id))
	return nil
}

// addAWS adds one value of "Principal": {"AWS": …}. The value is "*", the ARN of an entity such as a user or a role, an
// account, or a plain user name. Entities of the store's own account are also noted in p.ofThisAccount, because they
// must exist when the policy is stored.
func (p *principals) addAWS(value string) error {
	if value == "*" {
		p.everybody = true
		return nil
	}
	if strings.ContainsAny(value, "*?") { // a principal cannot be a pattern
		return ErrPrincipal
	}

	if entity, ok := EntityOf(value); ok {
		p.entities = append(p.entities, entity)
		arn, _ := parseARN(value) // EntityOf has accepted the ARN
		if arn.account == "" || arn.account == identity.AccountID {
			p.ofThisAccount = append(p.ofThisAccount, entity)
		}
		return nil
	}
	if account := accountOf(value); account != "" {
		p.addAccount(account)
		return nil
	}
	if strings.HasPrefix(value, "arn:") { // the ARN of something that cannot be a principal
		return ErrPrincipal
	}

	user := userByNameOrID(value)
	p.entities = append(p.entities, user)
	p.ofThisAccount = append(p.ofThisAccount, user)
	return nil
}

// addAccount adds the account that a policy names, as in arn:aws:iam::ACCOUNT:root.
func (p *principals) addAccount(idOrUserName string) {
	switch {
	case idOrUserName == identity.AccountID: // the store's own account
		p.account = true
	case identity.IsAccountID(idOrUserName):
		// The id of another account is valid, but no caller belongs to that account.
	default:
		// A user who was created with the command "ozone s3" owns buckets and objects, as an AWS account does. So
		// policies can name such a user like an account: arn:aws:iam::alice:root.
		p.entities = append(p.entities, Entity{Kind: Owner, Name: idOrUserName})
	}
}

// accountOf returns the account that value names: with its id, or with an ARN such as
// arn:aws:iam::000000000000:root or, for a user of "ozone s3", arn:aws:iam::alice:root. It returns "" for
// other values.
func accountOf(value string) string {
	if identity.IsAccountID(value) {
		return value
	}
	arn, ok := parseARN(value)
	if !ok || arn.region != "" {
		return ""
	}
	if arn.service == "iam" && arn.resource == "root" {
		return arn.account
	}
	return ""
}

// namesWithoutPath reports whether p lists the caller by its bare user name, whatever IAM path the caller has. For
// example, "user/alice" matches the caller "user/team/alice". Only a Deny is matched this loosely.
func (p *principals) namesWithoutPath(q *Question) bool {
	caller := q.Principal
	if caller == nil {
		return false
	}

	for _, listed := range p.entities {
		if listed.Kind != User {
			continue
		}
		// Every user carries its bare name as an entity of the kind AnyPath. If the caller is a federated session,
		// the entities of the user who created the session are in Parents.
		bareName := Entity{Kind: AnyPath, Name: listed.Name}
		if slices.Contains(caller.Entities, bareName) || slices.Contains(caller.Parents, bareName) {
			return true
		}
	}
	return false
}

// principalMatch says how closely the principals of a statement match the caller. A greater value is a closer match.
type principalMatch int

const (
	noMatch      principalMatch = iota
	accountMatch                // the account: an Allow leaves the decision to the identity policies
	parentMatch                 // the role of a session, or the user of a federated session
	directMatch                 // the caller itself, or everybody
)

// match returns the closest way in which the listed principals include the caller.
func (p *principals) match(q *Question) principalMatch {
	if p.everybody { // "*" is as good as listing each caller individually
		return directMatch
	}
	if q.isAnonymous() { // only "*" includes anonymous callers
		return noMatch
	}

	closest := noMatch
	if p.account && q.callerBelongsToAccount() {
		closest = accountMatch
	}
	for _, entity := range p.entities {
		if q.isCaller(entity) {
			return directMatch
		}
		if q.isParentOfCaller(entity) { // the caller is a session of this role or user
			closest = parentMatch
		}
	}
	return closest
}

// exempts reports whether p, as the list in a NotPrincipal element, exempts the caller from its statement.
func (p *principals) exempts(q *Question) bool {
	match := p.match(q)
	if match == accountMatch { // as on AWS, listing the account exempts only root, and not the account's users
		return q.isRoot()
	}
	return match != noMatch
}

// isAnonymous reports whether the caller has neither a user name nor any other identity that a policy could name.
func (q *Question) isAnonymous() bool { return q.Caller == "" && q.Principal == nil }

// isParentOfCaller reports whether the caller is a session, and entity is the role or the user behind that session.
func (q *Question) isParentOfCaller(entity Entity) bool {
	return q.Principal != nil && slices.Contains(q.Principal.Parents, entity)
}

// isCaller reports whether the entity e, which a policy names, is the caller. A user without IAM policies has no
// q.Principal, and is recognized by the user name in q.Caller.
func (q *Question) isCaller(e Entity) bool {
	switch {
	case q.Principal != nil:
		return slices.Contains(q.Principal.Entities, e)
	case e.Kind == CanonicalUser:
		return e.Name == identity.CanonicalID(q.Caller)
	}
	namesUser := e.Kind == User || e.Kind == Owner
	return namesUser && e.Name == q.Caller
}

// callerBelongsToAccount reports whether the caller, who is not anonymous, belongs to the account. This is not so for
// services and users of identity providers.
func (q *Question) callerBelongsToAccount() bool {
	return q.Principal == nil || !slices.ContainsFunc(q.Principal.Entities,
		func(e Entity) bool { return e.Kind == Service || e.Kind == Provider })
}

// Entities returns the users, roles and role sessions among the policy's principals, as the keys of a map.
//
// The map's value says whether the entity must exist for the policy to be valid. An entity must exist if any statement
// refers to it as belonging to this store's account, rather than to a foreign account.
func (p *Policy) Entities() map[Entity]bool {
	mustExist := map[Entity]bool{}
	for i := range p.statements {
		listed := p.statements[i].principals
		if listed == nil {
			continue
		}
		for _, entity := range listed.entities {
			switch entity.Kind {
			case User, CanonicalUser, Role, RoleSession:
				mustExist[entity] = mustExist[entity] || slices.Contains(listed.ofThisAccount, entity)
			}
		}
	}
	return mustExist
}

// Bind replaces the names in the policy's principals by permanent ids, so that a new user "alice" does not inherit the
// rights of a deleted one. ids was stored with the policy, and maps "user/alice" to "id/AIDA…". Call Bind right after
// parsing.
func (p *Policy) Bind(ids map[string]string) {
	for i := range p.statements {
		who := p.statements[i].principals
		if who == nil {
			continue
		}
		for n, e := range who.entities {
			if id, ok := ids[e.String()]; ok {
				kind, name, _ := strings.Cut(id, "/")
				who.entities[n] = Entity{Kind(kind), name}
			}
		}
	}
}
