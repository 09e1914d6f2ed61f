package authz_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
)

// grants returns the grants in a list of "GRANTEE PERMISSION".
func grants(list ...string) []authz.Grant {
	out := []authz.Grant{}
	for _, s := range list {
		who, permission, _ := strings.Cut(s, " ")
		g := authz.Grant{Permission: permission}
		switch who {
		case "everybody":
			g.URI = identity.AllUsers
		case "users":
			g.URI = identity.AuthenticatedUsers
		default:
			g.ID = identity.CanonicalID(who)
		}
		out = append(out, g)
	}
	return out
}

// world is a bucket of the user owner with an object of the user writer.
type world struct {
	bucket, object []authz.Grant // nil: private
	writer         string
	missing        bool
	ownership      string
	ignore         bool
	restrict       bool
	policy         string
	written        bool // the caller writes the object with this request
	shares         bool // the ACL of PutObjectAcl grants something to others
}

func (w world) decide(t *testing.T, caller, action string) authz.Decision {
	t.Helper()
	q := authz.Question{
		Caller: caller, Action: action, ConditionKeys: keys{}, ACLSharesObject: w.shares,
		Bucket: authz.Bucket{
			Name: "bucket", Owner: "owner", Grants: w.bucket, Ownership: w.ownership,
			IgnorePublicACLs: w.ignore, RestrictPublicBuckets: w.restrict,
		},
	}
	if strings.Contains(action, "Object") || strings.Contains(action, "Upload") && !strings.Contains(action, "Bucket") {
		q.Key = "k"
	}
	if !w.missing {
		q.Object = &authz.Object{Owner: w.writer, Grants: w.object, New: w.written}
	}
	if w.policy != "" {
		var err error
		if q.Bucket.Policy, err = authz.Parse([]byte(w.policy), "bucket"); err != nil {
			t.Fatal(err)
		}
	}
	return q.Decide()
}

