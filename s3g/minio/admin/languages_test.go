package admin_test

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

func policyWith(statements string) string {
	return `{"Version":"2012-10-17","Statement":[` + statements + `]}`
}

func (e *endpoint) status(who conformance.Signer, request, body string, want int, header ...string) {
	e.t.Helper()
	if response, text := e.send(who, probe{request, body, header}); response.StatusCode != want {
		e.t.Errorf("%s: %s: %d, want %d: %s", who.AccessKey, request, response.StatusCode, want, text)
	}
}

func (e *endpoint) encrypted(by conformance.Signer, document string) string {
	body, err := api.Encrypt(by.Secret, []byte(document))
	if err != nil {
		e.t.Fatal(err)
	}
	return string(body)
}

// On MinIO, the action "*" ignores its resources. No export makes the user of one bucket an administrator.
func TestStarOnOneBucket(t *testing.T) {
	first, second := newEndpoint(t), newEndpoint(t)
	tenant := policySet{Name: "tenant", User: policyWith(`{"Effect":"Allow","Action":"*","Resource":["arn:aws:s3:::one/*"]}`)}
	first.create([]policySet{tenant})
	export := first.must("GET "+adminPath+"export-iam", "")
	if all, err := api.ReadIAM(export); err != nil {
		t.Error(err)
	} else if !strings.Contains(string(all.Policies["tenant"]), `"Action":["s3:*"]`) {
		t.Errorf("policy = %q, want it to contain %q", all.Policies["tenant"], `"Action":["s3:*"]`)
	}
	second.must("PUT "+adminPath+"import-iam", string(export))
	for _, e := range []*endpoint{first, second} {
		e.status(tenant.signer(), "GET /one", "", http.StatusOK)
		e.status(tenant.signer(), "PUT "+adminPath+"set-user-or-group-policy?userOrGroup=tenant&policyName=consoleAdmin", "", http.StatusForbidden)
	}
}

// A policy in AWS's language keeps it in another Mini Ozone, and is not given to MinIO.
func TestExportOfAWSLanguage(t *testing.T) {
	from, to := newStore(t, "root"), newStore(t, "root")
	if err := from.dir.PutPolicy(t.Context(), "objects", policyWith(`{"Effect":"Allow","Action":"s3:*","Resource":"arn:aws:s3:::photos/*"}`)); err != nil {
		t.Fatal(err)
	}
	if _, err := from.dir.CreateUser(t.Context(), iam.Identity{Name: "app", Attached: []string{"arn:aws:iam::000000000000:policy/objects"}}); err != nil {
		t.Fatal(err)
	}
	if err := from.dir.SetSecret(t.Context(), "app", password); err != nil {
		t.Fatal(err)
	}
	from.load([]byte(exportOf(t, nil)), "overwrite=false") // the gateway reads the changes
	export := from.admin("GET", "export-iam", "")
	files, err := api.Unzip(export)
	policies := string(files["iam-assets/policies.json"])
	if strings.Contains(policies, "Allow") {
		t.Errorf("MinIO does not get a placeholder: policies = %q, want it not to contain Allow", policies)
	}
	if !strings.Contains(policies, `"Effect":"Deny","Action":["*"]`) {
		t.Errorf("MinIO does not get a placeholder: policies = %q, want it to contain %q", policies, `"Effect":"Deny","Action":["*"]`)
	}
	if err != nil {
		t.Error(err)
	} else if !strings.Contains(string(files["iam-assets/users.json"]), api.Disabled) {
		t.Errorf("users.json = %q, want it to contain %q", files["iam-assets/users.json"], api.Disabled)
	}
	if result := to.load(export, ""); len(result.Failed.All()) > 0 {
		t.Error(result.Failed.All())
	}
	to.gets("root", "root-password", "PUT /photos", 200)
	to.gets("app", password, "PUT /photos/a", 200)
	to.gets("app", password, "GET /photos", 403)
}

// Users among the resources limit the right to create access keys, in the documented policy and with MinIO's action.
func TestKeysForOneself(t *testing.T) {
	testenv.Long(t)
	page, err := os.ReadFile("../../../docs/guides/minio.md")
	if err != nil {
		t.Fatal(err)
	}
	_, documented, _ := strings.Cut(string(page), "```json")
	documented, _, _ = strings.Cut(documented, "```")
	e, sets := newEndpoint(t), []policySet{
		{Name: "documented", User: documented},
		{Name: "minio", User: policyWith(`{"Effect":"Allow","Action":"admin:CreateServiceAccount","Resource":"arn:aws:iam::000000000000:user/${aws:username}"}`)},
	}
	e.create(sets)
	for i, s := range sets {
		for target, want := range map[string]int{s.Name: http.StatusOK, sets[1-i].Name: http.StatusForbidden} {
			e.status(s.signer(), "PUT "+adminPath+"add-service-account", e.encrypted(s.signer(), `{"targetUser":"`+target+`"}`), want)
		}
	}
}

