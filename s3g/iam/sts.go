package iam

import (
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
)

const (
	userSessionDefault = 43200
	userSessionMax     = 129600
	selfSessionMax     = 604800 // of AssumeRole without a role, as in MinIO
	maxSessionPolicy   = 2048
	maxSealed          = 6000 // characters of a session token: it has to fit into headers and URLs
)

var sessionName = regexp.MustCompile(`^[\w+=,.@-]{2,64}$`)

// stsOperations returns the operations of STS by name.
var stsOperations = sync.OnceValue(func() map[string]operation {
	return map[string]operation{
		"GetCallerIdentity": getCallerIdentity, "AssumeRole": assumeRole,
		"GetSessionToken": getSessionToken, "GetFederationToken": getFederationToken,
		"AssumeRoleWithWebIdentity": assumeRoleWithWebIdentity,
	}
})

// requireSigned returns an error for anonymous callers.
func (c *call) requireSigned() error {
	if c.Caller == nil {
		return errAnonymous
	}
	c.Decision = authz.Decision{Allowed: true, Reason: "signed"}
	return nil
}

func getCallerIdentity(c *call) (fields, error) {
	if err := c.requireSigned(); err != nil {
		return nil, err
	}
	return fields{{"UserId", c.Caller.ID}, {"Account", identity.AccountID}, {"Arn", c.Caller.ARN}}, nil
}

// sessionSeconds returns the parameter DurationSeconds, or the default if the request has none.
func (c *call) sessionSeconds(defaultSeconds, maxSeconds int) (int, error) {
	v := c.Form.Get("DurationSeconds")
	if v == "" {
		return min(defaultSeconds, maxSeconds), nil
	}
	n, err := strconv.Atoi(v)
	if err != nil || n < minSession {
		return 0, invalid("DurationSeconds must be at least %d.", minSession)
	}
	if n > maxSeconds {
		return 0, invalid("The requested DurationSeconds exceeds the maximum of %d seconds.", maxSeconds)
	}
	return n, nil
}

// readSessionPolicies validates the optional policies with which a request limits its new session, and puts them into
// the session's token. There can be one inline policy, and several ARNs of managed policies.
func (c *call) readSessionPolicies(session *token) (err error) {
	session.Policy = c.Form.Get("Policy")
	session.PolicyARNs = c.listParameter("PolicyArns", ".arn")
	session.Limited = session.Policy != "" || len(session.PolicyARNs) > 0

	const maxPolicyARNs = 10 // as on AWS
	if len(session.PolicyARNs) > maxPolicyARNs {
		return fail(http.StatusBadRequest, "PackedPolicyTooLarge",
			"A session can have at most %d managed policies.", maxPolicyARNs)
	}
	if len(session.Policy) > maxSessionPolicy {
		return fail(http.StatusBadRequest, "PackedPolicyTooLarge",
			"The session policies have more than %d characters.", maxSessionPolicy)
	}
	for _, arn := range session.PolicyARNs {
		if c.state.Policy(arn) == nil {
			return noSuchPolicy(arn)
		}
	}

	if session.Policy == "" {
		return nil
	}
	if session.usesMinIOPolicies() {
		// Only MinIO has this kind of session, so the client has written the policy in MinIO's dialect.
		session.Policy, err = authz.FromMinIO([]byte(session.Policy))
		return err
	}
	return authz.CheckIdentity(session.Policy)
}

// issueCredentials completes the token of a new session, and returns the response with the temporary credentials. The
// session lasts defaultSeconds, unless the request has DurationSeconds, which can be up to maxSeconds.
func (c *call) issueCredentials(session *token, defaultSeconds, maxSeconds int) (fields, error) {
	seconds, err := c.sessionSeconds(defaultSeconds, maxSeconds)
	if err != nil {
		return nil, err
	}
	if err := checkTags(session.Tags); err != nil {
		return nil, err
	}
	if session.Kind != signOnSession && c.asksForTransitiveTags() { // single sign-on cannot begin further sessions
		return nil, fail(http.StatusNotImplemented, "NotImplemented", "Transitive tags (TransitiveTagKeys) are not "+
			"implemented. Leave them out: when one session begins another, the new session does not inherit any tags.")
	}

	session.Key = newID("ASIA", keyLength) // AWS's prefix for temporary access keys
	expires := c.setLifetime(session, seconds)
	c.tieToPermanentKey(session) // so that revoking the caller's access key also ends the session

	if signsInThroughProvider := c.web != nil; signsInThroughProvider {
		// An administrator can lock out only people who are on record, so the sign-in fails if recording does.
		if err := c.recordSignIn(session); err != nil {
			return nil, err
		}
	}

	c.AddAuditName("AccessKeyId", session.Key)
	return c.credentialsResponse(session, expires)
}

