package s3g_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// snapshot creates a snapshot of "bucket".
func (w *town) snapshot(name string) {
	w.Helper()
	w.ok("root", "PUT /bucket?ozone-snapshot="+name, "")
}

// reads checks the content of an object.
func (w *town) reads(who, path, want string, header ...string) {
	w.Helper()
	status, _, got := w.do(who, "GET "+path, "", header...)
	if status/100 != 2 {
		w.Errorf("GET %s by %q: status = %v, want 2xx: %s", path, who, status, got)
	}
	if got != want {
		w.Errorf("GET %s by %q: content = %q, want %q", path, who, got, want)
	}
}

// undo undoes the changes of "bucket" as the console does, and checks the keys in the response, each with its
// error. It returns the point in time before the undo.
func (w *town) undo(who, query, want string, header ...string) string {
	w.Helper()
	var page struct {
		Changes []struct{ Key, Error string }
		Before  string
	}
	if err := json.Unmarshal([]byte(w.ok(who, "POST /bucket?ozone-undo="+query, "", header...)), &page); err != nil {
		w.Fatal(err)
	}
	var got []string
	for _, c := range page.Changes {
		got = append(got, strings.TrimSuffix(c.Key+":"+c.Error, ":"))
	}
	if strings.Join(got, " ") != want {
		w.Errorf("undo of %s by %s: %v, want %s", query, who, got, want)
	}
	return url.QueryEscape(page.Before)
}

// lists checks the names in a listing of "bucket" by root, which it reads in pages of one name.
func (w *town) lists(query, want string) {
	w.Helper()
	if got := strings.Join(w.keysOf("&"+query, "1"), " "); got != want {
		w.Errorf("listing of %s: %s, want %s", query, got, want)
	}
}

func TestReadingThePast(t *testing.T) {
	w := newTown(t)
	w.ok("root", "PUT /bucket", "")
	for _, key := range []string{"a", "dir/b", "dir/c"} {
		w.ok("root", "PUT /bucket/"+key, "old "+key, "x-amz-tagging", "k=v")
	}
	w.snapshot("one")
	w.ok("root", "PUT /bucket/a", "new")
	w.ok("root", "DELETE /bucket/dir/b", "")
	w.ok("root", "PUT /bucket/later", "")
	w.snapshot("two")

	w.reads("root", "/bucket/.snapshot/one/a", "old a")
	w.reads("root", "/bucket/.snapshot/one/a?versionId=null", "old a")
	w.reads("root", "/bucket/.snapshot/one/dir/b", "dir", "Range", "bytes=4-6")
	w.reads("root", "/bucket/.snapshot/two/a", "new")
	w.ok("root", "HEAD /bucket/.snapshot/one/dir/b", "")
	w.ok("root", "GET /bucket/.snapshot/one/dir/b?tagging", "")
	for _, key := range []string{"one/later", "two/dir/b", "three/a", "one/"} {
		w.fails("root", "GET /bucket/.snapshot/"+key, "", 404, "NoSuchKey")
	}
	w.lists("prefix=.snapshot/one/", ".snapshot/one/a .snapshot/one/dir/b .snapshot/one/dir/c")
	w.lists("delimiter=/&prefix=.snapshot/one/", ".snapshot/one/a .snapshot/one/dir/")
	w.lists("prefix=.snapshot/two/d", ".snapshot/two/dir/c")
	w.lists("start-after=z&prefix=.snapshot/one/", "")
	w.lists("delimiter=/&prefix=.snapshot/", ".snapshot/one/ .snapshot/two/")
	w.lists("delimiter=/", "a dir/ later")
	// An empty listing would make "aws s3 sync --delete" delete everything.
	w.fails("root", "GET /bucket?prefix=.snapshot/three/", "", 404, "NoSuchKey")

	w.ok("root", "PUT /bucket/a", "", "x-amz-copy-source", "/bucket/.snapshot/one/a")
	w.reads("root", "/bucket/a", "old a")
	upload := between(w.ok("root", "POST /bucket/joined?uploads", ""), "<UploadId>", "</UploadId>")
	part := w.ok("root", "PUT /bucket/joined?partNumber=1&uploadId="+upload, "", "x-amz-copy-source", "/bucket/.snapshot/one/dir/b")
	if !strings.Contains(part, md5Hex("old dir/b")) {
		t.Errorf("the copied part: %s", part)
	}

	for _, folder := range []string{"one", "2026-12-22T10:05:00Z", "daily-20990101"} {
		key := ".snapshot/" + folder + "/a"
		for _, op := range []string{"PUT /bucket/" + key, "DELETE /bucket/" + key, "POST /bucket/" + key + "?uploads"} {
			w.fails("root", op, "", 400, "InvalidRequest")
		}
		w.fails("root", "PUT /bucket/"+key, "", 400, "InvalidRequest", "x-amz-copy-source", "/bucket/a")
		w.fails("root", "PUT /bucket/"+key+"?renameObject", "", 400, "InvalidRequest", "x-amz-rename-source", "a")
		doc := "<Delete><Object><Key>" + key + "</Key></Object></Delete>"
		w.fails("root", "POST /bucket?delete", doc, 400, "InvalidRequest", "Content-MD5", contentMD5(doc))
	}
	w.fails("root", "DELETE /bucket/.snapshot/one/a?tagging", "", 404, "NoSuchKey")
	w.reads("root", "/bucket/.snapshot/one/a", "old a")
}