// TestDecide is the matrix: the results for each caller and set of permissions. A caller that is not named for an
// action may not do it.
func TestDecide(t *testing.T) {
	everyone := []string{"", "owner", "writer", "other"}
	full := grants("owner FULL_CONTROL")
	for _, tc := range []struct {
		name string
		world
		may string // ACTION: who who; …; - is anonymous
	}{
		{"private, the owner's object", world{writer: "owner"},
			"ListBucket: owner; PutObject: owner; DeleteObject: owner; DeleteObjectVersion: owner; GetObject: owner; GetObjectAcl: owner; PutObjectAcl: owner; GetObjectTagging: owner; GetBucketAcl: owner; PutBucketAcl: owner; PutBucketPolicy: owner; GetBucketVersioning: owner; PutObjectRetention: owner"},
		{"private, another's object", world{writer: "writer"},
			"ListBucket: owner; DeleteObject: owner; GetObject: writer; GetObjectAcl: writer; PutObjectAcl: writer; PutObjectTagging: ; DeleteObjectTagging: ; GetObjectTagging: writer; BypassGovernanceRetention: owner; GetObjectRetention: owner"},
		{"another's object, the bucket owns all", world{writer: "writer", ownership: authz.BucketOwnerEnforced, object: grants("everybody READ")},
			"GetObject: owner; GetObjectAcl: owner; PutObjectAcl: owner"},
		{"public-read bucket", world{writer: "owner", bucket: append(full, grants("everybody READ")...)},
			"ListBucket: - owner writer other; ListBucketVersions: - owner writer other; PutObject: owner; GetObject: owner; GetBucketAcl: owner"},
		{"public-read-write bucket", world{writer: "owner", bucket: append(full, grants("everybody READ", "everybody WRITE")...)},
			"PutObject: - owner writer other; DeleteObject: - owner writer other; DeleteObjectVersion: owner; GetObject: owner; PutBucketAcl: owner; DeleteBucket: owner"},
		{"users may list", world{writer: "owner", bucket: grants("users READ")}, "ListBucket: owner writer other"},
		{"users may read ACLs", world{writer: "owner", bucket: grants("users READ_ACP", "other WRITE_ACP")},
			"GetBucketAcl: owner writer other; PutBucketAcl: owner other; ListBucket: "},
		{"one user has it all", world{writer: "owner", bucket: grants("other FULL_CONTROL")},
			"ListBucket: other; PutObject: other; GetBucketAcl: owner other; PutBucketAcl: owner other; DeleteObject: owner other; DeleteBucket: owner; PutBucketPolicy: owner"},
		{"public-read object", world{writer: "owner", object: append(full, grants("everybody READ")...)},
			"GetObject: - owner writer other; GetObjectVersion: - owner writer other; GetObjectAttributes: - owner writer other; GetObjectAcl: owner; GetObjectTagging: owner; PutObject: owner; ListBucket: owner"},
		{"the object's owner has nothing", world{writer: "writer", object: grants()},
			"GetObject: ; GetObjectAcl: writer; PutObjectAcl: writer"},
		{"bucket-owner-read", world{writer: "writer", object: grants("writer FULL_CONTROL", "owner READ")},
			"GetObject: owner writer; GetObjectAcl: writer"},
		{"public ACLs are ignored", world{writer: "owner", ignore: true, bucket: append(full, grants("everybody READ", "other READ")...), object: append(full, grants("everybody READ", "users READ")...)},
			"ListBucket: owner other; GetObject: owner"},
		{"anonymous wrote it", world{writer: identity.Anonymous}, "GetObject: owner; PutObjectAcl: owner"},
		{"another's object is to be shared", world{writer: "writer", shares: true}, "PutObjectAcl: "},
		{"the owner's object is to be shared", world{writer: "owner", shares: true, object: grants("other WRITE_ACP")}, "PutObjectAcl: owner other"},
		{"a policy lets writers share", world{writer: "writer", shares: true, policy: policy(stmt(`"Action":["s3:PutObjectAcl","s3:PutObjectTagging"]`))},
			"PutObjectAcl: writer; PutObjectTagging: writer"},
		{"a restricted public policy does not allow sharing", world{writer: "writer", shares: true, restrict: true, policy: policy(stmt(`"Action":["s3:PutObjectAcl","s3:PutObjectTagging"]`))},
			"PutObjectAcl: ; PutObjectTagging: "},
		{"written", world{written: true}, "PutObjectAcl: - owner writer other; PutObjectTagging: owner; PutObjectRetention: owner"},
		{"written, to be shared", world{written: true, shares: true}, "PutObjectAcl: owner"},
		{"missing", world{missing: true}, "GetObject: owner; GetObjectAcl: owner"},
		{"missing, who may list may know", world{missing: true, bucket: append(full, grants("everybody READ")...)}, "GetObject: - owner writer other"},
		{"missing, a policy to read is not enough", world{missing: true, policy: policy(stmt(""))}, "GetObject: owner"},
		{"missing, only the right to list counts", world{missing: true, bucket: grants("everybody READ"), policy: policy(stmt(`"Effect":"Deny"`))},
			"GetObject: - owner writer other"},
		{"missing, and the listing is denied", world{missing: true, bucket: grants("everybody READ"),
			policy: policy(stmt(`"Effect":"Deny","Action":"s3:ListBucket","Resource":"arn:aws:s3:::bucket"`))}, "GetObject: "},
		{"public policy", world{writer: "owner", policy: policy(stmt(""))},
			"GetObject: - owner writer other; GetObjectVersion: owner; PutObject: owner"},
		{"public policy, another's object", world{writer: "writer", policy: policy(stmt(""))}, "GetObject: writer"},
		{"public policy, restricted", world{writer: "owner", restrict: true, policy: policy(stmt(""))}, "GetObject: owner"},
		{"a user's policy, restricted", world{writer: "owner", restrict: true, policy: policy(stmt(`"Principal":{"AWS":"other"}`))}, "GetObject: owner other"},
		{"restricted, but granted", world{writer: "owner", restrict: true, policy: policy(stmt("")), object: append(full, grants("other READ")...)}, "GetObject: owner other"},
		{"deny beats allow", world{writer: "owner", policy: policy(stmt(""), stmt(`"Effect":"Deny","Principal":{"AWS":"other"}`))}, "GetObject: - owner writer"},
		{"deny beats ACL and owner", world{writer: "owner", object: grants("everybody READ"), policy: policy(stmt(`"Effect":"Deny"`))}, "GetObject: "},
		{"deny beats another's ownership", world{writer: "writer", policy: policy(stmt(`"Effect":"Deny"`))}, "GetObject: "},
		{"the owner cannot be locked out", world{writer: "owner", policy: policy(stmt(`"Effect":"Deny","Action":"s3:*","Resource":["arn:aws:s3:::bucket","arn:aws:s3:::bucket/*"]`))},
			"GetBucketPolicy: owner; PutBucketPolicy: owner; DeleteBucketPolicy: owner; GetObject: ; DeleteBucket: ; PutBucketAcl: ; ListBucket: "},
		{"a policy of bucket actions", world{writer: "owner", policy: policy(stmt(`"Principal":{"AWS":"other"},"Action":["s3:ListBucket","s3:GetBucketTagging","s3:PutBucketPolicy"],"Resource":"arn:aws:s3:::bucket"`))},
			"ListBucket: owner other; GetBucketTagging: owner other; PutBucketPolicy: owner other; GetBucketPolicy: owner; GetObject: owner"},
		{"the service", world{}, "ListAllMyBuckets: owner writer other; CreateBucket: owner writer other"},
	} {
		for rule := range strings.SplitSeq(tc.may, ";") {
			action, who, _ := strings.Cut(strings.TrimSpace(rule), ":")
			for _, caller := range everyone {
				name := caller
				if name == "" {
					name = "-"
				}
				d := tc.decide(t, caller, "s3:"+action)
				want := strings.Contains(who+" ", " "+name+" ")
				if d.Allowed != want {
					t.Errorf("%v: %v by %v: allowed: got %v (%v), want %v",
						tc.name, action, name, d.Allowed, d.Reason, want)
				}
				if d.Reason == "" {
					t.Errorf("%v: %v by %v: reason: got none, want one", tc.name, action, name)
				}
			}
		}
	}
}