// setLifetime makes a session last for the given seconds, but no longer than the caller's access key, and returns its
// expiry. The session begins with the request, so that whatever has ended sessions since then ends this one too.
func (c *call) setLifetime(session *token, seconds int) time.Time {
	expires := c.Began.Add(time.Duration(seconds) * time.Second)
	if keyExpiresFirst := c.Caller.accessKey.expired(expires); keyExpiresFirst {
		expires = c.Caller.accessKey.Expires
	}
	session.Issued = c.Began.Unix()
	session.Expires = expires.Unix()
	session.KeyExpires = c.Caller.accessKey.Expires // also limits any session that this session begins
	return expires
}

// recordSignIn stores the record of a person who signs in through an identity provider. A new record gives the person a
// name for logs, the actor. recordSignIn reads that name back, so that this request is already logged under it.
func (c *call) recordSignIn(session *token) error {
	if err := c.recordPerson(session); err != nil {
		return err
	}
	stateWithRecord := c.dir.state.Load()
	c.Caller.actor = stateWithRecord.actorOf(session.WebIdentity)
	return nil
}

// tieToPermanentKey records the caller's permanent access key in a new session, with a hash ("proof") of its secret.
// The session ends when that key is revoked or gets another secret.
func (c *call) tieToPermanentKey(session *token) {
	if c.Caller.WebIdentity != "" {
		return // the caller has signed in through an identity provider, and has no permanent key
	}
	session.FirstKey = c.Caller.PermanentKey(c.AccessKey)
	if c.Caller.Temporary {
		// The caller is itself a session, and passes on the proof for the key that began it.
		session.Proof = c.Caller.keyProof
	} else {
		session.Proof = c.sealer.proof(c.Secret)
	}
	if session.Kind == roleSession { // any other session has the user's id in session.ID
		session.FirstUser = c.Caller.permanentUser()
	}
}

// credentialsResponse encrypts the token of a new session, and returns the response with the temporary credentials. It
// fails if the encrypted token is too long for headers and URLs.
func (c *call) credentialsResponse(session *token, expires time.Time) (fields, error) {
	sealed, secret, err := c.sealer.seal(session)
	if err != nil {
		return nil, err
	}
	percentOfLimit := len(sealed) * 100 / maxSealed
	if percentOfLimit > 100 {
		return nil, fail(http.StatusBadRequest, "PackedPolicyTooLarge",
			"The session policies, tags and claims (such as groups) use %d%% of the allowed size.", percentOfLimit)
	}

	response := fields{{"Credentials", fields{
		{"AccessKeyId", session.Key}, {"SecretAccessKey", secret}, {"SessionToken", sealed}, {"Expiration", expires},
	}}}
	// A caller who has added session policies or tags is told how close they come to the limit.
	if session.Limited || len(session.Tags) > 0 {
		response = append(response, field{"PackedPolicySize", percentOfLimit})
	}
	return response, nil
}

// ownSession returns the token for a session of the calling user. The session ends when the access
// key of the request is no longer valid.
func (c *call) ownSession(kind string) (*token, error) {
	if err := c.requireSigned(); err != nil {
		return nil, err
	}
	if c.Caller.Temporary {
		return nil, accessDenied("Cannot call this operation with session credentials")
	}
	return &token{Kind: kind, Name: c.Caller.User, ID: c.Caller.ID, Parent: c.AccessKey}, nil
}

func getSessionToken(c *call) (fields, error) {
	t, err := c.ownSession(userSession)
	if err != nil {
		return nil, err
	}
	return c.issueCredentials(t, userSessionDefault, userSessionMax)
}

func getFederationToken(c *call) (fields, error) {
	t, err := c.ownSession(federatedSession)
	if err != nil {
		return nil, err
	}
	arn := stsPrefix + "federated-user/" + c.Form.Get("Name")
	if err := c.authorize("sts:GetFederationToken", arn); err != nil {
		return nil, err
	}
	if len(c.tags()) > 0 {
		if err := c.authorize("sts:TagSession", arn); err != nil {
			return nil, err
		}
	}
	if err := c.readSessionPolicies(t); err != nil {
		return nil, err
	}
	t.Session = c.Form.Get("Name")
	t.Limited = true // as on AWS, a federated session without policies gets none of its user's rights
	t.Tags = c.tags()
	if !sessionName.MatchString(t.Session) || len(t.Session) > 32 {
		return nil, invalid("Name must have 2 to 32 characters of [\\w+=,.@-].")
	}
	result, err := c.issueCredentials(t, userSessionDefault, userSessionMax)
	if err != nil {
		return nil, err
	}
	user := fields{{"FederatedUserId", identity.AccountID + ":" + t.Session}, {"Arn", arn}}
	return append(result, field{"FederatedUser", user}), nil
}

// role returns the role with that ARN, nil if there is none.
func (s *State) role(arn string) *Identity {
	r := s.Identity(Role, arn[strings.LastIndexByte(arn, '/')+1:])
	if r == nil || r.ARN() != arn {
		return nil
	}
	return r
}

