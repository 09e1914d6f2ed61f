package s3g

import (
	"bufio"
	"encoding/xml"
	"errors"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/textproto"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/cors"
	"github.com/minio/minio-go/v7/pkg/lifecycle"
	"github.com/minio/minio-go/v7/pkg/notification"
	"github.com/minio/minio-go/v7/pkg/sse"

	"github.com/mini-ozone/mini-ozone/s3g/replication"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
)

// These tests read what the SDKs in go.mod can send. Each operation, header and element must be implemented, refused
// with 501, or listed here as harmless. So an update of an SDK shows what is new.

// implementedHeaders are the headers of the SDKs that the gateway obeys, or sends. No prefixes: a new header of a
// known family must fail the test.
const implementedHeaders = `cache-control content-disposition content-encoding content-language content-length content-md5
content-type expires if-match if-modified-since if-none-match if-unmodified-since range
x-amz-acl x-amz-algorithm x-amz-bucket-object-lock-enabled x-amz-bucket-region x-amz-bypass-governance-retention
x-amz-checksum-algorithm x-amz-checksum-crc32 x-amz-checksum-crc32c x-amz-checksum-crc64nvme x-amz-checksum-md5
x-amz-checksum-mode x-amz-checksum-sha1 x-amz-checksum-sha256 x-amz-checksum-sha512 x-amz-checksum-type
x-amz-checksum-xxhash128 x-amz-checksum-xxhash3 x-amz-checksum-xxhash64 x-amz-client-token x-amz-content-sha256
x-amz-copy-source x-amz-copy-source-if-match x-amz-copy-source-if-modified-since x-amz-copy-source-if-none-match
x-amz-copy-source-if-unmodified-since x-amz-copy-source-range x-amz-copy-source-server-side-encryption-customer-algorithm
x-amz-copy-source-server-side-encryption-customer-key x-amz-copy-source-server-side-encryption-customer-key-md5
x-amz-credential x-amz-date x-amz-decoded-content-length x-amz-delete-marker x-amz-expected-bucket-owner x-amz-expiration
x-amz-expires x-amz-grant-full-control x-amz-grant-read x-amz-grant-read-acp x-amz-grant-write x-amz-grant-write-acp
x-amz-id-2 x-amz-if-match-last-modified-time x-amz-if-match-size x-amz-max-parts x-amz-metadata-directive
x-amz-mp-object-size x-amz-object-attributes x-amz-object-lock-legal-hold x-amz-object-lock-mode
x-amz-object-lock-retain-until-date x-amz-object-ownership x-amz-object-size x-amz-part-number-marker x-amz-rename-source
x-amz-rename-source-if-match x-amz-rename-source-if-modified-since x-amz-rename-source-if-none-match
x-amz-rename-source-if-unmodified-since x-amz-replication-status x-amz-request-id x-amz-sdk-checksum-algorithm
x-amz-security-token x-amz-server-side-encryption x-amz-server-side-encryption-aws-kms-key-id
x-amz-server-side-encryption-bucket-key-enabled x-amz-server-side-encryption-context
x-amz-server-side-encryption-customer-algorithm x-amz-server-side-encryption-customer-key
x-amz-server-side-encryption-customer-key-md5 x-amz-signature x-amz-signedheaders x-amz-source-expected-bucket-owner
x-amz-storage-class x-amz-tagging x-amz-tagging-count x-amz-tagging-directive x-amz-trailer x-amz-trailer-signature
x-amz-transition-default-minimum-object-size x-amz-version-id x-amz-website-redirect-location x-amz-write-offset-bytes
x-minio-error-code x-minio-error-desc x-minio-source-deletemarker x-minio-source-etag x-minio-source-mtime
x-minio-source-replication-request`

// otherHeaders of minio-go are only in responses, in requests for operations that are 501, or for other services.
const otherHeaders = `x-amz-create-session-mode x-amz-object-if-match x-amz-restore x-amz-s3session-token x-amz-sso_bearer_token
x-minio-lifecycleconfig-updatedat x-minio-replication-ready`

