package s3g

import (
	"errors"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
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

// serializers are the functions with which AWS's SDK writes requests, by their names without the common prefix.
type serializers map[string]string

func readSerializers(t *testing.T) serializers {
	text, err := os.ReadFile(filepath.Join(moduleDir(t, "github.com/aws/aws-sdk-go-v2/service/s3"), "serializers.go"))
	if err != nil {
		t.Fatal(err)
	}
	s := serializers{}
	for function := range strings.SplitSeq(string(text), "\nfunc ") {
		head, _, _ := strings.Cut(function, "\n")
		if name := found(`^(?:\(m \*)?awsRestxml_serialize(\w+)`, head); name != nil {
			s[name[0]] = function
		}
	}
	return s
}

// elements returns the paths of all elements that a function writes, such as /Rule/Filter/Prefix.
func (s serializers) elements(function string) (paths []string) {
	at := ""
	for _, word := range found(`(Local: "\w+"|awsRestxml_serializeDocument\w+\()`, s[function][1:]) {
		if name, ok := strings.CutPrefix(word, "Local: "); ok {
			at = "/" + strings.Trim(name, `"`)
			paths = append(paths, at)
		} else if callee, ok := strings.CutPrefix(word, "awsRestxml_serialize"); ok {
			for _, path := range s.elements(strings.TrimSuffix(callee, "(")) {
				if last := at[max(0, strings.LastIndex(at, "/")):]; strings.HasPrefix(path+"/", last+"/") {
					path = path[len(last):] // a list repeats the name of its members
				}
				paths = append(paths, at+path)
			}
		}
	}
	return paths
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
	g, s, operations, elements := stub(t, down{}), readSerializers(t), 0, 0
	for function, text := range s {
		op, uri := strings.TrimPrefix(function, "Op"), found(`SplitURI\("([^"]+)"`, text)
		if uri == nil || op == "WriteGetObjectResponse" || op == "ListDirectoryBuckets" { // these go to other hosts
			continue
		}
		operations++
		headers := found(`locationName := "([^"]+)"`, s["OpHttpBindings"+op+"Input"])
		w := httptest.NewRecorder()
		g.ServeHTTP(w, sdkRequest(op, found(`request.Method = "(\w+)"`, text)[0], uri[0], s["OpHttpBindings"+op+"Input"]))
		if w.Code == http.StatusNotImplemented {
			continue
		}
		if got := w.Body.String(); got != op && got != op+"Configuration" {
			t.Errorf("%s is taken for %d %s", op, w.Code, got)
		}
		for _, name := range headers {
			checkHeader(t, name)
		}
		for _, path := range s.elements(function) {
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

// sdkRequest returns the smallest request for an operation. bindings is the function that sets its parameters.
func sdkRequest(op, method, uri, bindings string) *http.Request {
	uri = strings.Replace(uri, "{Key+}", "key", 1)
	if op != "ListBuckets" {
		uri = "/bucket" + uri
	}
	if strings.Contains(bindings, `SetQuery("uploadId")`) {
		uri += map[bool]string{true: "&", false: "?"}[strings.Contains(uri, "?")] + "uploadId=1"
	}
	if strings.Contains(bindings, `SetQuery("annotationName")`) {
		uri += "&annotationName=label"
	}
	r := httptest.NewRequest(method, uri, nil)
	if strings.Contains(bindings, `"X-Amz-Copy-Source"`) {
		r.Header.Set("X-Amz-Copy-Source", "b/k")
	}
	return r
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