// Without an undo window, a bucket only keeps what its snapshots show, and says so.
func TestWithoutUndoWindow(t *testing.T) {
	w := newTown(t)
	w.ok("root", "PUT /bucket", "")
	w.fails("root", "PUT /bucket?ozone-history", `{"WindowSeconds": 0}`, 400, "InvalidRequest")
	if _, err := standalone.ClientOf(w.cluster).SetBucket(t.Context(), client.S3Bucket("bucket"), client.BucketChange{UndoWindow: new(time.Duration)}, ""); err != nil {
		t.Fatal(err)
	}
	w.ok("root", "PUT /bucket/kept", "kept")
	w.snapshot("s")
	w.ok("root", "PUT /bucket/lost", "lost")
	time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second))) // the history is exact to the second
	before := time.Now().UTC().Format(time.RFC3339Nano)
	w.ok("root", "DELETE /bucket/kept", "")
	w.ok("root", "DELETE /bucket/lost", "")
	for _, op := range []string{"GET /bucket/.snapshot/" + before + "/lost", "GET /bucket?prefix=.snapshot/" + before + "/"} {
		w.fails("root", op, "", 400, "InvalidRequest")
	}
	if doc := w.ok("root", "POST /bucket?dry-run&ozone-undo="+before, ""); !strings.Contains(doc, `"Kind":"incomplete"`) {
		t.Errorf("an undo does not say that something is missing: %s", doc)
	}
	w.reads("root", "/bucket/.snapshot/s/kept", "kept")
	if status, _, doc := w.do("root", "DELETE /bucket", ""); status != 409 {
		t.Errorf("deleting a bucket with a snapshot: status = %v, want 409: %s", status, doc)
	} else if !strings.Contains(doc, "has snapshots") {
		t.Errorf("deleting a bucket with a snapshot: doc = %q, want it to contain %q", doc, "has snapshots")
	}
}

