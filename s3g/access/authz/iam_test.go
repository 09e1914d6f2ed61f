package authz_test

import (
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
)

// identityPolicy returns a policy by its effect on s3:GetObject: "allow", "deny", or "other" for a
// policy about other actions.
func identityPolicy(t *testing.T, effect string) authz.Attached {
	t.Helper()
	text := map[string]string{
		"allow": `"Effect":"Allow","Action":["s3:Get*","sts:AssumeRole"],"Resource":["arn:aws:s3:::bucket/*","arn:aws:iam::*:role/*"]`,
		"deny":  `"Effect":"Deny","Action":"*","Resource":"*"`,
		"other": `"Effect":"Allow","Action":["s3:PutObject","iam:*"],"Resource":"*"`,
	}[effect]
	p, err := authz.ParseIdentity([]byte(`{"Version":"2012-10-17","Statement":{` + text + `}}`))
	if err != nil {
		t.Fatalf("%q: %v", effect, err)
	}
	return authz.Attached{Name: effect, Policy: p}
}

const iam, sts = "arn:aws:iam::" + identity.AccountID + ":", "arn:aws:sts::" + identity.AccountID + ":"

// Users of IAM have no rights to what their account owns, but grants in ACLs apply to them.
func TestManagedUsers(t *testing.T) {
	ann := &authz.Principal{Name: "ann", Entities: authz.UserEntities("/", "ann", false)}
	writer := &authz.Principal{Name: "ann", Policies: []authz.Attached{identityPolicy(t, "other")}} // s3:PutObject, iam:*
	for _, tc := range []struct {
		who    *authz.Principal
		action string
		change func(*authz.Question)
		want   bool
	}{
		{ann, "s3:ListAllMyBuckets", nil, false},
		{ann, "s3:CreateBucket", nil, false},
		{ann, "s3:PutBucketPolicy", nil, false},
		{ann, "s3:DeleteBucket", nil, false},
		{ann, "s3:GetObject", nil, false},
		{ann, "s3:GetObject", func(q *authz.Question) { q.Object.Grants = grants("ann READ") }, true},
		{ann, "s3:GetObject", func(q *authz.Question) { q.Object.Grants = grants("users READ") }, true},
		{writer, "s3:PutObject", nil, true},
		{writer, "s3:PutObjectAcl", func(q *authz.Question) { q.Object.New = true }, true},
		{writer, "s3:PutObjectAcl", func(q *authz.Question) { q.Object.New, q.ACLSharesObject = true, true }, false},
		{writer, "s3:PutObjectTagging", func(q *authz.Question) { q.Object.New = true }, false},
		{writer, "s3:AbortMultipartUpload", nil, false},
		{writer, "iam:CreateUser", func(q *authz.Question) { q.ARN = iam + "user/bob" }, true},
		{ann, "iam:CreateUser", func(q *authz.Question) { q.ARN = iam + "user/bob" }, false},
		{&authz.Principal{Root: true}, "iam:CreateUser", func(q *authz.Question) { q.ARN = iam + "user/bob" }, true},
		{&authz.Principal{Root: true}, "s3:CreateBucket", nil, true},
	} {
		q := authz.Question{
			Caller: identity.Account, Principal: tc.who, Action: tc.action, Key: "k", ConditionKeys: keys{},
			Bucket: authz.Bucket{Name: "bucket", Owner: identity.Account}, Object: &authz.Object{Owner: identity.Account},
		}
		if tc.change != nil {
			tc.change(&q)
		}
		if d := q.Decide(); d.Allowed != tc.want {
			t.Errorf("%s by %+v: %v", tc.action, tc.who, d)
		}
	}
}

func TestIdentityPolicies(t *testing.T) {
	for text, want := range map[string]string{
		`{"Effect":"Allow","Action":"*","Resource":"*"}`:                                                     "",
		`{"Effect":"Allow","NotAction":["iam:*"],"Resource":["*","arn:aws:s3:::b/${aws:username}/*"]}`:       "",
		`{"Effect":"Allow","Action":"ec2:Run*","Resource":"*","Condition":{"StringEquals":{"ec2:Foo":"a"}}}`: "",
		`{"Effect":"Allow","Action":"s3","Resource":"*"}`:                                                    "prefaced by a vendor",
		`{"Effect":"Allow","Action":"s3:*","Resource":"bucket"}`:                                             "ARN format",
		`{"Effect":"Allow","Action":"s3:*"}`:                                                                 "required field Resource",
		`{"Effect":"Allow","Action":"s3:*","Resource":"*","Principal":"*"}`:                                  "prohibited field Principal",
	} {
		_, err := authz.ParseIdentity([]byte(`{"Version":"2012-10-17","Statement":[` + text + `]}`))
		switch {
		case want == "":
			if err != nil {
				t.Errorf("%s: got %v, want no error", text, err)
			}
		case err == nil || !strings.Contains(err.Error(), want):
			t.Errorf("%s: got %v, want an error with %q", text, err, want)
		}
	}
	_, err := authz.ParseTrust([]byte(`{"Statement":{"Effect":"Allow","Principal":{"AWS":"` + iam + `root"},"Action":"sts:AssumeRole","Resource":"*"}}`))
	if err == nil {
		t.Error("a trust policy with a resource: got no error, want one")
	} else if !strings.Contains(err.Error(), "prohibited field Resource") {
		t.Errorf("a trust policy with a resource: got %q, want it to contain %q", err, "prohibited field Resource")
	}
}

func BenchmarkDecide(b *testing.B) {
	full, err := authz.ParseIdentity([]byte(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["s3:*","s3-object-lambda:*"],"Resource":"*"}]}`))
	if err != nil {
		b.Fatal(err)
	}
	for name, p := range map[string]*authz.Principal{
		"plain":    nil,
		"policies": {Name: "ann", Policies: []authz.Attached{{Name: "a", Policy: full}, {Name: "b", Policy: full}}},
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				q := authz.Question{
					Caller: "ann", Action: "s3:GetObject", Key: "k", ConditionKeys: keys{}, Principal: p,
					Bucket: authz.Bucket{Name: "bucket", Owner: "ann"}, Object: &authz.Object{Owner: "ann"},
				}
				if p != nil {
					q.Caller, q.Bucket.Owner, q.Object.Owner = identity.Account, identity.Account, identity.Account
				}
				if !q.Decide().Allowed {
					b.Fatal("denied")
				}
			}
		})
	}
}
