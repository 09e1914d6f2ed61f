package s3g_test

import (
	"archive/zip"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g"
)

// Only administrators see the cluster and set quotas. Users see their own buckets.
func TestClusterOperations(t *testing.T) {
	w := newTown(t)
	w.ok("alice", "PUT /photos", "")
	w.ok("alice", "PUT /photos/cat.jpg", "12345678")
	w.ok("alice", "PUT /photos?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	has := func(got, want string) {
		t.Helper()
		if !strings.Contains(got, want) {
			t.Errorf("%s has no %s", got, want)
		}
	}
	status := w.ok("root", "GET /?ozone-status", "")
	has(status, `"Problems":`)
	has(status, `"ObjectBytes":8`)
	has(status, `"Health":"HEALTHY"`)
	has(status, `"Load":`)
	has(status, `"Day":`)
	for _, who := range []string{"alice", ""} {
		w.denied(who, "GET /?ozone-status", "")
		w.denied(who, "POST /?ozone-disks&add=/disk5", "")
		w.denied(who, "PUT /photos?ozone-quota", `{"QuotaBytes":0}`)
		w.denied(who, "GET /?ozone-explain&user=bob&action=s3:GetObject&resource=photos/cat.jpg", "")
	}
	buckets := w.ok("alice", "GET /?ozone-buckets", "")
	has(buckets, `"Name":"photos"`)
	has(buckets, `"Versioning":true,"ObjectLock":false,"Encrypted":false,"Public":false,"Usage":{"Bytes":8,"Objects":1`)
	if got := w.ok("bob", "GET /?ozone-buckets", ""); got != "[]" {
		t.Errorf("bob sees %s", got)
	}

	w.ok("root", "PUT /photos?ozone-quota", `{"QuotaBytes":10,"QuotaObjects":5}`)
	has(w.ok("alice", "GET /photos?ozone-quota", ""), `"QuotaBytes":10,"QuotaObjects":5`)
	w.denied("bob", "GET /photos?ozone-quota", "")
	if status, code, _ := w.do("alice", "PUT /photos/dog.jpg", "123"); status < 400 {
		t.Errorf("over the limit: status = %v, want at least 400", status)
	} else if code != "QuotaExceeded" {
		t.Errorf("over the limit: code = %q, want QuotaExceeded", code)
	}
	w.fails("root", "PUT /photos?ozone-quota", `{"QuotaBytes":-1}`, 400, "InvalidRequest")

	w.denied("alice", "PUT /photos?ozone-replication", `{"Scheme":"auto"}`)
	w.denied("bob", "GET /photos?ozone-replication", "")
	w.ok("root", "PUT /photos?ozone-replication", `{"Scheme":"auto"}`)
	has(w.ok("alice", "GET /photos?ozone-replication", ""), `"Scheme":"auto"`)
	w.fails("root", "PUT /photos?ozone-replication", `{"Scheme":"rs-6-3-1024k"}`, 400, "InvalidRequest")
	w.fails("root", "PUT /photos?ozone-replication", `{"Scheme":"xor"}`, 400, "InvalidArgument")

	explained := w.ok("root", "GET /?ozone-explain&user=bob&action=s3:GetObject&resource=photos/cat.jpg", "")
	has(explained, `"Allowed":false,"Reason":"`)
	has(w.ok("root", "GET /?ozone-explain&user=alice&action=s3:GetObject&resource=photos/cat.jpg", ""), `"Allowed":true`)
}

