// Single sign-on is MinIO's way of using an identity provider. The provider comes from the gateway's settings instead
// of IAM, and a claim of the token names the policies instead of a role. Tokens and codes are verified like those of
// any other provider.
//
// Invariant: a session has only the policies that its verified token or the settings name, and begins no other session.

package iam

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
)

// SingleSignOn holds the settings of single sign-on, which is off if ConfigURL is empty.
type SingleSignOn struct {
	ConfigURL    string   `conf:"mini.s3g.openid.config.url"`
	ClientID     string   `conf:"mini.s3g.openid.client.id"`
	ClientSecret string   `conf:"mini.s3g.openid.client.secret"`
	Claim        string   `conf:"mini.s3g.openid.claim.name"`
	RolePolicies []string `conf:"mini.s3g.openid.role.policy"`
	Scopes       []string `conf:"mini.s3g.openid.scopes"`
	DisplayName  string   `conf:"mini.s3g.openid.display.name"`
	RedirectURI  string   `conf:"mini.s3g.openid.redirect.uri"`
}

// CallbackPath is where browsers return from single sign-on. MinIO's users have registered this path at their provider.
const CallbackPath = "/oauth_callback"

const (
	discoveryPath = "/.well-known/openid-configuration"
	defaultClaim  = "policy"
	signOnID      = "single sign-on" // in SignInPage.Provider; no provider of IAM has a space in its host name
	signOnPrefix  = stsPrefix + "web-identity/"
)

// Validate returns an error that describes the first invalid setting. secure is the mode of the gateway.
func (s *SingleSignOn) Validate(secure bool) error {
	redirectPath, _ := webPath(s.RedirectURI) // "" for an invalid URI
	configPath, isConfigURLValid := webPath(s.ConfigURL)
	hasClient := s.ClientID != "" || s.ClientSecret != ""
	switch {
	case s.ConfigURL == "" && !hasClient: // single sign-on is off
		return nil
	case !secure:
		return errors.New("single sign-on needs secure mode (ozone.security.enabled)")
	case !isConfigURLValid || !strings.HasSuffix(configPath, discoveryPath):
		return errors.New("single sign-on needs a config URL of the form https://HOST/PATH" + discoveryPath)
	case s.ClientID == "":
		return errors.New("single sign-on needs a client id")
	case len(s.RolePolicies) > 0 && s.Claim != defaultClaim:
		return errors.New("single sign-on takes either a role policy or a claim name, not both")
	case s.RedirectURI != "" && redirectPath != CallbackPath:
		return errors.New("the redirect URI of single sign-on must have the form https://HOST" + CallbackPath)
	}
	return nil
}

// webPath returns the path of an HTTP or HTTPS URL that has neither a password nor a query.
func webPath(address string) (string, bool) {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" {
		return "", false
	}
	isHTTP := u.Scheme == "https" || u.Scheme == "http"
	hasUserOrQuery := u.User != nil || u.RawQuery != ""
	if !isHTTP || hasUserOrQuery {
		return "", false
	}
	return u.Path, true
}

// signOnProvider returns the provider of single sign-on, nil if there is none. Its URL is the issuer that the document
// at the config URL names: gateways often reach a provider at another address than browsers do.
func (s *Service) signOnProvider(ctx context.Context) (*Provider, error) {
	settings := &s.cfg.SingleSignOn
	if settings.ConfigURL == "" {
		return nil, nil
	}
	p := &Provider{URL: settings.ConfigURL, ClientIDs: []string{settings.ClientID}, signOn: settings}
	discovered, err := s.oidc.discover(ctx, p)
	if err != nil {
		return nil, err
	}
	var document struct{ Issuer string }
	if err := discovered.Claims(&document); err != nil || document.Issuer == "" {
		return nil, invalidToken("The configuration of the identity provider names no issuer.")
	}
	p.URL = document.Issuer
	p.Name = providerName(document.Issuer)
	return p, nil
}

// signOnProof ties a session to the settings that gave it its rights. A new client secret ends all sessions.
func (s *Service) signOnProof() []byte {
	c := &s.cfg.SingleSignOn
	settings := fmt.Sprintf("%q %q %q %q %q", c.ConfigURL, c.ClientID, c.ClientSecret, c.Claim, c.RolePolicies)
	return s.sealer.proof(settings)
}

