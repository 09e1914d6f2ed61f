package s3g_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// clerk creates a user of IAM who may only perform these actions, and returns the name. An action after an
// exclamation mark is denied.
func (w *town) clerk(actions ...string) string {
	w.Helper()
	name := fmt.Sprintf("clerk%d", len(w.signers))
	var statements []any
	for _, action := range actions {
		effect := "Allow"
		if denied, ok := strings.CutPrefix(action, "!"); ok {
			effect, action = "Deny", denied
		}
		statements = append(statements, map[string]any{"Effect": effect, "Action": action, "Resource": "*"})
	}
	doc, err := json.Marshal(map[string]any{"Version": "2012-10-17", "Statement": statements})
	if err != nil {
		w.Fatal(err)
	}
	dir := iam.NewDirectory(standalone.ClientOf(w.cluster), time.Now)
	if _, err := dir.CreateUser(w.Context(), iam.Identity{Name: name, Inline: map[string]string{"rights": string(doc)}}); err != nil {
		w.Fatal(err)
	}
	w.signers[name] = signer{name, w.cluster.Secret(w, name)}
	return name
}

// sideEffect is a request that changes more than its operation's action says.
type sideEffect struct {
	name     string
	before   []string // requests of root that prepare it: "METHOD PATH", then headers
	op, body string
	header   []string
	actions  []string // that it needs on AWS; the first is that of the operation
}

func sideEffects() []sideEffect {
	const tagged = "<CreateBucketConfiguration><Tags><Tag><Key>a</Key><Value>b</Value></Tag></Tags></CreateBucketConfiguration>"
	lock := []string{"x-amz-object-lock-mode", "GOVERNANCE", "x-amz-object-lock-retain-until-date", lockUntil, "Content-MD5", contentMD5("")}
	list := []sideEffect{
		{name: "bucket with an ACL", op: "PUT /NEW", header: []string{"x-amz-acl", "public-read-write"},
			actions: []string{"s3:CreateBucket", "s3:PutBucketAcl"}},
		{name: "bucket with grants", op: "PUT /NEW", header: []string{"x-amz-grant-read", "id=alice"},
			actions: []string{"s3:CreateBucket", "s3:PutBucketAcl"}},
		{name: "private bucket", op: "PUT /NEW", header: []string{"x-amz-acl", "private"}, actions: []string{"s3:CreateBucket"}},
		{name: "bucket with object lock", op: "PUT /NEW", header: []string{"x-amz-bucket-object-lock-enabled", "true"},
			actions: []string{"s3:CreateBucket", "s3:PutBucketObjectLockConfiguration", "s3:PutBucketVersioning"}},
		{name: "bucket with object ownership", op: "PUT /NEW", header: []string{"x-amz-object-ownership", "ObjectWriter"},
			actions: []string{"s3:CreateBucket", "s3:PutBucketOwnershipControls"}},
		{name: "bucket with tags", op: "PUT /NEW", body: tagged, actions: []string{"s3:CreateBucket", "s3:TagResource"}},
		{name: "existing bucket gets an ACL", before: []string{"PUT /NEW"}, op: "PUT /NEW", header: []string{"x-amz-acl", "public-read"},
			actions: []string{"s3:CreateBucket", "s3:PutBucketAcl"}},
		{name: "existing bucket loses its ACL", before: []string{"PUT /NEW", "x-amz-acl", "public-read"}, op: "PUT /NEW",
			actions: []string{"s3:CreateBucket", "s3:PutBucketAcl"}},
		{name: "existing bucket stays as it is", before: []string{"PUT /NEW"}, op: "PUT /NEW", actions: []string{"s3:CreateBucket"}},
		{name: "copy with the tags of its source", op: "PUT /shared/NEW", header: []string{"x-amz-copy-source", "/shared/tagged"},
			actions: []string{"s3:PutObject", "s3:GetObject", "s3:GetObjectTagging", "s3:PutObjectTagging"}},
		{name: "bytes for a public object", before: []string{"PUT /plain/NEW", "x-amz-acl", "public-read"}, op: "PUT /plain/NEW", body: "more",
			header: []string{"x-amz-write-offset-bytes", "0"}, actions: []string{"s3:PutObject", "s3:PutObjectAcl"}},
		{name: "bytes for a tagged object", before: []string{"PUT /plain/NEW", "x-amz-tagging", "public=yes"}, op: "PUT /plain/NEW", body: "more",
			header: []string{"x-amz-write-offset-bytes", "0"}, actions: []string{"s3:PutObject", "s3:PutObjectTagging"}},
		{name: "object with a known ETag", before: []string{"PUT /plain/NEW"}, op: "PUT /plain/NEW", header: []string{"If-Match", md5Hex("")},
			actions: []string{"s3:PutObject", "s3:GetObject"}},
		{name: "object without a known ETag", before: []string{"PUT /plain/NEW"}, op: "PUT /plain/NEW", header: []string{"If-None-Match", `"other"`},
			actions: []string{"s3:PutObject", "s3:GetObject"}},
		{name: "object that exists", before: []string{"PUT /plain/NEW"}, op: "PUT /plain/NEW", header: []string{"If-Match", "*"}, actions: []string{"s3:PutObject"}},
		{name: "deletion of a known ETag", before: []string{"PUT /plain/NEW"}, op: "DELETE /plain/NEW", header: []string{"If-Match", md5Hex("")},
			actions: []string{"s3:DeleteObject", "s3:GetObject"}},
		{name: "renamed object", before: []string{"PUT /shared/NEW"}, op: "PUT /shared/NEWER?renameObject", header: []string{"x-amz-rename-source", "NEW"},
			actions: []string{"s3:PutObject", "s3:GetObject", "s3:DeleteObject"}},
		{name: "renamed shared object", before: []string{"PUT /plain/NEW", "x-amz-grant-read", "id=alice"}, op: "PUT /plain/NEWER?renameObject",
			header: []string{"x-amz-rename-source", "NEW"}, actions: []string{"s3:PutObject", "s3:GetObject", "s3:DeleteObject", "s3:PutObjectAcl"}},
		{name: "renamed object with the id of an import", before: []string{"PUT /plain/NEW"}, op: "PUT /plain/NEWER?renameObject&versionId=null",
			header: replicaOf("", "x-amz-rename-source", "NEW"), actions: []string{"s3:PutObject", "s3:GetObject", "s3:DeleteObject"}},
		{name: "public copy with the id of an import", op: "PUT /plain/NEW?versionId=null",
			header:  replicaOf("", "x-amz-copy-source", "/shared/plain", "x-amz-acl", "public-read"),
			actions: []string{"s3:PutObject", "s3:GetObject", "s3:PutObjectAcl"}},
		{name: "copy with a known ETag and the id of an import", before: []string{"PUT /plain/NEW"}, op: "PUT /plain/NEW?versionId=null",
			header: replicaOf("", "x-amz-copy-source", "/shared/plain", "If-Match", md5Hex("")), actions: []string{"s3:PutObject", "s3:GetObject"}},
		{name: "import that is too old for the default retention", op: "PUT /kept/NEW",
			header:  replicaOf("2001-02-03T04:05:06Z", "X-Minio-Source-Deletemarker", "true"),
			actions: []string{"s3:PutObject", "s3:ReplicateObject", "s3:PutObjectRetention"}},
	}
	for op, more := range map[string][]string{"PUT /shared/NEW": nil, "POST /shared/NEW?uploads": nil, "PUT /shared/NEW as a copy": {"x-amz-copy-source", "/shared/plain"}} {
		for _, e := range []sideEffect{
			{name: "ACL", header: []string{"x-amz-acl", "public-read"}, actions: []string{"s3:PutObjectAcl"}},
			{name: "tags", header: []string{"x-amz-tagging", "public=yes", "x-amz-tagging-directive", "REPLACE"}, actions: []string{"s3:PutObjectTagging"}},
			{name: "lock", header: lock, actions: []string{"s3:PutObjectRetention"}},
			{name: "legal hold", header: []string{"x-amz-object-lock-legal-hold", "ON", "Content-MD5", contentMD5("")}, actions: []string{"s3:PutObjectLegalHold"}},
		} {
			e.name, e.op = e.name+" in "+op, strings.TrimSuffix(op, " as a copy")
			e.header = append(slices.Clone(e.header), more...)
			e.actions = append([]string{"s3:PutObject"}, e.actions...)
			if more != nil {
				e.actions = append(e.actions, "s3:GetObject")
			}
			list = append(list, e)
		}
	}
	return list
}