// What MinIO lacks needs the action that gives the same power there.
func TestNothingThatMinIOLacks(t *testing.T) {
	e, writer := newEndpoint(t), policySet{Name: "writer", User: policyWith(`{"Effect":"Allow","Action":"s3:*","Resource":"*"},
		{"Effect":"Deny","Action":"s3:PutBucketPolicy","Resource":"arn:aws:s3:::one"}`)}
	e.create([]policySet{writer})
	for bucket, want := range map[string]int{"one": http.StatusForbidden, "two": http.StatusOK} {
		e.status(writer.signer(), "PUT /"+bucket+"/k", "x", want, "X-Amz-Acl", "public-read")
		e.status(writer.signer(), "PUT /"+bucket+"?acl", "", want, "X-Amz-Acl", "public-read")
	}
	e.status(writer.signer(), "DELETE /one?publicAccessBlock", "", http.StatusForbidden)
}

// The list of buckets shows a user those to which it has rights, and no others.
func TestListOfOwnBuckets(t *testing.T) {
	e, app := newEndpoint(t), policySet{Name: "app", User: policyWith(`{"Effect":"Allow","Action":"s3:*","Resource":"arn:aws:s3:::two/*"}`)}
	e.create([]policySet{app})
	for _, request := range []string{"GET /", "GET /?ozone-buckets"} {
		_, list := e.send(app.signer(), probe{request: request})
		text := strings.NewReplacer(">", `"`, "<", `"`).Replace(string(list))
		if !strings.Contains(text, `"two"`) {
			t.Errorf("%s: text = %q, want it to contain %q", request, text, `"two"`)
		}
		if strings.Contains(text, `"one"`) {
			t.Errorf("%s: text = %q, want it not to contain %q", request, text, `"one"`)
		}
	}
}

// The address of a proxy that is not trusted meets no condition of an Allow, and that of every Deny.
func TestAddressBehindUnknownProxy(t *testing.T) {
	e := newEndpoint(t)
	statement := func(effect, condition string) string {
		return `{"Effect":"` + effect + `","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::one/*","Condition":{` + condition + `}}`
	}
	for _, statements := range []string{
		statement("Allow", `"IpAddress":{"aws:SourceIp":"127.0.0.0/8"}`), statement("Allow", `"NotIpAddress":{"aws:SourceIp":"203.0.113.0/24"}`),
		statement("Allow", "") + "," + statement("Deny", `"IpAddress":{"aws:SourceIp":"203.0.113.0/24"}`),
	} {
		e.must("PUT /one?policy", policyWith(statements))
		e.status(conformance.Signer{}, "GET /one/b", "", http.StatusOK)
		for _, header := range []string{"X-Forwarded-For", "X-Real-IP", "Forwarded"} {
			e.status(conformance.Signer{}, "GET /one/b", "", http.StatusForbidden, header, "203.0.113.9")
		}
	}
}

// Anonymous callers upload in parts where the policy invites that, and cannot add to the uploads of users.
func TestAnonymousUploadInParts(t *testing.T) {
	e, anonymous := newEndpoint(t), conformance.Signer{}
	allow := func(actions string) {
		e.must("PUT /two?policy", policyWith(`{"Effect":"Allow","Principal":"*","Action":[`+actions+`],"Resource":"arn:aws:s3:::two/*"}`))
	}
	between := func(text []byte, start string) string {
		_, rest, _ := strings.Cut(string(text), start)
		return rest[:strings.Index(rest, "<")]
	}
	allow(`"s3:PutObject"`)
	e.status(anonymous, "POST /two/k?uploads", "", http.StatusForbidden)
	allow(`"s3:PutObject","s3:AbortMultipartUpload"`)
	_, created := e.send(anonymous, probe{request: "POST /two/k?uploads"})
	upload := "/two/k?uploadId=" + between(created, "<UploadId>")
	part, _ := e.send(anonymous, probe{"PUT " + upload + "&partNumber=1", "x", nil})
	//lint:ignore SA1008 the gateway spells it as AWS does, and no HTTP client has read this response
	etag := part.Header.Get("ETag") + strings.Join(part.Header["ETag"], "")
	e.status(anonymous, "POST "+upload, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+etag+
		"</ETag></Part></CompleteMultipartUpload>", http.StatusOK)
	e.status(anonymous, "PUT /two/k?partNumber=1&uploadId="+between(e.must("POST /two/k?uploads", ""), "<UploadId>"), "x", http.StatusForbidden)
}

// A bucket policy in AWS's language denies to users what it denied, also after an export and an import.
func TestExportOfBucketPolicy(t *testing.T) {
	from, to := newEndpoint(t), newEndpoint(t)
	from.must("PUT /one?policy", policyWith(`{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::one/b"}`))
	to.must("PUT "+adminPath+"import-bucket-metadata?bucket=", string(from.must("GET "+adminPath+"export-bucket-metadata?bucket=one", "")))
	to.status(administrator, "GET /one/b", "", http.StatusForbidden)
}

