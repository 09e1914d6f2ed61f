package admin_test

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// store is a store in secure mode.
type store struct {
	t    *testing.T
	http http.Handler
	dir  *iam.Directory
	root conformance.Signer
}

func newStore(t *testing.T, rootKey string) *store {
	cluster := ozonetest.Start(t, ozonetest.Secure(), ozonetest.Set("mini.om.bucket.public.acls", "true"))
	cfg := s3g.DefaultConfig()
	cfg.Secure, cfg.RootAccessKey, cfg.RootSecretKey = true, rootKey, "root-password"
	var err error
	if cfg.ClusterKeys, err = sse.ParseKeyring([]byte("key:" + strings.Repeat("A", 43) + "=")); err != nil {
		t.Fatal(err)
	}
	h, err := s3g.Handler(cfg, standalone.ClientOf(cluster), zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	return &store{t, h, iam.NewDirectory(standalone.ClientOf(cluster), time.Now), conformance.Signer{AccessKey: rootKey, Secret: "root-password"}}
}

// admin sends a request of the administrator to MinIO's API and returns the response.
func (s *store) admin(method, url, body string) []byte {
	s.t.Helper()
	r := httptest.NewRequestWithContext(s.t.Context(), method, "http://localhost/minio/admin/v3/"+url, strings.NewReader(body))
	signer := s.root
	signer.NoRegion = true
	signer.Header(r, conformance.SHA256(body))
	w := httptest.NewRecorder()
	s.http.ServeHTTP(w, r)
	if w.Code != http.StatusOK {
		s.t.Fatalf("%s: %d %s", url, w.Code, w.Body)
	}
	return w.Body.Bytes()
}

// load imports an export.
func (s *store) load(zipped []byte, query string) api.ImportResult {
	s.t.Helper()
	var result api.ImportResult
	if err := json.Unmarshal(s.admin("PUT", "import-iam-v2?"+query, string(zipped)), &result); err != nil {
		s.t.Fatal(err)
	}
	return result
}

// gets compares the status of a request, such as "GET /bucket/key", that is signed with a key.
func (s *store) gets(accessKey, secret, request string, want int) {
	s.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	r := httptest.NewRequestWithContext(s.t.Context(), method, "http://localhost"+path, strings.NewReader(""))
	if method == http.MethodPut {
		r.Header.Set("Content-Length", "0")
	}
	if accessKey != "" {
		conformance.Signer{AccessKey: accessKey, Secret: secret}.Header(r, conformance.SHA256(""))
	}
	w := httptest.NewRecorder()
	s.http.ServeHTTP(w, r)
	if w.Code != want {
		s.t.Errorf("%s: %s: %d, want %d\n%s", accessKey, request, w.Code, want, w.Body)
	}
}

// exported returns the zip file of the documents in testdata, which have the form of MinIO.
func exported(t *testing.T) []byte {
	t.Helper()
	top := filepath.Join("..", "api", "testdata")
	files, err := filepath.Glob(filepath.Join(top, "iam-assets", "*"))
	if err != nil {
		t.Fatal(err)
	}
	if len(files) != 7 {
		t.Fatalf("got the files %v, want 7", files)
	}
	var all []api.Document
	for _, name := range files {
		content, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, api.Document{Name: "iam-assets/" + filepath.Base(name), Content: content})
	}
	zipped, err := api.Zip(all)
	if err != nil {
		t.Fatal(err)
	}
	return zipped
}

