package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/minio/minio-go/v7"
	miniocredentials "github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/notification"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	s3buckets "github.com/mini-ozone/mini-ozone/s3g/buckets"
)

// minioClient starts a server with these variables and returns a client of its administrator, and its address.
func minioClient(t *testing.T, vars ...string) (*minio.Client, string, func() error) {
	t.Helper()
	s := &cli.Session{Err: io.Discard, Vars: append(vars, "MINIO_DEFAULT_BUCKETS=bucket:download")}
	c, err := start(t.Context(), s, testConfig(t), options{address: "127.0.0.1:0"}, []string{t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() }) // a test that needs the result closes it itself
	client, err := minio.New(strings.TrimPrefix(c.Endpoint(), "http://"), &minio.Options{Creds: miniocredentials.NewStaticV4("minioadmin", "minioadmin", "")})
	if err != nil {
		t.Fatal(err)
	}
	return client, strings.TrimPrefix(c.Endpoint(), "http://"), c.Close
}

func put(t *testing.T, c *minio.Client, key string, o minio.PutObjectOptions) {
	t.Helper()
	if _, err := c.PutObject(t.Context(), "bucket", key, strings.NewReader("text"), 4, o); err != nil {
		t.Fatal(err)
	}
}

// "mc watch" and "mc mirror --watch" listen to a bucket. An event arrives when the change has been
// made, and a client that listens does not delay the end of the server.
func TestListen(t *testing.T) {
	c, _, stop := minioClient(t)
	put(t, c, "before.txt", minio.PutObjectOptions{})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	events := c.ListenBucketNotification(ctx, "bucket", "in/", ".txt", []string{"s3:ObjectRemoved:*", "s3:ObjectCreated:*"})
	// The client does not report when the server has accepted the request, so the first object is
	// written until its event arrives.
	var got []string
	for len(got) == 0 {
		put(t, c, "in/first.txt", minio.PutObjectOptions{})
		select {
		case e := <-events:
			if e.Err != nil {
				t.Fatal(e.Err)
			}
			got = append(got, e.Records[0].EventName+" "+e.Records[0].S3.Object.Key)
		case <-time.After(50 * time.Millisecond):
		}
	}
	put(t, c, "in/other.png", minio.PutObjectOptions{})
	put(t, c, "out/other.txt", minio.PutObjectOptions{})
	if err := c.RemoveObject(ctx, "bucket", "in/first.txt", minio.RemoveObjectOptions{}); err != nil {
		t.Fatal(err)
	}
	for last := ""; last != "s3:ObjectRemoved:Delete in/first.txt"; got = append(got, last) {
		e, ok := <-events
		if !ok {
			t.Fatal("the response ended, want another event")
		}
		if e.Err != nil {
			t.Fatalf("event: got error %v, want none", e.Err)
		}
		for _, r := range e.Records {
			last = r.EventName + " " + r.S3.Object.Key
		}
	}
	for _, e := range got[:len(got)-1] {
		if e != "s3:ObjectCreated:Put in/first.txt" {
			t.Errorf("unexpected event %s", e)
		}
	}
	begin := time.Now()
	if err := stop(); err != nil {
		t.Errorf("stopping the server: got error %v, want none", err)
	} else if took := time.Since(begin); took > 10*time.Second {
		t.Errorf("time to stop the server: got %v, want at most %v", took, 10*time.Second)
	}
}