// Backups of file servers have keys that begin with .snapshot/.
func TestStoredKeysAreNotHidden(t *testing.T) {
	w := newTown(t)
	w.ok("root", "PUT /bucket", "")
	w.ok("root", "PUT /bucket/.snapshot/hourly.0/a", "stored")
	w.fails("root", "PUT /bucket?ozone-snapshot=hourly.0", "", 400, "InvalidArgument")
	if _, err := standalone.ClientOf(w.cluster).CreateSnapshot(t.Context(), client.S3Bucket("bucket"), "hourly.0", client.PointInTime{}); err == nil {
		t.Fatal("stored objects hide a snapshot")
	}
	w.reads("root", "/bucket/.snapshot/hourly.0/a", "stored")
	w.lists("prefix=.snapshot/hourly.0/", ".snapshot/hourly.0/a")
	w.snapshot("s") // tools that copy the stored folder must not descend into it, but it can be read
	w.lists("delimiter=/&prefix=.snapshot/", ".snapshot/hourly.0/")
	w.lists("prefix=.snapshot/s/", ".snapshot/s/.snapshot/hourly.0/a")
	w.ok("root", "DELETE /bucket/.snapshot/hourly.0/a", "")
	w.lists("delimiter=/&prefix=.snapshot/", ".snapshot/s/")
	w.lists("", "")
}

// policyOf returns a bucket policy. Each statement is "Effect principal actions resource [condition]".
func policyOf(statements ...string) string {
	var list []string
	for _, s := range statements {
		f := strings.SplitN(s, " ", 5)
		text := fmt.Sprintf(`{"Effect":%q,"Principal":{"AWS":%q},"Action":["s3:%s"],"Resource":"arn:aws:s3:::bucket%s"`,
			f[0], f[1], strings.ReplaceAll(f[2], ",", `","s3:`), strings.TrimPrefix(f[3], "."))
		if len(f) == 5 {
			text += `,"Condition":` + f[4]
		}
		list = append(list, text+"}")
	}
	return `{"Version":"2012-10-17","Statement":[` + strings.Join(list, ",") + "]}"
}

// The policies of today decide about the past, and see the real keys and prefixes.
func TestPoliciesApplyToThePast(t *testing.T) {
	w := newTown(t)
	w.ok("alice", "PUT /bucket", "")
	w.ok(w.historian("bob"), "PUT /bobs", "")
	for _, key := range []string{"open/k", "private/k"} {
		w.ok("alice", "PUT /bucket/"+key, key, "x-amz-meta-colour", "red")
	}
	w.snapshot("s")
	w.ok("alice", "DELETE /bucket/open/k", "")
	w.ok("alice", "DELETE /bucket/private/k", "")
	w.reads("alice", "/bucket/.snapshot/s/private/k", "private/k")
	reads := func(folder string) map[string][]string {
		path := "/bucket/.snapshot/s/" + folder + "/k"
		return map[string][]string{
			"GET " + path: nil, "HEAD " + path: nil, "GET " + path + "?versionId=null": nil,
			"PUT /bobs/copy": {"x-amz-copy-source", path},
			"GET /bucket?prefix=.snapshot/s/" + folder + "/": nil, "GET /bucket?list-type=2&prefix=.snapshot/s/" + folder + "/": nil,
		}
	}
	secrets := func() { // neither keys nor snapshots nor the window can be guessed
		t.Helper()
		for _, path := range []string{"/.snapshot/s/absent", "/.snapshot/absent/k", "/.snapshot/2001-01-01T00:00:00Z/k",
			"?prefix=.snapshot/&delimiter=/", "?prefix=.snapshot/absent/", "?ozone-history"} {
			w.denied("bob", "GET /bucket"+path, "")
		}
	}
	secrets()

	w.ok("alice", "PUT /bucket?policy", policyOf("Allow bob GetObject /*", "Allow bob ListBucket .",
		"Deny bob GetObject /.snapshot/*", `Deny bob ListBucket . {"StringLike":{"s3:prefix":".snapshot/*"}}`))
	for op, header := range reads("open") {
		w.denied("bob", op, "", header...)
	}

	for _, deny := range [][2]string{{"GetObject", "ListBucket"}, {"GetObjectVersion", "ListBucketVersions"}} {
		w.ok("alice", "PUT /bucket?policy", policyOf("Allow bob GetObject,GetObjectVersion /*",
			"Allow bob ListBucket,ListBucketVersions .", "Deny bob "+deny[0]+" /private/*",
			"Deny bob "+deny[1]+` . {"StringLike":{"s3:prefix":"private/*"}}`))
		for op, header := range reads("open") {
			w.ok("bob", op, "", header...)
		}
		for op, header := range reads("private") {
			w.denied("bob", op, "", header...)
		}
		if list := w.ok("bob", "GET /bucket?metadata=true&prefix=.snapshot/s/", ""); strings.Count(list, ">red<") != 1 {
			t.Errorf("only one object may have metadata: %s", list)
		}
		list := w.ok("bob", "GET /bucket?list-type=ext-v1&prefix=.snapshot/s/", "")
		if strings.Count(list, "</Name><Value>red</Value></Metadata>") != 1 {
			t.Errorf("only one object may have metadata for geesefs: %s", list)
		}
	}
}