// IgnoredHeaders have no effect, each for a reason. The page about compatibility lists them.
var IgnoredHeaders = map[string]string{
	"x-amz-annotation-directive":              "no object has annotations",
	"x-amz-object-annotation-directive":       "no object has annotations",
	"x-amz-bucket-namespace":                  "all buckets share one namespace",
	"x-amz-bucket-object-lock-token":          "object lock needs no token",
	"x-amz-confirm-remove-self-bucket-access": "the owner of a bucket can always change its policy",
	"x-amz-mfa":                                      "no bucket can require MFA",
	"x-amz-optional-object-attributes":               "no object is being restored",
	"x-amz-request-payer":                            "nobody pays",
	"x-amz-skip-destination-validation":              "the targets of notifications are always checked",
	"x-minio-force-create":                           "the request succeeds only if the bucket exists afterwards",
	"x-minio-check-replication-ready":                "it only asks for a header in the response",
	"x-minio-source-proxy-request":                   "requests are never passed on to a replica",
	"x-minio-source-replication-check":               "it only marks a request of MinIO's replication",
	"x-minio-source-replication-legalhold-timestamp": "the last copy that arrives counts",
	"x-minio-source-replication-retention-timestamp": "the last copy that arrives counts",
	"x-minio-source-replication-tagging-timestamp":   "the last copy that arrives counts",
}

// documents are the structs into which the implemented operations parse their requests.
var documents = map[string]any{
	"PutBucketReplication":    replication.Configuration{},
	"CompleteMultipartUpload": s3xml.CompleteMultipartUpload{}, "CreateBucket": s3xml.CreateBucketConfiguration{},
	"DeleteObjects": s3xml.Delete{}, "PutBucketAcl": s3xml.AccessControlPolicy{}, "PutBucketCors": s3xml.CORSConfiguration{},
	"PutBucketEncryption": s3xml.ServerSideEncryptionConfiguration{}, "PutBucketLifecycleConfiguration": s3xml.LifecycleConfiguration{},
	"PutBucketLogging": s3xml.BucketLoggingStatus{}, "PutBucketNotificationConfiguration": s3xml.NotificationConfiguration{},
	"PutBucketOwnershipControls": s3xml.OwnershipControls{}, "PutBucketTagging": s3xml.TaggingRequest{},
	"PutBucketVersioning": s3xml.VersioningConfiguration{}, "PutBucketWebsite": s3xml.WebsiteConfiguration{},
	"PutObjectAcl": s3xml.AccessControlPolicy{}, "PutObjectLegalHold": s3xml.LegalHold{}, "PutObjectRetention": s3xml.Retention{},
	"PutObjectLockConfiguration": s3xml.ObjectLockConfiguration{}, "PutObjectTagging": s3xml.TaggingRequest{},
	"PutPublicAccessBlock": s3xml.PublicAccessBlockConfiguration{},
}

func moduleDir(t *testing.T, module string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "go", "list", "-m", "-f", "{{.Dir}}", module).Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(out))
}

// found returns the first group of each match.
func found(pattern, text string) (groups []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		groups = append(groups, m[1])
	}
	return groups
}

// sdkRequest is a request of AWS's SDK in which every field of the input is set.
type sdkRequest struct {
	method   string
	uri      string
	header   textproto.MIMEHeader
	elements []string // paths such as /LifecycleConfiguration/Rule/Filter
}

// readSDKRequests returns a request for each operation, from the snapshots with which the SDK tests itself.
func readSDKRequests(t *testing.T) map[string]sdkRequest {
	dir := moduleDir(t, "github.com/aws/aws-sdk-go-v2/service/s3")
	// A snapshot shows only one member of a union. These unions belong to operations that are refused as a whole.
	unions := []string{"AnalyticsFilter", "MetricsFilter", "ObjectEncryption", "SelectObjectContentEventStream"}
	if got := found(`\ntype (\w+) interface`, readSDKFile(t, dir, "types/types.go")); !slices.Equal(got, unions) {
		t.Errorf("the SDK has the unions %v, want %v: check the members of the new ones", got, unions)
	}
	requests := map[string]sdkRequest{}
	files, _ := fs.Glob(os.DirFS(dir), "api_op_*.go") // the pattern is valid
	for _, op := range found(`api_op_([[:alnum:]]+)\.go`, strings.Join(files, " ")) {
		switch op {
		case "WriteGetObjectResponse", "ListDirectoryBuckets": // these go to other hosts
		case "SelectObjectContent": // has no snapshot
			requests[op] = sdkRequest{method: "POST", uri: "/key?select&select-type=2"}
		default:
			requests[op] = parseSDKRequest(t, readSDKFile(t, dir, "request_snapshot/"+op+".request.snap"))
		}
	}
	return requests
}

