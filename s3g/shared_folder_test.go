package s3g_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7/pkg/policy"

	"github.com/mini-ozone/mini-ozone/internal/client/omclient"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/internal/security/keyfile"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/access/sharing"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// team is a town with default settings, the IAM users ida and admin, and the bucket "team".
type team struct {
	*town
	owner string
	dir   string // of the store
	users *iam.Directory
}

func newTeam(t *testing.T, owner string) *team {
	dir := t.TempDir()
	w := &team{town: newTownWith(t, ozonetest.DataDir(dir)), owner: owner, dir: dir}
	w.users = iam.NewDirectory(standalone.ClientOf(w.cluster), time.Now)
	w.signers["carl"] = signer{"carl", w.cluster.Secret(t, "carl")}
	w.addIAMUser("ida")
	w.addIAMUser("admin")
	w.check(w.users.Change(t.Context(), iam.User, "admin", attachPolicies(administratorAccess)))
	w.ok(owner, "PUT /team", "")
	for _, key := range []string{"reports/a", "reports/2026/b", "reports-private/pay", "top"} {
		w.ok(owner, "PUT /team/"+key, "content")
	}
	return w
}

func (w *team) check(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *team) addIAMUser(name string) {
	_, err := w.users.CreateUser(w.Context(), iam.Identity{Name: name})
	w.check(err)
	w.signers[name] = signer{name, w.cluster.Secret(w, name)}
}

// shareOp returns the request that gives a user the access "read" or "write" to a folder, or else "none".
func shareOp(folder, user, access string) string {
	query := "/team?ozone-shares&prefix=" + strings.ReplaceAll(url.QueryEscape(folder), "+", "%20") + "&user=" + user
	if access == "none" {
		return "DELETE " + query
	}
	return "PUT " + query + "&access=" + access
}

// share changes a share, and returns the warning.
func (w *team) share(folder, user, access string) string {
	w.Helper()
	var result struct{ Warning string }
	w.check(json.Unmarshal([]byte(w.ok(w.owner, shareOp(folder, user, access), "")), &result))
	return result.Warning
}

func (w *team) wantShares(want ...string) {
	w.Helper()
	var shares []sharing.Share
	w.check(json.Unmarshal([]byte(w.ok(w.owner, "GET /team?ozone-shares", "")), &shares))
	var got []string
	for _, s := range shares {
		got = append(got, fmt.Sprintf("%s %s %s%s", s.Folder, s.User, s.Access, map[bool]string{true: " deleted"}[s.Deleted]))
	}
	if !slices.Equal(got, want) {
		w.Errorf("shares: got %q, want %q", got, want)
	}
}

func (w *team) wantIn(got, want string) {
	w.Helper()
	if !strings.Contains(got, want) {
		w.Errorf("got %q, want it to contain %q", got, want)
	}
}

// refused expects that a change fails with a message, and leaves the policy as it is.
func (w *team) refused(op, message string) {
	w.Helper()
	_, _, before := w.do(w.owner, "GET /team?policy", "")
	status, _, body := w.do(w.owner, op, "")
	if status != 400 {
		w.Errorf("%s: status = %d, want 400", op, status)
	}
	w.wantIn(body, message)
	if status, _, after := w.do(w.owner, "GET /team?policy", ""); status == 200 && after != before {
		w.Errorf("%s: the policy has changed from %s to %s", op, before, after)
	}
}

func (w *team) setPolicy(version, statements string) {
	w.Helper()
	w.ok(w.owner, "PUT /team?policy", `{"Version":"`+version+`","Statement":[`+statements+`]}`)
}

// begin starts an upload with one part, and returns its path and the document that completes it.
func (w *team) begin(who, path string) (upload, parts string) {
	w.Helper()
	upload = path + "?uploadId=" + between(w.ok(who, "POST "+path+"?uploads", ""), "<UploadId>", "</UploadId>")
	w.ok(who, "PUT "+upload+"&partNumber=1", "part")
	return upload, completeDoc(between(w.ok(who, "GET "+upload, ""), "<ETag>", "</ETag>"))
}

