package iam

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
)

// sessionCaller returns the caller for a request with temporary credentials. owner is the user, role or root from which
// the session has its rights, and session is the decrypted session token.
func (s *State) sessionCaller(owner *Caller, session *token) *Caller {
	if session.Limited { // the session was requested with policies that narrow the owner's rights
		owner = owner.limited(s.limitOf(session))
	}

	// Other requests share owner, so work on a copy.
	caller := *owner
	caller.Principal = new(*owner.principal())
	caller.ConditionKeys = owner.copyConditionKeys()
	caller.Temporary = true
	session.addConditionKeys(caller.ConditionKeys)

	// Histories attribute changes to the person who has signed in at an identity provider, or else to the owner.
	caller.WebIdentity = session.WebIdentity
	caller.actor = cmp.Or(s.actorOf(session.WebIdentity), owner.String())

	// Remember which access key began the session, and the hash of its secret. If the caller begins a further session,
	// that one must also end when the key is revoked.
	caller.firstKey = session.FirstKey
	caller.keyProof = session.Proof

	// Two kinds of sessions have an id and an ARN of their own, instead of the owner's.
	switch session.Kind {
	case roleSession:
		caller.becomeRoleSession(session)
	case federatedSession:
		caller.becomeFederatedUser(session)
	}
	return &caller
}

// addConditionKeys adds the condition keys by which policies can test the session: its start, its tags, and that it was
// begun without multi-factor authentication.
func (t *token) addConditionKeys(keys map[string][]string) {
	keys["aws:tokenissuetime"] = []string{time.Unix(t.Issued, 0).UTC().Format(time.RFC3339)}
	keys["aws:multifactorauthpresent"] = []string{"false"}
	for _, tag := range t.Tags {
		keys["aws:principaltag/"+strings.ToLower(tag.Key)] = []string{tag.Value}
	}
}

// becomeRoleSession changes c from a role into one session of that role, with the id, the ARN and the condition keys
// that AWS gives such a session. c must not be shared with other requests.
func (c *Caller) becomeRoleSession(session *token) {
	roleName := session.Name
	sessionID := c.ID + ":" + session.Session
	sessionARN := stsPrefix + "assumed-role/" + roleName + "/" + session.Session
	c.becomeSession(sessionID, sessionARN)
	c.firstUser = session.FirstUser

	c.ConditionKeys["aws:principaltype"] = []string{"AssumedRole"}
	if session.Provider != "" {
		c.ConditionKeys["aws:federatedprovider"] = []string{session.Provider}
	}

	// A chain of sessions must not outlast the access key that began it. Pass the key's expiry on: any session that
	// c requests is cut off at c.accessKey.Expires.
	c.accessKey.Expires = session.KeyExpires
}

// becomeFederatedUser changes c from a user into a session from GetFederationToken, with the id, the ARN and the
// condition keys that AWS gives such a session. c must not be shared with other requests.
func (c *Caller) becomeFederatedUser(session *token) {
	sessionID := identity.AccountID + ":" + session.Session
	sessionARN := stsPrefix + "federated-user/" + session.Session
	c.becomeSession(sessionID, sessionARN)

	c.ConditionKeys["aws:principaltype"] = []string{"FederatedUser"}
	c.ConditionKeys["aws:principalarn"] = []string{c.ARN}
	delete(c.ConditionKeys, "aws:username")
}

// becomeSession changes c from a user or a role into a session with the given id and ARN.
func (c *Caller) becomeSession(id, arn string) {
	c.ID = id
	c.ARN = arn
	c.User = "" // the session does not count as the user itself
	c.ConditionKeys["aws:userid"] = []string{id}
	// Entities are the names by which policies refer to the caller. The names of the user or role move to Parents.
	// What a policy grants to those names still reaches the session, but only within the session's own policies and
	// permissions boundary.
	c.Principal.Parents = append(slices.Clone(c.Principal.Parents), c.Principal.Entities...)
	c.Principal.Entities = []authz.Entity{entityOf(arn), {Kind: authz.ID, Name: id}}
	c.Principal.Name = arn
}

// limitOf collects the policies with which a session was requested. They grant nothing, but form an upper limit: the
// session keeps only those rights of its user or role that one of these policies allows too.
func (s *State) limitOf(session *token) authz.Limit {
	limit := authz.Limit{Name: "policy of the session"}
	if inline := session.parsed; inline != nil {
		limit.Policies = append(limit.Policies, authz.Attached{Name: "of the session", Policy: inline})
	}
	for _, arn := range session.PolicyARNs {
		limit.Policies = append(limit.Policies, s.attached(arn))
	}

	// A strict limit holds even if a bucket policy grants the caller more. That is what MinIO's clients expect, whereas
	// AWS lets the bucket policy win.
	limit.Strict = session.usesMinIOPolicies()
	return limit
}
