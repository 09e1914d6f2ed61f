package s3g_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	miniosigner "github.com/minio/minio-go/v7/pkg/signer"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// attach gives a user a built-in policy. The user must not have sent a request yet, because the gateway has caches.
func (w *town) attach(user, policy string) string {
	w.Helper()
	dir := iam.NewDirectory(standalone.ClientOf(w.cluster), time.Now)
	if err := dir.Change(w.Context(), iam.User, user, attachPolicies("arn:aws:iam::aws:policy/"+policy)); err != nil {
		w.Fatal(err)
	}
	return user
}

func (w *town) historian(user string) string { return w.attach(user, "OzoneHistoryAccess") }

// iamUser creates a user of IAM with one statement, and returns its name.
func (w *town) iamUser(name, statement string) string {
	w.Helper()
	return w.userWith(name, `{"Version":"2012-10-17","Statement":{"Effect":"Allow",`+statement+`}}`)
}

// userWith creates a user of IAM with a policy, and returns its name.
func (w *town) userWith(name, policy string) string {
	w.Helper()
	rights := map[string]string{"rights": policy}
	if _, err := iam.NewDirectory(standalone.ClientOf(w.cluster), time.Now).CreateUser(w.Context(), iam.Identity{Name: name, Inline: rights}); err != nil {
		w.Fatal(err)
	}
	w.signers[name] = signer{name, w.cluster.Secret(w, name)}
	return name
}

func TestThePastHasActionsOfItsOwn(t *testing.T) {
	w := newTown(t)
	w.ok("root", "PUT /bucket", "")
	w.ok("root", "PUT /bucket/k", treasure)
	w.snapshot("s")
	w.ok("root", "DELETE /bucket/k", "")
	app := w.clerk("s3:*")
	w.ok(app, "PUT /bucket?policy", `{"Statement":{"Effect":"Allow","Principal":{"AWS":"arn:aws:iam::000000000000:user/`+app+
		`"},"Action":"*","Resource":["arn:aws:s3:::bucket","arn:aws:s3:::bucket/*"]}}`)
	admin := w.attach(w.clerk("iam:GetUser"), "consoleAdmin")
	for _, op := range []string{"GET /bucket/.snapshot/s/k", "GET /bucket?prefix=.snapshot/s/", "GET /bucket?ozone-history",
		"GET /bucket?prefix=.snapshot/&delimiter=/", "GET /bucket?prefix=.snapshot/", "POST /bucket?ozone-undo=s&dry-run"} {
		w.denied(app, op, "")
		w.ok(admin, op, "")
	}
	w.reads(w.historian(w.clerk("s3:GetObject")), "/bucket/.snapshot/s/k", treasure)
	w.fails("root", "GET /bucket/.snapshot/2099-01-01T00:00:00Z/k", "", 400, "InvalidRequest")
}

// An application may put a visitor's text into a key. That must not show what was deleted.
func TestPathOpensTheHistoryOnlyIfAPolicyNamesIt(t *testing.T) {
	w := newTown(t)
	w.ok("alice", "PUT /bucket", "")
	w.ok("alice", "PUT /bucket/k", treasure)
	w.snapshot("s")
	w.ok("alice", "DELETE /bucket/k", "")
	const source = "x-amz-copy-source"
	w.byPathAlone = true
	for _, who := range []string{"root", "alice"} {
		for _, op := range []string{"GET /bucket/.snapshot/s/k?", "GET /bucket/.snapshot/s/k?tagging&",
			"GET /bucket?prefix=.snapshot/s/&", "GET /bucket?list-type=2&prefix=.snapshot/&"} {
			if status, _, body := w.do(who, op, ""); status != 403 || !strings.Contains(body, "OzoneHistoryAccess") {
				t.Errorf("%s: %s: got %d %s, want 403 with the remedy", who, op, status, body)
			}
			w.ok(who, op+"x-ozone-history", "")
		}
		w.denied(who, "GET /bucket/.snapshot/s/missing", "")
		w.denied(who, "GET /bucket/.snapshot/s/k%3Fx-ozone-history", "")
		w.denied(who, "PUT /bucket/copy", "", source, "/bucket/.snapshot/s/k")
		w.fails(who, "GET /bucket/copy", "", 404, "NoSuchKey")
	}
	w.ok("root", "PUT /bucket/copy?x-ozone-history", "", source, "/bucket/.snapshot/s/k")
	w.denied("bob", "GET /bucket/.snapshot/s/k?x-ozone-history", "")
	w.denied(w.clerk("*"), "GET /bucket/.snapshot/s/k", "")
	w.signers["carol"] = signer{"carol", w.cluster.Secret(t, "carol")}
	w.ok("alice", "PUT /bucket?policy", policyOf("Allow carol GetObject /*"))
	w.reads(w.historian("carol"), "/bucket/.snapshot/s/k", treasure)

	// Version 2 does not sign the parameter, so a visitor could add it to a link.
	request, err := http.NewRequestWithContext(t.Context(), "GET", w.url+"/bucket/.snapshot/s/k?x-ozone-history", nil)
	if err != nil {
		t.Fatal(err)
	}
	root := w.signers["root"]
	const virtualHost = false
	link := miniosigner.PreSignV2(*request, root.key, root.secret, 60, virtualHost)
	if status, code, _ := answer(w, link); code != "AccessDenied" {
		t.Errorf("a link of version 2: got %d %s, want AccessDenied", status, code)
	}
}

