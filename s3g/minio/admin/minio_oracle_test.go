package admin_test

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"encoding/json"
	"flag"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

var record = flag.Bool("record", false, "write the answers of the MinIO in PATH to testdata")

const (
	answersFile = "testdata/minio_answers.txt" // for each set: its checksum, and a bit for each probe that MinIO allows
	policySets  = 1000
	password    = "user-password"
)

// policySet holds the policies that decide the requests of one caller. Each may be "".
type policySet struct {
	Name                     string
	User, Group, Key, Bucket string
	Anonymous                bool
}

func (s *policySet) signer() conformance.Signer {
	switch {
	case s.Anonymous:
		return conformance.Signer{}
	case s.Key != "":
		return conformance.Signer{AccessKey: "key-" + s.Name, Secret: password}
	}
	return conformance.Signer{AccessKey: s.Name, Secret: password}
}

type dice struct{ *rand.Rand }

func (d dice) some(words string) (chosen []string) {
	all := strings.Fields(words)
	for range 1 + d.IntN(2) {
		chosen = append(chosen, all[d.IntN(len(all))])
	}
	return chosen
}

// conditions are those that MinIO accepts for the actions in front of them.
var conditions = [][2]string{
	{"s3:* s3:ListBucket s3:List*", `{"StringLike":{"s3:prefix":["a/*"]}} {"StringNotLike":{"s3:prefix":["a/*"]}} {"StringEquals":{"s3:prefix":[""]}}
		{"StringNotEquals":{"s3:prefix":["","a/"]}} {"Null":{"s3:prefix":[true]}} {"StringEquals":{"s3:delimiter":["/"]}}
		{"NumericLessThanEquals":{"s3:max-keys":[10]}} {"NumericNotEquals":{"s3:max-keys":["10"]}}`},
	{"s3:* s3:GetObject s3:PutObjectTagging", `{"StringEquals":{"s3:ExistingObjectTag/class":["secret"]}} {"StringNotEquals":{"s3:ExistingObjectTag/class":["secret"]}}`},
	{"s3:* s3:PutObject", `{"StringEquals":{"s3:RequestObjectTag/class":["secret"]}} {"ForAllValues:StringEquals":{"s3:RequestObjectTagKeys":["class"]}}
		{"ForAnyValue:StringNotEquals":{"s3:RequestObjectTagKeys":["class"]}} {"ForAllValues:StringNotLike":{"s3:RequestObjectTagKeys":["cl*"]}}
		{"Null":{"s3:x-amz-server-side-encryption":[true]}} {"StringLike":{"s3:x-amz-copy-source":["/one/a/*"]}}`},
	{"s3:* s3:GetObject s3:DeleteObject", `{"StringEquals":{"s3:versionid":[""]}} {"Null":{"s3:versionid":[false]}}`},
	{"", `{"Bool":{"aws:SecureTransport":["false"]}} {"IpAddress":{"aws:SourceIp":["127.0.0.0/8"]}} {"NotIpAddress":{"aws:SourceIp":["127.0.0.0/8"]}}
		{"StringEquals":{"s3:authType":["REST-HEADER"]}} {"DateLessThan":{"aws:CurrentTime":["2001-01-01T00:00:00Z"]}} {"StringLike":{"aws:Referer":["*"]}}
		{"StringLike":{"aws:userid":["user*"]}} {"StringNotEquals":{"aws:username":["nobody"]}} {"NumericGreaterThan":{"s3:signatureAge":[-1]}}`},
}