func TestReasons(t *testing.T) {
	for _, tc := range []struct {
		world
		caller, action, want string
	}{
		{world{writer: "owner", policy: policy(stmt(`"Sid":"readers"`))}, "", "s3:GetObject", `{true policy statement "readers" allows it}`},
		{world{writer: "owner", policy: policy(stmt(`"Effect":"Deny"`))}, "owner", "s3:GetObject", `{false policy statement 1 denies it}`},
		{world{writer: "owner", object: grants("everybody READ")}, "", "s3:GetObject", `{true the ACL of the object grants READ to everyone}`},
		{world{writer: "owner"}, "", "s3:GetObject", `{false neither policy nor the ACL of the object grants READ}`},
		{world{writer: "owner"}, "other", "s3:DeleteBucket", `{false not the owner of the bucket, and no policy allows it}`},
	} {
		d := tc.decide(t, tc.caller, tc.action)
		if got := fmt.Sprintf("{%v %s}", d.Allowed, d.Reason); got != tc.want {
			t.Errorf("%s, want %s", got, tc.want)
		}
	}
}

func TestCanned(t *testing.T) {
	me, other := identity.CanonicalID("me"), identity.CanonicalID("other")
	for _, tc := range []struct {
		name, bucketOwner string
		want              []authz.Grant
	}{
		{"private", "", grants("me FULL_CONTROL")},
		{"public-read", "", grants("me FULL_CONTROL", "everybody READ")},
		{"public-read-write", other, grants("me FULL_CONTROL", "everybody READ", "everybody WRITE")},
		{"authenticated-read", "", grants("me FULL_CONTROL", "users READ")},
		{"bucket-owner-read", other, grants("me FULL_CONTROL", "other READ")},
		{"bucket-owner-full-control", other, grants("me FULL_CONTROL", "other FULL_CONTROL")},
		{"bucket-owner-full-control", me, grants("me FULL_CONTROL")},
		{"bucket-owner-full-control", "", grants("me FULL_CONTROL")},
	} {
		got, ok := authz.Canned(tc.name, me, tc.bucketOwner)
		if !ok {
			t.Errorf("%v: not known as a canned ACL", tc.name)
		} else if fmt.Sprint(got) != fmt.Sprint(tc.want) {
			t.Errorf("%v: got %v, want %v", tc.name, got, tc.want)
		}
	}
	if _, ok := authz.Canned("public", me, ""); ok {
		t.Error(`Canned accepts the unknown name "public"`)
	}
	if !authz.PublicGrants(grants("me FULL_CONTROL", "users READ")) {
		t.Error("a grant to all users counts as private, want public")
	}
	if authz.PublicGrants(grants("me FULL_CONTROL", "other READ")) {
		t.Error("a grant to one other user counts as public, want private")
	}
}

// A policy that cannot be parsed denies everything, but the owner can replace it.
func TestUnreadable(t *testing.T) {
	for action, want := range map[string]bool{"s3:GetObject": false, "s3:ListBucket": false, "s3:PutBucketPolicy": true} {
		q := authz.Question{
			Caller: "owner", Action: action, ConditionKeys: keys{}, Object: &authz.Object{Owner: "owner"},
			Bucket: authz.Bucket{Name: "bucket", Owner: "owner", Policy: authz.Unreadable()},
		}
		if q.Decide().Allowed != want {
			t.Errorf("%s: %v", action, !want)
		}
	}
}

// Only some actions have another name for a request with a version id.
func TestWithVersion(t *testing.T) {
	for action, want := range map[string]string{"s3:GetObject": "s3:GetObjectVersion", "s3:PutObject": "s3:PutObject"} {
		if got := authz.WithVersion(action); got != want {
			t.Errorf("WithVersion(%q) = %q, want %q", action, got, want)
		}
	}
}