// signOnPolicies returns the ARNs of the caller's policies, or an error if there are none.
func (c *call) signOnPolicies(settings *SingleSignOn) (arns []string, err error) {
	if len(settings.RolePolicies) == 0 {
		return c.state.claimedPolicies(c.web.claims, settings.Claim)
	}
	for _, name := range settings.RolePolicies {
		p := c.state.attachable(name)
		if p == nil { // it might have been the one with a Deny
			return nil, accessDenied("The role policy %s of single sign-on does not exist.", name)
		}
		arns = append(arns, p.ARN())
	}
	return arns, nil
}

// claimedPolicies returns the ARNs of the policies that a claim of an identity token names. Names without a policy are
// skipped, because most groups of a person have nothing to do with this store.
func (s *State) claimedPolicies(claims map[string]any, claim string) (arns []string, err error) {
	if isUnverified(claims, claim) {
		return nil, accessDenied("The identity provider has not verified the claim %q.", claim)
	}
	for _, name := range namesInClaim(claims[claim]) {
		if p := s.attachable(name); p != nil && p.claimable() {
			arns = append(arns, p.ARN())
		}
	}
	if err := s.checkNoDenyMissed(claims, claim, arns); err != nil {
		return nil, err
	}
	if len(arns) == 0 {
		return nil, accessDenied("The claim %q of the identity token names no policy of this store.", claim)
	}
	return slices.Compact(slices.Sorted(slices.Values(arns))), nil
}

// checkNoDenyMissed refuses a sign-in if the person would escape a Deny merely by the spelling of a claim. For example,
// the group "/interns" does not get the policy "interns". granted has the ARNs of the policies that the person gets.
func (s *State) checkNoDenyMissed(claims map[string]any, claim string, granted []string) error {
	// looseSpelling turns "/interns, dev" into ",interns,dev,", so Contains matches whole names.
	mentioned := looseSpelling(strings.Join(claimValues(claims[claim]), ","))
	for name, p := range s.policies {
		if !p.parsed.HasDeny() || !strings.Contains(mentioned, looseSpelling(name)) {
			continue
		}
		getsPolicy := s.attachable(name) != nil && slices.Contains(granted, p.ARN())
		if !getsPolicy {
			return accessDenied("The claim %q may mean the policy %q, which has a Deny, "+
				"but a comma, a slash or a space makes the name unclear.", claim, name)
		}
	}
	return nil
}

// looseSpelling returns names with a comma before and after each, and without the spaces and slashes around them.
// MinIO also splits and trims the items of a list, and providers write groups as paths, such as "/interns".
func looseSpelling(names string) string {
	parts := strings.Split(names, ",")
	for i, part := range parts {
		parts[i] = strings.Trim(strings.TrimSpace(part), "/")
	}
	return "," + strings.Join(parts, ",") + ","
}

// attachable is PolicyNamed without the placeholders of an import whose names have a slash. No ARN leads to them.
func (s *State) attachable(name string) *Policy {
	if strings.Contains(name, "/") {
		return nil
	}
	return s.PolicyNamed(name)
}

// isUnverified reports whether the provider marks a claim as unverified, as email_verified does for email.
func isUnverified(claims map[string]any, name string) bool {
	verified, ok := claims[name+"_verified"]
	return ok && !strings.EqualFold(fmt.Sprint(verified), "true")
}

// namesInClaim returns the names in a claim, which is a list or a text with commas. The items of a list are taken
// literally, so that the group "team,consoleAdmin" does not stand for consoleAdmin.
func namesInClaim(claim any) (names []string) {
	text, isText := claim.(string)
	if !isText {
		return claimValues(claim)
	}
	for name := range strings.SplitSeq(text, ",") {
		names = append(names, strings.TrimSpace(name))
	}
	return names
}

// claimable reports whether a claim can name the policy. Of the built-in policies, only MinIO's count: a company's
// group AdministratorAccess is meant for AWS, and had no rights on MinIO.
func (p *Policy) claimable() bool {
	_, ofMinIO := authz.ForMinIO(p.Document())
	return !p.aws || ofMinIO
}

