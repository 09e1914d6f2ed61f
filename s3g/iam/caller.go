package iam

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
)

// Caller is an authenticated user, session or root.
type Caller struct {
	Owner         string           // owns what the caller creates: a user name or identity.Account
	Principal     *authz.Principal // nil for users without a document
	User          string           // user name; "" for the sessions of roles and for root
	ID, ARN       string
	Created       time.Time           // of the user or role; zero for root and for users without a document
	Temporary     bool                // the credentials are those of a session
	ConditionKeys map[string][]string // nil for users without a document
	// WebIdentity is the name of the identity provider that signed the caller in and, after a space, the subject in
	// its token. It is "" for other callers.
	WebIdentity string

	accessKey AccessKeyDetails // of the access key that signed the request, or began the session
	actor     string           // of a session; see Actor
	firstKey  string           // of a session; see PermanentKey
	firstUser string           // of a role's session; see permanentUser
	keyProof  []byte           // of a session: that firstKey had its present secret
}

func (c *Caller) isRoot() bool { return c.Principal != nil && c.Principal.Root }

// Holder returns the id of the user or role whose permissions the caller has. All its sessions have the same one.
func (c *Caller) Holder() string {
	id, _, _ := strings.Cut(c.ID, ":")
	return id
}

// ofUserSession reports whether the credentials are those of a session of a user. They are not valid for IAM.
func (c *Caller) ofUserSession() bool {
	keepsUserARN := c.Temporary && strings.HasPrefix(c.ARN, arnPrefix) // other sessions get an ARN of STS
	return keepsUserARN || c.isFederated()
}

// permanentUser returns the id of the user whose access key signed the request, or began the session.
func (c *Caller) permanentUser() string {
	if strings.HasPrefix(c.ARN, stsPrefix+"assumed-role/") {
		return c.firstUser
	}
	return c.ID
}

func (c *Caller) isFederated() bool { return strings.Contains(c.ARN, ":federated-user/") }

const stsPrefix = "arn:aws:sts::" + identity.AccountID + ":"

// root returns the caller for the root credentials.
var root = sync.OnceValue(func() *Caller {
	arn := arnPrefix + "root"
	return &Caller{
		Owner: identity.Account, ID: identity.AccountID, ARN: arn,
		Principal:     &authz.Principal{Name: arn, Root: true},
		ConditionKeys: conditionKeys(arn, identity.AccountID, "Account", nil),
	}
})

// conditionKeys returns the keys with which the conditions of policies can test who the caller is.
func conditionKeys(arn, id, principalType string, tags []Tag) map[string][]string {
	keys := map[string][]string{
		"aws:principalarn": {arn}, "aws:userid": {id}, "aws:principaltype": {principalType},
		"aws:principalaccount": {identity.AccountID},
		"aws:username":         nil, // filled in later for users; a role has no user name
	}
	for _, tag := range tags {
		keys["aws:principaltag/"+strings.ToLower(tag.Key)] = []string{tag.Value}
	}
	return keys
}

// OpenCaller returns the caller with an access key in open mode, where every key is a user.
func OpenCaller(accessKey string) *Caller { return callerWithoutPolicies(accessKey) }

// callerWithoutPolicies returns the caller for a user about whom IAM stores nothing. All its properties follow from the
// user's name.
func callerWithoutPolicies(userName string) *Caller {
	return &Caller{
		Owner: userName, User: userName,
		ID: derivedID("AIDA", userName, idLength), ARN: arnPrefix + "user/" + userName,
	}
}

// callerForKey returns the caller who signs with an access key, or nil if the key is no longer valid. credential is
// what om returned for the key. It may come from a cache, so the user and the key are checked again here.
func (s *State) callerForKey(credential client.Credential, accessKey string, now time.Time) *Caller {
	user := s.Identity(User, credential.User)
	signsWithUserName := accessKey == credential.User // a user's name is an access key too

	// The command "ozone s3" creates users without an IAM record. For such a user, om reports the record's version
	// as 0, which distinguishes it from a user whose record has since been deleted.
	neverStoredInIAM := user == nil && credential.IAMVersion == 0
	if neverStoredInIAM && signsWithUserName {
		return callerWithoutPolicies(credential.User)
	}
	if user == nil || user.Disabled {
		return nil
	}
	if signsWithUserName { // this key has no status, expiry or policy of its own
		return s.caller(user)
	}

	key := user.key(accessKey)
	details := user.AccessKeyDetails[accessKey]
	isActive := key != nil && !key.Inactive
	if !isActive || details.expired(now) {
		return nil
	}
	return s.caller(user).withKeyLimits(details)
}