// The keys of MinIO's users work here, with the rights that they have there. What cannot be copied is named with
// the reason, and gives no user more rights.
func TestImport(t *testing.T) {
	s := newStore(t, "root")
	first := s.load(exported(t), "")
	want := []string{
		"policy only-from-ldap (the condition StringNotEquals on ldap:username does not exist here, or has another meaning)",
		"user erin (it is disabled here, because the policy only-from-ldap could not be copied)",
		"access key LDAPKEY0123456789ABC (its user uid=dana,ou=people,dc=example,dc=com does not exist here. If this is the administrator of MinIO, import from the running server, or give the administrator here the same name and repeat the import)",
		"access key ROOTKEY0123456789ABC (its user minioadmin does not exist here. If this is the administrator of MinIO, import from the running server, or give the administrator here the same name and repeat the import)",
		"policies of the group cn=ops,ou=groups,dc=example,dc=com (this group of LDAP has no equivalent here)",
		"policies of uid=dana,ou=people,dc=example,dc=com (this user of an identity provider or LDAP has no equivalent here)",
	}
	if got := first.Failed.All(); !slices.Equal(got, want) {
		t.Errorf("not copied:\n%s", strings.Join(got, "\n"))
	}
	for _, path := range []string{"/photos", "/photos/originals/a", "/photos/thumbs/a", "/photos/a", "/other", "/other/a"} {
		s.gets("root", "root-password", "PUT "+path, 200)
	}
	for _, c := range []struct {
		key, secret, request string
		want                 int
	}{
		{"app", "app/secret+key", "PUT /photos/new", 200}, {"app", "app/secret+key", "GET /photos", 200},
		{"app", "app/secret+key", "GET /other/a", 200}, {"app", "app/secret+key", "PUT /other/a", 403},
		{"app", "app/secret+key", "DELETE /photos/new", 204}, {"app", "app/secret+key", "DELETE /photos/originals/a", 403},
		{"app", "app/secret+key", "DELETE /photos/originals/a?versionId=null", 403}, {"app", "wrong-secret", "GET /photos", 403},
		{"bob", "bob-secret-key", "GET /photos/a", 403}, {"bob", "bob-secret-key", "PUT /photos/a", 403}, // one of his groups is disabled
		{"carol", "carol-secret-key", "GET /photos/a", 403}, {"erin", "erin-secret-key", "GET /photos/a", 403},
		{"THUMBS0123456789ABCD", "thumbs-secret-key", "GET /photos/thumbs/a", 200}, {"THUMBS0123456789ABCD", "thumbs-secret-key", "GET /photos/a", 403},
		{"PAUSED0123456789ABCD", "paused-secret-key", "GET /photos/a", 403},
	} {
		s.gets(c.key, c.secret, c.request, c.want)
	}
	again := s.load(exported(t), "")
	if got := again.Failed.All(); !slices.Equal(got, want) {
		t.Errorf("failures of the second import: got %v, want %v", got, want)
	}
	if !slices.Equal(again.Added.Users, first.Added.Users) {
		t.Errorf("users of the second import: got %v, want %v", again.Added.Users, first.Added.Users)
	}
	if got := len(again.Added.Users); got != 4 {
		t.Errorf("users of the second import: got %v, want 4", got)
	}
}

// MinIO allows spaces in the names of policies. A name that the export does not explain is reported.
func TestImportPolicyNames(t *testing.T) {
	s, users := newStore(t, "root"), api.NewIAM()
	for name, statement := range map[string]string{"all": `"Allow","Action":["s3:*"]`, "No Delete": `"Deny","Action":["s3:DeleteObject"]`} {
		users.Policies[name] = []byte(`{"Version":"2012-10-17","Statement":[{"Effect":` + statement + `,"Resource":["arn:aws:s3:::*"]}]}`)
	}
	for _, name := range []string{"direct", "member"} {
		users.Users[name] = api.User{SecretKey: "password", Status: api.Enabled}
	}
	users.Groups["interns"] = api.Group{Status: api.Enabled, Members: []string{"member"}}
	users.UserPolicies["direct"] = api.Attached{Policies: "No Delete,all"}
	users.GroupPolicies["interns"] = api.Attached{Policies: "all,No Delete,gone"}
	zipped, err := users.Zip()
	if err != nil {
		t.Fatal(err)
	}
	if got := s.load(zipped, "").Failed.All(); !slices.Equal(got, []string{`group interns (its policy "gone" is not in the export)`}) {
		t.Errorf("not copied: %q", got)
	}
	s.gets("root", "root-password", "PUT /files", 200)
	for name := range users.Users {
		s.gets(name, "password", "PUT /files/a", 200)
		s.gets(name, "password", "DELETE /files/a", 403)
	}
}