// The second Kim has all rights to the bucket with her name, but not to what the first one has deleted.
func TestNewUserWithAnOldName(t *testing.T) {
	w := newTown(t)
	const rights = `"Action":"*","Resource":["arn:aws:s3:::${aws:username}","arn:aws:s3:::${aws:username}/*"]`
	for _, name := range []string{"bucket", "gone"} {
		w.ok("root", "PUT /"+name, "")
		w.ok("root", "PUT /"+name+"/diary", treasure)
	}
	w.snapshot("before")
	w.ok("root", "DELETE /bucket/diary", "")
	w.ok("root", "DELETE /gone/diary", "")
	w.ok("root", "DELETE /gone", "")
	undelete := "POST /gone?ozone-undelete=" + between(w.ok("root", "GET /?ozone-deleted", ""), `"ID":"`, `"`)
	w.denied(w.iamUser("gone", rights), undelete, "")

	kim := w.iamUser("bucket", rights)
	w.denied(kim, "GET /bucket/.snapshot/before/diary", "")
	w.denied(kim, "GET /bucket?prefix=.snapshot/", "")
	w.denied(kim, "POST /bucket?ozone-undo=before", "")
	w.ok(kim, "PUT /bucket/diary", "her own")
	time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second))) // users are dated to the second
	w.snapshot("after")
	w.reads(kim, "/bucket/.snapshot/after/diary", "her own")
	w.reads(w.clerk("s3:*", "ozone:*"), "/bucket/.snapshot/before/diary", treasure) // not by its name
}

func TestNothingThroughS3ShortensTheHistory(t *testing.T) {
	w := newTown(t)
	w.ok("root", "PUT /bucket", "")
	w.ok("root", "PUT /bucket/k", "good", "x-amz-tagging", "a=b")
	w.snapshot("s")
	w.ok("root", "PUT /bucket?ozone-history", `{"WindowSeconds": 172800, "Daily": 14}`)
	for _, doc := range []string{`{"WindowSeconds": 0}`, `{"WindowSeconds": -1}`, `{"WindowSeconds": 172800, "Daily": 1}`} {
		w.fails("root", "PUT /bucket?ozone-history", doc, 400, "InvalidRequest")
	}
	w.ok("root", "DELETE /bucket/k?tagging", "")
	w.ok("root", "PUT /bucket/k", "evil")
	w.ok("root", "DELETE /bucket?ozone-snapshot=s", "")
	w.reads("root", "/bucket/.snapshot/s/k", "good")
	if tags := w.ok("root", "GET /bucket/.snapshot/s/k?tagging", ""); !strings.Contains(tags, "<Key>a</Key>") {
		t.Errorf("the tags in the snapshot: %s", tags)
	}
	if doc := w.ok("root", "GET /bucket?ozone-history=sizes", ""); !strings.Contains(doc, `"Expires"`) {
		t.Errorf("the deleted snapshot does not expire: %s", doc)
	}
}