// withKeyLimits returns the caller c, restricted by the expiry and the policy of the access key with which it signs.
func (c *Caller) withKeyLimits(key AccessKeyDetails) *Caller {
	if !key.hasLimits() {
		return c
	}
	restricted := *c // a copy, because the user's other keys share c
	restricted.accessKey = key
	if key.parsed == nil { // only an expiry, no policy
		return &restricted
	}
	return restricted.limited(authz.Limit{
		Name:     "policy of the access key",
		Policies: []authz.Attached{{Name: "of the access key", Policy: key.parsed}},
		Strict:   true, // the limit holds even where a bucket policy grants the user access by name
	})
}

// limited returns a copy of c with another limit.
func (c *Caller) limited(by authz.Limit) *Caller {
	limited := *c
	p := *c.principal()
	p.Limits = append(slices.Clone(p.Limits), by)
	limited.Principal = &p
	return &limited
}

// Caller returns the caller for a user or one of its access keys, or for the ARN of a user, group or role.
func (d *Directory) Caller(ctx context.Context, name string) (*Caller, error) {
	s, err := d.State(ctx, anyVersion)
	if err != nil {
		return nil, err
	}
	if u := s.Identity(User, name); u != nil {
		return d.callerOf(ctx, s, u.ARN())
	}
	if u := s.AccessKeyOwner(name); u != nil {
		if caller := s.callerForKey(client.Credential{User: u.Name}, name, d.now()); caller != nil {
			return caller, nil
		}
		return nil, ozerr.New(ozerr.InvalidArgument,
			"The access key %s may do nothing: it is inactive or has expired.", name)
	}
	if strings.HasPrefix(name, "arn:") {
		return d.callerOf(ctx, s, name)
	}
	// The name may be that of a user of "ozone s3", whom only om knows.
	return d.callerOf(ctx, s, arnPrefix+"user/"+name)
}

// callerOf returns the caller for the user, group or role with exactly the given ARN, or NoSuchEntity if there is none.
func (d *Directory) callerOf(ctx context.Context, state *State, arn string) (*Caller, error) {
	for _, stored := range state.identities {
		if stored.ARN() == arn {
			return state.caller(stored), nil
		}
	}

	name, isUserARN := strings.CutPrefix(arn, arnPrefix+"user/")
	if !isUserARN {
		return nil, noSuchEntity("identity", arn)
	}
	// The right name is not enough: "user/alice" does not refer to the user whose ARN ends in "user/team/alice".
	if userHasOtherARN := state.Identity(User, name) != nil; userHasOtherARN {
		return nil, noSuchEntity("identity", arn)
	}

	// That leaves the users that were created with the command "ozone s3". Only om knows them, so they have no
	// policies.
	if _, err := d.findUserInOM(ctx, name); err != nil {
		return nil, err
	}
	return callerWithoutPolicies(name), nil
}

// Values returns the caller's values for a condition key of policies, such as aws:username. It implements
// authz.ConditionKeys.
func (c *Caller) Values(name string) []string {
	if c.ConditionKeys != nil {
		return c.ConditionKeys[name]
	}

	// A user that IAM does not store yet has no prepared keys. Give the same answers as for a stored user, so that the
	// user cannot evade a condition by getting stored, which takes no more than creating an access key.
	switch name {
	case "aws:username":
		return []string{c.User}
	case "aws:userid":
		return []string{c.ID}
	case "aws:principalarn":
		return []string{c.ARN}
	case "aws:principalaccount":
		return []string{identity.AccountID}
	case "aws:principaltype":
		return []string{"User"}
	}
	return nil
}

// copyConditionKeys returns all condition keys of the caller, in a new map that may be modified.
func (c *Caller) copyConditionKeys() map[string][]string {
	if c.ConditionKeys != nil {
		return maps.Clone(c.ConditionKeys)
	}

	// A user that was created outside IAM, with the command "ozone s3", has no prepared map.
	keys := conditionKeys(c.ARN, c.ID, "User", nil /* no tags */)
	keys["aws:username"] = []string{c.User}
	return keys
}

// String returns the caller for logs: the user name, or the last part of the ARN.
func (c *Caller) String() string {
	return cmp.Or(c.User, c.ARN[len(arnPrefix):])
}

// Actor returns the name under which the history of a bucket records the caller's changes: the user, the role or the
// web identity. The name of a session is no part of it, because the client could choose a new one for each change.
func (c *Caller) Actor() string {
	if c.actor != "" {
		return c.actor
	}
	return c.String()
}

// PermanentKey returns the access key with which the caller has signed or, for a session, the one that began it or its
// chain of roles. It is "" for a web identity.
func (c *Caller) PermanentKey(signedWith string) string {
	if c.Temporary {
		return c.firstKey
	}
	return signedWith
}