// The headers show a retention and a legal hold only to those who may read them.
func TestLocksInHeaders(t *testing.T) {
	reader := func(name, action string) policySet {
		return policySet{Name: name, User: policyWith(`{"Effect":"Allow","Action":["s3:GetObject","` + action + `"],"Resource":"*"}`)}
	}
	e, sets := newEndpoint(t), []policySet{
		reader("plain", "s3:ListBucket"), reader("retention", "s3:GetObjectRetention"), reader("hold", "s3:GetObjectLegalHold"),
	}
	e.create(sets)
	e.must("PUT /locked", "", "X-Amz-Bucket-Object-Lock-Enabled", "true")
	e.must("PUT /locked/k", "x", "X-Amz-Object-Lock-Legal-Hold", "ON", "X-Amz-Object-Lock-Mode", "GOVERNANCE",
		"X-Amz-Object-Lock-Retain-Until-Date", "2099-01-01T00:00:00Z")
	for _, s := range sets {
		for _, request := range []string{"GET /locked/k", "HEAD /locked/k"} {
			response, _ := e.send(s.signer(), probe{request: request})
			h := strings.ToLower(fmt.Sprint(response.Header))
			if response.StatusCode != http.StatusOK {
				t.Errorf("%s: %s: got the status %d, want 200", s.Name, request, response.StatusCode)
			}
			for header, want := range map[string]bool{
				"lock-legal-hold": s.Name == "hold",
				"lock-mode":       s.Name == "retention",
				"retain-until":    s.Name == "retention",
			} {
				if got := strings.Contains(h, header); got != want {
					t.Errorf("%s: %s: shows %s: got %t, want %t: %s", s.Name, request, header, got, want, h)
				}
			}
		}
	}
}

// MinIO accepts only signed forms, so a bucket policy in its language does not invite others.
func TestAnonymousForm(t *testing.T) {
	e := newEndpoint(t)
	policy := policyWith(`{"Effect":"Allow","Principal":"*","Action":"s3:PutObject","Resource":"arn:aws:s3:::one/*"}`)
	post := func(want int) {
		t.Helper()
		e.status(conformance.Signer{}, "PUT /one/k", "x", http.StatusOK)
		e.status(conformance.Signer{}, "POST /one", "--b\r\nContent-Disposition: form-data; name=key\r\n\r\nk\r\n"+
			"--b\r\nContent-Disposition: form-data; name=file; filename=f\r\n\r\nx\r\n--b--\r\n", want,
			"Content-Type", "multipart/form-data; boundary=b")
	}
	e.importBucketPolicy(policy)
	post(http.StatusForbidden)
	e.must("PUT /one?policy", policy)
	post(http.StatusNoContent)
}

// "mc mirror --preserve" asks for the tags in a header. Only those who may read them get it.
func TestTagsInHeader(t *testing.T) {
	e, sets := newEndpoint(t), []policySet{{Name: "reader", User: policyWith(`{"Effect":"Allow","Action":"s3:GetObject","Resource":"*"}`)}}
	e.create(sets)
	e.must("PUT /two/k", "x", "X-Amz-Tagging", "a+b=c%3Dd")
	for who, want := range map[conformance.Signer]string{administrator: "a+b=c%3Dd", sets[0].signer(): ""} {
		response, _ := e.send(who, probe{"GET /two/k", "", []string{"X-Amz-Tagging-Directive", "ACCESS"}})
		got := response.Header.Get("X-Amz-Tagging")
		if response.StatusCode != http.StatusOK {
			t.Errorf("%s: status = %v, want %v", who.AccessKey, response.StatusCode, http.StatusOK)
		}
		if got != want {
			t.Errorf("%s: tags = %q, want %q", who.AccessKey, got, want)
		}
	}
}

func TestImportReplacesABucketPolicyOnlyWithOverwrite(t *testing.T) {
	from, to := newEndpoint(t), newEndpoint(t)
	deny := func(key string) string {
		return policyWith(`{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::one/` + key + `"}`)
	}
	from.must("PUT /one?policy", deny("imported"))
	exported := string(from.must("GET "+adminPath+"export-bucket-metadata?bucket=one", ""))
	for option, want := range map[string]string{"": "own", "&overwrite=false": "own", "&overwrite=true": "imported"} {
		to.must("PUT /one?policy", deny("own"))
		to.status(administrator, "PUT "+adminPath+"import-bucket-metadata?bucket="+option, exported, http.StatusOK)
		if got := string(to.must("GET /one?policy", "")); !strings.Contains(got, "one/"+want) {
			t.Errorf("with %q: got the policy %s, want the %s one", option, got, want)
		}
	}
}
