package s3g_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/standalone"
)

const awsVersion = "2012-10-17"

// ask sends a request such as "GET /bucket/key", and returns the status and the body.
func (w *world) ask(t *testing.T, s conformance.Signer, op, body string, header ...string) (int, string) {
	t.Helper()
	method, path, _ := strings.Cut(op, " ")
	r, err := http.NewRequestWithContext(t.Context(), method, w.url+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	for pair := range slices.Chunk(header, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	s.Header(r, "UNSIGNED-PAYLOAD")
	status, _, got := w.send(t, r)
	return status, got
}

// succeeds is ask for a request that must succeed.
func (w *world) succeeds(t *testing.T, s conformance.Signer, op, body string, header ...string) string {
	t.Helper()
	status, got := w.ask(t, s, op, body, header...)
	if status/100 != 2 {
		t.Fatalf("%s with %s: got %d %s, want success", op, body, status, got)
	}
	return got
}

// A catalogue gives an engine temporary keys for one table. Before they write, Iceberg, PyIceberg, delta-rs and S3A
// send these requests for files that do not exist, and give up at a 403.
func TestKeysForOneTable(t *testing.T) {
	const objects = `"Effect":"Allow","Action":["s3:GetObject","s3:GetObjectVersion","s3:PutObject","s3:DeleteObject"]`
	const listing = `"Effect":"Allow","Action":"s3:ListBucket","Resource":"arn:aws:s3:::warehouse"`
	w := newWorld(t)
	admin := w.administrator(t)
	w.succeeds(t, admin, "PUT /warehouse", "")
	w.done(t, admin, "CreateRole", "RoleName", "tables", "AssumeRolePolicyDocument", trustsAccount)
	w.done(t, admin, "PutRolePolicy", "RoleName", "tables", "PolicyName", "warehouse", "PolicyDocument",
		`{"Version":"2012-10-17","Statement":[{`+objects+`,"Resource":"arn:aws:s3:::warehouse/*"},{`+listing+`}]}`)
	engine := w.credentials(t, admin, "sts", "AssumeRole", "RoleArn", roleARN("tables"), "RoleSessionName", "orders",
		"Policy", `{"Version":"2012-10-17","Statement":[{`+objects+`,"Resource":"arn:aws:s3:::warehouse/sales/orders/*"},{`+
			listing+`,"Condition":{"StringLike":{"s3:prefix":"sales/orders/*"}}}]}`)

	for op, want := range map[string]int{
		"HEAD /warehouse/sales/orders/data/00000-7-00001-deletes.puffin":     404,
		"HEAD /warehouse/sales/orders/metadata/00000-79ae0b13.metadata.json": 404,
		"GET /warehouse/sales/orders/metadata/version-hint.text":             404,
		"GET /warehouse/sales/orders/_delta_log/_last_checkpoint":            404,
		"HEAD /warehouse/sales/customers/none":                               403,
		"GET /warehouse/sales/customers/none?prefix=sales/orders/":           403,
	} {
		if got, _ := w.ask(t, engine, op, ""); got != want {
			t.Errorf("%s: got %d, want %d", op, got, want)
		}
	}
}

const trustsAccount = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"` + accountARN +
	`"},"Action":"sts:AssumeRole"}}`

func roleARN(name string) string { return "arn:aws:iam::" + identity.AccountID + ":role/" + name }

// policyDice makes random policies about the bucket "lake".
type policyDice struct {
	*rand.Rand
	versions []string // the languages to choose from
}

func (d policyDice) one(choices ...string) string { return choices[d.IntN(len(choices))] }

// condition returns one that listings can meet, or one that only the requests for an object can meet.
func (d policyDice) condition() json.RawMessage {
	return json.RawMessage(d.one(
		`{"StringLike":{"s3:prefix":"a/*"}}`, `{"StringLike":{"s3:prefix":["a/b/*","c*"]}}`,
		`{"StringNotLike":{"s3:prefix":"a/*"}}`, `{"StringEquals":{"s3:prefix":["","a/"]}}`,
		`{"StringLike":{"s3:prefix":".snapshot/*/a/*"}}`, `{"StringLikeIfExists":{"s3:prefix":"a/*"}}`,
		`{"Null":{"s3:prefix":"true"}}`, `{"StringEquals":{"s3:delimiter":"/"}}`,
		`{"NumericLessThanEquals":{"s3:max-keys":"10"}}`, `{"StringEquals":{"s3:versionid":"null"}}`,
		`{"StringLike":{"s3:x-amz-copy-source":"*lake*"}}`, `{"StringEquals":{"s3:RequestObjectTag/team":"x"}}`,
		`{"StringEquals":{"s3:x-amz-metadata-directive":"COPY"}}`, `{"StringEquals":{"s3:authType":"REST-HEADER"}}`,
		`{"IpAddress":{"aws:SourceIp":"127.0.0.0/8"}}`,
	))
}

func (d policyDice) statement(effect string, ofBucket bool) map[string]any {
	s := map[string]any{
		"Effect":   effect,
		"Action":   d.one("s3:*", "s3:ListBucket", "s3:ListBucket", "s3:List*", "s3:ListBucketVersions", "s3:Get*"),
		"Resource": []string{"arn:aws:s3:::lake", "arn:aws:s3:::lake/" + d.one("*", "a/*", "c*")},
	}
	if d.IntN(4) > 0 {
		s["Condition"] = d.condition()
	}
	if ofBucket {
		s["Principal"] = "*"
	}
	if ofBucket && effect == "Deny" && s["Action"] == "s3:*" { // it would keep the test from replacing the policy
		s["Action"] = []string{"s3:List*", "s3:Get*"}
	}
	return s
}

// policy returns a random policy. Those of identities always allow writing to "copies" and reading the past.
func (d policyDice) policy(ofBucket bool) string {
	statements := []map[string]any{d.statement("Allow", ofBucket), d.statement("Allow", ofBucket)}
	if d.IntN(2) == 0 {
		statements = append(statements, d.statement("Deny", ofBucket))
	}
	if !ofBucket {
		statements = append(statements,
			map[string]any{"Effect": "Allow", "Action": "s3:*", "Resource": "arn:aws:s3:::copies/*"},
			map[string]any{"Effect": "Allow", "Action": authz.ReadHistory, "Resource": "arn:aws:s3:::lake"})
	}
	text, _ := json.Marshal(map[string]any{"Version": d.one(d.versions...), "Statement": statements})
	return string(text)
}

// randomCaller gives the bucket a random policy or none, and returns a user, a session of a user or a session of a
// role with random policies, and all these policies.
func (w *world) randomCaller(t *testing.T, admin conformance.Signer, d policyDice, name string) (conformance.Signer, []string) {
	t.Helper()
	policies := []string{d.policy(false)}
	w.succeeds(t, admin, "DELETE /lake?policy", "")
	if d.IntN(2) == 0 {
		policies = append(policies, d.policy(true))
		w.succeeds(t, admin, "PUT /lake?policy", policies[1])
	}
	session := d.policy(false)
	kind := d.one("user", "session", "role")
	if kind == "role" {
		w.done(t, admin, "CreateRole", "RoleName", name, "AssumeRolePolicyDocument", trustsAccount)
		w.done(t, admin, "PutRolePolicy", "RoleName", name, "PolicyName", "p", "PolicyDocument", policies[0])
		caller := w.credentials(t, admin, "sts", "AssumeRole", "RoleArn", roleARN(name), "RoleSessionName", name, "Policy", session)
		return caller, append(policies, session)
	}
	user := iam.Identity{Name: name, Inline: map[string]string{"p": policies[0], "sts": iamPolicy("Allow", "sts:*")}}
	if _, err := iam.NewDirectory(standalone.ClientOf(w.cluster), time.Now).CreateUser(t.Context(), user); err != nil {
		t.Fatal(err)
	}
	caller := conformance.Signer{AccessKey: name, Secret: w.cluster.Secret(t, name)}
	if kind == "user" {
		return caller, policies
	}
	if strings.Contains(session, authz.MinIOVersion) {
		return w.credentials(t, caller, "sts", "AssumeRole", "Policy", session), append(policies, session)
	}
	return w.credentials(t, caller, "sts", "GetFederationToken", "Name", name, "Policy", session), append(policies, session)
}

// readsOf returns the statuses of all kinds of requests that read a key of "lake".
func (w *world) readsOf(t *testing.T, caller conformance.Signer, key, upload string) map[string]int {
	t.Helper()
	path := "/lake/" + key
	statuses := map[string]int{}
	for name, r := range map[string][]string{
		"HEAD":                 {"HEAD " + path},
		"GET":                  {"GET " + path},
		"GET with parameters":  {"GET " + path + "?prefix=a/&delimiter=/&max-keys=1"},
		"GetObjectAttributes":  {"GET " + path + "?attributes", "X-Amz-Object-Attributes", "ETag"},
		"CopyObject":           {"PUT /copies/k", "X-Amz-Copy-Source", path, "X-Amz-Metadata-Directive", "COPY"},
		"CopyObject with tags": {"PUT /copies/k", "X-Amz-Copy-Source", path, "X-Amz-Tagging-Directive", "REPLACE", "X-Amz-Tagging", "team=x"},
		"UploadPartCopy":       {"PUT /copies/k?partNumber=1&uploadId=" + upload, "X-Amz-Copy-Source", path},
	} {
		statuses[name], _ = w.ask(t, caller, r[0], "", r[1:]...)
	}
	if !strings.HasPrefix(key, ".snapshot/") {
		statuses["GET of a version"], _ = w.ask(t, caller, "GET "+path+"?versionId=null", "")
	}
	return statuses
}

// With random policies of users, roles, sessions and the bucket, a missing key is 404 exactly if a real listing with
// that prefix succeeds. In MinIO's language it may also be 404 if the same request succeeds for a key that exists.
func TestMissingKeyRevealsWhatAListingReveals(t *testing.T) {
	testenv.Medium(t)
	w := newWorld(t)
	admin := w.administrator(t)
	w.succeeds(t, admin, "PUT /lake", "")
	w.succeeds(t, admin, "PUT /copies", "")
	keys := []string{"a/", "a/b/k", "c", "d"} // the policies treat each like the key with "-exists" after it
	for _, key := range keys {
		w.succeeds(t, admin, "PUT /lake/"+key+"-exists", "x")
	}
	w.succeeds(t, admin, "PUT /lake?ozone-snapshot=monday", "")
	keys = append(keys, ".snapshot/monday/a/b/k", ".snapshot/monday/d")

	random := testenv.Rand(t)
	languages := [][]string{{awsVersion}, {authz.MinIOVersion}, {awsVersion}, {awsVersion, authz.MinIOVersion}}
	seen := map[int]int{}
	for i := range testenv.Cases(160) {
		d := policyDice{random, languages[i%len(languages)]}
		caller, policies := w.randomCaller(t, admin, d, fmt.Sprint("caller", i))
		upload := between(w.succeeds(t, caller, "POST /copies/k?uploads", ""), "<UploadId>", "</UploadId>")
		for _, key := range keys {
			listing, _ := w.ask(t, caller, "GET /lake?list-type=2&prefix="+url.QueryEscape(key), "")
			want := map[int]int{200: 404, 403: 403}[listing]
			for name, got := range w.readsOf(t, caller, key, upload) {
				seen[got]++
				mayBeMinIOs := got == 404 && slices.Contains(d.versions, authz.MinIOVersion)
				if got != want && !(mayBeMinIOs && w.mayRead(t, caller, key+"-exists", upload, name)) {
					t.Fatalf("%s of %s: got %d, want %d, because the listing got %d\n%s", name, key, got, want, listing,
						strings.Join(policies, "\n"))
				}
			}
		}
	}
	if seen[403] == 0 || seen[404] == 0 {
		t.Errorf("got the statuses %v, want both 403 and 404", seen)
	}
}

// mayRead reports whether the request of readsOf with that name succeeds.
func (w *world) mayRead(t *testing.T, caller conformance.Signer, key, upload, name string) bool {
	t.Helper()
	return w.readsOf(t, caller, key, upload)[name] == 200
}