func (d dice) statement(effect string, ofBucket bool) map[string]any {
	s := map[string]any{"Effect": effect, "Action": d.some(`s3:* s3:* s3:Get* s3:Put* s3:List* s3:Delete* s3:*Object s3:*Version* s3:GetObject s3:GetObject
		s3:GetObjectVersion s3:PutObject s3:PutObject s3:DeleteObject s3:DeleteObject s3:DeleteObjectVersion s3:ListBucket s3:ListBucket s3:ListBucketVersions
		s3:GetObjectTagging s3:GetObjectVersionTagging s3:PutObjectTagging s3:GetObjectAttributes s3:GetObjectVersionAttributes s3:PutBucketPolicy s3:GetBucketPolicy
		s3:PutBucketTagging s3:GetBucketVersioning s3:GetBucketLocation s3:ListBucketMultipartUploads s3:HeadBucket s3:ListAllMyBuckets s3:CreateBucket`)}
	resources := "one one/* one/* one* one/a/* one/a* o?e/* one/a/x"
	if ofBucket {
		s["Principal"] = map[string]any{"AWS": d.some("* * * * * user1")}
	} else {
		resources += " * * */* */a/* two/* o?e one/${aws:username}/* one/${aws:userid}/x"
	}
	switch n := d.IntN(12); {
	case n == 0 && !ofBucket:
		s["Action"] = d.some("admin:* admin:ListGroups admin:CreatePolicy admin:GetPolicy admin:GetBucketQuota admin:EnableGroup admin:AddUserToGroup admin:RemoveUserFromGroup")
	case n == 1 && d.IntN(3) == 0:
		s["Action"] = []string{"*"}
	case n < 4:
		c := conditions[d.IntN(len(conditions))]
		s["Condition"] = json.RawMessage(d.some(c[1])[0])
		if c[0] != "" {
			s["Action"] = d.some(c[0])
		}
	}
	arns := d.some(resources)
	for _, action := range s["Action"].([]string) { // MinIO insists that a bucket policy has a resource for each action
		if ofBucket && strings.Contains(action, "Bucket") {
			arns = append(arns, "one")
		} else if ofBucket {
			arns = append(arns, "one/a/x")
		}
	}
	for i := range arns {
		arns[i] = "arn:aws:s3:::" + arns[i]
	}
	s[[]string{"NotResource", "Resource"}[min(d.IntN(12), 1)]] = arns
	return s
}

// policy returns a random policy. Half of them allow all of S3, so that their Denies matter.
func (d dice) policy(ofBucket bool) string {
	statements := []map[string]any{d.statement("Allow", ofBucket), d.statement("Allow", ofBucket)}
	if d.IntN(2) == 0 {
		statements[0] = map[string]any{"Effect": "Allow", "Action": "s3:*", "Resource": "arn:aws:s3:::*"}
		if ofBucket {
			statements[0]["Principal"] = "*"
		}
	}
	for range d.IntN(3) {
		statements = append(statements, d.statement("Deny", ofBucket))
	}
	text, _ := json.Marshal(map[string]any{"Version": "2012-10-17", "Statement": statements})
	return string(text)
}

func randomSets() []policySet {
	d, sets := dice{rand.New(rand.NewPCG(1, 2))}, make([]policySet, policySets)
	for i := range sets {
		s := &sets[i]
		s.Name, s.User = fmt.Sprint("user", i), d.policy(false)
		switch d.IntN(8) {
		case 0, 1:
			s.Group = d.policy(false)
		case 2, 3:
			s.Key = d.policy(false)
		case 4:
			s.Bucket = d.policy(true)
		case 5:
			s.Bucket, s.User, s.Anonymous = d.policy(true), "", true
		}
	}
	return sets
}

// probe is a request whose status is 403 exactly if it is not allowed. None changes what another one finds: many fail
// after the decision. VERSION stands for the id of the version of a/x, and NAME for the user.
type probe struct {
	request, body string
	header        []string
}

const (
	secretTags = "<Tagging><TagSet><Tag><Key>class</Key><Value>secret</Value></Tag></TagSet></Tagging>"
	wrongMD5   = "AAAAAAAAAAAAAAAAAAAAAA=="
	adminPath  = "/minio/admin/v3/"
)