// caller returns the Caller for a user or a role: its policies, and the names and condition keys by which policies
// refer to it. The result is cached in s, and must not be modified.
func (s *State) caller(who *Identity) *Caller {
	cacheKey := string(who.Kind) + "/" + who.Name
	if cached, ok := s.callers.Load(cacheKey); ok {
		return cached.(*Caller)
	}

	const principalType = "User" // a role acts only through sessions, which replace this value
	caller := &Caller{
		Owner:         cmp.Or(who.Owner, identity.Account),
		Principal:     s.principalOf(who),
		ID:            who.ID,
		ARN:           who.ARN(),
		Created:       who.Created,
		ConditionKeys: conditionKeys(who.ARN(), who.ID, principalType, who.Tags),
	}
	if who.Kind == User {
		caller.User = who.Name
		caller.ConditionKeys["aws:username"] = []string{who.Name}
		caller.ConditionKeys["aws:groups"] = who.Groups // MinIO has this key, although AWS does not
	}
	s.callers.Store(cacheKey, caller)
	return caller
}

// principalOf collects what permission checks need to know about a user or a role: its policies, its permissions
// boundary, and the names ("entities") by which a bucket policy or a trust policy can refer to it.
func (s *State) principalOf(who *Identity) *authz.Principal {
	principal := &authz.Principal{
		// The id serves as the principal's name, because a user's name can pass to a later user.
		Name:     who.ID,
		Policies: s.policiesOf(who),
	}
	if who.Boundary != "" {
		boundary := s.attached(who.Boundary)
		limit := authz.Limit{Name: "permissions boundary " + boundary.Name, Policies: []authz.Attached{boundary}}
		principal.Limits = []authz.Limit{limit}
	}

	// A policy can refer to an identity by its present name, or by its permanent id. For users from the command
	// "ozone s3", the name serves as that id.
	byID := who.permanentID()
	if who.Kind == User {
		hasAccountARN := who.countsAsAccount() // some users can also be named as arn:aws:iam::NAME:root
		principal.Entities = authz.UserEntities(who.Path, who.Name, hasAccountARN)
		principal.Entities = append(principal.Entities, byID)
	} else {
		// A role never sends requests itself; its sessions do. So Entities is left for the session's names. The role's
		// names go into Parents, which makes a policy that names the role apply to all its sessions.
		byRoleName := entityOf(who.ARN())
		principal.Parents = []authz.Entity{byRoleName, byID}
	}
	return principal
}

// countsAsAccount reports whether policies can name the user as an account of its own, as in arn:aws:iam::alice:root.
// That is true of users that were created with the command "ozone s3". Either of two traits identifies such a user.
func (i *Identity) countsAsAccount() bool {
	if i.Owner != "" { // the user owns its buckets, whereas those of other users belong to the shared account
		return true
	}
	return i.ID == derivedID("AIDA", i.Name, idLength) // other users have random ids
}

// policiesOf returns the identity policies of a user or role, with those of the user's groups.
func (s *State) policiesOf(i *Identity) []authz.Attached {
	all := slices.Clip(i.inline) // so that append does not write into the shared array
	for _, arn := range i.Attached {
		all = append(all, s.attached(arn))
	}
	for _, name := range i.Groups {
		if g := s.Identity(Group, name); g != nil && g.Disabled {
			// As on MinIO, the users of a disabled group lose all their rights, and not only those of the group.
			const text = `{"Statement":{"Effect":"Deny","Action":"*","Resource":"*"}}`
			denyAll := parseOrDenyAll(text, authz.ParseIdentity)
			all = append(all, authz.Attached{Name: "disabled group " + name, Policy: denyAll})
		} else if g != nil {
			all = append(all, s.policiesOf(g)...)
		}
	}
	return all
}

// attached returns the managed policy with that ARN. If it does not exist, which should never
// happen, it returns a policy that denies everything.
func (s *State) attached(arn string) authz.Attached {
	if p := s.Policy(arn); p != nil {
		return authz.Attached{Name: p.Name, Policy: p.parsed}
	}
	return authz.Attached{Name: arn, Policy: authz.Unreadable()}
}

// entityOf returns the entity with that ARN, which is empty if policies cannot name it.
func entityOf(arn string) authz.Entity {
	e, _ := authz.EntityOf(arn)
	return e
}

// principal returns c.Principal. A user that was created outside IAM, with the command "ozone s3", has none, and gets
// a principal without policies.
func (c *Caller) principal() *authz.Principal {
	if c.Principal != nil {
		return c.Principal
	}
	const hasAccountARN = true // policies can also name such a user as arn:aws:iam::NAME:root
	return &authz.Principal{Name: c.User, Entities: authz.UserEntities("/", c.User, hasAccountARN)}
}