// roleARN returns the ARN of the role to assume. Ceph's ARNs have no account.
func (c *call) roleARN() string {
	arn := c.Form.Get("RoleArn")
	if name, ok := strings.CutPrefix(arn, "arn:aws:iam:::"); ok {
		return arnPrefix + name
	}
	return arn
}

// assumeRole handles AssumeRole, which issues temporary credentials with the rights of a role.
func assumeRole(c *call) (fields, error) {
	if err := c.requireSigned(); err != nil {
		return nil, err
	}
	// Callers from GetFederationToken or single sign-on could escape their limits through a role that trusts everybody.
	// AWS refuses federated callers too.
	if c.Caller.isFederated() || c.Caller.isSignOn() {
		return nil, accessDenied("Cannot call AssumeRole with the credentials of a federated session.")
	}

	arn := c.roleARN()
	if isPlaceholderRoleARN(arn) {
		// MinIO's clients name no real role. As on MinIO, they get a session with their own rights.
		return c.assumeSelf()
	}

	maxSeconds := maxRoleSession
	if c.Caller.Temporary {
		maxSeconds = defaultSession // AWS's limit when one session begins another
	}
	question := c.question(c.Action, arn)
	// The role's trust policy needs a principal to match. principal() supplies one even if IAM does not store the user.
	question.Principal = c.Caller.principal()
	return c.beginRoleSession(question, maxSeconds, &token{WebIdentity: c.Caller.WebIdentity})
}

// isPlaceholderRoleARN reports whether the parameter RoleArn is clearly not meant as a role. SDKs insist on this
// parameter although MinIO ignores it, so MinIO's clients send values such as "arn:xxx:xxx:xxx:xxxx" or a bucket's ARN.
func isPlaceholderRoleARN(arn string) bool {
	return !strings.HasPrefix(arn, "arn:aws") || strings.HasPrefix(arn, "arn:aws:s3:")
}

// assumeSelf handles MinIO's form of AssumeRole, which names no role. It issues temporary credentials with the caller's
// own rights.
func (c *call) assumeSelf() (fields, error) {
	session, err := c.ownSession(userSession)
	if err != nil {
		return nil, err
	}

	// The caller gains no rights, and so needs no Allow. Only an explicit Deny stops the request.
	question := c.question(c.Action, c.Caller.ARN)
	if question.Denied() {
		denial := question.Decide() // supplies the reason for the error and the audit log
		return nil, c.enforce(question, denial)
	}

	if err := c.readSessionPolicies(session); err != nil {
		return nil, err
	}
	return c.issueCredentials(session, defaultSession, selfSessionMax)
}

// beginRoleSession issues temporary credentials for the role question.ARN, if the role trusts the caller. They
// last at most maxSeconds. session is the partly filled content of their session token, and is completed here.
func (c *call) beginRoleSession(question *authz.Question, maxSeconds int, session *token) (fields, error) {
	role := c.state.role(question.ARN)
	if role == nil {
		// enforce records this denial for the audit log, and always turns it into an error.
		return nil, c.enforce(question, authz.Decision{Reason: "the role does not exist"})
	}
	session.Tags = c.tags()
	// With security turned off (open mode), a refusal by the trust policy is only recorded for the audit log.
	if err := c.checkTrustPolicy(question, role, session.Tags); err != nil && !c.Open {
		return nil, err
	}

	session.Kind = roleSession
	session.Name = role.Name
	session.ID = role.ID
	session.Session = c.Form.Get("RoleSessionName")
	if !sessionName.MatchString(session.Session) {
		return nil, invalid("RoleSessionName must have 2 to 64 characters of [\\w+=,.@-].")
	}
	if err := c.readSessionPolicies(session); err != nil {
		return nil, err
	}

	result, err := c.issueCredentials(session, defaultSession, min(maxSeconds, role.MaxSession))
	if err != nil {
		return nil, err
	}
	user := fields{
		{"AssumedRoleId", role.ID + ":" + session.Session},
		{"Arn", stsPrefix + "assumed-role/" + role.Name + "/" + session.Session},
	}
	return append(result, field{"AssumedRoleUser", user}), nil
}

// checkTrustPolicy returns an error unless the role's trust policy lets the caller assume the role. For a session with
// tags, the policy must also allow sts:TagSession.
func (c *call) checkTrustPolicy(mayAssume *authz.Question, role *Identity, sessionTags []Tag) error {
	decision := mayAssume.DecideTrust(role.trust)
	if decision.Allowed && len(sessionTags) > 0 {
		mayTag := &authz.Question{
			Caller:        mayAssume.Caller,
			Principal:     mayAssume.Principal,
			ARN:           mayAssume.ARN,
			ConditionKeys: mayAssume.ConditionKeys,
			Action:        "sts:TagSession",
		}
		if tagDecision := mayTag.DecideTrust(role.trust); !tagDecision.Allowed {
			return c.enforce(mayTag, tagDecision)
		}
	}
	return c.enforce(mayAssume, decision) // records the decision for the audit log, and turns a denial into an error
}