// loadUsers imports users with overwrite, and returns the differences that a dry run finds after that.
func (s *store) loadUsers(users *api.IAM) (left []string) {
	s.t.Helper()
	zipped, err := users.Zip()
	if err != nil {
		s.t.Fatal(err)
	}
	s.load(zipped, "overwrite=true")
	var result api.ImportResult
	if err := json.Unmarshal(s.admin("PUT", "import-iam-dry-run", string(zipped)), &result); err != nil {
		s.t.Fatal(err)
	}
	for _, d := range result.Differences {
		left = append(left, d.Kind+" "+d.Name)
	}
	return left
}

// MinIO allows more names than AWS, and other documents for its built-in policies.
func TestImportUnusualNames(t *testing.T) {
	s, users := newStore(t, "root"), api.NewIAM()
	users.Policies["readonly"] = []byte(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow",` +
		`"Action":["s3:GetObject"],"Resource":["arn:aws:s3:::home/${aws:username}/*"]}]}`)
	for _, name := range []string{"svc:loki", "jürgen"} {
		users.Users[name] = api.User{SecretKey: "password", Status: api.Enabled}
		users.UserPolicies[name] = api.Attached{Policies: "readonly"}
		users.Keys[name+":key"] = api.Key{Parent: name, SecretKey: "password", Status: api.On}
	}
	if left := s.loadUsers(users); left != nil {
		t.Errorf("differences: %q", left)
	}
	s.gets("root", "root-password", "PUT /home", 200)
	for name := range users.Users {
		for _, key := range []string{name, name + ":key"} {
			s.gets(key, "password", "GET /home/"+name+"/missing", 404)
			s.gets(key, "password", "GET /home/other/missing", 403)
		}
	}
}

// The tokens of single sign-on can name a policy that no user or group has.
func TestImportChangedBuiltInPolicyWithoutUsers(t *testing.T) {
	s, users := newStore(t, "root"), api.NewIAM()
	users.Policies["readonly"] = []byte(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow",` +
		`"Action":["s3:GetObject"],"Resource":["arn:aws:s3:::public/*"]}]}`)
	if left := s.loadUsers(users); left != nil {
		t.Errorf("differences: %q", left)
	}
	policy := string(s.admin("GET", "info-canned-policy?name=readonly", ""))
	if !strings.Contains(policy, "public/*") {
		t.Errorf("the imported policy: %s", policy)
	}
	if all := s.export().Policies; len(all) != 1 {
		t.Errorf("the exported policies: got %s, want one", all)
	} else if !bytes.Contains(all["readonly"], []byte("public/*")) {
		t.Errorf("the exported policies: readonly = %q, want it to contain public/*", all["readonly"])
	}
	users.Policies["readonly"] = newStore(t, "root").admin("GET", "info-canned-policy?name=readonly", "")
	if left := s.loadUsers(users); left != nil {
		t.Errorf("differences = %v, want none", left)
	} else if got := s.export().Policies["readonly"]; bytes.Contains(got, []byte("public/*")) {
		t.Errorf("the copy stays although MinIO has the original again: %s", got)
	}
}

func (s *store) export() *api.IAM {
	s.t.Helper()
	export, err := api.ReadIAM(s.admin("GET", "export-iam", ""))
	if err != nil {
		s.t.Fatal(err)
	}
	return export
}

