package s3g_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
)

// deny returns a policy that allows bob everything in the bucket unless the condition is met.
func deny(action, resource, condition string) string {
	return `{"Version":"2012-10-17","Statement":[
		{"Effect":"Allow","Principal":{"AWS":"bob"},"Action":"s3:*","Resource":["arn:aws:s3:::bucket","arn:aws:s3:::bucket/*"]},
		{"Effect":"Deny","Principal":"*","Action":"` + action + `","Resource":"arn:aws:s3:::` + resource + `","Condition":` + condition + `}]}`
}

// Conditions see the same value of a repeated header or parameter as the operation.
func TestPolicySeesWhatCounts(t *testing.T) {
	w := newTown(t)
	w.ok("alice", "PUT /bucket", "")
	for _, tc := range []struct {
		name, action, resource, condition string
		op                                string
		header, values                    string // the latter separated by ;
		status                            int
	}{
		{"two ACLs", "s3:PutObject", "bucket/*", `{"StringEquals":{"s3:x-amz-acl":"public-read"}}`, "PUT /bucket/k", "X-Amz-Acl", "public-read;private", 403},
		{"the ACL that does not count", "s3:PutObject", "bucket/*", `{"StringNotEquals":{"s3:x-amz-acl":"private"}}`, "PUT /bucket/k", "X-Amz-Acl", "private;public-read", 200},
		{"no encryption, said aloud", "s3:PutObject", "bucket/*", `{"Null":{"s3:x-amz-server-side-encryption":"true"}}`, "PUT /bucket/k", "X-Amz-Server-Side-Encryption", "", 403},
		{"grants", "s3:PutObject", "bucket/*", `{"StringLike":{"s3:x-amz-grant-read":"*bob*"}}`, "PUT /bucket/k", "X-Amz-Grant-Read", "id=alice;id=bob", 403},
		{"two limits", "s3:ListBucket", "bucket", `{"NumericGreaterThan":{"s3:max-keys":"10"}}`, "GET /bucket?max-keys=1000&max-keys=5000", "", "", 403},
		{"a service's own address", "s3:GetObject", "bucket/*", `{"NotIpAddress":{"aws:SourceIp":"192.0.2.1"},"Bool":{"aws:ViaAWSService":"false"}}`, "GET /bucket/k", "", "", 403},
		{"a service", "s3:GetObject", "bucket/*", `{"Bool":{"aws:PrincipalIsAWSService":"false"}}`, "GET /bucket/k", "", "", 403},
	} {
		w.ok("alice", "PUT /bucket?policy", deny(tc.action, tc.resource, tc.condition))
		method, path, _ := strings.Cut(tc.op, " ")
		status, _, body := answer(t, w.signers["bob"].request(t, method, w.url+path, "", func(r *http.Request) {
			if tc.header != "" {
				r.Header[tc.header] = strings.Split(tc.values, ";")
			}
		}))
		if status != tc.status {
			t.Errorf("%s: %d %s, want %d", tc.name, status, body, tc.status)
		}
	}
}

// A header that an operation ignores does not meet the condition of an Allow.
func TestIgnoredHeadersMeetNoCondition(t *testing.T) {
	w := newTown(t)
	w.ok("alice", "PUT /bucket", "")
	w.ok("alice", "PUT /bucket/k", "x")
	for header, condition := range map[string]string{
		"X-Amz-Acl: bucket-owner-full-control": "s3:x-amz-acl", "X-Amz-Tagging: team=blue": "s3:RequestObjectTag/team",
		"X-Amz-Storage-Class: STANDARD": "s3:x-amz-storage-class", "X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id: k": "s3:x-amz-server-side-encryption-aws-kms-key-id",
	} {
		name, value, _ := strings.Cut(header, ": ")
		w.ok("alice", "PUT /bucket?policy", `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"bob"},"Action":"s3:*",
			"Resource":["arn:aws:s3:::bucket","arn:aws:s3:::bucket/*"],"Condition":{"Null":{"`+condition+`":"false"}}}}`)
		w.denied("bob", "GET /bucket/k", "", name, value)
		w.denied("bob", "GET /bucket?acl&prefix=k", "", name, value)
	}
}

// Policies can name users of "ozone s3" by what GetCallerIdentity returns.
func TestPolicyKeysOfCallers(t *testing.T) {
	w := newTown(t)
	w.ok("alice", "PUT /bucket", "")
	w.ok("alice", "PUT /bucket/k", "x")
	for key, value := range map[string]string{
		"aws:PrincipalArn": "arn:aws:iam::" + identity.AccountID + ":user/bob", "aws:PrincipalAccount": identity.AccountID, "aws:username": "bob",
	} {
		w.ok("alice", "PUT /bucket?policy", deny("s3:GetObject", "bucket/*", `{"StringEquals":{"aws:PrincipalType":"User","`+key+`":"`+value+`"}}`))
		w.denied("bob", "GET /bucket/k", "")
	}
}