func probes() []probe {
	attributes := []string{"X-Amz-Object-Attributes", "ETag"}
	copyOf := func(key string) []string {
		return []string{"X-Amz-Copy-Source", "/one/" + key, "X-Amz-Copy-Source-If-Match", "other"}
	}
	all := []probe{
		{"GET /one/a/x?attributes", "", attributes}, {"GET /one/a/x?attributes&versionId=VERSION", "", attributes},
		{"PUT /one/a/tagged?tagging", secretTags, nil}, {"PUT /one?policy", "{", nil}, {"PUT /one?tagging", "<", nil},
		{"PUT /one/a/new", "x", []string{"Content-MD5", wrongMD5}},
		{"PUT /one/a/with-tags", "x", []string{"Content-MD5", wrongMD5, "X-Amz-Tagging", "class=secret"}},
		{"PUT /one/a/private", "x", []string{"Content-MD5", wrongMD5, "X-Amz-Acl", "private"}},
		{"PUT /one/a/copy", "", copyOf("a/x")}, {"PUT /one/a/copy-of-tagged", "", copyOf("a/tagged")},
		{"PUT /one/a/x?acl", "", []string{"X-Amz-Acl", "private"}},
	}
	for _, request := range []string{
		"GET /one/a/x", "HEAD /one/b", "GET /one/a/tagged", "GET /one/a/x?versionId=VERSION", "GET /one/a/missing", "HEAD /one/NAME/x",
		"GET /one/a/tagged?tagging", "GET /one/a/x?tagging&versionId=VERSION", "DELETE /two/a/missing", "POST /one/a/large?uploads",
		"DELETE /one/a/x?versionId=11111111-e182-4548-85e3-82a9697130cd", "GET /", "PUT /two", "HEAD /one", "GET /one?location",
		"GET /one?list-type=2", "GET /one?list-type=2&prefix=a/&delimiter=/", "GET /one?prefix=&max-keys=5", "GET /one?versions&prefix=b",
		"GET /one?uploads&prefix=b", "GET /one?policy", "GET /one?acl", "GET /one/a/x?acl", "GET /one?versioning",
		"GET " + adminPath + "groups", "PUT " + adminPath + "add-canned-policy?name=probe", "GET " + adminPath + "info-canned-policy?name=readonly",
		"GET " + adminPath + "get-bucket-quota?bucket=one", "PUT " + adminPath + "set-group-status?group=missing&status=enabled",
	} {
		all = append(all, probe{request: request})
	}
	return append(all, probe{"PUT " + adminPath + "update-group-members", `{"group":"missing","members":["nobody"],"isRemove":true}`, nil})
}

// allowsLess is the list in docs/guides/minio.md: the probes that may be refused here although MinIO allows them,
// each with what the policies must contain for that.
var allowsLess = []struct{ reason, probe, policies string }{
	{"A Deny holds for every action that it names", `versionId=|\?versions|\?acl`, `"Action":\[[^]]*(Version|\*)[^]]*\](,"Condition":\{[^}]*\}\})?,"Effect":"Deny"`},
	{"A condition on the tags of an existing object", `copy|attributes|PUT .*\?tagging|\?acl`, "ExistingObjectTag"},
	{"A condition on the tags of an existing object", `copy-of-tagged`, "RequestObjectTag"},
	{"A permission to manage quotas covers only", "quota", `admin:(\*|GetBucketQuota)`},
	{"covers only the listed resources", "", `"Action":\["\*"\],"Effect":"Allow"`},
}

// endpoint is a store, MinIO or this one, with the buckets of the probes.
type endpoint struct {
	t       *testing.T
	url     string
	do      func(*http.Request) *http.Response
	version string
}

func (e *endpoint) send(who conformance.Signer, p probe) (*http.Response, []byte) {
	method, path, _ := strings.Cut(p.request, " ")
	r, err := http.NewRequestWithContext(e.t.Context(), method, e.url+path, strings.NewReader(p.body))
	if err != nil {
		e.t.Fatal(err)
	}
	if p.body != "" {
		sum := md5.Sum([]byte(p.body))
		r.Header.Set("Content-MD5", base64.StdEncoding.EncodeToString(sum[:]))
	}
	for pair := range slices.Chunk(p.header, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	if strings.HasPrefix(path, "/?Action=") {
		who.Service = "iam"
	}
	who.NoRegion = strings.HasPrefix(path, adminPath)
	if who.AccessKey != "" {
		who.Header(r, conformance.SHA256(p.body))
	}
	response := e.do(r)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		e.t.Fatal(err)
	}
	return response, body
}

var administrator = conformance.Signer{AccessKey: "root", Secret: "root-password"}

func (e *endpoint) must(request, body string, header ...string) []byte {
	e.t.Helper()
	response, text := e.send(administrator, probe{request, body, header})
	if response.StatusCode/100 != 2 {
		e.t.Fatalf("%s: status = %v, want 2xx: %s", request, response.StatusCode, text)
	}
	if bytes.Contains(text, []byte(`"error":"`)) {
		e.t.Fatalf("%s: text = %q, want it not to contain %q", request, text, `"error":"`)
	}
	return text
}