// An export separates the policies of a user with commas, which IAM allows in their names.
func TestExportPolicyWithComma(t *testing.T) {
	const name = "team,consoleAdmin"
	s := newStore(t, "root")
	user := iam.Identity{Name: "app", Attached: []string{"arn:aws:iam::000000000000:policy/" + name}}
	document := policyWith(`{"Effect":"Allow","Action":"s3:GetObject","Resource":"*"}`)
	if err := s.dir.PutPolicy(t.Context(), name, document); err != nil {
		t.Fatal(err)
	}
	if _, err := s.dir.CreateUser(t.Context(), user); err != nil {
		t.Fatal(err)
	}
	s.loadUsers(api.NewIAM()) // the gateway reads the changes
	if export := s.export(); len(export.UserPolicies) > 0 {
		t.Errorf("got the user policies %v, want none", export.UserPolicies)
	} else if export.Users["app"].Status != api.Disabled {
		t.Errorf("status of the user = %v, want %v", export.Users["app"].Status, api.Disabled)
	}
}

// If a policy cannot be copied, tokens must not get the built-in policy or an earlier copy, or lose a Deny.
func TestImportPlaceholders(t *testing.T) {
	s, users := newStore(t, "root"), api.NewIAM()
	document := func(effect, folder string) []byte {
		return []byte(`{"Version":"2012-10-17","Statement":[{"Effect":"` + effect + `",` +
			`"Action":["s3:GetObject"],"Resource":["arn:aws:s3:::home/` + folder + `/*"]}]}`)
	}
	users.Policies["earlier"], users.Policies["readwrite"] = document("Allow", "*"), document("Allow", "*")
	s.loadUsers(users)
	for _, name := range []string{"earlier", "readonly", "readwrite"} {
		users.Policies[name] = document("Allow", "${jwt:groups}")
	}
	users.Policies["interns"] = document("Deny", "${jwt:groups}")
	want := []string{"unsupported earlier", "unsupported interns", "unsupported readonly", "unsupported readwrite"}
	if left := s.loadUsers(users); !slices.Equal(left, want) {
		t.Errorf("differences: %q", left)
	}
	for _, name := range []string{"earlier", "interns", "readonly", "readwrite"} {
		policy := string(s.admin("GET", "info-canned-policy?name="+name, ""))
		if !strings.Contains(policy, `"Effect":"Deny","Action":["*"]`) {
			t.Errorf("%s: %s", name, policy)
		}
	}
}