func TestSharedFolder(t *testing.T) {
	t.Parallel()
	for _, pair := range []string{"alice bob", "alice ida", "root bob", "root ida", "admin bob"} {
		t.Run(pair, func(t *testing.T) {
			t.Parallel()
			owner, colleague, _ := strings.Cut(pair, " ")
			w := newTeam(t, owner)
			w.readsSharedFolder(colleague)
			w.seesNoOtherKey(colleague)
			w.writesSharedFolder(colleague)
		})
	}
}

func (w *team) readsSharedFolder(colleague string) {
	// carl owns his objects, and his rights must survive every change of the share.
	w.ok(w.owner, "PUT /team?acl", "", "x-amz-grant-write", "id=carl",
		"x-amz-grant-full-control", "id="+between(w.ok(w.owner, "GET /team?acl", ""), "<ID>", "</ID>"))
	w.ok("carl", "PUT /team/reports/carls", "content")
	w.setPolicy("2012-10-17", `{"Effect":"Allow","Principal":{"AWS":"`+colleague+`"},"Action":"s3:GetObject",`+
		`"Resource":["arn:aws:s3:::team/carls","arn:aws:s3:::team/reports/carls"]}`)
	w.ok("carl", "PUT /team/carls", "content")
	w.denied(colleague, "GET /team/reports/carls", "")

	w.share("reports", colleague, "read")
	w.wantShares("reports/ " + colleague + " read")
	w.wantIn(w.ok(colleague, "GET /team?list-type=2&prefix=reports/", ""), "reports/2026/b")
	w.wantIn(w.ok(colleague, "GET /?ozone-shares", ""), `{"Bucket":"team","Folder":"reports/"}`)
	if got := w.ok("carl", "GET /?ozone-shares", ""); strings.Contains(got, "team") {
		w.Errorf("another user finds the share: %s", got)
	}
	w.ok(colleague, "GET /team?location", "")
	w.ok(colleague, "GET /team/reports/a", "")
	w.ok(colleague, "GET /team/reports/carls", "")
	w.ok(colleague, "POST /team?ozone-zip", "prefix=reports/&check=1")
	w.denied(colleague, "GET /team/carls", "")
	w.fails(colleague, "GET /team/reports/missing", "", 404, "NoSuchKey")
	w.denied(colleague, "PUT /team/reports/new", "content")
	w.denied(colleague, "DELETE /team/reports/a", "")
	w.ok("carl", "PUT /team/reports/carls", "content")
	w.ok("carl", "GET /team/reports/carls", "")
	w.ok(w.owner, "DELETE /team?policy", "")
}

func (w *team) seesNoOtherKey(colleague string) {
	w.share("reports", colleague, "write")
	for _, query := range []string{
		"", "prefix=reports", "prefix=r", "delimiter=/", "marker=reports/", "list-type=2&start-after=reports/",
		"prefix=reports-private/", "versions", "versions&prefix=reports-private/", "uploads", "policy", "acl",
		"events=s3:ObjectCreated:*&prefix=reports/", "ozone-quota&prefix=reports/", "ozone-history&prefix=reports/",
		"ozone-accidents&prefix=reports/", "ozone-shares&prefix=reports/", "ozone-public&prefix=reports/",
		"prefix=.snapshot/",
	} {
		w.denied(colleague, "GET /team?"+query, "")
	}
	for _, query := range []string{"marker=a", "delimiter=s", "list-type=2&start-after=reports-", "marker=reports/z"} {
		got := w.ok(colleague, "GET /team?prefix=reports/&"+query, "")
		if strings.Contains(got, "private") || strings.Contains(got, ">top<") {
			w.Errorf("%s shows another key: %s", query, got)
		}
	}
	for _, key := range []string{"top", "missing", "reports", "reports-private/pay", "reports-private/missing"} {
		w.denied(colleague, "GET /team/"+key, "")
		w.denied(colleague, "PUT /team/"+key, "content")
		w.denied(colleague, "DELETE /team/"+key, "")
		w.denied(colleague, "PUT /team/reports/copy", "", "x-amz-copy-source", "team/"+key)
		w.denied(colleague, "PUT /team/reports/copy?renameObject", "", "x-amz-rename-source", key)
		w.denied(colleague, "POST /team?ozone-zip", "key="+key)
	}
	w.denied(colleague, "POST /team?ozone-zip", "prefix=reports")
	w.denied(colleague, shareOp("reports-private", colleague, "read"), "")
	w.denied(colleague, shareOp("reports", colleague, "none"), "")
	w.denied("", "GET /?ozone-shares", "")
}