func (e *endpoint) fill() *endpoint {
	e.must("PUT /one", "")
	e.must("PUT /two", "")
	e.must("PUT /one?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	e.must("PUT /one/a/tagged", "x", "X-Amz-Tagging", "class=secret")
	e.must("PUT /one/b", "x")
	response, _ := e.send(administrator, probe{"PUT /one/a/x", "x", nil})
	e.version = response.Header.Get("X-Amz-Version-Id")
	return e
}

// answers returns a bit for each probe that the caller of s is allowed.
func (e *endpoint) answers(s *policySet) (allowed uint64) {
	for i, p := range probes() {
		if s.Anonymous && strings.Contains(p.request, adminPath) {
			continue
		}
		p.request = strings.Replace(strings.Replace(p.request, "VERSION", e.version, 1), "NAME", s.Name, 1)
		response, body := e.send(s.signer(), p)
		if response.StatusCode >= 500 {
			e.t.Fatalf("%s: %s: got the status %d, want a decision: %s", s.Name, p.request, response.StatusCode, body)
		}
		if bytes.Contains(body, []byte("SignatureDoesNotMatch")) || bytes.Contains(body, []byte("InvalidAccessKeyId")) {
			e.t.Fatalf("%s: %s: the credentials were refused, want a decision: %s", s.Name, p.request, body)
		}
		if response.StatusCode != http.StatusForbidden {
			allowed |= 1 << i
		}
	}
	return allowed
}

func newEndpoint(t *testing.T) *endpoint {
	s := newStore(t, administrator.AccessKey)
	return (&endpoint{t: t, url: "http://localhost", do: func(r *http.Request) *http.Response {
		r.RequestURI, r.RemoteAddr = r.URL.RequestURI(), "127.0.0.1:1234"
		r.Header.Set("Content-Length", fmt.Sprint(r.ContentLength))
		w := httptest.NewRecorder()
		s.http.ServeHTTP(w, r)
		response := w.Result()
		response.Header = w.Header() // with the names that a client of net/http would see
		return response
	}}).fill()
}

func startMinIO(t *testing.T) *endpoint {
	program, err := exec.LookPath("minio")
	if err != nil {
		t.Skip("minio is not installed")
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	_ = l.Close()
	server := exec.CommandContext(t.Context(), program, "server", t.TempDir(), "--address", l.Addr().String())
	server.Env = []string{"HOME=" + t.TempDir(), "MINIO_ROOT_USER=root", "MINIO_ROOT_PASSWORD=root-password", "MINIO_BROWSER=off", "MINIO_UPDATE=off", "MINIO_CI_CD=on",
		"MINIO_KMS_SECRET_KEY=key:" + base64.StdEncoding.EncodeToString(make([]byte, 32))}
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Wait() })
	e := &endpoint{t: t, url: "http://" + l.Addr().String(), do: func(r *http.Request) *http.Response {
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			return &http.Response{StatusCode: http.StatusServiceUnavailable, Body: io.NopCloser(strings.NewReader(err.Error()))}
		}
		return response
	}}
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		if response, _ := e.send(administrator, probe{request: "GET " + adminPath + "groups"}); response.StatusCode == http.StatusOK {
			break
		}
	}
	return e.fill()
}

// exportOf returns the users of the sets as MinIO exports them.
func exportOf(t *testing.T, sets []policySet) string {
	all := api.NewIAM()
	for _, s := range sets {
		if s.Anonymous {
			continue
		}
		all.Users[s.Name] = api.User{SecretKey: password, Status: api.Enabled}
		all.Policies[s.Name], all.UserPolicies[s.Name] = []byte(s.User), api.Attached{Version: 1, Policies: s.Name}
		if name := "group-" + s.Name; s.Group != "" {
			all.Groups[name] = api.Group{Version: 1, Status: api.Enabled, Members: []string{s.Name}}
			all.Policies[name], all.GroupPolicies[name] = []byte(s.Group), api.Attached{Version: 1, Policies: name}
		}
		if id := s.signer().AccessKey; s.Key != "" {
			all.Keys[id] = api.Key{Parent: s.Name, AccessKey: id, SecretKey: password, Status: api.On, SessionPolicy: []byte(s.Key),
				Claims: map[string]any{"accessKey": id, "parent": s.Name, "sa-policy": "embedded-policy"}}
		}
	}
	zipped, err := all.Zip()
	if err != nil {
		t.Fatal(err)
	}
	return string(zipped)
}

