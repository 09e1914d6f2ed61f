package iam

import (
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"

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

	// A session must not outlast the access key that begins it.
	expires := c.now().Add(time.Duration(seconds) * time.Second)
	session.KeyExpires = c.Caller.accessKey.Expires
	if keyExpiresFirst := c.Caller.accessKey.expired(expires); keyExpiresFirst {
		expires = session.KeyExpires
	}
	session.Key = newID("ASIA", keyLength) // AWS's prefix for temporary access keys
	session.Issued = c.now().Unix()
	session.Expires = expires.Unix()
	c.tieToPermanentKey(session)

	if signsInThroughProvider := c.web != nil; signsInThroughProvider {
		// An administrator can lock out only people who are on record, so the sign-in fails if recording does.
		if err := c.recordPerson(session); err != nil {
			return nil, err
		}
		// At a first sign-in, recordPerson has only just chosen the name under which logs show the caller.
		c.Caller.actor = c.dir.state.Load().actorOf(session.WebIdentity)
	}

	c.AddAuditName("AccessKeyId", session.Key)
	return c.credentialsResponse(session, expires)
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
	return c.roleSession(question, maxSeconds, &token{WebIdentity: c.Caller.WebIdentity})
}

// isPlaceholderRoleARN reports whether the parameter RoleArn is clearly not meant as a role. SDKs insist on this
// parameter although MinIO ignores it, so MinIO's clients send values such as "arn:xxx:xxx:xxx:xxxx" or a bucket's ARN.
func isPlaceholderRoleARN(arn string) bool {
	return !strings.HasPrefix(arn, "arn:aws") || strings.HasPrefix(arn, "arn:aws:s3:")
}

// assumeSelf begins a session of the caller. That needs no Allow, but a Deny applies. The resource is the caller.
func (c *call) assumeSelf() (fields, error) {
	t, err := c.ownSession(userSession)
	if err != nil {
		return nil, err
	}
	if q := c.question(c.Action, c.Caller.ARN); q.Denied() {
		return nil, c.enforce(q, q.Decide())
	}
	if err := c.readSessionPolicies(t); err != nil {
		return nil, err
	}
	return c.issueCredentials(t, defaultSession, selfSessionMax)
}

// roleSession begins a session of the role that q is about, if its trust policy allows that. It completes the token t.
// The session lasts at most maxSeconds.
func (c *call) roleSession(q *authz.Question, maxSeconds int, t *token) (fields, error) {
	role := c.state.role(q.ARN)
	if role == nil {
		return nil, c.enforce(q, authz.Decision{Reason: "the role does not exist"})
	}
	d := q.DecideTrust(role.trust)
	t.Tags = c.tags()
	if d.Allowed && len(t.Tags) > 0 { // the trust policy must also allow the tags
		tag := authz.Question{
			Caller:        q.Caller,
			Principal:     q.Principal,
			ARN:           q.ARN,
			ConditionKeys: q.ConditionKeys,
			Action:        "sts:TagSession",
		}
		if ofTags := tag.DecideTrust(role.trust); !ofTags.Allowed {
			// The error and the audit log then name sts:TagSession.
			q = &tag
			d = ofTags
		}
	}
	// Open mode records a denial, but allows everything.
	if err := c.enforce(q, d); err != nil && !c.Open {
		return nil, err
	}
	t.Kind = roleSession
	t.Name = role.Name
	t.ID = role.ID
	t.Session = c.Form.Get("RoleSessionName")
	if !sessionName.MatchString(t.Session) {
		return nil, invalid("RoleSessionName must have 2 to 64 characters of [\\w+=,.@-].")
	}
	if err := c.readSessionPolicies(t); err != nil {
		return nil, err
	}
	result, err := c.issueCredentials(t, defaultSession, min(maxSeconds, role.MaxSession))
	if err != nil {
		return nil, err
	}
	user := fields{
		{"AssumedRoleId", role.ID + ":" + t.Session},
		{"Arn", stsPrefix + "assumed-role/" + role.Name + "/" + t.Session},
	}
	return append(result, field{"AssumedRoleUser", user}), nil
}