func (w *team) writesSharedFolder(colleague string) {
	w.ok(colleague, "PUT /team/reports/put", "content")
	w.ok(colleague, "PUT /team/reports/private", "content", "x-amz-acl", "private")
	w.ok(colleague, "PUT /team/reports/public", "content", "x-amz-acl", "public-read")
	w.ok(colleague, "PUT /team/reports/copy", "", "x-amz-copy-source", "team/reports/a")
	w.ok(w.owner, "PUT /team/reports/tagged", "content", "x-amz-tagging", "a=b")
	w.ok(colleague, "PUT /team/reports/tagged-copy", "", "x-amz-copy-source", "team/reports/tagged")
	w.ok(colleague, "PUT /team/reports/renamed?renameObject", "", "x-amz-rename-source", "reports/tagged-copy")
	w.wantIn(w.ok(w.owner, "GET /team/reports/renamed?tagging", ""), "<Key>a</Key>")
	w.denied(colleague, "PUT /team/top?tagging", "<Tagging><TagSet></TagSet></Tagging>")
	w.ok(colleague, "PUT /team/reports/append", "1", "x-amz-write-offset-bytes", "0")
	w.ok(colleague, "PUT /team/reports/append", "2", "x-amz-write-offset-bytes", "1")
	upload, parts := w.begin(colleague, "/team/reports/parts")
	w.ok(colleague, "POST "+upload, parts)
	form := policyForm(map[string]string{"key": "reports/form"}, map[string]string{"bucket": "team"})
	form = append(sign(form, colleague, w.signers[colleague].secret), "key", "reports/form")
	if status, _, body := postForm(w, w.url+"/team", "content", form...); status != 204 {
		w.Errorf("POST: status = %d, want 204: %s", status, body)
	}
	keys := []string{"form", "put", "private", "public", "copy", "renamed", "append", "parts"}
	if colleague == "bob" { // a grant to oneself needs no permission
		w.ok(colleague, "PUT /team/reports/own", "content", "x-amz-grant-full-control", "id=bob")
		keys = append(keys, "own")
	} else {
		w.denied(colleague, "PUT /team/reports/own", "content", "x-amz-grant-full-control", "id=ida")
	}
	w.denied(colleague, "PUT /team/reports/other", "content", "x-amz-grant-read", "id=carl")
	w.denied(colleague, "PUT /team/reports/put?acl", "", "x-amz-grant-read", "id="+colleague)
	aborted, _ := w.begin(colleague, "/team/reports/aborted")
	w.ok(colleague, "DELETE "+aborted, "")
	upload, parts = w.begin(colleague, "/team/reports/unfinished")
	for _, key := range keys {
		w.ok(colleague, "GET /team/reports/"+key, "")
	}

	if warning := w.share("reports/", colleague, "none"); warning != "" {
		w.Errorf("the end of the share: got the warning %q, want none", warning)
	}
	w.fails(w.owner, "GET /team?policy", "", 404, "NoSuchBucketPolicy")
	for _, key := range keys {
		w.ok(w.owner, "GET /team/reports/"+key, "")
		w.denied("", "GET /team/reports/"+key, "")
		w.denied(colleague, "GET /team/reports/"+key, "")
		w.denied(colleague, "GET /team/reports/"+key+"?acl", "")
		w.denied(colleague, "PUT /team/reports/"+key+"?acl", "", "x-amz-acl", "private")
	}
	w.denied(colleague, "GET /team?prefix=reports/", "")
	w.denied(colleague, "GET "+upload, "")
	w.denied(colleague, "POST "+upload, parts)
	w.denied(colleague, "DELETE "+upload, "")
	w.ok(w.owner, "DELETE "+upload, "")
}