// create gives the policies of the sets to "mc admin", in place of others that allow everything.
func (e *endpoint) create(sets []policySet) {
	const everything = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["*"],"Resource":["arn:aws:s3:::*"]}]}`
	before := slices.Clone(sets)
	for i := range before {
		for _, p := range []*string{&before[i].User, &before[i].Group, &before[i].Key} {
			if *p != "" {
				*p = everything
			}
		}
	}
	e.must("PUT "+adminPath+"import-iam", exportOf(e.t, before))
	for _, s := range sets {
		for name, policy := range map[string]string{s.Name: s.User, "group-" + s.Name: s.Group} {
			if policy != "" {
				e.must("PUT "+adminPath+"add-canned-policy?name="+name, policy)
			}
		}
		if s.Key != "" {
			body, err := api.Encrypt(administrator.Secret, []byte(`{"newPolicy":`+s.Key+`}`))
			if err != nil {
				e.t.Fatal(err)
			}
			e.must("POST "+adminPath+"update-service-account?accessKey="+s.signer().AccessKey, string(body))
		}
	}
}

// withBucketPolicy returns the answers for s while the bucket has its policy, which set gives it.
func (e *endpoint) withBucketPolicy(s *policySet, set func(policy string)) uint64 {
	if s.Bucket != "" {
		set(s.Bucket)
		defer e.must("DELETE /one?policy", "")
	}
	return e.answers(s)
}

func (e *endpoint) importBucketPolicy(policy string) {
	zipped, err := api.Zip([]api.Document{{Name: "one/policy.json", Content: []byte(policy)}})
	if err != nil {
		e.t.Fatal(err)
	}
	e.send(administrator, probe{"PUT " + adminPath + "import-bucket-metadata?bucket=", string(zipped), nil}) // reports statements about users
}

// reimportBucketPolicy imports a policy, and then what the export makes of it.
func (e *endpoint) reimportBucketPolicy(policy string) {
	e.importBucketPolicy(policy)
	exported := e.must("GET "+adminPath+"export-bucket-metadata?bucket=one", "")
	e.must("DELETE /one?policy", "")
	e.must("PUT "+adminPath+"import-bucket-metadata?bucket=", string(exported))
}

func line(s *policySet, answers uint64) string {
	return fmt.Sprintf("%08x %x", crc32.ChecksumIEEE(fmt.Append(nil, *s, probes())), answers)
}

// recorded returns MinIO's answers for each set by its name.
func recorded(t *testing.T, sets []policySet) map[string]uint64 {
	text, err := os.ReadFile(answersFile)
	if err != nil {
		t.Fatal(err)
	}
	answers, lines := map[string]uint64{}, strings.Split(string(text), "\n")
	for i := range sets {
		var sum, bits uint64
		if _, err := fmt.Sscanf(lines[i], "%x %x", &sum, &bits); err != nil {
			t.Fatalf("the sets or the probes have changed (run TestRealMinIODecides with -record): %v", err)
		}
		if want := line(&sets[i], bits); lines[i] != want {
			t.Fatalf("the sets or the probes have changed (run TestRealMinIODecides with -record): got the line %q, want %q", lines[i], want)
		}
		answers[sets[i].Name] = bits
	}
	return answers
}

// listsMissingKeys returns the bits of the probes for missing keys that the caller of s may list. Such a caller gets
// 404 as on AWS, whereas MinIO asks only for the right to read. The probes of listings keep this right as on MinIO.
func (e *endpoint) listsMissingKeys(s *policySet, setBucketPolicy func(string)) (bits uint64) {
	if s.Bucket != "" {
		setBucketPolicy(s.Bucket)
		defer e.must("DELETE /one?policy", "")
	}
	for request, key := range map[string]string{"GET /one/a/missing": "a/missing", "HEAD /one/NAME/x": s.Name + "/x"} {
		response, _ := e.send(s.signer(), probe{request: "GET /one?list-type=2&prefix=" + key})
		if response.StatusCode == http.StatusOK {
			bits |= 1 << slices.IndexFunc(probes(), func(p probe) bool { return p.request == request })
		}
	}
	return bits
}

// compare fails if e allows more than MinIO, or less without a reason on the list.
func (e *endpoint) compare(way string, sets []policySet, there map[string]uint64, setBucketPolicy func(string)) {
	less, allowed := map[string]int{}, 0
	for _, s := range sets {
		here := e.withBucketPolicy(&s, setBucketPolicy)
		want := there[s.Name] | e.listsMissingKeys(&s, setBucketPolicy)
		described, _ := json.Marshal(s)
		policies := strings.ReplaceAll(string(described), `\"`, `"`)
		for i, p := range probes() {
			ours, theirs := here>>i&1, want>>i&1
			allowed += int(theirs)
			if ours == theirs {
				continue
			}
			n := slices.IndexFunc(allowsLess, func(l struct{ reason, probe, policies string }) bool {
				return regexp.MustCompile(l.probe).MatchString(p.request) && regexp.MustCompile(l.policies).MatchString(policies)
			})
			if ours > theirs {
				e.t.Errorf("%s: %s is allowed here, want it denied as on MinIO\n%s", way, p.request, policies)
				continue
			}
			if n < 0 {
				e.t.Errorf("%s: %s is allowed here: %t, on MinIO: %t, and allowsLess has no reason\n%s", way, p.request, ours == 1, theirs == 1, policies)
				continue
			}
			less[allowsLess[n].reason]++
		}
	}
	e.t.Logf("%s: MinIO allows %d of %d requests. Refused here: %v", way, allowed, len(sets)*len(probes()), less)
}

// compareAllWays brings sets of policies into stores in three ways, and compares the answers with MinIO's. It returns
// the export of the imported ones.
func compareAllWays(t *testing.T, created, imported, again []policySet, export string, there map[string]uint64) string {
	first, second, third := newEndpoint(t), newEndpoint(t), newEndpoint(t)
	first.create(created)
	first.compare("created", created, there, first.importBucketPolicy)
	second.must("PUT "+adminPath+"import-iam", export)
	second.compare("imported", imported, there, second.importBucketPolicy)
	export = string(second.must("GET "+adminPath+"export-iam", ""))
	third.must("PUT "+adminPath+"import-iam", export)
	third.compare("exported and imported again", again, there, third.reimportBucketPolicy)
	return export
}

// Random policies of users, groups, access keys and buckets allow nothing that a real MinIO has refused, and less
// only for the documented reasons. Each set takes one of the three ways.
func TestDecidesLikeMinIO(t *testing.T) {
	testenv.Long(t)
	testenv.WithoutRace(t)
	sets := randomSets()
	there := recorded(t, sets)
	if testenv.Quick() {
		sets = sets[:policySets/10]
	}
	n := len(sets) / 10 // creating keys is slow
	compareAllWays(t, sets[:n], sets[n:6*n], sets[6*n:], exportOf(t, sets[n:]), there)
	page, err := os.ReadFile("../../../docs/guides/minio.md")
	for _, l := range allowsLess {
		if !bytes.Contains(page, []byte(l.reason)) {
			t.Errorf("%q is not documented: %v", l.reason, err)
		}
	}
}

// The recorded answers are those of MinIO. Each set takes all three ways, and then goes back to MinIO.
func TestRealMinIODecides(t *testing.T) {
	testenv.WithoutRace(t)
	testenv.Long(t)
	sets := randomSets()
	ask := func(export string) (*endpoint, string) {
		minio, lines := startMinIO(t), ""
		minio.must("PUT "+adminPath+"import-iam", export)
		for _, s := range sets {
			lines += line(&s, minio.withBucketPolicy(&s, func(policy string) { minio.must("PUT /one?policy", policy) })) + "\n"
		}
		return minio, lines
	}
	minio, answers := ask(exportOf(t, sets))
	if *record {
		if err := os.WriteFile(answersFile, []byte(answers), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	if text, _ := os.ReadFile(answersFile); string(text) != answers {
		t.Errorf("this MinIO does not answer as in %s", answersFile)
	}
	export := compareAllWays(t, sets, sets, sets, string(minio.must("GET "+adminPath+"export-iam", "")), recorded(t, sets))
	minio, back := ask(export)
	ours := newEndpoint(t)
	ours.must("PUT /one?policy", policyWith(`{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::one/b"}`))
	minio.must("PUT "+adminPath+"import-bucket-metadata?bucket=", string(ours.must("GET "+adminPath+"export-bucket-metadata?bucket=one", "")))
	minio.status(conformance.Signer{}, "GET /one/b", "", http.StatusOK)
	for i, after := range strings.Split(back, "\n")[:len(sets)] {
		s := &sets[i]
		if after != strings.Split(answers, "\n")[i] && !strings.Contains(s.User+s.Group+s.Key, `["*"],"Effect":"Allow"`) {
			t.Errorf("MinIO answers differently after it has imported our export: %+v", s)
		}
	}
}