// beginSignOn begins a session for the user of single sign-on. Without DurationSeconds, it ends with the token.
func (c *call) beginSignOn(p *Provider) (fields, error) {
	id := c.web.id
	secondsLeft := int(id.Expiry.Unix() - c.now().Unix())
	switch {
	case secondsLeft <= 0: // MinIO has no grace period
		return nil, expiredToken(id.Expiry)
	case id.IssuedAt.Before(c.clientSecretMark(c.state).Time):
		return nil, invalidToken("The web identity token is older than the client secret. Sign in again.")
	case id.Subject == "":
		return nil, invalidToken("The web identity token has no subject.")
	case c.state.role(c.roleARN()) != nil:
		// Single sign-on cannot assume a role of IAM. Any other RoleArn is ignored: it is a placeholder, or MinIO's
		// name for the role policy.
		return nil, accessDenied("To assume a role, the identity provider must be created in IAM.")
	}
	policies, err := c.signOnPolicies(p.signOn)
	if err != nil {
		return nil, err
	}
	// MinIO derives the person's user name in the same way.
	sum := sha256.Sum256([]byte("openid:" + id.Subject + ":" + id.Issuer))
	t := &token{
		Kind: signOnSession, ID: base64.RawURLEncoding.EncodeToString(sum[:]), Proof: c.signOnProof(),
		WebIdentity: c.Caller.WebIdentity, Attached: policies, Claims: jwtKeys(c.web.claims),
	}
	c.Caller = c.state.signOnCaller(t)
	// The audit log shows the policies.
	c.Name("PolicyArn", policies...)
	// Signing in needs no Allow, but a Deny in the person's policies applies.
	if q := c.question(c.Action, c.Caller.ARN); q.Denied() {
		return nil, c.enforce(q, q.Decide())
	}
	c.Decision = authz.Decision{Allowed: true, Reason: "single sign-on gives the user policies"}
	if err := c.readSessionPolicies(t); err != nil {
		return nil, err
	}
	return c.issueCredentials(t, secondsLeft, selfSessionMax)
}

// jwtKeys returns the condition keys jwt:sub and so on. As on MinIO, only the groups can be a list. An empty claim is
// left out, because home/${jwt:name}* would match every home.
func jwtKeys(claims map[string]any) map[string][]string {
	keys := map[string][]string{"jwt:groups": claimValues(claims["groups"])}
	for name, value := range claims {
		text, _ := value.(string)
		lower := strings.ToLower(name)
		key := "jwt:" + lower
		if text == "" || !authz.IsClaimKey(key) {
			continue
		}
		switch {
		case name == lower:
			keys[key] = []string{text}
		case claims[lower] == nil:
			// MinIO would take a claim "Email" for jwt:email, so a Deny on that key must apply here too. Marking the
			// key as unverified keeps an Allow from relying on it.
			keys[key] = []string{text}
			keys[authz.UnverifiedClaims] = append(keys[authz.UnverifiedClaims], key)
		}
	}
	for _, name := range []string{"email", "phone_number"} {
		if isUnverified(claims, name) {
			keys[authz.UnverifiedClaims] = append(keys[authz.UnverifiedClaims], "jwt:"+name)
		}
	}
	// "a,b" is one group on MinIO, but the provider may mean two. Decisions consider both readings.
	if text, _ := claims["groups"].(string); strings.Contains(text, ",") {
		keys[authz.GroupsInText] = namesInClaim(text)
	}
	return keys
}

// signOnCaller returns the person to whom a session of single sign-on belongs. If one of the policies has been
// deleted, everything is denied.
func (s *State) signOnCaller(t *token) *Caller {
	arn := signOnPrefix + t.ID
	p := &authz.Principal{Name: arn}
	for _, policy := range t.Attached {
		if named := s.Policy(policy); named != nil && named.BuiltIn() {
			// Since the session began, an import may have created a policy with the name of this built-in one. The
			// imported policy then applies instead.
			policy = s.PolicyNamed(named.Name).ARN()
		}
		p.Policies = append(p.Policies, s.attached(policy))
	}
	keys := conditionKeys(arn, t.ID, "FederatedUser", nil)
	maps.Copy(keys, t.Claims)
	keys["aws:username"] = []string{t.ID}
	keys["aws:groups"] = t.Claims["jwt:groups"]
	return &Caller{
		Owner: identity.Account, Principal: p, ID: t.ID, ARN: arn, ConditionKeys: keys, WebIdentity: t.WebIdentity,
	}
}

func (c *Caller) isSignOn() bool { return strings.HasPrefix(c.ARN, signOnPrefix) }

// adapt applies the settings to the description of the provider's page.
func (s *SingleSignOn) adapt(page *SignInPage) {
	page.Provider = signOnID
	page.Redirect = cmp.Or(s.RedirectURI, CallbackPath)
	page.Scope = cmp.Or(strings.Join(s.Scopes, " "), page.Scope)
	if !slices.Contains(strings.Fields(page.Scope), "openid") {
		page.Scope = "openid " + page.Scope
	}
}
