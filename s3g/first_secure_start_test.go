package s3g_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// movingStore is a store that is started again and again, in either mode.
type movingStore struct {
	*testing.T
	*ozonetest.Cluster
	dir     string
	secrets map[string]string
}

func (m *movingStore) restart(options ...ozonetest.Option) {
	if m.Cluster != nil {
		if err := m.Close(); err != nil {
			m.Fatal(err)
		}
	}
	m.Cluster = ozonetest.Start(m.T, append(options, ozonetest.DataDir(m.dir))...)
}

// want sends a request as a user, or without a key for "".
func (m *movingStore) want(status int, user, method, path, body string, headers ...string) s3raw.Response {
	m.Helper()
	s3 := s3raw.New(m.Endpoint())
	if user != "" {
		s3.Sign = s3raw.SignAs(user, m.secrets[user])
	}
	resp := s3.Do(m.Context(), method, path, []byte(body), headers...)
	if err := resp.Expect(status); err != nil {
		m.Errorf("%s %s as %q: %v", method, path, user, err)
	}
	return resp
}

func (m *movingStore) secure() {
	m.restart(ozonetest.Secure())
	for _, user := range []string{"owner", "writer"} {
		m.secrets[user] = m.Secret(m.T, user)
	}
}

func newMovingStore(t *testing.T) *movingStore {
	m := &movingStore{T: t, dir: t.TempDir(), secrets: map[string]string{}}
	m.restart()
	return m
}

const publicFolder = `{"Statement": [{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject",
	"Resource": "arn:aws:s3:::assets/public/*"}]}`

func TestFirstSecureStartGivesObjectsToTheOwnersOfTheirBuckets(t *testing.T) {
	t.Parallel()
	m := newMovingStore(t)
	m.want(200, "owner", "PUT", "/assets", "")
	m.want(200, "owner", "PUT", "/assets?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	m.want(204, "owner", "PUT", "/assets?policy", publicFolder)
	older := m.want(200, "writer", "PUT", "/assets/plain", "older").Header.Get("X-Amz-Version-Id")
	for _, key := range []string{"plain", "public/logo"} {
		m.want(200, "writer", "PUT", "/assets/"+key, "content")
	}
	for _, acl := range []string{"private", "bucket-owner-full-control", "public-read"} {
		m.want(200, "writer", "PUT", "/assets/acl-"+acl, "content", "X-Amz-Acl", acl)
	}
	m.want(200, "carol", "PUT", "/assets/granted", "content", "X-Amz-Grant-Read", "id="+identity.CanonicalID("writer"))
	m.want(200, "", "PUT", "/assets/unsigned", "content", "X-Amz-Acl", "private")
	upload, err := m.want(200, "writer", "POST", "/assets/parts?uploads", "", "X-Amz-Acl", "private").UploadID()
	if err != nil {
		t.Fatal(err)
	}
	part := m.want(200, "writer", "PUT", "/assets/parts?partNumber=1&uploadId="+upload, "content")

	m.secure()
	m.want(200, "owner", "POST", "/assets/parts?uploadId="+upload, string(s3raw.CompleteBody([]string{part.ETag()})))
	for _, key := range []string{
		"plain", "plain?versionId=" + older, "acl-private", "acl-bucket-owner-full-control", "granted", "unsigned", "parts",
	} {
		m.want(200, "owner", "GET", "/assets/"+key, "")
		m.want(403, "writer", "GET", "/assets/"+key, "")
		m.want(403, "", "GET", "/assets/"+key, "")
	}
	m.want(200, "", "GET", "/assets/public/logo", "")
	m.want(200, "", "GET", "/assets/acl-public-read", "")
	m.want(403, "writer", "GET", "/assets/acl-public-read?acl", "")
	for _, path := range []string{"/assets?versions", "/assets/acl-public-read?acl"} {
		if got := string(m.want(200, "owner", "GET", path, "").Body); strings.Contains(got, "writer") {
			t.Errorf("%s: got %s, want no trace of the writer", path, got)
		}
	}

	t.Log("the objects follow the bucket to its next owner")
	change := client.BucketChange{Owner: "writer"}
	if _, err := standalone.ClientOf(m.Cluster).SetBucket(t.Context(), client.S3Bucket("assets"), change, ""); err != nil {
		t.Fatal(err)
	}
	m.restart(ozonetest.Secure()) // the gateway may have cached the bucket
	m.want(200, "writer", "GET", "/assets/plain", "")
	m.want(403, "owner", "GET", "/assets/plain", "")
	m.want(200, "writer", "PUT", "/assets?publicAccessBlock",
		"<PublicAccessBlockConfiguration><IgnorePublicAcls>true</IgnorePublicAcls></PublicAccessBlockConfiguration>")
	m.want(200, "writer", "GET", "/assets/acl-public-read", "")
	m.want(403, "owner", "GET", "/assets/acl-public-read", "")
	m.want(200, "", "GET", "/assets/public/logo", "")
}

func TestFirstSecureStartCoversTheHistory(t *testing.T) {
	t.Parallel()
	m := newMovingStore(t)
	m.want(200, "owner", "PUT", "/assets", "")
	m.want(200, "writer", "PUT", "/assets/deleted", "content")
	m.want(204, "owner", "DELETE", "/assets/deleted", "")
	m.want(204, "owner", "DELETE", "/assets", "")

	m.secure()
	store := standalone.ClientOf(m.Cluster)
	deleted, err := store.ListDeletedBuckets(t.Context(), client.S3Bucket("assets"), "")
	if err != nil || len(deleted) != 1 {
		t.Fatalf("deleted buckets: got %v and %v, want one", deleted, err)
	}
	bucket, err := store.UndeleteBucket(t.Context(), deleted[0].ID, "")
	if err != nil {
		t.Fatal(err)
	}
	plan, err := store.PlanUndo(t.Context(), bucket.Ref(), client.UndoOptions{At: deleted[0].History.BeforeEmptying})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := store.Restore(t.Context(), bucket.Ref(), plan.Steps, ""); err != nil {
		t.Fatal(err)
	}
	m.want(200, "owner", "GET", "/assets/deleted", "")
	m.want(403, "writer", "GET", "/assets/deleted", "")
}

func TestLaterSecureStartsKeepTheOwners(t *testing.T) {
	t.Parallel()
	m := newMovingStore(t)
	m.secure()
	m.want(200, "owner", "PUT", "/assets", "", "X-Amz-Grant-Write", "id=writer")
	m.want(200, "writer", "PUT", "/assets/theirs", "content")
	m.restart(ozonetest.Set("ozone.security.enabled", "false"))
	m.restart(ozonetest.Secure())
	m.want(200, "writer", "GET", "/assets/theirs", "")
	m.want(403, "owner", "GET", "/assets/theirs", "")
}

func TestFirstSecureStartOfManyObjects(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	const writers, each = 8, 100 // more than one request of om hands over
	m := newMovingStore(t)
	m.want(200, "owner", "PUT", "/assets", "")
	var group sync.WaitGroup
	for writer := range writers {
		group.Go(func() {
			for i := range each {
				m.want(200, fmt.Sprint("writer", writer), http.MethodPut, fmt.Sprint("/assets/", i, "-", writer), "")
			}
		})
	}
	group.Wait()

	m.secure()
	listing := string(m.want(200, "owner", http.MethodGet, "/assets", "").Body)
	if got := strings.Count(listing, "<DisplayName>owner</DisplayName>"); got != writers*each {
		t.Errorf("objects of the owner: got %d, want %d", got, writers*each)
	}
}