// A key gets a policy on MinIO that cannot be copied. Accepting that must not leave the earlier copy with all rights.
func TestImportKeyThatBecomesUnsupported(t *testing.T) {
	s, users := newStore(t, "root"), api.NewIAM()
	users.Users["app"] = api.User{SecretKey: "password", Status: api.Enabled}
	key := api.Key{Parent: "app", SecretKey: "password", Status: api.On}
	users.Keys["KEY"] = key
	s.loadUsers(users)
	key.SessionPolicy = []byte(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["s3:GetObject"],` +
		`"Resource":["arn:aws:s3:::*"],"Condition":{"StringEquals":{"aws:principaltype":["User"]}}}]}`)
	users.Keys["KEY"] = key
	if left := s.loadUsers(users); !slices.Equal(left, []string{"unsupported KEY", "extra KEY"}) {
		t.Errorf("differences: %q", left)
	}
}

// A leaked key is disabled, and then gets another secret.
func TestImportSecretOfDisabledKey(t *testing.T) {
	s, users := newStore(t, "root"), api.NewIAM()
	users.Users["app"] = api.User{SecretKey: "password", Status: api.Enabled}
	for _, secret := range []string{"leaked-secret", "rotated-secret"} {
		users.Keys["KEY"] = api.Key{Parent: "app", SecretKey: secret, Status: api.Off}
		if left := s.loadUsers(users); left != nil {
			t.Errorf("differences: %q", left)
		}
	}
	s.gets("KEY", "rotated-secret", "GET /", 403)

	// MinIO enables every key that it imports, so it must not get the secret.
	export, err := api.ReadIAM(s.admin("GET", "export-iam", ""))
	if err != nil {
		t.Fatal(err)
	}
	k := export.Keys["KEY"]
	if k.Status != api.Off {
		t.Errorf("for Mini Ozone: k.Status = %v, want %v", k.Status, api.Off)
	}
	if k.SecretKey != "rotated-secret" {
		t.Errorf("for Mini Ozone: k.SecretKey = %q, want rotated-secret", k.SecretKey)
	}
	z := s.admin("GET", "export-iam", "")
	files, err := zip.NewReader(bytes.NewReader(z), int64(len(z)))
	if err != nil {
		t.Fatal(err)
	}
	if keys, err := fs.ReadFile(files, "iam-assets/svcaccts.json"); !bytes.Contains(keys, []byte(`"off"`)) {
		t.Errorf("for MinIO: keys = %s, want one that is off (error: %v)", keys, err)
	} else if bytes.Contains(keys, []byte("rotated")) {
		t.Errorf("for MinIO: keys = %q, want it not to contain rotated", keys)
	}

	// The name goes to a key that cannot be copied.
	users.Keys["KEY"] = api.Key{Parent: "cn=someone", SecretKey: "password", Status: api.On}
	if left := s.loadUsers(users); !slices.Equal(left, []string{"unsupported KEY", "extra KEY"}) {
		t.Errorf("differences: %q", left)
	}
}

// What has changed here stays, unless the import overwrites it.
func TestImportKeepsChanges(t *testing.T) {
	s := newStore(t, "minioadmin")
	first := s.load(exported(t), "")
	if !slices.Contains(first.Added.Keys, "ROOTKEY0123456789ABC") {
		t.Errorf("the key of an administrator with the same name is not copied: %+v", first)
	}
	ctx := t.Context()
	change := func(_ *iam.Tx, u *iam.Identity) error {
		u.Attached = []string{iam.AdministratorAccess}
		return nil
	}
	for _, err := range []error{
		s.dir.PutPolicy(ctx, "app-photos", `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:*","Resource":"*"}]}`),
		s.dir.Change(ctx, iam.User, "app", change), s.dir.SetSecret(ctx, "bob", "another-secret"),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	kept := strings.Join(s.load(exported(t), "").Failed.All(), "\n")
	for _, part := range []string{
		"policy app-photos (it stays as it is, although these differ: document)", "user app (it stays as it is, although these differ: ",
		"user bob (it stays as it is, although these differ: ", "secret key)",
		"access key THUMBS0123456789ABCD (its user app is missing or different here)",
	} {
		if !strings.Contains(kept, part) {
			t.Errorf("%q is missing in\n%s", part, kept)
		}
	}
	s.gets("bob", "another-secret", "PUT /photos", 403)
	if overwritten := s.load(exported(t), "overwrite=true").Failed.All(); len(overwritten) != len(first.Failed.All()) {
		t.Errorf("not overwritten: %q", overwritten)
	}
	s.gets("bob", "another-secret", "GET /photos", 403)
	s.gets("app", "app/secret+key", "PUT /other", 403)
}