// Several objects are downloaded as one zip file, if the caller may read all of them.
func TestArchive(t *testing.T) {
	w := newTown(t)
	w.ok("alice", "PUT /photos", "")
	want := map[string]string{"notes.txt": "first", "2026/a b+c.txt": "second", "2026/_/_/evil": "third", "2026/empty/": "", "C_/x.dll": "fourth"}
	for key, content := range map[string]string{"trip/notes.txt": "first", "trip/2026/a%20b%2Bc.txt": "second", "trip/2026/..//evil": "third", "trip/2026/empty/": "", "trip/C:/x.dll": "fourth", "trip/other": "x"} {
		w.ok("alice", "PUT /photos/"+key, content)
	}
	form := "folder=trip/&name=trip.zip&key=trip/notes.txt&key=trip/C:/x.dll&prefix=trip/2026/"
	if got := w.ok("alice", "POST /photos?ozone-zip", form+"&check="); got != `{"Objects":5,"Bytes":22}` {
		t.Errorf("check: %s", got)
	}
	got := map[string]string{}
	for _, f := range unzip(t, w.ok("alice", "POST /photos?ozone-zip", form)) {
		r, err := f.Open()
		if err != nil {
			t.Fatal(err)
		}
		content, err := io.ReadAll(r)
		if err != nil {
			t.Fatalf("%s: %v", f.Name, err)
		}
		got[f.Name] = string(content)
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got %q, want %q", got, want)
	}

	w.denied("bob", "POST /photos?ozone-zip", form)
	w.denied("bob", "POST /photos?ozone-zip", "key=missing") // only users who may list the bucket learn that it is missing
	w.ok("alice", "PUT /photos?acl", "", "x-amz-acl", "public-read")
	w.denied("bob", "POST /photos?ozone-zip", form) // bob may now list the bucket, but not read the objects
	w.fails("alice", "POST /photos?ozone-zip", "key=missing", 404, "NoSuchKey")
	w.fails("alice", "POST /photos?ozone-zip", strings.Repeat("prefix=x&", 10_001), 400, "InvalidRequest")

	// The right to read objects is sufficient in a bucket with versions, too.
	w.ok("alice", "PUT /photos?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	w.ok("alice", "PUT /photos/new", "x")
	w.ok("alice", "PUT /photos?policy", `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"bob"},"Action":"s3:GetObject","Resource":"arn:aws:s3:::photos/*"}}`)
	w.ok("bob", "POST /photos?ozone-zip", "key=new&check=")

	// It lists folders, so the conditions on listings apply.
	w.ok("alice", "PUT /photos?policy", `{"Version":"2012-10-17","Statement":{"Effect":"Deny","Principal":"*","Action":"s3:ListBucket","Resource":"arn:aws:s3:::photos","Condition":{"StringLike":{"s3:prefix":"trip*"}}}}`)
	w.denied("alice", "POST /photos?ozone-zip", "prefix=trip/")
	w.ok("alice", "POST /photos?ozone-zip", "prefix=new")
}

func unzip(t *testing.T, content string) []*zip.File {
	t.Helper()
	z, err := zip.NewReader(strings.NewReader(content), int64(len(content)))
	if err != nil {
		t.Fatal(err)
	}
	return z.File
}

// forgetful finds objects a limited number of times.
type forgetful struct {
	s3g.Store
	left atomic.Int32
}

func (f *forgetful) GetObject(ctx context.Context, ref client.KeyRef, owner string) (client.Object, error) {
	if f.left.Add(-1) < 0 {
		return client.Object{}, ozerr.New(ozerr.Unavailable, "down")
	}
	return f.Store.GetObject(ctx, ref, owner)
}

// If an object cannot be read after the response has begun, the connection breaks and the file is
// not a valid archive.
func TestArchiveIsCompleteOrInvalid(t *testing.T) {
	store := &forgetful{Store: newStore(t)}
	store.left.Store(3)
	url := serveStore(t, s3g.DefaultConfig(), store, zerolog.Nop())
	ask(t, "PUT", url+"/bucket", "")
	ask(t, "PUT", url+"/bucket/a", strings.Repeat("a", 1<<20))
	ask(t, "PUT", url+"/bucket/b", "b")
	resp, err := http.Post(url+"/bucket?ozone-zip", "application/x-www-form-urlencoded", strings.NewReader("name=x.zip&key=a&key=b"))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	content, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		t.Errorf("status = %v, want %v", resp.StatusCode, http.StatusOK)
	}
	if err == nil {
		t.Errorf("read %d bytes without an error, want an error", len(content))
	}
	if _, err := zip.NewReader(strings.NewReader(string(content)), int64(len(content))); err == nil {
		t.Error("a part of an archive is a valid archive")
	}
}

// A download is in the audit log, and its error does not show other users which keys exist.
func TestArchiveDecisions(t *testing.T) {
	w := newTown(t)
	w.ok("alice", "PUT /photos", "")
	refusal := func() string {
		_, _, body := w.do("bob", "POST /photos?ozone-zip", "key=secret")
		return between(body, "<Code>", "</Message>")
	}
	missing := refusal()
	w.ok("alice", "PUT /photos/secret", "x")
	if existing := refusal(); existing != missing {
		t.Errorf("%q for a missing key, %q for an existing one", missing, existing)
	}
	w.ok("alice", "POST /photos?ozone-zip", "key=secret")
	w.ok("alice", "GET /photos", "") // on the same connection, so the download has been logged
	if line := `"user":"alice","access_key":"alice","op":"DownloadArchive","action":"s3:GetObject","resource":"photos/secret","decision":"allowed"`; !strings.Contains(w.log.String(), line) {
		t.Errorf("the log has no %s:\n%s", line, w.log)
	}
}

// The list of buckets calls a bucket public if, and only if, an unsigned request succeeds.
func TestPublicBuckets(t *testing.T) {
	w := newTown(t)
	w.ok("alice", "PUT /photos", "")
	w.ok("alice", "PUT /photos/docs/a.jpg", "x")
	const pictures = `{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::photos/*.jpg"}`
	const nothing = `{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::photos/*"}`
	const block = "<PublicAccessBlockConfiguration><IgnorePublicAcls>true</IgnorePublicAcls></PublicAccessBlockConfiguration>"
	for _, change := range [][]string{
		{"acl", "", "x-amz-acl", "public-read"},
		{"acl", "", "x-amz-acl", "authenticated-read"},
		{"acl", "", "x-amz-acl", "public-read-write"},
		{"publicAccessBlock", block},
		{"policy", `{"Version":"2012-10-17","Statement":[` + pictures + `]}`},
		{"policy", `{"Version":"2012-10-17","Statement":[` + pictures + "," + nothing + `]}`},
	} {
		w.ok("alice", "PUT /photos?"+change[0], change[1], change[2:]...)
		public := false
		for _, request := range []string{"GET /photos", "GET /photos/docs/a.jpg", "PUT /photos/b"} {
			status, _, _ := w.do("", request, "")
			public = public || status == http.StatusOK
		}
		if list := w.ok("alice", "GET /?ozone-buckets", ""); !strings.Contains(list, fmt.Sprint(`"Public":`, public)) {
			t.Errorf("after %q, requests succeed: %t, and the list is %s", change, public, list)
		}
	}
	w.denied("bob", "GET /photos?ozone-public", "")
	w.fails("alice", "GET /photos?ozone-public&prefix=%2A/&propose=Read", "", 400, "InvalidRequest")
}