func readSDKFile(t *testing.T, dir, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// parseSDKRequest parses a snapshot: the method and URI, the headers, and the body, with empty lines between them.
func parseSDKRequest(t *testing.T, snapshot string) sdkRequest {
	line, rest, _ := strings.Cut(snapshot, "\n\n")
	method, uri, _ := strings.Cut(line, " ")
	reader := bufio.NewReader(strings.NewReader(rest))
	header, err := textproto.NewReader(reader).ReadMIMEHeader()
	if err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	return sdkRequest{method: method, uri: uri, header: header, elements: elementPaths(t, reader)}
}

// elementPaths returns the distinct paths of the XML elements in a body. Plain text has none.
func elementPaths(t *testing.T, body io.Reader) []string {
	paths := map[string]bool{}
	at := ""
	decoder := xml.NewDecoder(body)
	for {
		token, err := decoder.Token()
		if errors.Is(err, io.EOF) {
			return slices.Sorted(maps.Keys(paths))
		}
		if err != nil {
			t.Fatal(err)
		}
		switch element := token.(type) {
		case xml.StartElement:
			at += "/" + element.Name.Local
			paths[at] = true
		case xml.EndElement:
			at = strings.TrimSuffix(at, "/"+element.Name.Local)
		}
	}
}

// forRouting returns the request with its whole query, but only the header that selects an operation.
func (s sdkRequest) forRouting(op string) *http.Request {
	uri := strings.ReplaceAll(s.uri, "__VersionId__", "null")
	if op != "ListBuckets" {
		uri = "/bucket" + uri
	}
	r := httptest.NewRequest(s.method, uri, nil)
	if s.header.Get("X-Amz-Copy-Source") != "" {
		r.Header.Set("X-Amz-Copy-Source", "b/k")
	}
	return r
}

// checkSDKParams checks that a route knows each parameter of r, because some routes skip unknown ones.
func checkSDKParams(t *testing.T, route *route, r *http.Request) {
	t.Helper()
	for name := range r.URL.Query() {
		selects := name == route.subresource || name == route.with || name == "x-id"
		if !selects && !slices.Contains(route.params, name) {
			t.Errorf("%s: the parameter %s is ignored", route.op, name)
		}
	}
}

// checkElement parses a document with one path of elements, which must be known.
func checkElement(t *testing.T, op, path string) {
	t.Helper()
	doc := ""
	for _, name := range slices.Backward(strings.Split(path[1:], "/")) {
		doc = "<" + name + ">" + doc + "</" + name + ">"
	}
	if documents[op] == nil {
		t.Fatalf("%s has a document, which this test does not know", op)
	}
	err := s3xml.Unmarshal([]byte(doc), reflect.New(reflect.TypeOf(documents[op])).Interface())
	if err != nil && !errors.Is(err, s3err.NotImplemented) {
		t.Errorf("%s: %s is neither implemented nor refused as such: %v", op, path, err)
	}
	// This is the one struct that skips what it does not know.
	if name, ok := strings.CutPrefix(path, "/CompleteMultipartUpload/Part/"); ok {
		if _, ok := reflect.TypeFor[s3xml.CompletedPart]().FieldByName(name); !ok {
			t.Errorf("%s is skipped", path)
		}
	}
}

func checkHeader(t *testing.T, name string) {
	t.Helper()
	name = strings.ToLower(name)
	if !slices.Contains(strings.Fields(implementedHeaders+" "+otherHeaders), name) && IgnoredHeaders[name] == "" &&
		request.UnimplementedHeaders[http.CanonicalHeaderKey(name)] == "" {
		t.Errorf("the header %s is neither implemented, refused nor harmless", name)
	}
}

func TestAllThatAWSsSDKSends(t *testing.T) {
	g := stub(t, down{})
	requests := readSDKRequests(t)
	operations := len(requests)
	elements := 0
	for op, sent := range requests {
		w := httptest.NewRecorder()
		g.ServeHTTP(w, sent.forRouting(op))
		got := w.Body.String()
		// The refusal of a mere parameter must not exempt an operation from the other checks.
		if w.Code == http.StatusNotImplemented && strings.Contains(got, "The operation ") {
			continue
		}
		if got != op && got != op+"Configuration" {
			t.Errorf("%s is taken for %d %s", op, w.Code, got)
			continue
		}
		checkSDKParams(t, g.routeOf[got], sent.forRouting(op))
		for name := range sent.header {
			if isUserMetadata := name == "X-Amz-Meta-Key0"; !isUserMetadata {
				checkHeader(t, name)
			}
		}
		for _, path := range sent.elements {
			elements++
			checkElement(t, op, path)
		}
	}
	if operations < 100 {
		t.Errorf("found %v operations, want at least 100: has the form of the SDK changed?", operations)
	}
	if elements < 200 {
		t.Errorf("found %v elements, want at least 200: has the form of the SDK changed?", elements)
	}
}

// fieldPaths returns the paths of the elements that encoding/xml can write for a value of type t at a path.
func fieldPaths(t reflect.Type, at string) []string {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	paths := []string{at}
	if t.Kind() != reflect.Struct || !strings.Contains(t.PkgPath(), "minio") {
		return paths
	}
	for f := range t.Fields() {
		switch name, options, _ := strings.Cut(f.Tag.Get("xml"), ","); {
		case f.Anonymous:
			paths = append(paths, fieldPaths(f.Type, at)...)
		case f.Name == "XMLName", name == "-", strings.Contains(options, "attr"), !f.IsExported():
		case name == "":
			paths = append(paths, fieldPaths(f.Type, at+"/"+f.Name)...)
		default:
			paths = append(paths, fieldPaths(f.Type, at+"/"+strings.ReplaceAll(name, ">", "/"))...)
		}
	}
	return paths
}

func TestAllThatMinIOsSDKSends(t *testing.T) {
	for op, paths := range map[string][]string{
		"PutBucketLifecycleConfiguration":    fieldPaths(reflect.TypeFor[lifecycle.Configuration](), "/LifecycleConfiguration"),
		"PutBucketEncryption":                fieldPaths(reflect.TypeFor[sse.Configuration](), "/ServerSideEncryptionConfiguration"),
		"PutBucketNotificationConfiguration": fieldPaths(reflect.TypeFor[notification.Configuration](), "/NotificationConfiguration"),
		"PutBucketCors":                      fieldPaths(reflect.TypeFor[cors.Config](), "/CORSConfiguration"),
		"PutBucketVersioning":                fieldPaths(reflect.TypeFor[minio.BucketVersioningConfiguration](), "/VersioningConfiguration"),
		"CompleteMultipartUpload":            fieldPaths(reflect.TypeFor[minio.CompletePart](), "/CompleteMultipartUpload/Part"),
	} {
		for _, path := range paths {
			checkElement(t, op, path)
		}
	}
	headers, dir := map[string]bool{}, os.DirFS(moduleDir(t, "github.com/minio/minio-go/v7"))
	for _, pattern := range []string{"*.go", "pkg/*/*.go"} {
		files, _ := fs.Glob(dir, pattern) // the patterns are valid
		for _, file := range files {
			text, err := fs.ReadFile(dir, file)
			if err != nil {
				t.Fatal(err)
			}
			if !strings.HasSuffix(file, "_test.go") && file != "functional_tests.go" {
				for _, name := range found(`"([xX]-(?i:amz|minio)-[\w-]*\w)"`, string(text)) {
					headers[name] = true
				}
			}
		}
	}
	if len(headers) < 50 {
		t.Errorf("found only %d headers", len(headers))
	}
	for _, name := range slices.Sorted(maps.Keys(headers)) {
		checkHeader(t, name)
	}
}