// A webhook that is configured with MinIO's variables gets what MinIO sends. "mc event add" can also
// name events that do not occur here.
func TestWebhookOfMinIO(t *testing.T) {
	messages := make(chan string, 10)
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		messages <- string(b)
	}))
	defer hook.Close()
	c, _, _ := minioClient(t, "MINIO_NOTIFY_WEBHOOK_ENABLE_A=on", "MINIO_NOTIFY_WEBHOOK_ENDPOINT_A="+hook.URL)
	queue := notification.NewConfig(notification.NewArn("minio", "sqs", "", "A", "webhook"))
	queue.AddEvents(notification.ObjectCreatedAll, notification.ObjectAccessedAll, notification.ObjectRemovedAll)
	var config notification.Configuration
	config.AddQueue(queue)
	if err := c.SetBucketNotification(t.Context(), "bucket", config); err != nil {
		t.Fatal(err)
	}
	put(t, c, "in/a b.txt", minio.PutObjectOptions{ContentType: "text/x", UserMetadata: map[string]string{"Color": "red"}})
	var got struct {
		EventName, Key string
		Records        []notification.Event
	}
	select {
	case m := <-messages:
		if err := json.Unmarshal([]byte(m), &got); err != nil {
			t.Fatalf("decoding the message: got error %v, want none\n%v", err, m)
		} else if len(got.Records) != 1 {
			t.Fatalf("records: got %v, want 1\n%v", len(got.Records), m)
		}
	case <-time.After(time.Minute):
		t.Fatal("no event has arrived within a minute")
	}
	r := got.Records[0]
	type names struct{ event, key, recordEvent, recordKey string }
	want := names{"s3:ObjectCreated:Put", "bucket/in/a b.txt", "s3:ObjectCreated:Put", "in%2Fa+b.txt"}
	if sent := (names{got.EventName, got.Key, r.EventName, r.S3.Object.Key}); sent != want {
		t.Errorf("the event has %+v, want %+v", sent, want)
	}
	if r.S3.Object.ContentType != "text/x" {
		t.Errorf("content type: got %q, want %q", r.S3.Object.ContentType, "text/x")
	}
	if r.S3.Object.UserMetadata["X-Amz-Meta-Color"] != "red" {
		t.Errorf("color in the metadata: got %q, want %q", r.S3.Object.UserMetadata["X-Amz-Meta-Color"], "red")
	}
	if r.Source.Host != "127.0.0.1" {
		t.Errorf("source host: got %q, want %q", r.Source.Host, "127.0.0.1")
	}
	if !strings.Contains(r.Source.UserAgent, "minio-go") {
		t.Errorf("user agent: got %q, want it to contain %q", r.Source.UserAgent, "minio-go")
	}
}

// Listings with metadata=true have metadata and tags, which "mc find" and "mc mirror -a" use, but
// only for those who may read them.
func TestListingWithMetadata(t *testing.T) {
	admin, address, _ := minioClient(t)
	put(t, admin, "key", minio.PutObjectOptions{
		ContentType: "text/x", UserMetadata: map[string]string{"Color": "red & <blue>"}, UserTags: map[string]string{"a": "1 2", "b": "x=y"},
	})
	anonymous, err := minio.New(address, &minio.Options{})
	if err != nil {
		t.Fatal(err)
	}
	metadata := map[string]string{"content-type": "text/x", "X-Amz-Meta-Color": "red & <blue>"}
	tags := map[string]string{"a": "1 2", "b": "x=y"}
	for _, o := range []minio.ListObjectsOptions{{}, {WithVersions: true}} {
		for _, o.WithMetadata = range []bool{true, false} {
			for name, c := range map[string]*minio.Client{"administrator": admin, "anonymous": anonymous} {
				if name == "anonymous" && o.WithVersions {
					continue // not allowed
				}
				var wantMetadata, wantTags map[string]string
				if o.WithMetadata {
					wantMetadata = metadata // the bucket policy allows everyone to read objects
				}
				if o.WithMetadata && name == "administrator" {
					wantTags = tags
				}
				for info := range c.ListObjects(t.Context(), "bucket", o) {
					if info.Err != nil {
						t.Fatalf("%s, %+v: %v", name, o, info.Err)
					}
					if !maps.Equal(info.UserMetadata, wantMetadata) {
						t.Errorf("%s, %+v: the metadata are %q, want %q", name, o, info.UserMetadata, wantMetadata)
					}
					if !maps.Equal(info.UserTags, wantTags) {
						t.Errorf("%s, %+v: the tags are %q, want %q", name, o, info.UserTags, wantTags)
					}
				}
			}
		}
	}
}

// The S3 port has the metrics of all servers. MINIO_PROMETHEUS_AUTH_TYPE=public allows them without a
// token.
func TestMetrics(t *testing.T) {
	for auth, want := range map[string]int{"public": http.StatusOK, "jwt": http.StatusForbidden} {
		_, address, _ := minioClient(t, "MINIO_PROMETHEUS_AUTH_TYPE="+auth)
		resp, err := http.Get("http://" + address + "/minio/v2/metrics/cluster")
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		_ = resp.Body.Close()
		if err != nil {
			t.Fatalf("%v: got error %v, want none\n%.200s", auth, err, body)
		}
		if resp.StatusCode != want {
			t.Fatalf("%v: status: got %v, want %v\n%.200s", auth, resp.StatusCode, want, body)
		}
		for _, name := range []string{"ozone_om_missing_objects", "ozone_datanode_disk_bytes", "ozone_s3g_requests_total", "process_open_fds", `server="datanode-1"`} {
			if want == http.StatusOK && !strings.Contains(string(body), name) {
				t.Errorf("%s is missing", name)
			}
		}
	}
}