func TestLockedSnapshot(t *testing.T) {
	w := newTown(t)
	c, ctx, ref := standalone.ClientOf(w.cluster), t.Context(), client.S3Bucket("bucket")
	w.ok("root", "PUT /bucket", "")
	w.ok("root", "PUT /bucket/a", "a")
	w.snapshot("locked")
	w.ok("root", "PUT /bucket/b", "bb")
	w.snapshot("open")
	w.ok("root", "DELETE /bucket/a", "")
	w.ok("root", "DELETE /bucket/b", "")
	switch all, err := c.MeasureSnapshots(ctx, ref); {
	case err != nil:
		t.Errorf("got %v, want no error", err)
	case all[0].ExclusiveBytes != 0:
		t.Errorf("all[0].ExclusiveBytes = %v, want 0", all[0].ExclusiveBytes)
	case all[1].ExclusiveBytes != 2:
		t.Errorf("all[1].ExclusiveBytes = %v, want 2", all[1].ExclusiveBytes)
	}
	if c.LockSnapshot(ctx, ref, "locked", client.LatestTime().Add(time.Second)) == nil {
		t.Fatal("a lock was accepted whose end cannot be stored")
	}
	if err := c.LockSnapshot(ctx, ref, "locked", time.Now().Add(2*time.Hour)); err != nil {
		t.Fatal(err)
	}
	w.fails("root", "DELETE /bucket?ozone-snapshot=locked", "", 400, "InvalidRequest")
	for i, err := range []error{c.DeleteSnapshot(ctx, ref, "locked"), c.RenameSnapshot(ctx, ref, "locked", "other"),
		c.LockSnapshot(ctx, ref, "locked", time.Now().Add(time.Hour))} {
		if err == nil || !strings.Contains(err.Error(), "is locked until") {
			t.Errorf("attempt %d: error = %v, want it to contain %q", i, err, "is locked until")
		}
	}
	switch done, err := c.PurgeHistory(ctx, ref, client.PurgeOptions{Snapshots: true}); {
	case err != nil:
		t.Errorf("after the purge: got %v, want no error", err)
	case done.Objects != 1:
		t.Errorf("after the purge: done.Objects = %v, want 1", done.Objects)
	case done.Locked != 1:
		t.Errorf("after the purge: done.Locked = %v, want 1", done.Locked)
	}
	w.reads("root", "/bucket/.snapshot/locked/a", "a")
	switch all, err := c.ListSnapshots(ctx, ref); {
	case err != nil:
		t.Errorf("after the purge: got %v, want no error", err)
	case all[0].Incomplete:
		t.Error("after the purge: all[0].Incomplete = true, want false")
	case !all[1].Incomplete:
		t.Error("after the purge: all[1].Incomplete = false, want true")
	}
}

func TestSnapshotCannotBeForged(t *testing.T) {
	w := newTown(t)
	w.ok("root", "PUT /bucket", "")
	w.ok("root", "PUT /bucket/app", "good")
	const forged = "/bucket/.snapshot/monday/app"
	id := between(w.ok("root", "POST "+forged+"?uploads", ""), "<UploadId>", "</UploadId>")
	w.ok("root", "PUT "+forged+"?partNumber=1&uploadId="+id, "evil")
	w.snapshot("monday")
	w.fails("root", "POST "+forged+"?uploadId="+id, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+
		md5Hex("evil")+"</ETag></Part></CompleteMultipartUpload>", 400, "InvalidRequest")
	w.reads("root", forged, "good")
}

// These are the listings with which s3fs and goofys enter a folder of the past.
func TestMountsCanEnterThePast(t *testing.T) {
	w := newTown(t)
	w.ok("root", "PUT /bucket", "")
	if list := w.ok("root", "GET /bucket?prefix=.snapshot/&delimiter=/&max-keys=2", ""); !strings.Contains(list, "<CommonPrefixes>") {
		t.Errorf("without snapshots, the folder seems to be missing: %s", list)
	}
	w.snapshot("monday")
	w.fails("root", "GET /bucket?prefix=.snapshot/&marker=.snapshot/monday/", "", 400, "InvalidRequest")
}