// A Deny for one version also holds if the request names it by a point in time.
func TestDeniedVersionInThePast(t *testing.T) {
	w := newTown(t)
	w.ok("alice", "PUT /bucket", "")
	w.ok("alice", "PUT /bucket?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	w.ok("alice", "PUT /bucket/k", treasure)
	id := between(w.ok("alice", "GET /bucket?versions", ""), "<VersionId>", "</VersionId>")
	w.snapshot("one")
	w.ok("alice", "PUT /bucket/k", "redacted")
	w.historian("bob")
	w.snapshot("two")
	w.ok("alice", "PUT /bucket?policy", policyOf("Allow bob GetObject,GetObjectVersion /*",
		`Deny bob GetObjectVersion /k {"StringEquals":{"s3:VersionId":"`+id+`"}}`))
	w.denied("bob", "GET /bucket/.snapshot/one/k", "")
	w.reads("bob", "/bucket/.snapshot/two/k", "redacted")
}

// What was given to the public, or by an ACL that cannot be changed any more, does not reveal deleted objects.
func TestThePastIsNotPublic(t *testing.T) {
	w := newTown(t)
	w.ok("alice", "PUT /bucket", "", "x-amz-acl", "public-read")
	w.ok("alice", "PUT /bucket?website", "<WebsiteConfiguration><IndexDocument><Suffix>i</Suffix></IndexDocument></WebsiteConfiguration>")
	w.ok("alice", "PUT /bucket/public", treasure, "x-amz-acl", "public-read")
	w.ok("alice", "PUT /bucket/shared", treasure, "x-amz-grant-read", "id=bob")
	w.reads(w.historian("bob"), "/bucket/shared", treasure)
	w.snapshot("s")
	w.ok("alice", "DELETE /bucket/public", "")
	w.ok("alice", "DELETE /bucket/shared", "")
	paths := []string{"/.snapshot/s/public", "/.snapshot/s/shared", "?prefix=.snapshot/s/", "?prefix=.snapshot/&delimiter=/", "?ozone-history"}
	for _, who := range []string{"", "bob"} {
		for _, path := range paths {
			w.denied(who, "GET /bucket"+path, "")
		}
		w.denied(who, "POST /bucket?ozone-undo=s&dry-run", "")
	}
	w.ok("alice", "PUT /bucket?policy", policyOf("Allow * * /*", "Allow * * ."))
	for _, path := range paths {
		w.denied("", "GET /bucket"+path, "")
		w.denied("bob", "GET /bucket"+path, "")
	}
	w.reads("alice", "/bucket/.snapshot/s/public", treasure)
	w.fails("alice", "POST /bucket?ozone-zip", "key=.snapshot/s/public", 404, "NoSuchKey")
	page := signer{}.request(t, "GET", w.url+"/.snapshot/s/public", "", nil)
	page.Host = "bucket.s3-website.localhost"
	if status, _, body := answer(t, page); status != 404 {
		t.Errorf("the website: %d %s", status, body)
	}
}

// A presigned URL has the permissions of its signer, for the point in time that was signed.
func TestPresignedURLsInThePast(t *testing.T) {
	w := newTown(t)
	w.ok("alice", "PUT /bucket", "")
	w.ok("alice", "PUT /bucket/open", "old")
	w.ok("alice", "PUT /bucket/private", treasure)
	w.snapshot("s")
	w.ok("alice", "PUT /bucket/open", "new")
	w.ok("alice", "PUT /bucket?policy", policyOf("Allow bob GetObject,PutObject /*", "Deny bob GetObjectVersion /private"))
	w.historian("bob")
	bob := conformance.Signer{AccessKey: "bob", Secret: w.signers["bob"].secret}
	for name, presign := range map[string]func(*http.Request){
		"version 4": func(r *http.Request) { bob.Presign(r, "600") },
		"version 2": func(r *http.Request) { bob.PresignV2(r, time.Now().Add(time.Hour)) },
	} {
		for _, tc := range []struct{ method, signed, sent, want string }{
			{"GET", ".snapshot/s/open", ".snapshot/s/open", "old"},
			{"GET", ".snapshot/s/private", ".snapshot/s/private", "AccessDenied"},
			{"GET", "open", ".snapshot/s/open", "SignatureDoesNotMatch"},
			{"PUT", ".snapshot/s/open", ".snapshot/s/open", "InvalidRequest"},
		} {
			req, err := http.NewRequestWithContext(t.Context(), tc.method, w.url+"/bucket/"+tc.signed, nil)
			if err != nil {
				t.Fatal(err)
			}
			presign(req)
			req.URL.Path = "/bucket/" + tc.sent
			if status, code, body := answer(t, req); cmp.Or(code, body) != tc.want {
				t.Errorf("%s, %v: %d %s", name, tc, status, body)
			}
		}
	}
}

// Archives check the permissions for the present, so they must not have objects of the past.
func TestArchivesHaveNoPast(t *testing.T) {
	w := newTown(t)
	w.ok("alice", "PUT /bucket", "")
	w.ok("alice", "PUT /bucket/k", treasure)
	w.snapshot("s")
	w.ok("alice", "DELETE /bucket/k", "")
	w.ok("alice", "PUT /bucket?policy", policyOf("Allow bob GetObject /*", "Allow bob ListBucket ."))
	for _, who := range []string{"alice", "bob"} {
		w.fails(who, "POST /bucket?ozone-zip", "key=.snapshot/s/k", 404, "NoSuchKey")
		for _, prefix := range []string{"", ".snapshot/", ".snapshot/s/"} {
			if files := unzip(t, w.ok(who, "POST /bucket?ozone-zip", "prefix="+prefix)); len(files) > 0 {
				t.Errorf("the archive of %q for %s has %s", prefix, who, files[0].Name)
			}
		}
	}
}

// An undo needs the permissions of a copy from the past, for each key.
func TestUndoNeedsPermissions(t *testing.T) {
	w := newTown(t)
	w.ok("root", "PUT /bucket", "", "x-amz-object-ownership", "ObjectWriter")
	objects := map[string][]string{"plain": nil, "private/k": nil, "public": {"x-amz-acl", "public-read"}, "tagged": {"x-amz-tagging", "a=b"}}
	for key, header := range objects {
		w.ok("root", "PUT /bucket/"+key, key, header...)
	}
	w.snapshot("s")
	for key := range objects {
		w.ok("root", "DELETE /bucket/"+key, "")
	}
	all := []string{"s3:ListBucket", "ozone:ReadHistory", "ozone:Undo", "s3:GetObject", "s3:PutObject", "s3:PutObjectAcl", "s3:PutObjectTagging"}
	const none = "plain:AccessDenied private/k:AccessDenied public:AccessDenied tagged:AccessDenied"
	for i, want := range []string{"", "", "", none, none, "plain private/k public:AccessDenied tagged", "plain private/k public tagged:AccessDenied"} {
		clerk := w.clerk(slices.Delete(slices.Clone(all), i, i+1)...)
		if want == "" {
			w.denied(clerk, "POST /bucket?ozone-undo=s", "")
		} else {
			w.undo(clerk, "s&dry-run", want)
		}
	}
	w.lists("", "")

	clerk := w.clerk(all...)
	w.ok("root", "PUT /bucket?policy", policyOf(`Deny * PutObject /* {"Null":{"s3:x-amz-server-side-encryption":"true"}}`))
	w.undo(clerk, "s", none, sseName, "AES256") // conditions see the object, not the request
	w.ok("root", "PUT /bucket?policy", policyOf(`Deny * ListBucket . {"StringNotLike":{"s3:prefix":"pl*"}}`))
	w.denied(clerk, "POST /bucket?ozone-undo=s&dry-run", "")
	w.undo(clerk, "s&dry-run&prefix=pl", "plain")
	w.ok("root", "PUT /bucket?policy", policyOf("Deny * PutObject /private/*",
		`Deny * PutObject /* {"StringEquals":{"s3:x-amz-acl":"public-read"}}`))
	w.undo(clerk, "s", "plain private/k:AccessDenied public:AccessDenied tagged")
	w.lists("", "plain tagged")
	w.ok("root", "DELETE /bucket?policy", "")
	w.ok("root", "PUT /bucket?publicAccessBlock", "<PublicAccessBlockConfiguration><BlockPublicAcls>true</BlockPublicAcls></PublicAccessBlockConfiguration>")
	w.undo(clerk, "s", "private/k public:AccessDenied")

	for _, op := range []string{"PUT /bucket?ozone-history", "PUT /bucket?ozone-snapshot=x", "DELETE /bucket?ozone-snapshot=s"} {
		w.denied(w.clerk("s3:*"), op, "")
	}
}

// All users of IAM write for the account, but an undo can select one of them.
func TestUndoByUser(t *testing.T) {
	w := newTown(t)
	w.ok("root", "PUT /bucket", "")
	w.ok("root", "PUT /bucket/a", "")
	w.ok("root", "PUT /bucket/b", "")
	w.snapshot("s")
	first, second := w.clerk("s3:*"), w.clerk("s3:*")
	w.ok(first, "DELETE /bucket/a", "")
	w.ok(second, "DELETE /bucket/b", "")
	w.undo("root", "s&by="+second, "b")
	w.lists("", "b")
}

func TestUndeleteNeedsPermissions(t *testing.T) {
	w := newTown(t)
	deleted := func(who string) (ids []string) {
		t.Helper()
		var list []struct{ ID string }
		if err := json.Unmarshal([]byte(w.ok(who, "GET /?ozone-deleted", "")), &list); err != nil {
			t.Fatal(err)
		}
		for _, b := range list {
			ids = append(ids, b.ID)
		}
		return ids
	}
	remove := func(who string) string {
		t.Helper()
		w.ok(who, "PUT /bucket", "")
		w.ok(who, "PUT /bucket?policy", policyOf("Deny * PutObject /private/*"))
		w.ok(who, "PUT /bucket?ownershipControls",
			"<OwnershipControls><Rule><ObjectOwnership>BucketOwnerPreferred</ObjectOwnership></Rule></OwnershipControls>")
		w.ok(who, "PUT /bucket/k", "of "+who)
		w.ok(who, "DELETE /bucket/k", "")
		w.ok(who, "DELETE /bucket", "")
		return "POST /bucket?ozone-undelete=" + deleted(who)[0]
	}
	alices, accounts := remove("alice"), remove("root")
	if ids := deleted("bob"); len(ids) > 0 {
		t.Errorf("bob sees the deleted buckets %v", ids)
	}
	w.fails("bob", alices, "", 404, "NoSuchBucket")
	w.denied(w.clerk("s3:*", "ozone:*"), alices, "")
	w.denied(w.clerk("s3:*"), accounts, "")
	needed := []string{"s3:CreateBucket", "s3:PutBucketPolicy", "s3:PutBucketOwnershipControls", "s3:ListBucket", "ozone:*"}
	for i := range needed {
		w.denied(w.clerk(slices.Delete(slices.Clone(needed), i, i+1)...), accounts, "")
	}
	if ids := deleted(w.clerk("s3:*")); len(ids) > 0 {
		t.Errorf("s3:* shows the deleted buckets %v", ids)
	}

	w.ok("bob", "PUT /bucket", "") // a new bucket with the name does not get the past of the old ones
	w.undo("bob", time.Now().Add(-time.Minute).UTC().Format(time.RFC3339), "")
	w.fails("alice", alices, "", 409, "BucketAlreadyExists")
	w.ok("bob", "DELETE /bucket", "")

	w.undo("alice", url.QueryEscape(between(w.ok("alice", alices, ""), `"Full":"`, `"`)), "k")
	w.reads("alice", "/bucket/k", "of alice")
	w.denied("alice", "PUT /bucket/private/k", "")

	w.ok("alice", "DELETE /bucket/k", "")
	w.ok("alice", "DELETE /bucket", "")
	w.ok(w.clerk(needed...), accounts, "")
}

// keysOf returns the keys and common prefixes of a listing, in pages of size.
func (w *town) keysOf(query, size string) (names []string) {
	w.Helper()
	token := ""
	for range 50 {
		doc := w.ok("root", "GET /bucket?list-type=2&max-keys="+size+query+token, "")
		for _, tag := range []string{"Key", "Prefix"} {
			for _, part := range strings.Split(doc, "<"+tag+">")[1:] {
				if name, _, _ := strings.Cut(part, "<"); name != "" && (tag == "Key" || !strings.HasSuffix(query, "prefix="+name)) {
					names = append(names, name)
				}
			}
		}
		if !strings.Contains(doc, "<IsTruncated>true<") {
			return names
		}
		token = "&continuation-token=" + between(doc, "<NextContinuationToken>", "<")
	}
	w.Fatal("the listing does not end")
	return nil
}

func TestUndoNamesChangesOfTheBucketItself(t *testing.T) {
	w := newTown(t)
	says := func(query, want string) {
		t.Helper()
		if got := w.ok("root", "POST /bucket?dry-run&ozone-undo="+query, ""); !strings.Contains(got, want) {
			t.Errorf("the undo of %s says %s, want %s", query, got, want)
		}
	}
	policy := strings.Replace(allowReplicas, "%s", `"s3:GetObject"`, 1)
	w.ok("root", "PUT /bucket", "")
	w.ok("root", "PUT /bucket/a", "secret")
	w.ok("root", "DELETE /bucket/a", "")
	w.ok("root", "DELETE /bucket", "")
	w.ok("root", "PUT /bucket", "")
	w.snapshot("new")
	says("new", `"Settings":null,"Replaced":false`)
	w.ok("root", "PUT /bucket?policy", policy)
	says("new", `"Settings":["policy"]`)
	says(url.QueryEscape(time.Now().Add(-time.Hour).UTC().Format(time.RFC3339)), `"Replaced":true`)

	deleted := w.ok("root", "GET /?ozone-deleted", "")
	merge := url.QueryEscape(between(deleted, `"Full":"`, `"`)) + "&deleted=" + between(deleted, `"ID":"`, `"`)
	says(merge, `"Settings":["policy"]`)
	w.fails("root", "POST /bucket?ozone-undo="+merge, "", 400, "InvalidRequest")
	w.undo("root", merge+"&keep-settings", "a")
}

func TestUndoHasTheWarningsOfTheCommand(t *testing.T) {
	w := newTown(t)
	w.ok("alice", "PUT /bucket", "")
	w.ok("alice", "PUT /bucket/k", "first")
	w.snapshot("before")
	w.ok("alice", "PUT /bucket/k", "second")
	w.ok("root", "PUT /bucket/k", "third")
	w.ok("alice", "POST /bucket/large?uploads", "")
	got := w.ok("root", "POST /bucket?dry-run&ozone-undo=before&by=alice", "")
	for _, want := range []string{
		`"First":"k","Text":"Not restored, because users other than alice`, "large by alice",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("the undo says %s, want %s", got, want)
		}
	}
}
