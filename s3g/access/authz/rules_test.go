package authz_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
)

// callers are callers by name, with the principals in policies that name the caller itself, and those that name the
// role of a session or the user of a federated session.
var callers = map[string]struct {
	owner        string // owns what the caller creates
	principal    authz.Principal
	self, parent []string
}{
	"user": {owner: identity.Account, principal: authz.Principal{Entities: authz.UserEntities("/dev/", "ann", false)},
		self: []string{iam + "user/dev/ann", "arn:aws:iam:::user/ann", "ann", identity.CanonicalID("ann")}},
	"role": {owner: identity.Account, principal: authz.Principal{Entities: entities(sts + "assumed-role/ci/build"), Parents: entities(iam + "role/x/ci")},
		self: []string{sts + "assumed-role/ci/build"}, parent: []string{iam + "role/x/ci"}},
	"federated": {owner: identity.Account, principal: authz.Principal{Entities: entities(sts + "federated-user/guest"), Parents: authz.UserEntities("/", "ann", false)},
		self: []string{sts + "federated-user/guest"}, parent: []string{iam + "user/ann", identity.CanonicalID("ann")}},
	"root": {owner: identity.Account, principal: authz.Principal{Root: true}},
	// Users of "ozone s3". alice owns the bucket.
	"alice": {owner: "alice", principal: authz.Principal{Entities: authz.UserEntities("/", "alice", true)}, self: []string{iam + "user/alice", "arn:aws:iam::alice:root"}},
	"bob":   {owner: "bob", principal: authz.Principal{Entities: authz.UserEntities("/", "bob", true)}, self: []string{iam + "user/bob", "arn:aws:iam::bob:root"}},
	// Users with names that are also something else, which old versions allowed.
	"number":  {owner: identity.Account, principal: authz.Principal{Entities: authz.UserEntities("/", identity.AccountID, false)}},
	"id":      {owner: identity.Account, principal: authz.Principal{Entities: authz.UserEntities("/", identity.CanonicalID("ann"), false)}},
	"service": {owner: identity.Account, principal: *authz.LogDelivery()},
}

func entities(arn string) []authz.Entity {
	e, ok := authz.EntityOf(arn)
	if !ok {
		panic(arn)
	}
	return []authz.Entity{e}
}

// principalsOf returns the values of Principal for a list of "self", "parent", "account", "*" and others.
func principalsOf(who, list string) []string {
	var all []string
	for name := range strings.SplitSeq(list, ",") {
		switch name {
		case "self":
			all = append(all, callers[who].self...)
		case "parent":
			all = append(all, callers[who].parent...)
		case "account":
			all = append(all, iam+"root")
		default:
			all = append(all, name)
		}
	}
	return all
}

// resourcePolicy returns the statements of a bucket policy or a trust policy. rules are "EFFECT PRINCIPALS", separated
// by semicolons. PRINCIPALS that begin with ! are for NotPrincipal.
func resourcePolicy(t *testing.T, who, rules, more string) string {
	t.Helper()
	var all []string
	for rule := range strings.SplitSeq(rules, "; ") {
		effect, list, _ := strings.Cut(rule, " ")
		list, not := strings.CutPrefix(list, "!")
		names, err := json.Marshal(principalsOf(who, list))
		if err != nil {
			t.Fatal(err)
		}
		element := "Principal"
		if not {
			element = "NotPrincipal"
		}
		all = append(all, `{"Effect":"`+effect+`","`+element+`":{"AWS":`+string(names)+`},`+more+`}`)
	}
	return policy(all...)
}

// limits are the identity policies of a caller by their effect on the action, as identityPolicy has them; "" if there
// is none.
type limits struct{ identity, boundary, session, key string }

func (l limits) question(t *testing.T, who string) authz.Question {
	t.Helper()
	c := callers[who]
	q := authz.Question{Caller: c.owner, ConditionKeys: keys{}}
	if who == "anonymous" {
		return q
	}
	p := c.principal
	p.Name = who
	if l.identity != "" {
		p.Policies = []authz.Attached{identityPolicy(t, l.identity)}
	}
	for _, limit := range []struct {
		effect string
		strict bool
	}{{l.boundary, false}, {l.session, false}, {l.key, true}} {
		if limit.effect != "" {
			p.Limits = append(p.Limits, authz.Limit{Name: "limit", Policies: []authz.Attached{identityPolicy(t, limit.effect)}, Strict: limit.strict})
		}
	}
	q.Principal = &p
	return q
}