// assumeRoleWithWebIdentity begins a session for a user of an identity provider. The request is not signed.
func assumeRoleWithWebIdentity(c *call) (fields, error) {
	raw := strings.TrimSpace(c.Form.Get("WebIdentityToken")) // boto sends the file with its newline
	provider, err := c.providerOf(raw)
	if err != nil {
		return nil, err
	}
	if err := c.authenticateWebIdentity(provider, raw); err != nil {
		return nil, err
	}
	begin := c.assumeWebRole
	if provider.signOn != nil {
		begin = c.beginSignOn
	}
	result, err := begin(provider)
	if err != nil {
		return nil, err
	}
	return append(result, field{"SubjectFromWebIdentityToken", c.web.id.Subject},
		field{"Audience", strings.Join(c.web.id.Audience, ",")}, field{"Provider", provider.ARN()}), nil
}

// assumeWebRole begins a session of a role. Clients of MinIO name no role. They get the one that the user can assume.
func (c *call) assumeWebRole(p *Provider) (fields, error) {
	if c.Form.Get("RoleArn") == "" {
		if err := c.chooseRole(p); err != nil {
			return nil, err
		}
	}
	t := &token{Provider: p.ARN(), WebIdentity: c.Caller.WebIdentity}
	return c.roleSession(c.webQuestion(p, c.roleARN()), maxRoleSession, t)
}

// webIdentity is the verified token of an identity provider that a request has.
type webIdentity struct {
	id     *oidc.IDToken
	claims map[string]any
	tags   []Tag
}

// chooseRole fills in the parameters RoleArn and RoleSessionName for a caller who has signed in at an identity provider
// but names no role. It fails unless there is exactly one role that the caller can assume.
func (c *call) chooseRole(provider *Provider) error {
	// The session name comes first, because the trust policies of the roles may depend on it.
	if c.Form.Get("RoleSessionName") == "" {
		c.Form.Set("RoleSessionName", c.personName(provider))
	}
	assumable := c.webRoles(provider)
	if len(assumable) != 1 {
		return invalid("RoleArn is missing, and the user can assume %d roles, not one.", len(assumable))
	}
	c.Form.Set("RoleArn", assumable[0].ARN())
	return nil
}

// providerOf returns the identity provider that has to verify a token: one that is stored in IAM, or that of single
// sign-on, which comes from the settings.
func (c *call) providerOf(raw string) (*Provider, error) {
	iss, audience, err := issuerAndAudience(raw)
	if err != nil {
		return nil, err
	}
	var stored *Provider
	for _, p := range c.state.providers {
		if p.URL == iss {
			stored = p
		}
	}
	// Both may have the same issuer. Single sign-on then gets the tokens for its client id, unless the request names a
	// role of this account.
	namesRole := strings.HasPrefix(c.roleARN(), arnPrefix)
	meantForSignOn := !namesRole && slices.Contains(audience, c.cfg.SingleSignOn.ClientID)
	if stored != nil && !meantForSignOn {
		return stored, nil
	}
	signOn, err := c.signOnProvider(c.ctx)
	switch {
	case err != nil:
		return nil, err
	case signOn != nil && signOn.URL == iss:
		return signOn, nil
	case stored != nil:
		return stored, nil
	}
	return nil, invalidToken("No OpenIDConnect provider found in your account for %s", iss)
}

// authenticateWebIdentity verifies a token of an identity provider and makes its user the caller.
func (c *call) authenticateWebIdentity(provider *Provider, raw string) error {
	claims, id, err := c.oidc.verify(c.ctx, provider, raw)
	if err != nil {
		return err
	}
	c.Caller = &Caller{
		ARN: provider.ARN(), ConditionKeys: provider.claimKeys(claims), WebIdentity: provider.Name + " " + id.Subject,
	}
	c.Caller.actor = c.state.actorOf(c.Caller.WebIdentity)
	if c.state.marks[PersonMark(c.Caller.WebIdentity)].Disabled {
		return accessDenied("An administrator of this store has locked you out.")
	}
	tags, err := tagsOf(claims)
	if err != nil {
		return err
	}
	c.web = &webIdentity{id, claims, tags}
	return nil
}

// webQuestion returns the question whether the trust policy of a role allows the user of an identity
// provider.
func (c *call) webQuestion(p *Provider, role string) *authz.Question {
	return &authz.Question{
		Principal: &authz.Principal{Entities: []authz.Entity{entityOf(p.ARN())}},
		Action:    c.Action, ARN: role, ConditionKeys: parameters{c, c.Action, role}, Budget: &c.budget,
	}
}