// A dry run lists what is missing, different and extra, and changes nothing.
func TestImportDryRun(t *testing.T) {
	s, users := newStore(t, "minioadmin"), api.NewIAM()
	s.load(exported(t), "")
	users.Users["new"], users.Users["bob"] = api.User{SecretKey: "password"}, api.User{SecretKey: "password"}
	zipped, err := users.Zip()
	if err != nil {
		t.Fatal(err)
	}
	var result api.ImportResult
	if err := json.Unmarshal(s.admin("PUT", "import-iam-dry-run?overwrite=true", string(zipped)), &result); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, d := range result.Differences {
		got = append(got, d.Kind+" "+d.Entity+" "+d.Name)
	}
	for _, want := range []string{"missing user new", "different user bob", "extra user app", "extra policy app-photos",
		"extra access key PAUSED0123456789ABCD", "extra access key ROOTKEY0123456789ABC"} {
		if !slices.Contains(got, want) {
			t.Errorf("differences = %q, want it to contain %q", got, want)
		}
		if slices.Contains(got, "extra user minioadmin") {
			t.Errorf("differences = %q, want it not to contain %q", got, "extra user minioadmin")
		}
	}
	s.gets("new", "password", "GET /photos/a", 403)
	s.gets("minioadmin", "root-password", "PUT /photos", 200)
	s.gets("minioadmin", "root-password", "PUT /photos/a", 200)
	s.admin("PUT", "set-group-status?group=former&status=enabled", "")
	s.gets("bob", "bob-secret-key", "GET /photos/a", 200)
}

// An export has the form of MinIO. Another store that imports it gets the same users.
func TestExport(t *testing.T) {
	from, to := newStore(t, "minioadmin"), newStore(t, "minioadmin")
	from.load(exported(t), "")
	zipped := from.admin("GET", "export-iam", "")
	if failed := to.load(zipped, "").Failed.All(); len(failed) > 0 {
		t.Errorf("not imported: %q", failed)
	}
	first, err := api.ReadIAM(zipped)
	if err != nil {
		t.Fatal(err)
	}
	second, err := api.ReadIAM(to.admin("GET", "export-iam", ""))
	if err != nil {
		t.Fatal(err)
	}
	if a, b := describe(t, first), describe(t, second); a != b {
		t.Errorf("exports differ:\n%s\n%s", a, b)
	}
	if got := len(first.Keys); got != 3 {
		t.Errorf("exported access keys: got %v, want 3", got)
	}
	if got, want := first.Keys["PAUSED0123456789ABCD"].Status, api.Off; got != want {
		t.Errorf("status of the paused key: got %q, want %q", got, want)
	}
	if got, want := first.Users["app"].SecretKey, "app/secret+key"; got != want {
		t.Errorf("secret of app: got %q, want %q", got, want)
	}
	if got, want := first.UserPolicies["app"].Policies, "app-photos"; got != want {
		t.Errorf("policies of app: got %q, want %q", got, want)
	}
}