// AWS's rules for reading an object of the account, except for alice and bob, where it is alice's. The comments are
// from AWS's documentation.
func TestRules(t *testing.T) {
	for _, tc := range []struct {
		who string
		limits
		bucket string // the bucket policy
		want   bool
	}{
		// "By default, all requests are implicitly denied" with the exception of the root user.
		{"user", limits{}, "", false},
		{"role", limits{}, "", false},
		{"federated", limits{}, "", false},
		{"anonymous", limits{}, "", false},
		{"root", limits{}, "", true},
		// "An explicit allow in an identity-based or resource-based policy overrides this default."
		{"user", limits{identity: "allow"}, "", true},
		{"user", limits{identity: "other"}, "", false},
		{"user", limits{}, "Allow self", true},
		{"user", limits{}, "Allow ben", false},
		{"anonymous", limits{}, "Allow *", true},
		// "An explicit deny in any policy overrides any allows."
		{"user", limits{identity: "allow"}, "Deny *", false},
		{"user", limits{identity: "allow"}, "Deny self", false},
		{"user", limits{identity: "allow"}, "Allow self; Deny account", false},
		{"user", limits{identity: "deny"}, "Allow self", false},
		{"user", limits{identity: "allow", boundary: "deny"}, "Allow self", false},
		{"role", limits{identity: "allow", session: "deny"}, "Allow self", false},
		{"role", limits{identity: "allow"}, "Deny parent", false},
		{"root", limits{}, "Deny *", false},
		{"root", limits{}, "Deny account", false},
		// "When you specify an AWS account, you can use the account ARN or the account ID": this delegates to the identity policies.
		{"user", limits{}, "Allow account", false},
		{"user", limits{}, "Allow " + identity.AccountID, false},
		{"user", limits{identity: "allow"}, "Allow account", true},
		{"anonymous", limits{}, "Allow account", false},
		{"number", limits{}, "Allow account", false},
		{"number", limits{}, "Allow " + identity.AccountID, false},
		{"user", limits{identity: "allow"}, "Deny 123456789012", true},
		{"id", limits{}, "Allow " + identity.CanonicalID("ann"), false},
		{"id", limits{}, "Allow " + iam + "user/" + identity.CanonicalID("ann"), false},
		{"service", limits{}, "Allow account", false},
		// "Permissions boundaries limit the permissions of identity-based policies, but not resource-based policies that name the user."
		{"user", limits{identity: "allow", boundary: "other"}, "", false},
		{"user", limits{identity: "allow", boundary: "allow"}, "", true},
		{"user", limits{identity: "other", boundary: "other"}, "Allow self", true},
		{"user", limits{identity: "allow", boundary: "other"}, "Allow account", false},
		{"root", limits{session: "other"}, "", false},
		// "Resource-based policies that grant permissions to an IAM role ARN are limited by an implicit deny in a permissions boundary or session policy."
		{"role", limits{identity: "allow", session: "other"}, "", false},
		{"role", limits{identity: "allow", session: "allow"}, "", true},
		{"role", limits{identity: "allow", boundary: "other", session: "allow"}, "", false},
		{"role", limits{}, "Allow parent", true},
		{"role", limits{session: "other"}, "Allow parent", false},
		{"role", limits{boundary: "other"}, "Allow parent", false},
		// "… that grant permissions to a session ARN are not."
		{"role", limits{boundary: "other", session: "other"}, "Allow self", true},
		{"role", limits{boundary: "other", session: "other"}, "Allow *", true},
		{"federated", limits{identity: "allow", session: "other"}, "", false},
		{"federated", limits{identity: "allow", session: "allow"}, "", true},
		{"federated", limits{session: "other"}, "Allow parent", false},
		{"federated", limits{session: "other"}, "Allow self", true},
		// Limits of MinIO's sessions and access keys always apply.
		{"user", limits{identity: "allow", key: "allow"}, "", true},
		{"user", limits{identity: "allow", key: "other"}, "", false},
		{"user", limits{key: "other"}, "Allow self", false},
		{"user", limits{key: "other"}, "Allow *", false},
		{"user", limits{key: "allow"}, "Allow self", true},
		{"user", limits{key: "deny"}, "Allow self", false},
		{"role", limits{key: "other"}, "Allow parent", false},
		{"alice", limits{key: "other"}, "", false},
		{"bob", limits{key: "other"}, "Allow *", false},
		// NotPrincipal: "all principals except the user named Bob in AWS account 444455556666 are explicitly denied access", also if the account is named.
		{"user", limits{identity: "allow"}, "Deny !self", true},
		{"user", limits{identity: "allow"}, "Deny !self,account", true},
		{"user", limits{identity: "allow"}, "Deny !ben", false},
		{"user", limits{identity: "allow"}, "Deny !ben,account", false},
		{"user", limits{identity: "allow"}, "Deny !ben," + identity.AccountID, false},
		{"role", limits{identity: "allow"}, "Deny !parent,account", true},
		{"role", limits{identity: "allow"}, "Deny !account", false},
		{"root", limits{}, "Deny !ben,account", true},
		{"root", limits{}, "Deny !ben", false},
		{"anonymous", limits{}, "Allow *; Deny !ben,account", false},
		// Users of "ozone s3" correspond to accounts. "Cross-account requests need a resource-based policy."
		{"alice", limits{}, "", true},
		{"alice", limits{identity: "deny"}, "", false},
		{"alice", limits{identity: "other"}, "", true},
		{"alice", limits{boundary: "other"}, "", false},
		{"alice", limits{session: "other"}, "", false},
		{"alice", limits{session: "allow"}, "", true},
		{"alice", limits{}, "Deny self", false},
		{"bob", limits{}, "", false},
		{"bob", limits{}, "Allow self", true},
		{"bob", limits{identity: "deny"}, "Allow self", false},
		{"bob", limits{}, "Allow account", false},
		{"bob", limits{}, "Allow arn:aws:iam::alice:root", false},
		{"user", limits{}, "Allow arn:aws:iam::ann:root", false}, // ann is not a user of "ozone s3"
	} {
		q := tc.question(t, tc.who)
		q.Action, q.Key, q.Bucket, q.Object = "s3:GetObject", "k", authz.Bucket{Name: "bucket", Owner: identity.Account}, &authz.Object{Owner: identity.Account}
		if tc.who == "alice" || tc.who == "bob" {
			q.Bucket.Owner, q.Object.Owner = "alice", "alice"
		}
		if tc.bucket != "" {
			var err error
			q.Bucket.Policy, err = authz.Parse([]byte(resourcePolicy(t, tc.who, tc.bucket, `"Action":"s3:GetObject","Resource":"arn:aws:s3:::bucket/*"`)), "bucket")
			if err != nil {
				t.Fatal(err)
			}
		}
		d := q.Decide()
		if d.Allowed != tc.want {
			t.Errorf("%v with %+v, bucket policy %q: allowed: got %v (%v), want %v",
				tc.who, tc.limits, tc.bucket, d.Allowed, d.Reason, tc.want)
		}
		if d.Reason == "" {
			t.Errorf("%v with %+v, bucket policy %q: reason: got none, want one", tc.who, tc.limits, tc.bucket)
		}
	}
}

