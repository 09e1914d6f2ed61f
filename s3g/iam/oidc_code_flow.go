package iam

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/oauth2"

	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// People can sign in to the web console through each identity provider that has the tag "console".
// The value of the tag is the name of the provider on the sign-in page. The browser gets an
// identity token from the provider. Like any other program, it exchanges the token for credentials
// of a role with AssumeRoleWithWebIdentity. The provider of single sign-on needs neither a tag nor a role.

const consoleTag = "console"

// SignInPage describes the sign-in page of an identity provider.
type SignInPage struct {
	Provider string // its name in IAM, or signOnID
	Title    string // its name on the sign-in page
	URL      string // of the page, without the parameters of the request
	ClientID string
	Scope    string // the scopes to request
	Redirect string `json:",omitempty"` // where the browser returns to; "": the console
}

// Code holds the authorization code that an identity provider gave to the browser, and the values
// that the browser used in its request.
type Code struct{ Provider, Code, Verifier, Redirect string }

// SignIn holds the identity token of a person, and the roles that it can assume.
type SignIn struct {
	Token   string
	Session string // name of the person, for RoleSessionName
	Roles   []SignInRole
}

// SignInRole is a role that the token can assume. Single sign-on has one, without a name and an ARN.
type SignInRole struct {
	Name, ARN string
	Seconds   int // longest session
}

// client returns the console's client id at the provider, and the provider's title on the sign-in page. Both are "" if
// people cannot sign in there.
func (p *Provider) client() (id, title string) {
	if p.signOn != nil {
		return p.signOn.ClientID, cmp.Or(p.signOn.DisplayName, p.Name)
	}
	// A provider of IAM is offered only if it has the tag "console", whose value is the title.
	i := slices.IndexFunc(p.Tags, func(t Tag) bool { return t.Key == consoleTag })
	if i < 0 || len(p.ClientIDs) == 0 {
		return "", ""
	}
	return p.ClientIDs[0], cmp.Or(p.Tags[i].Value, p.Name)
}

// SignInPages returns the pages of the identity providers for people. It omits those that do not respond.
func (s *Service) SignInPages(ctx context.Context) ([]SignInPage, error) {
	state, err := s.dir.State(ctx, anyVersion)
	if err != nil {
		return nil, err
	}
	var providers []*Provider
	if p, _ := s.signOnProvider(ctx); p != nil {
		providers = append(providers, p)
	}
	for _, name := range slices.Sorted(maps.Keys(state.providers)) {
		providers = append(providers, state.providers[name])
	}
	pages := []SignInPage{}
	for _, p := range providers {
		id, title := p.client()
		if id == "" {
			continue
		}
		provider, err := s.oidc.discover(ctx, p)
		if err != nil || !strings.HasPrefix(provider.Endpoint().AuthURL, "http") {
			continue // it does not respond, or has no page for people
		}
		var doc struct {
			Scopes []string `json:"scopes_supported"`
		}
		_ = provider.Claims(&doc) // it may not list its scopes
		page := SignInPage{
			Provider: p.Name, Title: title, URL: provider.Endpoint().AuthURL, ClientID: id, Scope: scope(doc.Scopes),
		}
		if p.signOn != nil {
			p.signOn.adapt(&page)
		}
		pages = append(pages, page)
	}
	return pages, nil
}

// scope returns the scopes to request from a provider. Trust policies can have conditions on the
// claims in these scopes.
func scope(supported []string) string {
	if len(supported) == 0 {
		return "openid profile email" // "groups" is not a standard scope
	}
	wanted := []string{"openid", "profile", "email", "groups"}
	missing := func(s string) bool { return s != "openid" && !slices.Contains(supported, s) }
	return strings.Join(slices.DeleteFunc(wanted, missing), " ")
}

// Redeem exchanges a code for an identity token. r provides the condition keys of the request.
func (s *Service) Redeem(ctx context.Context, r *Request, sender netip.Addr, code Code) (*SignIn, error) {
	state, err := s.dir.State(ctx, anyVersion)
	if err != nil {
		return nil, err
	}
	p := state.providers[code.Provider]
	if code.Provider == signOnID {
		if p, err = s.signOnProvider(ctx); err != nil {
			return nil, err
		}
	}
	if p == nil {
		return nil, noSuchEntity("identity provider", code.Provider)
	}
	raw, err := s.oidc.redeem(ctx, p, sender, code)
	if err != nil {
		return nil, err
	}
	// The token is checked like one in AssumeRoleWithWebIdentity, which the browser calls next.
	r.Action = "sts:AssumeRoleWithWebIdentity"
	r.Form = url.Values{}
	c := &call{Request: r, Service: s, ctx: ctx, state: state}
	if err = c.authenticateWebIdentity(p, raw); err != nil {
		return nil, err
	}
	// The nonce is the hash of the verifier, which only the browser that began the sign-in knows. So the gateway does
	// not lend its client secret to the thief of a code, even if the provider ignores PKCE.
	if c.web.id.Nonce != oauth2.S256ChallengeFromVerifier(code.Verifier) {
		return nil, invalidToken("The identity provider sent the token of another sign-in. Try again.")
	}
	in := &SignIn{Token: raw, Session: c.personName(p), Roles: []SignInRole{}}
	// Single sign-on has no roles. The console gets one entry without a name, for the length of the session.
	if p.signOn != nil {
		in.Roles = append(in.Roles, SignInRole{Seconds: userSessionDefault})
		return in, nil
	}
	r.Form.Set("RoleSessionName", in.Session)
	for _, role := range c.webRoles(p) {
		in.Roles = append(in.Roles, SignInRole{role.Name, role.ARN(), role.MaxSession})
	}
	return in, nil
}

