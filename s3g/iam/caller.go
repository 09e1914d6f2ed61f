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

func conditionKeys(arn, id, kind string, tags []Tag) map[string][]string {
	keys := map[string][]string{
		"aws:principalarn": {arn}, "aws:userid": {id}, "aws:principaltype": {kind},
		"aws:principalaccount": {identity.AccountID}, "aws:username": nil,
	}
	for _, t := range tags {
		keys["aws:principaltag/"+strings.ToLower(t.Key)] = []string{t.Value}
	}
	return keys
}

// OpenCaller returns the caller with an access key in open mode, where every key is a user.
func OpenCaller(accessKey string) *Caller {
	return &Caller{
		Owner: accessKey, User: accessKey,
		ID: derivedID("AIDA", accessKey, idLength), ARN: arnPrefix + "user/" + accessKey,
	}
}

// callerForKey returns the caller who signs with an access key, nil if the key is not active. c is the
// credential that om returned for the key. It may come from a cache.
func (s *State) callerForKey(c client.Credential, accessKey string, now time.Time) *Caller {
	u := s.Identity(User, c.User)
	withoutDocument := u == nil && c.IAMVersion == 0 // a user of "ozone s3" whom IAM has never changed
	switch {
	case withoutDocument && accessKey == c.User:
		// Such a user has no policies, and so gets the same kind of caller as in open mode.
		return OpenCaller(c.User)
	case u == nil, u.Disabled: // deleted, or disabled
		return nil
	case accessKey == c.User:
		// The user's name is an access key too, which has neither an expiry nor a policy.
		return s.caller(u)
	}
	k := u.key(accessKey)
	details := u.AccessKeyDetails[accessKey]
	switch {
	case k == nil, k.Inactive, details.expired(now):
		return nil
	case details.limitsKeptBy(AccessKeyDetails{}): // the key has neither an expiry nor a policy
		return s.caller(u)
	}
	caller := *s.caller(u) // a copy, because the user's other keys share the original
	caller.accessKey = details
	if details.parsed == nil { // only an expiry, no policy
		return &caller
	}
	policies := []authz.Attached{{Name: "of the access key", Policy: details.parsed}}
	return caller.limited(authz.Limit{Name: "policy of the access key", Policies: policies, Strict: true})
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

// callerOf returns the caller with an ARN, which may also be that of a user without a document.
func (d *Directory) callerOf(ctx context.Context, s *State, arn string) (*Caller, error) {
	for _, i := range s.identities {
		if i.ARN() == arn {
			return s.caller(i), nil
		}
	}
	name, ok := strings.CutPrefix(arn, arnPrefix+"user/")
	if !ok || s.Identity(User, name) != nil { // a user with that name but another path is not meant
		return nil, noSuchEntity("identity", arn)
	}
	if _, err := d.Find(ctx, s, User, name); err != nil {
		return nil, err
	}
	// A user of "ozone s3" without a document has no policies, and so gets the same kind of caller as in open mode.
	return OpenCaller(name), nil
}

// Values implements authz.ConditionKeys.
func (c *Caller) Values(name string) []string {
	if c.ConditionKeys != nil {
		return c.ConditionKeys[name]
	}
	// A user of "ozone s3" whom IAM has never changed has no map of keys. The values must equal those after a change,
	// because users can cause one themselves, by creating an access key.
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

// copyKeys returns all condition keys of the caller, also of a user without a document.
func (c *Caller) copyKeys() map[string][]string {
	if c.ConditionKeys != nil {
		return maps.Clone(c.ConditionKeys)
	}
	keys := conditionKeys(c.ARN, c.ID, "User", nil)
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

// caller returns the caller for a user or a role. It is built once for each state.
func (s *State) caller(i *Identity) *Caller {
	name := string(i.Kind) + "/" + i.Name
	if c, ok := s.callers.Load(name); ok {
		return c.(*Caller)
	}
	p := &authz.Principal{Name: i.ID, Policies: s.policiesOf(i)} // a later user with the same name has another id
	if i.Boundary != "" {
		boundary := s.attached(i.Boundary)
		p.Limits = []authz.Limit{{Name: "permissions boundary " + boundary.Name, Policies: []authz.Attached{boundary}}}
	}
	c := &Caller{
		Owner: cmp.Or(i.Owner, identity.Account), Principal: p, ID: i.ID, ARN: i.ARN(), Created: i.Created,
		ConditionKeys: conditionKeys(i.ARN(), i.ID, "User", i.Tags),
	}
	if i.Kind == User {
		c.User = i.Name
		c.ConditionKeys["aws:username"] = []string{i.Name}
		c.ConditionKeys["aws:groups"] = i.Groups // of MinIO
		// Policies can also name a user of "ozone s3" as an account, as in arn:aws:iam::alice:root. Only such a user
		// has an id that is derived from its name.
		countsAsAccount := i.Owner != "" || i.ID == derivedID("AIDA", i.Name, idLength)
		p.Entities = append(authz.UserEntities(i.Path, i.Name, countsAsAccount), i.entity())
	} else {
		// A role acts only through its sessions, for which the role is the parent.
		p.Parents = []authz.Entity{entityOf(i.ARN()), i.entity()}
	}
	s.callers.Store(name, c)
	return c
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

// session returns the caller for a session of base, which is a user, a role or root.
func (s *State) session(base *Caller, t *token) *Caller {
	if t.Limited {
		base = base.limited(s.limitOf(t))
	}
	// Other requests share base, so the session gets copies of the caller, its principal and its condition keys.
	c := *base
	c.Principal = new(*base.principal())
	c.Temporary = true
	c.WebIdentity = t.WebIdentity
	c.actor = cmp.Or(s.actorOf(t.WebIdentity), base.String())
	c.firstKey = t.FirstKey
	c.keyProof = t.Proof
	c.ConditionKeys = base.copyKeys()
	c.ConditionKeys["aws:tokenissuetime"] = []string{time.Unix(t.Issued, 0).UTC().Format(time.RFC3339)}
	c.ConditionKeys["aws:multifactorauthpresent"] = []string{"false"}
	for _, tag := range t.Tags {
		c.ConditionKeys["aws:principaltag/"+strings.ToLower(tag.Key)] = []string{tag.Value}
	}
	// With GetSessionToken and single sign-on, the caller is still the user.
	switch t.Kind {
	case roleSession:
		c.becomeRoleSession(t)
	case federatedSession:
		c.becomeFederatedUser(t)
	}
	return &c
}

// becomeRoleSession turns c, a private copy of a role's caller, into the session of that role with the token t.
func (c *Caller) becomeRoleSession(t *token) {
	c.becomeSession(c.ID+":"+t.Session, stsPrefix+"assumed-role/"+t.Name+"/"+t.Session)
	c.ConditionKeys["aws:principaltype"] = []string{"AssumedRole"}
	// A role has no access key, so the token carries the expiry of the key that began the session.
	c.accessKey.Expires = t.KeyExpires
	if t.Provider != "" {
		c.ConditionKeys["aws:federatedprovider"] = []string{t.Provider}
	}
}

// becomeFederatedUser turns c, a private copy of a user's caller, into a session from GetFederationToken.
func (c *Caller) becomeFederatedUser(t *token) {
	c.becomeSession(identity.AccountID+":"+t.Session, stsPrefix+"federated-user/"+t.Session)
	c.ConditionKeys["aws:principaltype"] = []string{"FederatedUser"}
	c.ConditionKeys["aws:principalarn"] = []string{c.ARN}
	delete(c.ConditionKeys, "aws:username")
}

// becomeSession gives c the id and the ARN of a session. The user or role behind the session becomes a parent. A policy
// that names a parent applies to the session too, but does not override the session's limits.
func (c *Caller) becomeSession(id, arn string) {
	c.ID = id
	c.ARN = arn
	c.User = ""
	c.ConditionKeys["aws:userid"] = []string{id}
	c.Principal.Parents = append(slices.Clone(c.Principal.Parents), c.Principal.Entities...)
	c.Principal.Entities = []authz.Entity{entityOf(arn), {Kind: authz.ID, Name: id}}
	c.Principal.Name = arn
}

// limitOf returns the limit that the policies of a session put on it.
func (s *State) limitOf(t *token) authz.Limit {
	// On AWS, a bucket policy that names the caller overrides the session's policies. MinIO has no bucket policies for
	// users, so for its kinds of sessions the limit is strict: it always applies.
	l := authz.Limit{Name: "policy of the session", Strict: t.followsMinIO()}
	if t.parsed != nil {
		l.Policies = append(l.Policies, authz.Attached{Name: "of the session", Policy: t.parsed})
	}
	for _, arn := range t.PolicyARNs {
		l.Policies = append(l.Policies, s.attached(arn))
	}
	return l
}

// entityOf returns the entity with that ARN, which is empty if policies cannot name it.
func entityOf(arn string) authz.Entity {
	e, _ := authz.EntityOf(arn)
	return e
}

// principal returns the principal of c, also for a user without a document.
func (c *Caller) principal() *authz.Principal {
	if c.Principal != nil {
		return c.Principal
	}
	return &authz.Principal{Name: c.User, Entities: authz.UserEntities("/", c.User, true)}
}
