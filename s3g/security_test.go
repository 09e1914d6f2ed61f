package s3g_test

import (
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/s3g/sigv4"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// The security table combines every route with every way to sign a request and every kind of
// credential. The function want returns the expected response of each combination.

// signing is a way to sign a request and its payload.
type signing struct {
	name string
	hash string // x-amz-content-sha256, "" for version 2 and presigned URLs
	sign func(s conformance.Signer, r *http.Request)
	// presigned means that an old signature is reported as expired, not as a wrong clock.
	presigned bool
}

func signings() []signing {
	list := []signing{
		{name: "v2 header", sign: func(s conformance.Signer, r *http.Request) { s.V2(r) }},
		{name: "v4 presigned", presigned: true, sign: func(s conformance.Signer, r *http.Request) { s.Presign(r, "600") }},
		{name: "v2 presigned", presigned: true, sign: func(s conformance.Signer, r *http.Request) {
			until := time.Now().Add(10 * time.Minute)
			if !s.Time.IsZero() {
				until = s.Time.Add(10 * time.Minute)
			}
			s.PresignV2(r, until)
		}},
	}
	for _, hash := range []string{"literal", "UNSIGNED-PAYLOAD", "STREAMING-AWS4-HMAC-SHA256-PAYLOAD", "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER", "STREAMING-UNSIGNED-PAYLOAD-TRAILER"} {
		list = append(list, signing{name: "v4 " + hash, hash: hash})
	}
	return list
}

// credential is a user with a valid or invalid signature.
type credential struct {
	name string
	// change modifies the signer of the owner; nil means that the request is not signed.
	change func(s *conformance.Signer, w *world)
	// header and query are the expected "status code" for a signature in the header and in a
	// presigned URL. "" means any response that is not an error about the signature.
	header, query string
	iam           bool // a user or a session of IAM
}

func credentials() []credential {
	return []credential{
		{name: "owner", change: func(*conformance.Signer, *world) {}},
		{name: "anonymous", header: "403 AccessDenied", query: "403 AccessDenied"},
		{name: "wrong secret", change: func(s *conformance.Signer, _ *world) { s.Secret += "x" }, header: "403 SignatureDoesNotMatch", query: "403 SignatureDoesNotMatch"},
		{name: "unknown key", change: func(s *conformance.Signer, _ *world) { s.AccessKey = "unknown-user" }, header: "403 InvalidAccessKeyId", query: "403 InvalidAccessKeyId"},
		{name: "old", change: func(s *conformance.Signer, _ *world) { s.Time = time.Now().Add(-time.Hour) }, header: "403 RequestTimeTooSkewed", query: "403 AccessDenied"},
		{name: "from the future", change: func(s *conformance.Signer, _ *world) { s.Time = time.Now().Add(time.Hour) }, header: "403 RequestTimeTooSkewed", query: "403 AccessDenied"},
		{name: "another user", change: func(s *conformance.Signer, w *world) { s.AccessKey, s.Secret = "bob", w.bob }, header: "403 AccessDenied", query: "403 AccessDenied"},
	}
}

// world is a store in which alice has a bucket with an object and an upload.
type world struct {
	url        string
	alice, bob string // their secrets
	upload     string
	client     *http.Client
	cluster    *ozonetest.Cluster
	log        *syncBuffer
}

const treasure = "alice's own"

func newWorld(t *testing.T) *world {
	t.Helper()
	cluster := ozonetest.Start(t, ozonetest.Secure(), publicACLs)
	cfg, log := s3g.DefaultConfig(), new(syncBuffer)
	cfg.Secure = true
	h, err := s3g.Guarded(t, cfg, standalone.ClientOf(cluster), zerolog.New(log))
	if err != nil {
		t.Fatal(err)
	}
	srv := httptest.NewServer(h)
	t.Cleanup(srv.Close)
	w := &world{url: srv.URL, alice: cluster.Secret(t, "alice"), bob: cluster.Secret(t, "bob"), client: srv.Client(), cluster: cluster, log: log}
	w.must(t, "PUT", "/alices", "")
	w.must(t, "PUT", "/alices/key", treasure)
	w.upload = newUpload(t, w)
	return w
}

func newUpload(t *testing.T, w *world) string {
	t.Helper()
	var up struct{ UploadId string } //nolint:revive // AWS's name
	if err := xml.Unmarshal([]byte(w.must(t, "POST", "/alices/part?uploads", "")), &up); err != nil {
		t.Fatal(err)
	}
	return up.UploadId
}

// must sends a request of alice that must succeed, and returns the body.
func (w *world) must(t *testing.T, method, path, body string) string {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, w.url+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	conformance.Signer{AccessKey: "alice", Secret: w.alice}.Header(r, "UNSIGNED-PAYLOAD")
	status, _, got := w.send(t, r)
	if status/100 != 2 {
		t.Fatalf("%s %s: %d %s", method, path, status, got)
	}
	return got
}

func (w *world) send(t *testing.T, r *http.Request) (status int, code, body string) {
	t.Helper()
	resp, err := w.client.Do(r)
	if err != nil {
		t.Fatalf("%s %s: %v", r.Method, r.URL, err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	var doc struct {
		Code    string
		Control string `xml:"Error>Code"` // of S3 Control
	}
	_ = xml.Unmarshal(b, &doc) // without a document the code is ""
	return resp.StatusCode, doc.Code + doc.Control, string(b)
}

// request returns the path and the headers of a request for a route, to alice's bucket or a missing one.
func (w *world) request(t *testing.T, row s3g.Route, bucket, version string) (path string, header http.Header) {
	path = map[string]string{"service": "/", "bucket": "/" + bucket, "object": "/" + bucket + "/key",
		"control": "/v20180820/tags/arn:aws:s3:::" + bucket}[row.Level]
	header = http.Header{}
	var query []string
	switch row.Sub {
	case "":
	case "uploadId":
		path = "/" + bucket + "/part"
		query = append(query, "uploadId="+w.upload)
		if row.Method == "PUT" || row.With == "part" {
			query = append(query, "partNumber=1")
		}
	case "list-type":
		query = append(query, "list-type=2")
	default:
		query = append(query, row.Sub)
	}
	if row.With != "" {
		query = append(query, row.With)
	}
	if version != "" {
		query = append(query, "versionId="+version)
	}
	if row.Copy {
		header.Set("X-Amz-Copy-Source", "/"+bucket+"/key")
	}
	if row.Sub == "attributes" {
		header.Set("X-Amz-Object-Attributes", "ETag")
	}
	if len(query) > 0 {
		path += "?" + strings.Join(query, "&")
	}
	return path, header
}

// cell sends one request of the table.
func (w *world) cell(t *testing.T, row s3g.Route, s signing, c credential, bucket, version string) (status int, code, body string) {
	t.Helper()
	path, header := w.request(t, row, bucket, version)
	content := ""
	if row.Method == "PUT" || row.Method == "POST" {
		content = "no document of any operation"
	}
	if row.Op == "CreateBucket" { // its document is read before the authorization
		content = ""
	}
	if row.Sub == "tagging" { // its document is read before the authorization, because policies can have conditions on the tags
		content = "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"
	}
	signer := conformance.Signer{AccessKey: "alice", Secret: w.alice}
	if c.change != nil {
		c.change(&signer, w)
	}
	build := func(content string) *http.Request {
		r, err := http.NewRequestWithContext(t.Context(), row.Method, w.url+path, strings.NewReader(content))
		if err != nil {
			t.Fatal(err)
		}
		r.Header = header.Clone()
		return r
	}
	if c.change == nil {
		return w.send(t, build(content))
	}
	if s.sign != nil {
		r := build(content)
		s.sign(signer, r)
		return w.send(t, r)
	}
	if !strings.HasPrefix(s.hash, "STREAMING") {
		r := build(content)
		hash := s.hash
		if hash == "literal" {
			hash = conformance.SHA256(content)
		}
		signer.Header(r, hash)
		return w.send(t, r)
	}
	if signer.Time.IsZero() {
		signer.Time = time.Now()
	}
	header.Set("X-Amz-Decoded-Content-Length", fmt.Sprint(len(content)))
	trailer := ""
	if strings.HasSuffix(s.hash, "TRAILER") {
		header.Set("X-Amz-Trailer", "x-amz-checksum-crc32")
		trailer = "x-amz-checksum-crc32:" + conformance.CRC32(content)
	}
	r := build("")
	seed := signer.Header(r, s.hash)
	full := build(signer.Chunks(seed, content, 1<<16, trailer, !strings.HasPrefix(s.hash, "STREAMING-UNSIGNED")))
	full.Header = r.Header
	return w.send(t, full)
}

// want returns the accepted responses as "status code" pairs. If there are none, any response is
// accepted that is not an error about the signature.
func want(row s3g.Route, s signing, c credential) []string {
	expected := c.header
	if s.presigned {
		expected = c.query
	}
	switch {
	case (expected == "" || c.name == "user with a Deny") && slices.Contains([]string{"GetClusterStatus", "ChangeDisks", "ExplainAccess", "SetBucketQuota", "SetBucketHistory", "CreateSnapshot", "DeleteSnapshot", "SetReplicationConfig"}, row.Op): // only for administrators; the Deny is about actions of S3
		return []string{"200 ", "403 AccessDenied", "400 InvalidRequest"}
	case expected == "" && strings.HasSuffix(row.Op, "BucketTargets"): // only for administrators
		return []string{"403 AccessDenied", "404 NoSuchBucket"}
	case c.name == "user with a Deny" && row.Op == "ListBucketTargets": // the Deny is about actions of S3
		return []string{"200 "}
	case expected == "":
		return nil
	case row.Op == "CORSPreflight": // not authenticated; the bucket has no rules
		return []string{"403 AccessForbidden", "400 BadRequest", "400 InvalidRequest"}
	case row.Op == "ListSignInPages": // for people who have no credentials yet
		return []string{"200 "}
	case (row.Op == "ListOwnRights" || row.Op == "ListOwnShares") && expected == "403 AccessDenied" && (c.iam || c.name == "another user"): // needs no right
		return []string{"200 "}
	case row.Op == "RedeemSignIn":
		return []string{"400 InvalidRequest"}
	case row.Op == "PostObject": // the credentials must be in a form, which this request does not have
		return []string{"400 MalformedPOSTRequest", "412 PreconditionFailed", "400 RequestIsNotMultiPartContent"}
	case row.Op == "DeleteObjects" && expected == "403 AccessDenied": // each key is authorized after the document has been read
		return []string{expected, "400 InvalidRequest", "400 MalformedXML"}
	case c.iam && expected == "403 AccessDenied" && !row.Implemented:
		return []string{"501 NotImplemented"}
	case c.name != "another user":
		return []string{expected}
	case row.Op == "ListBuckets", row.Op == "DescribeBuckets", row.Op == "ListDeletedBuckets": // users can list their own buckets
		return []string{"200 "}
	case row.Op == "UndeleteBucket": // the user has no such deleted bucket
		return []string{"404 NoSuchBucket"}
	case row.Op == "CreateBucket":
		return []string{"409 BucketAlreadyExists"}
	case !row.Implemented:
		return []string{"501 NotImplemented", "403 AccessDenied"}
	}
	return []string{expected}
}

// complaints are the error codes about signatures and permissions.
var complaints = []string{"AccessDenied", "SignatureDoesNotMatch", "InvalidAccessKeyId", "RequestTimeTooSkewed", "AuthorizationHeaderMalformed", "AuthorizationQueryParametersError"}

// Signatures give no rights to the website of a bucket: alice's private objects are private there, even
// for alice.
func TestWebsitesAreAnonymous(t *testing.T) {
	w := newWorld(t)
	page := func(method string, signed bool) (int, string) {
		r, err := http.NewRequestWithContext(t.Context(), method, w.url+"/key", http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		r.Host = "alices.s3-website.localhost"
		if signed {
			conformance.Signer{AccessKey: "alice", Secret: w.alice}.Header(r, "UNSIGNED-PAYLOAD")
		}
		status, _, body := w.send(t, r)
		return status, body
	}
	if status, body := page("GET", true); status != 404 {
		t.Errorf("without a website: status = %v, want 404: %s", status, body)
	} else if !strings.Contains(body, "NoSuchWebsiteConfiguration") {
		t.Errorf("without a website: body = %q, want it to contain NoSuchWebsiteConfiguration", body)
	}
	w.must(t, "PUT", "/alices?website", "<WebsiteConfiguration><IndexDocument><Suffix>key</Suffix></IndexDocument><ErrorDocument><Key>key</Key></ErrorDocument></WebsiteConfiguration>")
	for _, signed := range []bool{true, false} {
		switch status, body := page("GET", signed); {
		case status != 403:
			t.Errorf("a private page, signed %t: status = %v, want 403: %.300s", signed, status, body)
		case strings.Contains(body, treasure):
			t.Errorf("a private page, signed %t: the body must not contain %q: %s", signed, treasure, body)
		case !strings.Contains(body, "AccessDenied"):
			t.Errorf("a private page, signed %t: the body lacks %q: %s", signed, "AccessDenied", body)
		}
		for _, method := range []string{"PUT", "POST", "DELETE"} {
			if status, body := page(method, signed); status != 405 {
				t.Errorf("%s: %d %s", method, status, body)
			}
		}
	}
	if got := w.must(t, "GET", "/alices/key", ""); got != treasure {
		t.Errorf("the object is now %q", got)
	}
}

func TestSecurityTable(t *testing.T) {
	w := newWorld(t)
	cells := 0
	all := append(credentials(), w.identities(t)...)
	for _, row := range s3g.Routes() {
		// See TestQueryCredentials, package admin, TestMetricsPage and TestWebsitesAreAnonymous.
		if row.Op == "IAM" || row.Op == "MinIOAdmin" || row.Op == "GetMetrics" || row.Level == "site" {
			continue
		}
		for _, s := range signings() {
			if s.name == "v2 presigned" && !sigv4.SignsV2(row.Sub) { // see TestPresignedV2SubResource
				continue
			}
			for _, c := range all {
				if c.iam && !slices.Contains([]string{"v4 literal", "v4 presigned", "v2 header"}, s.name) {
					continue
				}
				if c.name == "from the future" && s.name == "v2 presigned" {
					continue // it only contains the time when it expires
				}
				versions := []string{""}
				if row.Versions && c.header != "" && !c.iam {
					versions = append(versions, "null")
				}
				for _, version := range versions {
					cells++
					bucket := "alices"
					if c.header == "" && row.Level != "service" { // these credentials are valid, and would change the bucket that the other cases use
						bucket = "not-there"
						if row.Op == "CreateBucket" {
							bucket = "alices-next"
							if c.iam {
								bucket = "iams-next"
							}
						}
					}
					status, code, body := w.cell(t, row, s, c, bucket, version)
					got := fmt.Sprintf("%d %s", status, code)
					allowed := want(row, s, c)
					where := fmt.Sprintf("%s (%s %s %s) %s, %s", row.Op, row.Level, row.Method, row.Sub, s.name, c.name)
					switch {
					case len(allowed) == 0 && (slices.Contains(complaints, code) || status == 401 || status == 403 && row.Op != "CORSPreflight"):
						t.Errorf("%s: %s\n%s", where, got, body)
					case len(allowed) == 0, row.Method == "HEAD" && slices.Contains(allowed, fmt.Sprintf("%d ", status)):
					case row.Method == "HEAD" && strings.HasPrefix(allowed[0], fmt.Sprint(status)):
					case !slices.Contains(allowed, got):
						t.Errorf("%s: %s, want %q\n%s", where, got, allowed, body)
					}
					switch {
					case c.header == "": // this caller may see the data
					case strings.Contains(body, treasure):
						t.Errorf("%s: the response reveals alice's object: %s", where, body)
					case strings.Contains(body, w.upload) && code != "SignatureDoesNotMatch":
						t.Errorf("%s: the response reveals alice's upload id: %s", where, body)
					case strings.Contains(body, "<Name>alices</Name>"):
						t.Errorf("%s: the response reveals alice's bucket: %s", where, body)
					}
				}
			}
		}
	}
	w.unchanged(t)
	t.Logf("%d cells", cells)
	if cells < 3000 {
		t.Errorf("only %d cells", cells)
	}
}

// unchanged checks that no other user has got access to the data of alice.
func (w *world) unchanged(t *testing.T) {
	t.Helper()
	if got := w.must(t, "GET", "/alices/key", ""); got != treasure {
		t.Errorf("the object is %q", got)
	}
	for path, want := range map[string]string{
		"/alices?list-type=2": "<KeyCount>1</KeyCount>", "/alices/part?uploadId=" + w.upload: "<IsTruncated>false",
		"/alices?acl": "FULL_CONTROL", "/alices/key?acl": "FULL_CONTROL", "/alices/key?tagging": "<TagSet></TagSet>",
	} {
		switch got := w.must(t, "GET", path, ""); {
		case !strings.Contains(got, want):
			t.Errorf("%s: the response lacks %q: %s", path, want, got)
		case strings.Contains(got, "AllUsers"):
			t.Errorf("%s: the response must not contain %q: %s", path, "AllUsers", got)
		case strings.Contains(got, "<Part>"):
			t.Errorf("%s: the response must not contain %q: %s", path, "<Part>", got)
		}
	}
}