// For the pattern .snapshot/*/pq/*.parquet, DuckDB lists all keys below .snapshot/, and matches them itself.
func TestListingOfAllSnapshots(t *testing.T) {
	w := newTown(t)
	w.ok("root", "PUT /bucket", "")
	w.snapshot("empty")
	w.ok("root", "PUT /bucket/pq/1", "x")
	w.snapshot("mon")
	w.ok("root", "PUT /bucket/pq/2", "x")
	w.snapshot("mon-2") // in keys, it comes before "mon"
	w.ok("root", "DELETE /bucket/pq/1", "")
	w.snapshot("tue")
	all := []string{".snapshot/mon-2/pq/1", ".snapshot/mon-2/pq/2", ".snapshot/mon/pq/1", ".snapshot/tue/pq/2"}

	for prefix, want := range map[string][]string{".snapshot/": all, ".snapshot/mo": all[:3], ".snapshot/x": nil} {
		for limit := 1; limit <= len(all)+1; limit++ {
			var got []string
			first := fmt.Sprintf("GET /bucket?list-type=2&prefix=%s&max-keys=%d", prefix, limit)
			for op := first; op != ""; {
				page := w.ok("root", op, "")
				got = append(got, found(`<Key>([^<]*)`, page)...)
				op = ""
				for _, token := range found(`<NextContinuationToken>([^<]*)`, page) {
					op = first + "&continuation-token=" + token
				}
			}
			if !slices.Equal(got, want) {
				t.Errorf("%s: got %q, want %q", first, got, want)
			}
		}
	}
}

// The listing of all snapshots shows the metadata of an object only to callers who may read its real key.
func TestMetadataInTheListingOfAllSnapshots(t *testing.T) {
	w := newTown(t)
	w.ok("root", "PUT /bucket", "")
	w.ok("root", "PUT /bucket/open", "x", "X-Amz-Meta-Note", "harmless")
	w.ok("root", "PUT /bucket/private/k", "x", "X-Amz-Meta-Note", "confidential")
	w.snapshot("s")
	reader := w.userWith("reader", `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"*","Resource":"*"},
		{"Effect":"Deny","Action":"s3:GetObject","Resource":"arn:aws:s3:::bucket/private/*"}]}`)
	page := w.ok(reader, "GET /bucket?list-type=2&prefix=.snapshot/&metadata=true", "")
	if got, want := found(`Note>(\w+)<`, page), []string{"harmless"}; !slices.Equal(got, want) {
		t.Errorf("got the notes %q, want %q", got, want)
	}
}

// A client chooses the names of its sessions, so it could split an attack into many small changes of many users.
func TestSessionsOfARoleAreOneUserOfTheHistory(t *testing.T) {
	t.Parallel()
	w := newTown(t)
	api := &world{url: w.url, client: http.DefaultClient}
	admin := w.clerk("*")
	as := conformance.Signer{AccessKey: admin, Secret: w.signers[admin].secret}
	api.done(t, as, "CreateRole", "RoleName", "app", "AssumeRolePolicyDocument",
		`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"`+accountARN+`"},"Action":"sts:AssumeRole"}}`)
	api.done(t, as, "PutRolePolicy", "RoleName", "app", "PolicyName", "all", "PolicyDocument", iamPolicy("Allow", "s3:*"))
	w.ok("root", "PUT /office", "")
	w.ok("root", "PUT /office/one", "x")
	w.ok("root", "PUT /office/two", "x")
	for _, name := range []string{"one", "two"} {
		session := api.credentials(t, as, "sts", "AssumeRole", "RoleArn", "arn:aws:iam::"+identity.AccountID+":role/app", "RoleSessionName", name)
		r, _ := http.NewRequestWithContext(t.Context(), "DELETE", w.url+"/office/"+name, nil)
		session.Header(r, conformance.SHA256(""))
		if status, _, body := api.send(t, r); status != 204 {
			t.Fatal(status, body)
		}
	}
	all, err := standalone.ClientOf(w.cluster).ListChangeSets(t.Context(), client.S3Bucket("office"), client.UndoOptions{})
	switch {
	case err != nil:
		t.Errorf("got %v, want no error", err)
	case len(all) != 1:
		t.Errorf("len(all) = %v, want 1", len(all))
	case !strings.HasPrefix(all[0].Description, "role/app deleted 2 objects"):
		t.Errorf("got %q, want the prefix %q", all[0].Description, "role/app deleted 2 objects")
	}
}