func TestWellKnownPasswordIsOfNoUseToForeignPages(t *testing.T) {
	testenv.Medium(t)
	const foreign = "https://evil.example"
	for _, c := range []struct {
		setting, origin string
		isAllowed       bool
	}{
		{"mini.stop.timeout=9s", foreign, false},
		{"mini.stop.timeout=9s", "http://localhost:3000", true},
		{"mini.s3g.cors.origins=*", foreign, true},
		{"mini.s3g.root.secret.key=a-chosen-password", foreign, true},
	} {
		s := &cli.Session{Err: io.Discard}
		store, err := start(t.Context(), s, testConfig(t, c.setting), options{address: "127.0.0.1:0"}, []string{t.TempDir()})
		if err != nil {
			t.Fatal(err)
		}
		for _, method := range []string{"GET", "PUT"} {
			r, _ := http.NewRequestWithContext(t.Context(), method, store.Endpoint()+"/bucket", nil)
			r.Header = http.Header{"Origin": {c.origin}, "Sec-Fetch-Site": {"cross-site"}}
			response, err := http.DefaultClient.Do(r)
			if err != nil {
				t.Fatal(err)
			}
			body, _ := io.ReadAll(response.Body)
			_ = response.Body.Close()
			if mayRead := response.Header.Get("Access-Control-Allow-Origin") != ""; mayRead != c.isAllowed {
				t.Errorf("%+v: the page may read the answer to %s: %v", c, method, mayRead)
			}
			if method == "PUT" && strings.Contains(string(body), "AccessForbidden") == c.isAllowed {
				t.Errorf("%+v: a change gets %s", c, body)
			}
		}
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestFoldersOfARepository(t *testing.T) {
	dir := t.TempDir()
	files := fstest.MapFS{"uploads/.gitkeep": {}, "fixtures/a.txt": {}, "datanode-1/datanode.id": {}}
	if err := os.CopyFS(dir, files); err != nil {
		t.Fatal(err)
	}
	buckets, withFiles, err := folderBuckets(dir)
	if got, want := fmt.Sprint(buckets, withFiles, err), "[{uploads {false false false}}] ["+dir+"/fixtures] <nil>"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// An empty folder that is made in the data directory while the server runs becomes a bucket.
func TestNewFolder(t *testing.T) {
	s, dir := &cli.Session{Err: io.Discard}, t.TempDir()
	c, err := start(t.Context(), s, testConfig(t), options{address: "127.0.0.1:0"}, []string{dir})
	if err != nil {
		t.Fatal(err)
	}
	defer watchedStore{c, watchFolders(t.Context(), c.Client(), dir, "")}.Close()
	client, err := minio.New(strings.TrimPrefix(c.Endpoint(), "http://"), &minio.Options{Creds: miniocredentials.NewStaticV4("minioadmin", "minioadmin", "")})
	if err = errors.Join(err, os.Mkdir(filepath.Join(dir, "uploads"), 0o777)); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for range ticks.Every(ctx, 20*time.Millisecond) {
		if buckets, err := client.ListBuckets(ctx); err == nil && len(buckets) == 1 && buckets[0].Name == "uploads" {
			return
		}
	}
	t.Error("the folder has not become the only bucket")
}

func TestEmptyFolderOfADatanodeIsNoBucket(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, fstest.MapFS{"datanode-1/.gitkeep": {}, "datanode-logs/.gitkeep": {}}); err != nil {
		t.Fatal(err)
	}
	got, _, err := folderBuckets(dir)
	if err != nil {
		t.Fatal(err)
	}
	if want := []s3buckets.Initial{{Name: "datanode-logs"}}; !slices.Equal(got, want) {
		t.Errorf("got the buckets %v, want %v", got, want)
	}
}