// Users who may write objects but not tags cannot copy tags, whatever tags the request has.
func TestCopiedTagsArePermitted(t *testing.T) {
	w := newTown(t)
	w.ok("alice", "PUT /bucket", "", "x-amz-object-ownership", "BucketOwnerEnforced")
	w.ok("bob", "PUT /bobs", "")
	w.ok("bob", "PUT /bobs/tagged", "x", "x-amz-tagging", "class=public")
	w.ok("bob", "PUT /bobs/plain", "x")
	allow := func(action, condition string) string {
		return `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"bob"},"Action":` + action +
			`,"Resource":"arn:aws:s3:::bucket/*"` + condition + `}}`
	}
	w.ok("alice", "PUT /bucket?policy", allow(`"s3:PutObject"`, ""))
	w.ok("bob", "PUT /bucket/k", "", "x-amz-copy-source", "/bobs/plain")
	w.ok("bob", "PUT /bucket/k", "", "x-amz-copy-source", "/bobs/tagged", "x-amz-tagging-directive", "REPLACE")
	w.denied("bob", "PUT /bucket/k", "", "x-amz-copy-source", "/bobs/tagged")
	w.ok("alice", "PUT /bucket?policy", allow(`["s3:PutObject","s3:PutObjectTagging"]`, ""))
	w.ok("bob", "PUT /bucket/k", "", "x-amz-copy-source", "/bobs/tagged")
	w.ok("alice", "PUT /bucket?policy", allow(`["s3:PutObject","s3:PutObjectTagging"]`, `,"Condition":{"StringEquals":{"s3:RequestObjectTag/class":"internal"}}`))
	w.denied("bob", "PUT /bucket/k", "", "x-amz-copy-source", "/bobs/tagged", "x-amz-tagging", "class=internal")
	w.ok("bob", "PUT /bucket/k", "", "x-amz-copy-source", "/bobs/tagged", "x-amz-tagging", "class=internal", "x-amz-tagging-directive", "REPLACE")
}

// If the keys of several tags differ only in case, one is enough for a Deny, and an Allow needs all.
func TestTagsOfAnyCase(t *testing.T) {
	w := newTown(t)
	w.ok("alice", "PUT /bucket", "")
	w.ok("alice", "PUT /bucket?policy", deny("s3:GetObject", "bucket/*", `{"StringEquals":{"s3:ExistingObjectTag/secret":"yes"}}`))
	for _, tags := range []string{"SECRET=yes&secret=no&Secret=no&sEcret=no", "secret=yes&Secret=no"} {
		w.ok("alice", "PUT /bucket/k", "", "x-amz-tagging", tags)
		w.denied("bob", "GET /bucket/k", "")
	}
	w.ok("alice", "PUT /bucket?policy", deny("s3:GetObject", "bucket/*", `{"StringNotEquals":{"s3:ExistingObjectTag/secret":"no"}}`))
	w.denied("bob", "GET /bucket/k", "")
	w.ok("alice", "PUT /bucket?policy", `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"bob"},"Action":"s3:GetObject",
		"Resource":"arn:aws:s3:::bucket/*","Condition":{"StringEquals":{"s3:ExistingObjectTag/secret":"no"}}}}`)
	w.denied("bob", "GET /bucket/k", "")
	w.ok("alice", "PUT /bucket/k", "", "x-amz-tagging", "SECRET=no&Secret=no")
	w.ok("bob", "GET /bucket/k", "")
}

// A second tag whose key differs only in case neither turns off a Deny with a variable, nor selects its default.
func TestTagVariableOfAnyCase(t *testing.T) {
	w := newTown(t)
	w.ok("alice", "PUT /bucket", "")
	for key, tags := range map[string]string{"bob": "who=bob", "eve": "who=eve", "both": "who=bob&Who=eve", "others": "who=ann&Who=eve"} {
		w.ok("alice", "PUT /bucket/"+key, "x", "x-amz-tagging", tags)
	}
	w.ok("alice", "PUT /bucket?policy", deny("s3:GetObject", "bucket/*", `{"StringEquals":{"aws:username":"${s3:ExistingObjectTag/who}"}}`))
	w.ok("bob", "GET /bucket/eve", "")
	w.ok("bob", "GET /bucket/others", "")
	w.denied("bob", "GET /bucket/bob", "")
	w.denied("bob", "GET /bucket/both", "")
	w.ok("alice", "PUT /bucket?policy", `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"bob"},"Action":"s3:GetObject",
		"Resource":"arn:aws:s3:::bucket/*","Condition":{"StringEquals":{"aws:username":"${s3:ExistingObjectTag/who, 'bob'}"}}}}`)
	w.ok("bob", "GET /bucket/bob", "")
	w.denied("bob", "GET /bucket/both", "")
	w.denied("bob", "GET /bucket/others", "")
}