// Rights to the S3 name "logs" say nothing about a bucket that has had this name only in another volume.
func TestDeletedBucketThatS3NeverSaw(t *testing.T) {
	w := newTown(t)
	c := standalone.ClientOf(w.cluster)
	w.ok("alice", "PUT /logs", "")
	err := c.CreateVolume(t.Context(), "prod", "alice")
	hidden, createErr := c.CreateBucket(t.Context(),
		client.CreateBucketOptions{Volume: "prod", Bucket: "logs", Owner: "alice"})
	key := client.KeyRef{BucketRef: hidden.Ref(), Key: "diary"}
	_, putErr := c.PutObject(t.Context(), key, strings.NewReader(treasure), client.PutOptions{})
	_, deleteErr := c.DeleteObjects(t.Context(), hidden.Ref(), []client.DeleteKey{{Key: key.Key}}, "")
	if err := errors.Join(err, createErr, putErr, deleteErr, c.DeleteBucket(t.Context(), hidden.Ref(), "")); err != nil {
		t.Fatal(err)
	}
	if list := w.ok("alice", "GET /?ozone-deleted", ""); strings.Contains(list, "logs") {
		t.Errorf("the bucket is listed: %s", list)
	}
	w.fails("alice", fmt.Sprint("POST /logs?ozone-undo=@1&deleted=", hidden.ID), "", 404, "NoSuchBucket")
	w.ok("alice", "DELETE /logs", "")
	w.fails("alice", fmt.Sprint("POST /logs?ozone-undelete=", hidden.ID), "", 404, "NoSuchBucket")
}

func TestUndoRefillsAnUndeletedBucketAndNamesTheDeletionsOfOthers(t *testing.T) {
	w := newTown(t)
	w.ok("root", "PUT /bucket", "")
	w.ok("root", "PUT /bucket/k", treasure)
	w.ok(w.clerk("s3:*"), "DELETE /bucket/k", "")
	w.ok("root", "DELETE /bucket", "")
	var deleted []struct{ ID, Full, DeletedBy string }
	if err := json.Unmarshal([]byte(w.ok("root", "GET /?ozone-deleted", "")), &deleted); err != nil {
		t.Fatal(err)
	}
	w.ok("root", "POST /bucket?ozone-undelete="+deleted[0].ID, "")
	query := url.Values{"ozone-undo": {deleted[0].Full}, "deleted-by": {deleted[0].DeletedBy}}
	if page := w.ok("root", "POST /bucket?"+query.Encode(), ""); !strings.Contains(page, "deleted-by-other") {
		t.Errorf("no warning: %s", page)
	}
	w.reads("root", "/bucket/k", treasure)
}

func TestRestoreIsOfferedOnlyToThoseWhoMayRestore(t *testing.T) {
	w := newTown(t)
	w.ok("root", "PUT /bucket", "")
	w.ok("root", "PUT /bucket?policy", policyOf("Deny * PutObject /private/*"))
	w.ok("root", "PUT /bucket/k", treasure)
	w.ok("root", "DELETE /bucket/k", "")
	w.ok("root", "DELETE /bucket", "")
	undelete := func(who string, offered bool) string {
		t.Helper()
		list := w.ok(who, "GET /?ozone-deleted", "")
		if !strings.Contains(list, fmt.Sprintf(`"MayRestore":%t`, offered)) {
			t.Errorf("%s gets %s; want the offer: %t", who, list, offered)
		}
		return "POST /bucket?ozone-undelete=" + between(list, `"ID":"`, `"`)
	}
	for _, insufficient := range []string{"s3:CreateBucket", "s3:PutBucketPolicy"} {
		who := w.clerk("s3:List*", "ozone:*", insufficient)
		w.denied(who, undelete(who, false), "")
	}
	w.ok("root", "PUT /bucket", "")
	undelete(w.clerk("s3:List*", "s3:*Object", "ozone:*"), true) // an undo fills the new bucket
	w.ok("root", "DELETE /bucket", "")
	who := w.clerk("s3:*", "ozone:*")
	w.ok(who, undelete(who, true), "")
}

// found returns the first group of each match.
func found(pattern, text string) (groups []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		groups = append(groups, m[1])
	}
	return groups
}

func TestRefusedHistorySettingsChangeNothing(t *testing.T) {
	w := newTown(t)
	w.ok("root", "PUT /bucket", "")
	const want = `"WindowSeconds":172800,"Hourly":0,"Daily":14`
	w.ok("root", "PUT /bucket?ozone-history", "{"+want+"}")
	for doc, code := range map[string]string{
		`{"WindowSeconds": 259200, "Daily": 1}`:   "InvalidRequest",
		`{"WindowSeconds": 259200, "Daily": 901}`: "InvalidArgument",
		`{"WindowSeconds": 3600, "Daily": 20}`:    "InvalidRequest",
	} {
		w.fails("root", "PUT /bucket?ozone-history", doc, 400, code)
		if got := w.ok("root", "GET /bucket?ozone-history", ""); !strings.Contains(got, want) {
			t.Fatalf("after %s: got %s, want %s", doc, got, want)
		}
	}
}
