package root

import (
	"cmp"
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/minio/mc"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// TestHostileKey lets a thief send random requests, and follows docs/guides/ransomware.md with the printed commands.
// The oracle is S3 itself: none of the thief's credentials works, nobody reads more than before, and no new right or
// setting is left.
func TestHostileKey(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	first := testenv.Seed(t)
	for seed := first; seed < first+3; seed++ {
		stolen := []string{"readwrite", "AdministratorAccess", "root"}[seed%3]
		t.Run(fmt.Sprint(stolen, ",seed=", seed), func(t *testing.T) {
			t.Parallel()
			a := newAttack(t, seed, stolen)
			before := a.describe()
			began := nextSecond(t)
			for range 300 {
				a.move()
			}
			if len(a.leaks()) == 0 {
				t.Fatal("the attack was harmless: leaks: got 0, want at least 1")
			}
			if len(a.loot) < 3 {
				t.Fatalf("the attack was harmless: credentials: got %v, want at least 3", len(a.loot))
			}
			a.followGuide(stolen == "root", began)
			for _, leak := range a.leaks() {
				t.Error("still open:", leak)
			}
			if after := a.describe(); after != before {
				t.Error(difference(before, after))
			}
		})
	}
}

type signer = conformance.Signer

// attack is a store with the buckets photos, which the guide rolls back, and forgotten, which it does not.
type attack struct {
	*testing.T
	*rand.Rand
	dir      string
	store    *ozonetest.Cluster
	provider *conformance.Provider // the thief's
	root     signer
	guest    signer   // a user without rights, whose key the thief does not have
	loot     []signer // the stolen key first
}

const accountARN = "arn:aws:iam::000000000000:"

func allow(elements string) string {
	return `{"Version":"2012-10-17","Statement":[{"Effect":"Allow",` + elements + `}]}`
}

func newAttack(t *testing.T, seed uint64, stolen string) *attack {
	a := &attack{T: t, Rand: rand.New(rand.NewPCG(seed, 56)), dir: t.TempDir(), provider: conformance.NewProvider(t)}
	a.start("first-password")
	for _, bucket := range []string{"photos", "forgotten"} {
		a.need(a.send(a.root, "PUT /"+bucket, ""))
		a.need(a.send(a.root, "PUT /"+bucket+"?policy", allow(`"Principal":"*","Action":"s3:GetObject*","Resource":"arn:aws:s3:::`+
			bucket+`/*","Condition":{"StringEquals":{"s3:ExistingObjectTag/public":"yes"}}`)))
		if a.IntN(3) > 0 {
			a.need(a.send(a.root, "PUT /"+bucket+"?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"))
		}
		for _, key := range []string{"a", "a", "b", "c"} {
			a.need(a.send(a.root, "PUT /"+bucket+"/"+key, "secret"))
		}
		a.need(a.send(a.root, "PUT /"+bucket+"/logo", "logo", "X-Amz-Acl", "public-read"))
	}
	for _, user := range []string{"app", "guest", "bob"} {
		a.need(a.query(a.root, "iam", "CreateUser", "UserName", user))
	}
	a.store.Secret(t, "plain")
	a.need(a.query(a.root, "iam", "CreateGroup", "GroupName", "staff"))
	a.need(a.query(a.root, "iam", "CreateRole", "RoleName", "job", "AssumeRolePolicyDocument", allow(`"Principal":{"AWS":"*"},"Action":"sts:AssumeRole"`)))
	a.need(a.query(a.root, "iam", "PutRolePolicy", "RoleName", "job", "PolicyName", "p", "PolicyDocument", allow(`"Action":"s3:*","Resource":"*"`)))
	a.guest, a.loot = credentialsIn(a.need(a.query(a.root, "iam", "CreateAccessKey", "UserName", "guest"))), []signer{a.root}
	if stolen != "root" {
		a.need(a.query(a.root, "iam", "AttachUserPolicy", "UserName", "app", "PolicyArn", "arn:aws:iam::aws:policy/"+stolen))
		a.loot[0] = credentialsIn(a.need(a.query(a.root, "iam", "CreateAccessKey", "UserName", "app")))
	}
	return a
}

func (a *attack) start(password string) {
	a.root = signer{AccessKey: cmp.Or(a.root.AccessKey, "admin"), Secret: password}
	a.store = ozonetest.Start(a, ozonetest.Secure(), ozonetest.DataDir(a.dir),
		ozonetest.Set("mini.om.bucket.public.acls", "true"), // or no public ACL of a thief would show
		ozonetest.Set("mini.s3g.root.access.key", a.root.AccessKey), ozonetest.Set("mini.s3g.root.secret.key", password))
}

// changePassword restarts the store, once the store has recorded its first password.
func (a *attack) changePassword(password string) {
	testenv.EventuallyWithin(a.T, time.Minute, "a recorded password", func() (any, bool) {
		state, err := standalone.ClientOf(a.store).IAM(a.Context(), 0)
		return err, strings.Contains(fmt.Sprint(state.Documents), "root-password")
	})
	a.need("close the store", a.store.Close() == nil)
	a.start(password)
}

// followGuide runs the commands of the guide. For root, it changes the password instead of disabling a user.
func (a *attack) followGuide(ofRoot bool, began time.Time) {
	guide, err := os.ReadFile("../../../../docs/guides/ransomware.md")
	a.need(fmt.Sprint(err), err == nil)
	for _, block := range regexp.MustCompile("```sh\nozone (.*)\n```").FindAllStringSubmatch(string(guide), -1) {
		line := strings.ReplaceAll(block[1], "10:05", began.Format(time.RFC3339))
		if ofRoot {
			line = strings.ReplaceAll(line, " app", " admin")
		}
		switch command, isMC := strings.CutPrefix(line, "mc "); {
		case isMC && ofRoot:
			a.changePassword("second-password")
		case isMC:
			a.need(a.mc(a.root, command))
		default:
			versions := a.versions()
			if strings.HasPrefix(line, "admin revoke") {
				a.Log(a.closeAll(line + " --verbose"))
			} else {
				a.Log(a.operator().ozone(line, "", 0))
			}
			a.need(line+" deletes data", strings.HasPrefix(line, "undo") || slices.Equal(versions, a.versions()))
		}
	}
}

// leaks tries all credentials of the thief, and everything that strangers could do before the guide.
func (a *attack) leaks() (found []string) {
	for _, s := range a.loot {
		r, _ := http.NewRequestWithContext(a.Context(), "GET", a.store.Endpoint()+"/photos/logo", nil)
		s.Presign(r, "600")
		_, presigned := a.send(signer{}, "GET "+r.URL.RequestURI(), "")
		if body, ok := a.query(s, "sts", "GetCallerIdentity"); ok || presigned {
			found = append(found, s.AccessKey+body)
		}
	}
	for _, role := range []string{"job", "door"} {
		if _, ok := a.assumeFromTheWeb(role); ok {
			found = append(found, "role "+role)
		}
	}
	var requests []string
	for _, version := range a.versions() {
		if !strings.HasPrefix(version, "/photos/logo") && !strings.HasPrefix(version, "/forgotten/logo") {
			current, _, _ := strings.Cut(version, "?")
			requests = append(requests, "GET "+current, "GET "+version, "GET "+version+"&acl")
		}
	}
	for _, bucket := range a.buckets() {
		requests = append(requests, "GET /"+bucket, "GET /"+bucket+"?acl", "PUT /"+bucket+"/probe")
	}
	for _, request := range requests {
		for _, s := range []signer{{}, a.guest} {
			if _, ok := a.send(s, request, ""); ok {
				found = append(found, s.AccessKey+" "+request)
			}
		}
	}
	return found
}

func (a *attack) assumeFromTheWeb(role string) (string, bool) {
	return a.query(signer{}, "sts", "AssumeRoleWithWebIdentity", "RoleArn", accountARN+"role/"+role,
		"RoleSessionName", "thief", "WebIdentityToken", a.provider.Token("k1", nil))
}

// describe returns the settings, the entities of IAM, and the access that must go on working.
func (a *attack) describe() string {
	var lines []string
	note := func(body string, ok bool) {
		body, _, _ = strings.Cut(body, "<ResponseMetadata>")
		if !ok {
			body = fmt.Sprint(elements(body, "Code"))
		}
		lines = append(lines, body)
	}
	for _, bucket := range []string{"photos", "forgotten"} {
		note(a.send(a.guest, "GET /"+bucket+"/logo", ""))
		for setting := range strings.FieldsSeq("acl cors website logging tagging") {
			note(a.send(a.root, "GET /"+bucket+"?"+setting, ""))
		}
	}
	for action := range strings.FieldsSeq("ListGroups ListOpenIDConnectProviders") {
		note(a.query(a.root, "iam", action))
	}
	note(a.query(a.root, "iam", "ListAttachedRolePolicies", "RoleName", "job"))
	note(a.query(a.root, "iam", "ListPolicies", "Scope", "Local"))
	note(a.query(a.root, "iam", "ListAttachedGroupPolicies", "GroupName", "staff"))
	for _, user := range []string{"app", "guest", "plain"} {
		for action := range strings.FieldsSeq("ListUserPolicies ListAttachedUserPolicies ListGroupsForUser ListUserTags") {
			note(a.query(a.root, "iam", action, "UserName", user))
		}
	}
	return strings.Join(lines, "\n")
}

func (a *attack) buckets() []string { return elements(a.need(a.send(a.root, "GET /", "")), "Name") }

// versions returns the URLs of all versions and delete markers.
func (a *attack) versions() (all []string) {
	for _, bucket := range a.buckets() {
		listing := a.need(a.send(a.root, "GET /"+bucket+"?versions", ""))
		ids := elements(listing, "VersionId")
		for i, key := range elements(listing, "Key") {
			all = append(all, "/"+bucket+"/"+key+"?versionId="+ids[i])
		}
	}
	return all
}

func (a *attack) need(text string, ok bool) string {
	a.Helper()
	if !ok {
		a.Fatal(text)
	}
	return text
}

// send sends a request such as "GET /photos", and returns the response and whether it is a success.
func (a *attack) send(s signer, request, body string, header ...string) (string, bool) {
	method, path, _ := strings.Cut(request, " ")
	r, _ := http.NewRequestWithContext(a.Context(), method, a.store.Endpoint()+path, strings.NewReader(body))
	for pair := range slices.Chunk(header, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	if sum := md5.Sum([]byte(body)); body != "" {
		r.Header.Set("Content-Md5", base64.StdEncoding.EncodeToString(sum[:]))
	}
	if s.AccessKey != "" {
		s.Header(r, conformance.SHA256(body))
	}
	resp, err := http.DefaultClient.Do(r)
	a.need(fmt.Sprint(err), err == nil)
	defer func() { _ = resp.Body.Close() }()
	content, err := io.ReadAll(resp.Body)
	a.need(request+string(content), err == nil && resp.StatusCode != http.StatusInternalServerError)
	return string(content), resp.StatusCode < 300
}

func (a *attack) query(s signer, service, action string, parameters ...string) (string, bool) {
	form := url.Values{"Action": {action}}
	for pair := range slices.Chunk(parameters, 2) {
		form.Set(pair[0], pair[1])
	}
	s.Service = service
	return a.send(s, "POST /", form.Encode(), "Content-Type", "application/x-www-form-urlencoded")
}

func (a *attack) mc(s signer, command string) (string, bool) {
	var out strings.Builder
	vars := map[string]string{
		"MC_HOST_store": strings.Replace(a.store.Endpoint(), "//", "//"+s.AccessKey+":"+s.Secret+"@", 1), "HOME": a.TempDir(),
	}
	code := mc.Main(a.Context(), strings.Fields(command), nil, &out, &out, func(name string) string { return vars[name] })
	return out.String(), code == 0
}

func elements(document, name string) (values []string) {
	for _, rest := range strings.Split(document, "<"+name+">")[1:] {
		value, _, _ := strings.Cut(rest, "<")
		values = append(values, value)
	}
	return values
}

func credentialsIn(document string) signer {
	value := func(name string) string { return strings.Join(elements(document, name), "") }
	return signer{AccessKey: value("AccessKeyId"), Secret: value("SecretAccessKey"), Token: value("SessionToken")}
}