func TestSharedFolderNames(t *testing.T) {
	t.Parallel()
	w := newTeam(t, "alice")
	const users = `{ "Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::team/<&>" }`
	for _, version := range []string{"2012-10-17", "2008-10-17", authz.MinIOVersion} {
		for folder, other := range map[string]string{
			"*": "reports", "r?ports": "reports", "${aws:username}": "bob", "a$": "a", "${*}": "*", `it's "a" b\`: "it",
		} {
			w.setPolicy(version, users)
			w.ok("alice", "PUT /team/"+url.PathEscape(folder)+"/k", "")
			w.ok("alice", "PUT /team/"+url.PathEscape(other)+"/k", "")
			w.share(folder, "bob", "read")
			w.wantShares(folder + "/ bob read")
			w.ok("bob", "GET /team/"+url.PathEscape(folder)+"/k", "")
			w.ok("bob", "GET /team?prefix="+strings.ReplaceAll(url.QueryEscape(folder), "+", "%20")+"/", "")
			w.denied("bob", "GET /team/"+url.PathEscape(other)+"/k", "")
			w.denied("bob", "GET /team?prefix="+url.QueryEscape(other)+"/", "")
			w.share(folder, "bob", "none")
			want := `{"Version":"` + version + `","Statement":[` + users + `]}`
			if got := w.ok("alice", "GET /team?policy", ""); got != want {
				t.Errorf("got the policy %s, want %s", got, want)
			}
		}
	}
}

func TestSharedFolderChanges(t *testing.T) {
	t.Parallel()
	w := newTeam(t, "root")
	for _, access := range []string{"read", "read", "write", "read"} {
		if warning := w.share("reports", "bob", access); warning != "" {
			t.Errorf("%s: got the warning %q, want none", access, warning)
		}
		w.wantShares("reports/ bob " + access)
	}
	w.denied("bob", "PUT /team/reports/new", "")

	w.share("reports/2026", "bob", "write")
	if warning := w.share("reports", "bob", "read"); warning != "" {
		t.Errorf("above a folder for writing: got the warning %q, want none", warning)
	}
	w.wantIn(w.share("reports", "bob", "none"), "team/reports/2026/")
	w.wantIn(w.share("reports/2026/q1", "bob", "read"), "team/reports/2026/")
	w.wantIn(w.share("reports/2026/q1", "bob", "none"), "team/reports/2026/")
	w.share("reports/2026", "bob", "none")
	w.wantIn(w.share("reports", "admin", "read"), "AdministratorAccess")
	w.wantIn(w.share("reports", "admin", "none"), "AdministratorAccess")

	// A statement that somebody has edited is theirs.
	w.share("reports", "bob", "read")
	edited := strings.Replace(w.ok("root", "GET /team?policy", ""), `"s3:getobject"`, `"s3:GetObject*"`, 1)
	w.ok("root", "PUT /team?policy", edited)
	w.wantIn(w.share("reports", "bob", "none"), "bob still has access")
	w.wantIn(w.ok("root", "GET /team?policy", ""), "s3:GetObject*")
	w.ok("root", "DELETE /team?policy", "")

	var all sync.WaitGroup
	var want []string
	for i := range 8 {
		want = append(want, fmt.Sprintf("%d/ bob read", i))
		all.Go(func() { w.do("root", shareOp(fmt.Sprint(i), "bob", "read"), "") })
	}
	all.Wait()
	w.wantShares(want...)
}

func TestSharedFolderFollowsItsUser(t *testing.T) {
	t.Parallel()
	w := newTeam(t, "alice")
	w.share("reports", "ida", "read")
	w.share("reports", "bob", "read")
	api := &world{url: w.url, client: http.DefaultClient}
	root := conformance.Signer{AccessKey: "admin", Secret: w.signers["admin"].secret}
	api.done(t, root, "UpdateUser", "UserName", "ida", "NewUserName", "ina", "NewPath", "/staff/")
	w.wantShares("reports/ bob read", "reports/ ina read")
	w.share("reports", "ina", "write")
	w.wantShares("reports/ bob read", "reports/ ina write")

	_, _, user := api.query(t, root, "iam", "GetUser", "UserName", "ina")
	id := between(user, "<UserId>", "</UserId>")
	w.check(w.users.DeleteUser(t.Context(), "ina"))
	w.check(w.users.DeleteUser(t.Context(), "bob"))
	w.addIAMUser("ina")
	w.share("other", "carl", "read")
	w.denied("ina", "GET /team/reports/a", "")
	w.wantShares("other/ carl read", "reports/ "+id+" write deleted", "reports/ bob read deleted")
	w.share("reports", id, "none")
	w.share("reports", "bob", "none")
	w.wantShares("other/ carl read")
}

func TestSharedFolderRefusals(t *testing.T) {
	t.Parallel()
	w := newTeam(t, "alice")
	w.refused(shareOp("reports", "nobody", "read"), "no user")
	w.refused(shareOp("reports", "%2A", "read"), "no user")
	w.refused(shareOp("reports", "", "read"), "no user")
	w.refused(shareOp("reports", "alice", "read"), "owns")
	w.refused(shareOp("reports", "bob", "all"), "read or write")
	w.refused(shareOp("reports", "bob", "none"), "not shared")
	w.refused(shareOp("", "bob", "read"), "Name a folder")
	w.refused(shareOp("/", "bob", "read"), "Name a folder")
	w.refused(shareOp(strings.Repeat("a", 1024), "bob", "read"), "Name a folder")
	w.check(w.users.Change(t.Context(), iam.User, "ida", func(_ *iam.Tx, u *iam.Identity) error {
		u.Disabled = true
		return nil
	}))
	w.refused(shareOp("reports", "ida", "read"), "disabled")

	const deny = `{"Sid":"No","Effect":"Deny","Principal":{"AWS":"bob"},` +
		`"Resource":["arn:aws:s3:::team","arn:aws:s3:::team/*"],"Action":`
	for _, rest := range []string{
		`"s3:*"}`, `["s3:PutObject","s3:PutBucketAcl"]}`,
		`["s3:ListBucket","s3:GetObjectAcl"],"Condition":{"StringLike":{"s3:prefix":"rep*"}}}`,
	} {
		w.setPolicy("2012-10-17", deny+rest)
		w.refused(shareOp("reports", "bob", "write"), "denies it")
	}
	w.setPolicy("2012-10-17", deny+`"s3:*","Condition":{"NotIpAddress":{"aws:SourceIp":"127.0.0.0/8"}}}`)
	w.share("reports", "bob", "write")
	w.ok("bob", "PUT /team/reports/new", "")
	w.ok("alice", "PUT /team?policy", strings.Replace(w.ok("alice", "GET /team?policy", ""), "127.0", "10.0", 1))
	w.denied("bob", "PUT /team/reports/new", "")

	const public = `{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::team/%s"}`
	w.setPolicy("2012-10-17", fmt.Sprintf(public, strings.Repeat("a", authz.MaxPolicy-300)))
	w.refused(shareOp("reports", "bob", "read"), "full")
	w.setPolicy("2012-10-17", fmt.Sprintf(public, "top"))
	w.ok("alice", "PUT /team?publicAccessBlock", "<PublicAccessBlockConfiguration><RestrictPublicBuckets>true"+
		"</RestrictPublicBuckets></PublicAccessBlockConfiguration>")
	w.refused(shareOp("reports", "bob", "read"), "the policy is public")

	_, open := serve(t, nil)
	ask(t, "PUT", open+"/team", "")
	method, path, _ := strings.Cut(shareOp("reports", "bob", "read"), " ")
	_, _, body := ask(t, method, open+path, "")
	w.wantIn(body, "open mode")
}