// webRoles returns the roles that the caller, a user of an identity provider, can assume.
func (c *call) webRoles(p *Provider) []*Identity {
	return slices.DeleteFunc(c.state.All(Role), func(role *Identity) bool {
		return !c.webQuestion(p, role.ARN()).DecideTrust(role.trust).Allowed
	})
}

// redeem sends a code to the provider and returns the identity token.
func (v *verifier) redeem(ctx context.Context, p *Provider, sender netip.Addr, code Code) (string, error) {
	id, _ := p.client()
	if id == "" {
		return "", noSuchEntity("identity provider for the console", p.Name)
	}
	if err := v.awaitTurn(ctx, sender); err != nil {
		return "", s3err.SlowDown
	}
	provider, err := v.discover(ctx, p)
	if err != nil {
		return "", err
	}
	// The operator of the gateway chose the provider of single sign-on, so it may name another host, as Google does.
	if p.signOn == nil && !sameHost(p.URL, provider.Endpoint().TokenURL) {
		return "", fail(http.StatusBadRequest, "IDPCommunicationError",
			"The token endpoint of the identity provider %s is at another address.", p.URL)
	}
	config := oauth2.Config{ClientID: id, Endpoint: provider.Endpoint(), RedirectURL: code.Redirect}
	// Unless a client secret is configured, the PKCE verifier alone proves who began the sign-in.
	config.Endpoint.AuthStyle = oauth2.AuthStyleInParams
	if p.signOn != nil && p.signOn.ClientSecret != "" {
		config.ClientSecret = p.signOn.ClientSecret
		config.Endpoint.AuthStyle = oauth2.AuthStyleAutoDetect
	}
	// A redirect could lead the code to a host that was not checked above.
	noRedirects := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	client := &http.Client{Transport: v.direct, Timeout: fetchTimeout, CheckRedirect: noRedirects}
	ctx = context.WithValue(ctx, oauth2.HTTPClient, client)
	token, err := config.Exchange(ctx, code.Code, oauth2.VerifierOption(code.Verifier))
	// The status tells the operator about failures of single sign-on, but a canceled request is not one.
	if p.signOn != nil && ctx.Err() == nil {
		v.trouble.noteExchange(err, v.now())
	}
	if refused, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		reason := refused.Response.Status
		if slices.Contains(redeemErrors, refused.ErrorCode) { // anyone can send codes, so no other text is shown
			reason = refused.ErrorCode
		}
		return "", invalidToken("The identity provider refused the code: %s", reason)
	}
	if err != nil {
		return "", fail(http.StatusBadRequest, "IDPCommunicationError",
			"The identity provider %s does not respond.", p.URL)
	}
	raw, _ := token.Extra("id_token").(string)
	return raw, nil
}

// awaitTurn waits until the rate limit allows another code. Senders take turns, so that a flood of invalid codes only
// delays the codes of others. A /64 network of IPv6 counts as one sender, because one host can use all its addresses.
func (v *verifier) awaitTurn(ctx context.Context, sender netip.Addr) error {
	if sender = sender.Unmap(); sender.Is6() {
		sender = netip.PrefixFrom(sender, 64).Masked().Addr()
	}
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	done, err := v.senders.Wait(ctx, sender.String())
	if err != nil {
		return err
	}
	defer done()
	return v.redeems.Wait(ctx)
}

// redeemErrors are the codes in RFC 6749 for a refused code. Anyone can send codes, so nothing else of the provider's
// response is shown.
var redeemErrors = []string{
	"invalid_request", "invalid_client", "invalid_grant",
	"unauthorized_client", "unsupported_grant_type", "invalid_scope",
}

// sameHost reports whether two URLs have the same scheme, host and port. The gateway sends codes only to the host of
// the provider's URL, which an administrator has chosen, and not to any address that the provider names.
func sameHost(a, b string) bool {
	u, err1 := url.Parse(a)
	v, err2 := url.Parse(b)
	if err1 != nil || err2 != nil {
		return false
	}
	return u.Scheme == v.Scheme && strings.EqualFold(u.Host, v.Host)
}

var notInNames = regexp.MustCompile(`[^\w+=,.@-]+`)

// personName returns the name of the caller for the session, which appears in logs.
func (c *call) personName(p *Provider) string {
	for _, claim := range []string{"email", "preferred_username", "name", "sub"} {
		for _, v := range c.Caller.ConditionKeys[strings.ToLower(p.Name)+":"+claim] {
			if name := notInNames.ReplaceAllString(v, "-"); sessionName.MatchString(name) {
				return name
			}
		}
	}
	return "console"
}
