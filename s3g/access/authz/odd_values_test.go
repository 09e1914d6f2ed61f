package authz_test

import (
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
)

func TestOddValuesGrantNothing(t *testing.T) {
	const allowIf = "policy Allow * * "
	checkRefusals(t, map[string][]string{
		"no number":    {allowIf + "NumericLessThan s3:max-keys 10", "has s3:max-keys <few|9>"},
		"long number":  {allowIf + "NumericLessThan s3:max-keys 10", "has s3:max-keys <0|>" + strings.Repeat("0", 40)},
		"no date":      {allowIf + "DateLessThan aws:CurrentTime 2030-01-01", "has aws:currenttime <now|2029>"},
		"no ARN":       {allowIf + "ArnLike aws:SourceArn arn:*:*:*:*:*", "has aws:sourcearn arn:aws:s3<|:::b>"},
		"escaped ?":    {"policy Allow * b/<${?}|?>"},
		"escaped $":    {"ask s3:GetObject <k|$>", "policy Allow * b/${$}"},
		"? at the end": {"ask s3:GetObject a<c|b>x", "policy Allow * b/*b?"},
		"? in between": {"ask s3:GetObject xa-<c|b>x", "policy Allow * b/*a?b*"},
		"Deny with ?":  {"ask s3:GetObject xa-<b|c>x", mayAll, "policy Deny * b/*a?b*"},
		"variable that is no date": {allowIf + "DateGreaterThan aws:CurrentTime ${aws:PrincipalTag/from}",
			"has aws:currenttime 2030", "has aws:principaltag/from <never|2029>"},
	})
}

func TestDenyWithoutPathReachesFederatedUsers(t *testing.T) {
	for user, want := range map[string]bool{"ann": false, "bob": true} {
		q := questionWith(t, mayAll+"\nbucket-policy "+iam+"user/"+user+" Deny s3:* b/*")
		q.Principal.Parents = authz.UserEntities("/team/", "ann", false)
		q.Principal.Entities = nil
		if got := q.Decide(); got.Allowed != want {
			t.Errorf("a Deny of %s: got %v, want allowed = %v", user, got, want)
		}
	}
}

func TestAccountHasNoUsersOfProviders(t *testing.T) {
	trust, err := authz.ParseTrust([]byte(
		policy(`{"Effect":"Allow","Action":"sts:*","Principal":{"AWS":"` + identity.AccountID + `"}}`)))
	if err != nil {
		t.Fatal(err)
	}
	for provider, want := range map[bool]bool{false: true, true: false} {
		q := questionWith(t, mayAll+"\nabout sts:AssumeRole "+iam+"role/r")
		if provider {
			q.Principal.Entities = []authz.Entity{{Kind: authz.Provider, Name: "id.example"}}
		}
		if got := q.DecideTrust(trust); got.Allowed != want {
			t.Errorf("from a provider = %v: got %v, want allowed = %v", provider, got, want)
		}
	}
}

// A policy that is read in another way than its author meant may allow too much, or deny too little.
func TestUnclearPoliciesAreRefused(t *testing.T) {
	const (
		condition = `{"Bool":{"aws:SecureTransport":"true"}}`
		resource  = `"arn:aws:s3:::b"`
		valid     = `{"Version":"2012-10-17","Id":"id","Statement":[{"Sid":"sid","Effect":"Allow","Principal":"*",` +
			`"Action":"s3:*","Resource":` + resource + `,"Condition":` + condition + `}]}`
	)
	ofBucket := func(text string) error {
		_, err := authz.Parse([]byte(text), "b")
		return err
	}
	ofIdentity := func(text string) error {
		_, err := authz.ParseIdentity([]byte(strings.Replace(text, `"Principal":"*",`, "", 1)))
		return err
	}
	ofMinIO := func(text string) error {
		_, err := authz.FromMinIO([]byte(strings.Replace(text, `"Principal":"*",`, "", 1)))
		return err
	}
	for name, row := range map[string]struct {
		parse        func(string) error
		old, unclear string
	}{
		"number as Id":           {ofBucket, `"id"`, `1`},
		"not UTF-8":              {ofMinIO, `"id"`, "\"\xfc\""},
		"number as Sid":          {ofBucket, `"sid"`, `1`},
		"list of conditions":     {ofBucket, condition, "[" + condition + "]"},
		"operator without key":   {ofBucket, condition, `{"Bool":"true"}`},
		"key without service":    {ofIdentity, "aws:Secure", "Secure"},
		"object as resource":     {ofBucket, resource, `{}`},
		"short ARN":              {ofIdentity, resource, `"arn:aws:s3:b"`},
		"no ARN":                 {ofBucket, "arn:aws", "urn:aws"},
		"another service":        {ofBucket, "aws:s3:", "aws:sqs:"},
		"another partition":      {ofBucket, "arn:aws", "arn:other"},
		"excluded to no effect":  {ofBucket, `"Action":"s3:*"`, `"NotAction":"s3:HeadBucket"`},
		"no principal":           {ofBucket, `"*"`, `{}`},
		"pattern of users":       {ofBucket, `"*"`, `{"CanonicalUser":"a*"}`},
		"user in a region":       {ofBucket, `"*"`, `{"AWS":"arn:aws:iam:eu:000000000000:user/ann"}`},
		"account in a region":    {ofBucket, `"*"`, `{"AWS":"arn:aws:iam:eu:000000000000:root"}`},
		"unknown principal":      {ofBucket, `"*"`, `{"AWS":"` + iam + `everybody"}`},
		"MinIO's version":        {ofMinIO, "2012", "2013"},
		"object as MinIO's list": {ofMinIO, `"true"`, `{}`},
	} {
		if err := row.parse(valid); err != nil {
			t.Errorf("%s: got the error %v for the valid policy, want none", name, err)
		}
		if row.parse(strings.Replace(valid, row.old, row.unclear, 1)) == nil {
			t.Errorf("%s: got no error, want one", name)
		}
	}
}