// AWS's rules for who may assume a role.
func TestTrustRules(t *testing.T) {
	for _, tc := range []struct {
		who string
		limits
		trust string
		want  bool
	}{
		{"user", limits{identity: "allow"}, "Allow ben", false}, // the trust policy must always allow it
		{"user", limits{}, "Allow self", true},
		{"user", limits{}, "Allow account", false},
		{"user", limits{identity: "allow"}, "Allow account", true},
		{"user", limits{identity: "allow", boundary: "other"}, "Allow account", false},
		{"user", limits{boundary: "other"}, "Allow self", true},
		{"user", limits{identity: "deny"}, "Allow self", false},
		{"user", limits{identity: "allow"}, "Allow self; Deny account", false},
		{"user", limits{key: "other"}, "Allow self", false},
		{"user", limits{key: "allow"}, "Allow self", true},
		{"role", limits{}, "Allow parent", true},
		{"role", limits{session: "other"}, "Allow parent", false},
		{"role", limits{session: "other"}, "Allow self", true},
		{"number", limits{}, "Allow account", false},
		{"bob", limits{}, "Allow account", false},
		{"root", limits{}, "Allow account", true},
		{"root", limits{}, "Allow ben", false},
		{"root", limits{session: "other"}, "Allow account", false},
		{"anonymous", limits{}, "Allow account", false},
	} {
		trust, err := authz.ParseTrust([]byte(resourcePolicy(t, tc.who, tc.trust, `"Action":"sts:AssumeRole"`)))
		if err != nil {
			t.Fatal(err)
		}
		q := tc.question(t, tc.who)
		q.Action, q.ARN = "sts:AssumeRole", iam+"role/ci"
		d := q.DecideTrust(trust)
		if d.Allowed != tc.want {
			t.Errorf("%v with %+v, trust policy %q: allowed: got %v (%v), want %v",
				tc.who, tc.limits, tc.trust, d.Allowed, d.Reason, tc.want)
		}
		if d.Reason == "" {
			t.Errorf("%v with %+v, trust policy %q: reason: got none, want one", tc.who, tc.limits, tc.trust)
		}
	}
}