// The name of a statement alone must not publish the objects of other users.
func TestSharedFolderIsNotForEveryone(t *testing.T) {
	t.Parallel()
	w := newTeam(t, "alice")
	w.ok("alice", "PUT /team?acl", "", "x-amz-grant-write", "id="+identity.CanonicalID("carl"))
	w.ok("carl", "PUT /team/reports/carls", "")
	w.setPolicy("2012-10-17",
		`{"Sid":"OzoneShare1Objects","Effect":"Allow","Principal":"*","Action":"s3:GetObject",`+
			`"Resource":"arn:aws:s3:::team/*"}`)
	w.ok("", "GET /team/reports/a", "")
	w.denied("", "GET /team/reports/carls", "")
	w.wantShares()
}

func TestSidOfAShareGivesNoRightToTheACLsOfOthers(t *testing.T) {
	t.Parallel()
	w := newTeam(t, "alice")
	w.ok("alice", "PUT /team?acl", "", "x-amz-grant-write", "id="+identity.CanonicalID("carl"))
	w.ok("carl", "PUT /team/reports/carls", "")
	w.setPolicy("2012-10-17", `{"Sid":"OzoneShared","Effect":"Allow","Principal":{"AWS":"arn:aws:iam:::user/alice"},`+
		`"Action":"s3:*","Resource":"arn:aws:s3:::team/*"}`)
	w.ok("alice", "GET /team/reports/a?acl", "")
	w.denied("alice", "GET /team/reports/carls?acl", "")
}