// describe returns an export without the times of changes.
func describe(t *testing.T, i *api.IAM) string {
	t.Helper()
	for name, g := range i.Groups {
		g.UpdatedAt = time.Time{}
		i.Groups[name] = g
	}
	text, err := json.Marshal(i)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// Exported settings of buckets are imported, and again without a change. What cannot be copied is named.
func TestBucketSettings(t *testing.T) {
	s := newStore(t, "minioadmin")
	zipped, err := api.Zip([]api.Document{
		{Name: "photos/policy.json", Content: []byte(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":["*"]},"Action":["s3:GetObject"],"Resource":["arn:aws:s3:::photos/*"]}]}`)},
		{Name: "photos/notification.xml", Content: []byte(`<NotificationConfiguration></NotificationConfiguration>`)},
		{Name: "photos/lifecycle.xml", Content: []byte(`<LifecycleConfiguration><Rule><ID>tmp</ID><Status>Enabled</Status><Filter><Prefix>tmp/</Prefix></Filter><Expiration><Days>7</Days></Expiration></Rule><ExpiryUpdatedAt>2025-03-04T05:06:07Z</ExpiryUpdatedAt></LifecycleConfiguration>`)},
		{Name: "photos/tagging.xml", Content: []byte(`<Tagging><TagSet><Tag><Key>team</Key><Value>red</Value></Tag></TagSet></Tagging>`)},
		{Name: "photos/quota.json", Content: []byte(`{"quota":0,"size":1048576,"rate":0,"requests":0,"quotatype":"hard"}`)},
		{Name: "photos/object-lock.xml", Content: []byte(`<ObjectLockConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention><Mode>GOVERNANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>`)},
		{Name: "photos/versioning.xml", Content: []byte(`<VersioningConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Status>Enabled</Status></VersioningConfiguration>`)},
		{Name: "photos/replication.xml", Content: []byte(`<ReplicationConfiguration><Role>r</Role><Rule><ID>r</ID></Rule></ReplicationConfiguration>`)},
		{Name: "plain/notification.xml", Content: []byte(`<NotificationConfiguration></NotificationConfiguration>`)},
	})
	if err != nil {
		t.Fatal(err)
	}
	want := `{"buckets":{"photos":{"olock":{"isSet":true},"versioning":{"isSet":true},"policy":{"isSet":true},"tagging":{"isSet":true},"sse":{"isSet":false},` +
		`"lifecycle":{"isSet":true},"notification":{"isSet":true},"quota":{"isSet":true},"cors":{"isSet":false},"error":"unsupported setting replication of photos"},` +
		`"plain":{"olock":{"isSet":false},"versioning":{"isSet":false},"policy":{"isSet":false},"tagging":{"isSet":false},"sse":{"isSet":false},` +
		`"lifecycle":{"isSet":false},"notification":{"isSet":true},"quota":{"isSet":false},"cors":{"isSet":false}}}}`
	for range 2 {
		if got := string(s.admin("PUT", "import-bucket-metadata?bucket=", string(zipped))); got != want {
			t.Errorf("import: %s", got)
		}
	}
	files, err := api.Unzip(s.admin("GET", "export-bucket-metadata?bucket=", ""))
	if err != nil {
		t.Fatal(err)
	}
	for name, part := range map[string]string{
		"photos/policy.json": "s3:GetObject", "photos/lifecycle.xml": "<Days>7</Days>", "photos/tagging.xml": "<Value>red</Value>",
		"photos/quota.json": `"size":1048576`, "photos/object-lock.xml": "GOVERNANCE", "photos/versioning.xml": "Enabled",
	} {
		if !strings.Contains(string(files[name]), part) {
			t.Errorf("%s has no %s: %s", name, part, files[name])
		}
	}
}

// unread is a body that must not be read.
type unread struct{ t *testing.T }

func (u unread) Read([]byte) (int, error) {
	u.t.Error("the body was read")
	return 0, io.ErrUnexpectedEOF
}

// An import is kept in memory, so users without the right to it cannot send one.
func TestImportIsAuthorizedFirst(t *testing.T) {
	s := newStore(t, "minioadmin")
	if _, err := s.dir.CreateUser(t.Context(), iam.Identity{Name: "eve"}); err != nil {
		t.Fatal(err)
	}
	if err := s.dir.SetSecret(t.Context(), "eve", "eve-password"); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]int{"import-iam": 403, "import-iam-v2": 403, "import-bucket-metadata": 403, "import-other": 400} {
		r := httptest.NewRequestWithContext(t.Context(), "PUT", "http://localhost/minio/admin/v3/"+path, unread{t})
		r.ContentLength = 8 << 20
		conformance.Signer{AccessKey: "eve", Secret: "eve-password", NoRegion: true}.Header(r, "UNSIGNED-PAYLOAD")
		w := httptest.NewRecorder()
		s.http.ServeHTTP(w, r)
		if w.Code != want {
			t.Errorf("%s: %d %s", path, w.Code, w.Body)
		}
	}
}

// MinIO applies bucket policies only to anonymous callers, and has no actions of their own for versions.
func TestBucketPoliciesAllowNoMore(t *testing.T) {
	s := newStore(t, "minioadmin")
	if _, err := s.dir.CreateUser(t.Context(), iam.Identity{Name: "eve"}); err != nil {
		t.Fatal(err)
	}
	if err := s.dir.SetSecret(t.Context(), "eve", "eve-password"); err != nil {
		t.Fatal(err)
	}
	statement := func(effect, principal, action, keys string) string {
		return `{"Effect":"` + effect + `","Principal":{"AWS":[` + principal + `]},"Action":["` + action + `"],"Resource":["arn:aws:s3:::photos/` + keys + `"]}`
	}
	zipped, err := api.Zip([]api.Document{{Name: "photos/policy.json", Content: []byte(`{"Version":"2012-10-17","Statement":[` +
		statement("Allow", `"eve"`, "s3:GetObject", "named") + "," + statement("Allow", `"*"`, "s3:GetObject", "${aws:username}") + "," +
		statement("Allow", `"*","eve"`, "s3:Get*", "public*") + "," + statement("Deny", `"*"`, "s3:GetObject", "public-not") + `]}`)}})
	if err != nil {
		t.Fatal(err)
	}
	if got := string(s.admin("PUT", "import-bucket-metadata?bucket=", string(zipped))); !strings.Contains(got, "statement 1 ") {
		t.Errorf("the import does not report what it leaves out: %s", got)
	}
	for key, want := range map[string]int{"named": 403, "eve": 403, "public": 200, "public-not": 403} {
		s.gets(s.root.AccessKey, s.root.Secret, "PUT /photos/"+key, 200)
		s.gets("eve", "eve-password", "GET /photos/"+key, 403)
		s.gets("", "", "GET /photos/"+key, want)
		s.gets("", "", "GET /photos/"+key+"?versionId=null", want)
	}
}

// MinIO denies everything to the members of a disabled group, also what their own policies allow. It enables groups
// when it imports them, so an export for it disables the members instead.
func TestDisabledGroup(t *testing.T) {
	users := api.NewIAM()
	users.Policies["all"] = []byte(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["s3:*"],"Resource":["arn:aws:s3:::*"]}]}`)
	users.Users["ann"] = api.User{SecretKey: "ann-secret", Status: api.Enabled}
	users.Groups["former"] = api.Group{Version: 1, Status: api.Disabled, Members: []string{"ann"}}
	users.UserPolicies["ann"] = api.Attached{Version: 1, Policies: "all"}
	users.GroupPolicies["former"] = users.UserPolicies["ann"]
	zipped, err := users.Zip()
	if err != nil {
		t.Fatal(err)
	}
	s := newStore(t, "root")
	s.load(zipped, "")
	s.gets("ann", "ann-secret", "PUT /photos", 403)

	zipped = s.admin("GET", "export-iam", "")
	files, err := api.Unzip(zipped)
	if forMinIO := string(files["iam-assets/users.json"]); err != nil {
		t.Error(err)
	} else if !strings.Contains(forMinIO, api.Disabled) {
		t.Errorf("users for MinIO = %q, want it to contain %q", forMinIO, api.Disabled)
	}
	if d := s.load(zipped, "").Differences; d != nil {
		t.Errorf("the store differs from its export: %v", d)
	}
	s.admin("PUT", "set-group-status?group=former&status=enabled", "")
	s.gets("ann", "ann-secret", "PUT /photos", 200)
}

func TestDisabledGroupThatIsNotImportedStillLocksOut(t *testing.T) {
	users := api.NewIAM()
	users.Policies["all"] = []byte(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["s3:*"],"Resource":["arn:aws:s3:::*"]}]}`)
	users.Users["ann"] = api.User{SecretKey: "ann-secret", Status: api.Enabled}
	users.UserPolicies["ann"] = api.Attached{Version: 1, Policies: "all"}
	users.Groups["former"] = api.Group{Version: 1, Status: api.Disabled, Members: []string{"ann"}}
	zipped, err := users.Zip()
	if err != nil {
		t.Fatal(err)
	}
	s := newStore(t, "root")
	s.admin("PUT", "update-group-members", `{"group":"former"}`) // an enabled namesake, which the import leaves alone
	s.load(zipped, "")
	s.gets("ann", "ann-secret", "PUT /photos", 403)
}