// A request needs the permission for each thing that it changes, as AWS documents for each operation. None
// of them can be missing, and together they are enough.
func TestSideEffectsNeedPermissions(t *testing.T) {
	w := newTown(t)
	w.ok("root", "PUT /shared", "", "x-amz-bucket-object-lock-enabled", "true", "x-amz-object-ownership", "ObjectWriter")
	w.ok("root", "PUT /plain", "", "x-amz-object-ownership", "ObjectWriter")
	w.ok("root", "PUT /kept", "", "x-amz-bucket-object-lock-enabled", "true")
	retention := lockRule("<Mode>GOVERNANCE</Mode><Days>1</Days>")
	w.ok("root", "PUT /kept?object-lock", retention, "Content-MD5", contentMD5(retention))
	w.ok("root", "PUT /shared/plain", "")
	w.ok("root", "PUT /shared/tagged", "", "x-amz-tagging", "public=yes")
	clerks := map[string]string{}
	with := func(actions ...string) string {
		key := strings.Join(actions, " ")
		if clerks[key] == "" {
			clerks[key] = w.clerk(actions...)
		}
		return clerks[key]
	}
	for i, e := range sideEffects() {
		try := func(who string, attempt int) (status int, answer string) {
			name := strings.NewReplacer("NEW", fmt.Sprintf("new-%d-%d", i, attempt))
			if len(e.before) > 0 {
				w.ok("root", name.Replace(e.before[0]), "", e.before[1:]...)
			}
			header := slices.Clone(e.header)
			for at, v := range header {
				header[at] = name.Replace(v)
			}
			status, _, answer = w.do(who, name.Replace(e.op), e.body, header...)
			return status, answer
		}
		for at, action := range e.actions {
			if status, answer := try(with(slices.Delete(slices.Clone(e.actions), at, at+1)...), at); status != 403 && len(e.actions) > 1 {
				t.Errorf("%s without %s: %d %s", e.name, action, status, answer)
			}
		}
		if status, answer := try(with(e.actions...), len(e.actions)); status/100 != 2 {
			t.Errorf("%s with all permissions: %d %s", e.name, status, answer)
		}
	}
}
