package console

import (
	"context"
	"encoding/json"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// consoleEarlierFailures opens the page Requests after the failures, and follows its links.
func consoleEarlierFailures(t *testing.T, ctx context.Context) {
	s3 := s3raw.New(ozonetest.Start(t).Endpoint())
	const key = "2027/a&b #1.txt"
	preflight := []string{"Origin", "https://app.example", "Access-Control-Request-Method", "PUT",
		"Access-Control-Request-Headers", "content-type"}
	s3.MustPut(t, "/photos", nil)
	s3.MustPut(t, "/photos/"+url.PathEscape(key), []byte("the content"))
	s3.Do(t.Context(), "HEAD", "/photos/new", nil)
	s3.Do(t.Context(), "GET", "/photos/"+url.PathEscape(key), nil, "If-Match", `"other"`)
	s3.Do(t.Context(), "GET", "/photos/"+url.PathEscape(markupName), nil)
	s3.Do(t.Context(), "GET", "/absent/key", nil)
	check(t, s3.Do(t.Context(), "OPTIONS", "/photos/upload", nil, preflight...).Expect(403))

	b := newTab(t, ctx)
	b.open(s3.Endpoint + "/_console/?page=requests")
	b.sees("4 requests received")
	b.sees("photos/" + markupName)
	b.sees("No CORS rule allows PUT from https://app.example with the headers content-type.")
	b.waits("!document.querySelector(%s)", "a[href*=absent]")
	b.shot("requests-earlier")
	b.click("photos/" + key)
	b.sees("the content")
	b.click("Close")

	s3.Do(t.Context(), "GET", "/photos/meanwhile", nil)
	b.click("Requests")
	b.sees("photos/meanwhile")
	b.sees("5 requests received") // none twice
	b.click("photos/meanwhile")
	b.waits("!!document.querySelector(%s)", "dialog .problem")
	b.shot("requests-missing-object")
	b.click("Close")
	b.click("Requests")
	b.click("settings of the bucket")
	b.sees("Rules name the websites")
}

func TestLiveRequests(t *testing.T) {
	testenv.Long(t)
	c := ozonetest.Start(t)
	s3 := s3raw.New(c.Endpoint())
	b := newTab(t, startBrowser(t))
	b.open(c.Endpoint())
	b.execute(`const real = fetch;
		window.fetch = (url, options) => {
			if (url.includes('/trace')) window.traceSignal = options.signal;
			return real(url, options);
		}`)
	b.click("Requests")
	b.sees("Live")
	s3.MustPut(t, "/photos", nil)
	s3.MustPut(t, "/photos/"+url.PathEscape(markupName), nil)
	s3.Do(t.Context(), "GET", "/photos/absent", nil)
	b.sees("photos/" + markupName)
	b.sees("NoSuchKey The specified key does not exist.")
	b.misses("KEY_NOT_FOUND")

	b.click("Pause")
	s3.Do(t.Context(), "GET", "/photos?cors", nil, "X-Ozone-Console", "1")
	s3.MustPut(t, "/videos", nil)
	b.sees("4 requests received")
	b.misses("videos")
	b.click("Resume")
	b.fill("Bucket", "videos")
	b.sees("videos")
	b.misses("photos")

	// Lookups of missing names do not push out a failure.
	b.fill("Bucket", "photos")
	for range 250 {
		s3.Do(t.Context(), "HEAD", "/photos/new", nil)
	}
	b.sees("254 requests received")
	b.follows("document.querySelectorAll('tbody tr').length === 200")
	b.click("Only errors")
	b.sees("photos/absent")
	b.misses("HeadObject")
	b.sees("Left out: 1 request")
	b.click("Include the console")
	s3.Do(t.Context(), "GET", "/photos?cors", nil, "X-Ozone-Console", "1")
	b.sees("GetBucketCors")

	s3.MustPut(t, "/photos/large", make([]byte, 32<<20))
	download, err := s3.Open(t.Context(), "GET", "/photos/large", nil, 0)
	check(t, err)
	check(t, download.Body.Close())
	b.sees("ClientDisconnected The client has closed the connection")

	b.execute("dispatchEvent(new Event('pagehide'))")
	b.sees("The connection was lost at")
	b.sees("Live")
	b.click("Buckets")
	b.follows("traceSignal.aborted")

	b.execute(`window.fetch = async () => new Response('{"missed":7}\n')`)
	b.click("Requests")
	b.sees("dropped 7 requests")
	b.sees("photos/large")
	b.sees("that you spent on other pages")
}

func TestReasonsOfRefusedRequests(t *testing.T) {
	testenv.Long(t)
	c := ozonetest.Start(t, ozonetest.Secure(), ozonetest.Set("mini.s3g.root.access.key", "admin"),
		ozonetest.Set("mini.s3g.root.secret.key", "admin-secret"))
	alice := c.Secret(t, "alice")
	anonymous := s3raw.New(c.Endpoint())
	as := func(key, secret string) *s3raw.Client {
		s3 := s3raw.New(c.Endpoint())
		s3.Sign = s3raw.SignAs(key, secret)
		return s3
	}
	b := newTab(t, startBrowser(t))
	signIn := func(key, secret string) {
		b.fill("Access key", key)
		b.fill("Secret key", secret)
		b.press("\r")
	}
	b.open(c.Endpoint() + "/_console/?page=requests")
	signIn("alice", alice)
	b.sees("Only administrators can see this page")
	b.waits("!document.querySelector('#nav').innerText.includes(%s)", "Requests")
	b.click("Sign out")
	signIn("admin", "admin-secret")
	b.click("Requests")
	b.sees("Live")

	const object = "/photos/cat.jpg"
	as("admin", "admin-secret").MustPut(t, "/photos", nil)
	as("admin", "admin-secret").MustPut(t, object, nil)
	as("alice", alice).Do(t.Context(), "HEAD", object, nil)
	b.sees("s3:GetObject is not allowed")
	b.sees("neither policy nor the ACL")
	as("alice", "wrong").Do(t.Context(), "HEAD", object, nil)
	b.sees("The secret key is wrong")
	anonymous.Do(t.Context(), "POST", "/", []byte("Action=ListUsers&Version=2010-05-08"),
		"Content-Type", "application/x-www-form-urlencoded")
	b.sees("MissingAuthenticationToken Request is missing")
	anonymous.Do(t.Context(), "GET", object, nil)
	b.sees("The request has no access key")
	anonymous.Do(t.Context(), "GET", object+"?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Date=20200101T000000Z"+
		"&X-Amz-Credential=alice/20200101/us-east-1/s3/aws4_request&X-Amz-Expires=60&X-Amz-SignedHeaders=host"+
		"&X-Amz-Signature=CONFIDENTIAL", nil)
	b.sees("The presigned link has expired.")
	anonymous.Do(t.Context(), "GET", object+"%3FX-Amz-Signature=CONFIDENTIAL", nil)
	anonymous.Do(t.Context(), "OPTIONS", object, nil, "Origin", "http://x.test", "Access-Control-Request-Method", "PUT")
	b.sees("No CORS rule allows PUT from http://x.test")
	as("admin", "admin-secret").Do(t.Context(), "PUT", object, nil, "X-Amz-Copy-Source", "photos/absent")
	b.sees("Copying from photos/absent")
	as("CONFIDENTIAL", "alice").Do(t.Context(), "GET", object, nil)
	b.sees("InvalidAccessKeyId")
	anonymous.Do(t.Context(), "GET", object, nil, "Authorization", "AWS4-HMAC-SHA256 Signature:CONFIDENTIAL")
	b.sees("AuthorizationHeaderMalformed")
	b.waits("!document.body.innerHTML.includes(%s)", "CONFIDENTIAL")
	b.shot("requests")
	b.click("Overview")
	b.sees("free for objects")
	b.sees("ozone backup --help --om 127.0.0.1:")
	b.shot("overview-secure")
	b.click("Sign out")
	signIn("admin", "admin-secret")
	b.click("Requests")
	b.sees("AuthorizationHeaderMalformed") // from the gateway
	b.misses("CreateBucket")               // the page has forgotten what the last user saw
}

func TestTraceReportsMissedRequests(t *testing.T) {
	testenv.Long(t)
	s3 := s3raw.New(ozonetest.Start(t).Endpoint())
	now := time.Now().UTC()
	credential := "any/" + now.Format("20060102") + "//s3/aws4_request"
	trace, err := s3.Open(t.Context(), "GET", "/minio/admin/v3/trace?ozone-rows", nil, 0,
		"Authorization", "AWS4-HMAC-SHA256 Credential="+credential+", SignedHeaders=host, Signature=0",
		"X-Amz-Date", now.Format("20060102T150405Z"), "X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
	check(t, err)
	defer func() { _ = trace.Body.Close() }()

	const sent = 3000
	padding := strings.Repeat("<", 1000) // six times as long in JSON, so that the buffers of the connection fill up
	for range sent {
		s3.Do(t.Context(), "GET", "/absent/"+url.PathEscape(padding), nil, "X-Amz-Copy-Source", padding)
	}
	lines := json.NewDecoder(trace.Body)
	missed := 0
	for accounted := 0; accounted < sent; {
		var entry struct{ Missed int }
		check(t, lines.Decode(&entry))
		missed += entry.Missed
		accounted += max(entry.Missed, 1)
	}
	if missed == 0 {
		t.Error("missed requests: got none, want some")
	}
}