// MinIO's mc writes each principal back as a list when it changes a policy.
func TestShareSurvivesARewriteOfThePolicy(t *testing.T) {
	t.Parallel()
	w := newTeam(t, "root")
	w.share("reports", "bob", "write")
	written := w.ok("root", "GET /team?policy", "")
	rewritten := regexp.MustCompile(`"AWS": ?("[^"]*")`).ReplaceAllString(written, `"AWS":[$1]`)
	if rewritten == written {
		t.Fatalf("found no principal in %s", written)
	}
	w.ok("root", "PUT /team?policy", rewritten)
	w.wantShares("reports/ bob write")
	w.share("reports", "bob", "none")
	w.denied("bob", "GET /team/reports/a", "")
}

// A gateway of the previous release would leave the uploads with the colleague.
func TestShareForWritingWaitsForTheUpgradeOfAllGateways(t *testing.T) {
	t.Parallel()
	w := newTeam(t, "root")
	key, err := keyfile.Load(w.dir + "/admin.key")
	w.check(err)
	oms, err := omclient.New([]string{w.cluster.OMAddress()}, omclient.Options{RPC: rpc.ClientOptions{Key: key}})
	w.check(err)
	defer func() { w.check(oms.Close()) }()
	w.share("reports", "bob", "write")
	_, err = oms.Submit(t.Context(), ompb.New(&ompb.AnnounceGateway{Name: "old:9878", FeatureLevel: 5}))
	w.check(err)
	w.refused(shareOp("top", "bob", "write"), "old:9878")
	w.share("reports", "bob", "read")
	w.share("reports", "bob", "none")
}

// The package policy of minio-go is what MinIO's "mc anonymous set" runs.
func TestMcMakesABucketWithAShareFullyPrivateAgain(t *testing.T) {
	t.Parallel()
	w := newTeam(t, "root")
	w.share("reports", "bob", "write")
	for _, access := range []policy.BucketPolicy{policy.BucketPolicyReadWrite, policy.BucketPolicyNone} {
		var document policy.BucketAccessPolicy
		w.check(json.Unmarshal([]byte(w.ok("root", "GET /team?policy", "")), &document))
		document.Statements = policy.SetPolicy(document.Statements, access, "team", "")
		text, err := json.Marshal(document)
		w.check(err)
		w.ok("root", "PUT /team?policy", string(text))
	}
	for _, op := range []string{"GET /team", "GET /team?uploads"} {
		w.denied("", op, "")
		w.denied("bob", op, "")
	}
	w.wantShares("reports/ bob write")
}
