package s3g_test

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	neturl "net/url"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse/ssetest"
)

const sseName = "x-amz-server-side-encryption"

// keyring returns a keyring with a key for each id.
func keyring(t testing.TB, ids ...string) *sse.Keyring {
	t.Helper()
	var lines []string
	for _, id := range ids {
		lines = append(lines, id+":"+base64.StdEncoding.EncodeToString(bytes.Repeat([]byte(id[:1]), sse.KeySize)))
	}
	k, err := sse.ParseKeyring([]byte(strings.Join(lines, "\n")))
	if err != nil {
		t.Fatal(err)
	}
	return k
}

// serveSSE starts a gateway with cluster keys and creates a bucket.
func serveSSE(t testing.TB) (*store, string) {
	t.Helper()
	store, url := serve(t, func(c *s3g.Config) { c.ClusterKeys = keyring(t, "k1") })
	if status, _, body := ask(t, "PUT", url+"/bucket", ""); status != 200 {
		t.Fatalf("%d %s", status, body)
	}
	return store, url + "/bucket"
}

// customer returns the headers of SSE-C with a key that consists of letter.
func customer(letter, source string) []string {
	key := strings.Repeat(letter, sse.KeySize)
	sum := md5.Sum([]byte(key))
	prefix := "x-amz-" + source + "server-side-encryption-customer-"
	return []string{
		prefix + "algorithm", "AES256", prefix + "key", base64.StdEncoding.EncodeToString([]byte(key)),
		prefix + "key-MD5", base64.StdEncoding.EncodeToString(sum[:]),
	}
}

func randomBody(n int) string {
	b := make([]byte, n)
	src := rand.NewChaCha8([32]byte{byte(n)})
	_, _ = src.Read(b)
	return string(b)
}

func md5Hex(s string) string {
	sum := md5.Sum([]byte(s))
	return hex.EncodeToString(sum[:])
}

// kinds returns all kinds of encryption, with the headers for writing and reading.
func kinds() []kind {
	return []kind{
		{name: "plain"},
		{name: "SSE-S3", write: []string{sseName, "AES256"}},
		{name: "SSE-C", write: customer("c", ""), read: customer("c", ""), source: customer("c", "copy-source-")},
		{name: "SSE-C2", write: customer("d", ""), read: customer("d", ""), source: customer("d", "copy-source-")},
	}
}

type kind struct {
	name                string
	write, read, source []string
}

// Stored bytes are encrypted, and reads return the original ones, completely and in ranges.
func TestEncryptedObjects(t *testing.T) {
	store, url := serveSSE(t)
	sizes := []int{0, 1, 1000, sse.Chunk - 1, sse.Chunk, sse.Chunk + 1, 2*sse.Chunk + 100, 5 << 20}
	for _, k := range kinds() {
		for _, size := range sizes {
			name, body := fmt.Sprintf("%s-%d", k.name, size), randomBody(size)
			status, h, answer := ask(t, "PUT", url+"/"+name, body, append(k.write, "x-amz-meta-a", "b")...)
			if status != 200 {
				t.Fatalf("%s: %d %s", name, status, answer)
			}
			checkEncryption(t, name+" PUT", k, h)
			etag := strings.Trim(h.Get("ETag"), `"`)
			if plain := etag == md5Hex(body); plain != (k.read == nil) {
				t.Errorf("%s: the ETag %s is the MD5: got %t, want %t", name, etag, plain, k.read == nil)
			} else if len(etag) != 32 {
				t.Errorf("%s: the ETag %s has %d characters, want 32", name, etag, len(etag))
			}
			status, h, answer = ask(t, "GET", url+"/"+name, "", k.read...)
			switch {
			case status != 200:
				t.Errorf("%s: status = %v, want 200", name, status)
			case answer != body:
				t.Errorf("%s: got %d bytes that differ from the %d written", name, len(answer), len(body))
			case h.Get("Content-Length") != fmt.Sprint(size):
				t.Errorf("%s: Content-Length = %q, want %q", name, h.Get("Content-Length"), fmt.Sprint(size))
			case h.Get("ETag") != `"`+etag+`"`:
				t.Errorf("%s: ETag = %q, want %q", name, h.Get("ETag"), `"`+etag+`"`)
			}
			checkEncryption(t, name+" GET", k, h)
			status, h, _ = ask(t, "HEAD", url+"/"+name, "", k.read...)
			switch {
			case status != 200:
				t.Errorf("%s HEAD: status = %v, want 200", name, status)
			case h.Get("Content-Length") != fmt.Sprint(size):
				t.Errorf("%s HEAD: Content-Length = %q, want %q", name, h.Get("Content-Length"), fmt.Sprint(size))
			case h.Get("x-amz-meta-a") != "b":
				t.Errorf("%s HEAD: x-amz-meta-a = %q, want %q", name, h.Get("x-amz-meta-a"), "b")
			}
			checkEncryption(t, name+" HEAD", k, h)
			notInPlain(t, store, name, body, k.write != nil)
			for _, r := range [][2]int{{0, 0}, {1, 998}, {sse.Chunk - 1, sse.Chunk}, {sse.Chunk, 2*sse.Chunk - 1}, {sse.Chunk / 2, size - 1}, {size - 1, size - 1}} {
				if r[0] < 0 || r[0] > r[1] || r[1] >= size {
					continue
				}
				status, h, answer := ask(t, "GET", url+"/"+name, "", append(k.read, "Range", fmt.Sprintf("bytes=%d-%d", r[0], r[1]))...)
				switch {
				case status != 206:
					t.Errorf("%s, bytes %v: status = %v, want 206", name, r, status)
				case answer != body[r[0]:r[1]+1]:
					t.Errorf("%s, bytes %v: got %d bytes that differ from this range of the object", name, r, len(answer))
				case h.Get("Content-Range") != fmt.Sprintf("bytes %d-%d/%d", r[0], r[1], size):
					t.Errorf("%s, bytes %v: Content-Range = %q, want %q", name, r, h.Get("Content-Range"), fmt.Sprintf("bytes %d-%d/%d", r[0], r[1], size))
				}
			}
		}
	}
}

// checkEncryption checks the response headers about the encryption of an object.
func checkEncryption(t *testing.T, what string, k kind, h map[string][]string) {
	t.Helper()
	get := func(name string) string { return strings.Join(h[name], ",") }
	managed, algorithm, sum := get("X-Amz-Server-Side-Encryption"), get("X-Amz-Server-Side-Encryption-Customer-Algorithm"), get("X-Amz-Server-Side-Encryption-Customer-Key-Md5")
	wantManaged, wantAlgorithm, wantSum := "", "", ""
	switch {
	case k.read != nil:
		wantAlgorithm, wantSum = "AES256", k.read[5]
	case k.write != nil:
		wantManaged = "AES256"
	}
	switch {
	case managed != wantManaged:
		t.Errorf("%s: managed = %v, want %v", what, managed, wantManaged)
	case algorithm != wantAlgorithm:
		t.Errorf("%s: algorithm = %v, want %v", what, algorithm, wantAlgorithm)
	case sum != wantSum:
		t.Errorf("%s: sum = %v, want %v", what, sum, wantSum)
	}
}

// notInPlain checks whether the stored bytes are encrypted.
func notInPlain(t *testing.T, store *store, name, body string, encrypted bool) {
	t.Helper()
	o, err := store.GetObject(t.Context(), client.KeyRef{BucketRef: client.S3Bucket("bucket"), Key: name}, "")
	if err != nil {
		t.Fatal(err)
	}
	var stored bytes.Buffer
	r := store.ReadObject(t.Context(), o, 0, -1)
	defer func() { _ = r.Close() }()
	if _, err := r.WriteTo(&stored); err != nil {
		t.Fatal(err)
	}
	if len(body) >= 16 && bytes.Contains(stored.Bytes(), []byte(body[len(body)-16:])) == encrypted {
		t.Errorf("%s: stored in plain: %v", name, !encrypted)
	}
	if o.Size != int64(len(body)) {
		t.Errorf("%s: size = %v, want %v", name, o.Size, len(body))
	} else if got := o.StoredSize(); got != int64(stored.Len()) {
		t.Errorf("%s: stored size = %v, want %v", name, got, stored.Len())
	}
}

// Missing and invalid headers return AWS's error codes.
func TestEncryptionErrors(t *testing.T) {
	_, url := serveSSE(t)
	c, other := customer("c", ""), customer("d", "")
	for name, h := range map[string][]string{"c": c, "s3": {sseName, "AES256"}, "plain": nil} {
		if status, _, body := ask(t, "PUT", url+"/"+name, "content", h...); status != 200 {
			t.Fatalf("%s: %d %s", name, status, body)
		}
	}
	without := func(i int) []string { return append(append([]string{}, c[:i]...), c[i+2:]...) }
	with := func(i int, v string) []string {
		out := append([]string{}, c...)
		out[i] = v
		return out
	}
	for _, tc := range []struct {
		name, method, key string
		header            []string
		status            int
		want              string
	}{
		{"no algorithm", "PUT", "k", without(0), 400, "InvalidArgument</Code><Message>Requests specifying Server Side Encryption with Customer provided keys must provide a valid encryption algorithm."},
		{"no key", "PUT", "k", without(2), 400, "InvalidArgument</Code><Message>Requests specifying Server Side Encryption with Customer provided keys must provide an appropriate secret key."},
		{"no MD5", "PUT", "k", without(4), 400, "InvalidArgument</Code><Message>Requests specifying Server Side Encryption with Customer provided keys must provide the client calculated MD5"},
		{"other algorithm", "PUT", "k", with(1, "AES128"), 400, "InvalidEncryptionAlgorithmError"},
		{"short key", "PUT", "k", with(3, "YWJj"), 400, "InvalidArgument</Code><Message>The secret key was invalid"},
		{"key is no base64", "PUT", "k", with(3, "!"+strings.Repeat("A", 43)), 400, "InvalidArgument</Code><Message>The secret key was invalid"},
		{"MD5 of another key", "PUT", "k", with(5, other[5]), 400, "InvalidArgument</Code><Message>The calculated MD5 hash of the key did not match"},
		{"both", "PUT", "k", append(customer("c", ""), sseName, "AES256"), 400, "InvalidArgument</Code><Message>Server Side Encryption with Customer provided key is incompatible"},
		{"unknown method", "PUT", "k", []string{sseName, "aes256"}, 400, "InvalidArgument</Code><Message>The encryption method specified is not supported"},
		{"KMS key without KMS", "PUT", "k", []string{sseName, "AES256", sseName + "-aws-kms-key-id", "x"}, 400, "InvalidArgument</Code><Message>Server Side Encryption with AWS KMS managed key requires"},
		{"no KMS", "PUT", "k", []string{sseName, "aws:kms"}, 501, "NotImplemented"},
		{"dual layer", "PUT", "k", []string{sseName, "aws:kms:dsse"}, 501, "NotImplemented"},
		{"read without key", "GET", "c", nil, 400, "InvalidRequest</Code><Message>The object was stored using a form of Server Side Encryption. The correct parameters must be provided to retrieve the object."},
		{"read with another key", "GET", "c", other, 403, "AccessDenied"},
		{"head without key", "HEAD", "c", nil, 400, ""},
		{"head with another key", "HEAD", "c", other, 403, ""},
		{"read of a plain object with a key", "GET", "plain", c, 400, "InvalidRequest</Code><Message>The encryption parameters are not applicable to this object."},
		{"read of an SSE-S3 object with a key", "GET", "s3", c, 400, "InvalidRequest</Code><Message>The encryption parameters are not applicable to this object."},
		{"read with the writer's header", "GET", "s3", []string{sseName, "AES256"}, 400, "InvalidArgument</Code><Message>x-amz-server-side-encryption header is not supported for this operation."},
		{"read with half a key", "GET", "c", without(2), 400, "InvalidArgument"},
	} {
		status, _, body := ask(t, tc.method, url+"/"+tc.key, "", tc.header...)
		if status != tc.status {
			t.Errorf("%s: status = %v, want %v: %s", tc.name, status, tc.status, body)
		}
		if tc.want != "" && !strings.Contains(body, "<Code>"+tc.want) {
			t.Errorf("%s: body = %q, want the code %s", tc.name, body, tc.want)
		}
		if strings.Contains(body, c[3]) {
			t.Errorf("%s: the answer has the object's key: %s", tc.name, body)
		}
		if strings.Contains(body, other[3]) {
			t.Errorf("%s: the answer has the other key: %s", tc.name, body)
		}
	}
	if status, _, _ := ask(t, "GET", url+"/k", ""); status != 404 {
		t.Errorf("a refused PUT stored something: %d", status)
	}
}

// If so configured, SSE-C is refused without TLS, as on AWS. Without cluster keys, SSE-S3 is
// refused.
func TestEncryptionConfigured(t *testing.T) {
	_, url := serve(t, func(c *s3g.Config) { c.CustomerKeysOverHTTP = false })
	ask(t, "PUT", url+"/bucket", "")
	for _, tc := range []struct {
		header []string
		status int
		want   string
	}{
		{customer("c", ""), 400, "must be made over a secure connection."},
		{[]string{sseName, "AES256"}, 501, "ozone.s3g.sse.key.file"},
	} {
		status, _, body := ask(t, "PUT", url+"/bucket/k", "x", tc.header...)
		if status != tc.status {
			t.Errorf("status = %v, want %v: %s", status, tc.status, body)
		}
		if !strings.Contains(body, tc.want) {
			t.Errorf("body = %q, want it to contain %q", body, tc.want)
		}
	}
}

// Copies from every kind of encryption to every other have the same bytes, and only the key of
// the copy can read them.
func TestEncryptedCopies(t *testing.T) {
	store, url := serveSSE(t)
	body := randomBody(2*sse.Chunk + 7)
	for _, from := range kinds() {
		if status, _, answer := ask(t, "PUT", url+"/"+from.name, body, append(from.write, "x-amz-meta-a", "b", "x-amz-tagging", "t=1", "x-amz-checksum-algorithm", "CRC32")...); status != 200 {
			t.Fatalf("%d %s", status, answer)
		}
		for _, to := range kinds() {
			name := from.name + "-" + to.name
			header := append([]string{"x-amz-copy-source", "bucket/" + from.name}, append(to.write, from.source...)...)
			status, h, answer := ask(t, "PUT", url+"/"+name, "", header...)
			if status != 200 {
				t.Errorf("%s: status = %v, want 200: %s", name, status, answer)
				continue
			}
			if !strings.Contains(answer, "<ETag>") {
				t.Errorf("%s: answer = %q, want it to contain <ETag>", name, answer)
				continue
			}
			for _, condition := range [][]string{{"If-None-Match", "*"}, {"If-Match", `"other"`}} {
				expect(t, "PUT", url+"/"+name, "", 412, "PreconditionFailed", append(condition, header...)...)
			}
			checkEncryption(t, name+" copy", to, h)
			status, h, answer = ask(t, "GET", url+"/"+name, "", to.read...)
			switch {
			case status != 200:
				t.Errorf("%s: status = %v, want 200", name, status)
			case answer != body:
				t.Errorf("%s: got %d bytes that differ from the %d written", name, len(answer), len(body))
			case h.Get("x-amz-meta-a") != "b":
				t.Errorf("%s: x-amz-meta-a = %q, want %q", name, h.Get("x-amz-meta-a"), "b")
			case h.Get("x-amz-tagging-count") != "1":
				t.Errorf("%s: x-amz-tagging-count = %q, want %q", name, h.Get("x-amz-tagging-count"), "1")
			}
			if etag := strings.Trim(h.Get("ETag"), `"`); to.read == nil && etag != md5Hex(body) {
				t.Errorf("%s: the ETag %s is not the MD5", name, etag)
			}
			checkEncryption(t, name+" GET", to, h)
			notInPlain(t, store, name, body, to.write != nil)
			if from.read == nil {
				continue
			}
			for _, wrong := range [][]string{nil, customer("x", "copy-source-")} {
				header := append([]string{"x-amz-copy-source", "bucket/" + from.name}, append(to.write, wrong...)...)
				if status, _, answer := ask(t, "PUT", url+"/refused", "", header...); status != 400 && status != 403 {
					t.Errorf("%s with a wrong source key: %d %s", name, status, answer)
				}
			}
		}
	}
	if status, _, answer := ask(t, "PUT", url+"/refused", "", append([]string{"x-amz-copy-source", "bucket/plain"}, customer("c", "copy-source-")...)...); status != 400 {
		t.Errorf("a key for a plain source: status = %v, want 400: %s", status, answer)
	} else if !strings.Contains(answer, "not applicable") {
		t.Errorf("a key for a plain source: answer = %q, want it to contain %q", answer, "not applicable")
	}
	if status, _, _ := ask(t, "HEAD", url+"/refused", ""); status != 404 {
		t.Errorf("a refused copy was stored: %d", status)
	}
}

// An object that is copied onto itself changes its encryption and nothing else.
func TestReencryptInPlace(t *testing.T) {
	_, url := serveSSE(t)
	body := randomBody(sse.Chunk + 1)
	ask(t, "PUT", url+"/k", body, "Content-Type", "text/x")
	last := kinds()[0]
	for _, i := range []int{1, 2, 3, 1, 2} {
		to := kinds()[i]
		header := append([]string{"x-amz-copy-source", "bucket/k"}, append(to.write, last.source...)...)
		if status, _, answer := ask(t, "PUT", url+"/k", "", header...); status != 200 {
			t.Fatalf("%s to %s: %d %s", last.name, to.name, status, answer)
		}
		switch status, h, answer := ask(t, "GET", url+"/k", "", to.read...); {
		case status != 200:
			t.Errorf("%s to %s: status = %v, want 200", last.name, to.name, status)
		case answer != body:
			t.Errorf("%s to %s: got %d bytes that differ from the %d written", last.name, to.name, len(answer), len(body))
		case h.Get("Content-Type") != "text/x":
			t.Errorf("%s to %s: Content-Type = %q, want %q", last.name, to.name, h.Get("Content-Type"), "text/x")
		}
		last = to
	}
}

// If SSE-C is refused without TLS, it is accepted with TLS.
func TestCustomerKeyOverTLS(t *testing.T) {
	cfg := s3g.DefaultConfig()
	cfg.CustomerKeysOverHTTP = false
	h, err := s3g.Handler(cfg, newStore(t), zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	srv := httptest.NewTLSServer(h)
	defer srv.Close()
	do := func(method, path string, header ...string) int {
		req, err := http.NewRequestWithContext(t.Context(), method, srv.URL+path, http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		for i := 0; i < len(header); i += 2 {
			req.Header.Set(header[i], header[i+1])
		}
		resp, err := srv.Client().Do(req)
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		return resp.StatusCode
	}
	for _, tc := range []struct {
		method, path string
		header       []string
		status       int
	}{
		{"PUT", "/bucket", nil, 200},
		{"PUT", "/bucket/k", customer("c", ""), 200},
		{"HEAD", "/bucket/k", customer("c", ""), 200},
		{"HEAD", "/bucket/k", nil, 400},
	} {
		if got := do(tc.method, tc.path, tc.header...); got != tc.status {
			t.Errorf("%s %s: %d", tc.method, tc.path, got)
		}
	}
}

// A presigned URL may contain a customer key, which must not be logged.
func TestCustomerKeyNotLogged(t *testing.T) {
	var log syncBuffer
	cfg := s3g.DefaultConfig()
	cfg.AccessLog = true
	url := serveStore(t, cfg, newStore(t), zerolog.New(&log))
	ask(t, "PUT", url+"/bucket", "")
	c := customer("c", "")
	query := neturl.Values{}
	for i := 0; i < len(c); i += 2 {
		query.Set(c[i], c[i+1])
	}
	key := neturl.QueryEscape(c[3])
	ask(t, "PUT", url+"/bucket/k", "x", c...)
	ask(t, "GET", url+"/bucket/k?"+query.Encode(), "")
	ask(t, "PUT", url+"/bucket/k", "x", append(c[:4:4], c[4], "AAAA")...)
	switch text := log.String(); {
	case !strings.Contains(text, "customer-key=-"):
		t.Errorf("the log lacks %q: %s", "customer-key=-", text)
	case strings.Contains(text, key):
		t.Errorf("the log must not contain %q: %s", key, text)
	case strings.Contains(text, c[3]):
		t.Errorf("the log must not contain %q: %s", c[3], text)
	}
}

var uploadID = regexp.MustCompile("<UploadId>([^<]+)</UploadId>")

func startUpload(t *testing.T, url string, k kind) string {
	t.Helper()
	status, h, body := ask(t, "POST", url+"?uploads", "", k.write...)
	id := uploadID.FindStringSubmatch(body)
	if status != 200 {
		t.Fatalf("status = %v, want 200: %s", status, body)
	}
	if id == nil {
		t.Fatalf("body = %q, want an upload ID", body)
	}
	checkEncryption(t, k.name+" upload", k, h)
	return id[1]
}

func completeUpload(t *testing.T, url string, k kind, etags []string) {
	t.Helper()
	var doc strings.Builder
	for i, etag := range etags {
		fmt.Fprintf(&doc, "<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", i+1, etag)
	}
	status, h, body := ask(t, "POST", url, "<CompleteMultipartUpload>"+doc.String()+"</CompleteMultipartUpload>", k.read...)
	if status != 200 {
		t.Fatalf("complete: status = %v, want 200: %s", status, body)
	}
	if !strings.Contains(body, fmt.Sprintf("-%d&quot;</ETag>", len(etags))) {
		t.Fatalf("complete: body = %q, want an ETag of %d parts", body, len(etags))
	}
	if k.read == nil { // as on AWS, the response of Complete has no headers about a customer key
		checkEncryption(t, k.name+" complete", k, h)
	}
}

var xmlETag = regexp.MustCompile("<ETag>&quot;([^<]+)&quot;</ETag>")

// An upload with two parts and one copied from an object with every other encryption can be read,
// including ranges across parts.
func TestEncryptedUploads(t *testing.T) {
	testenv.Medium(t)
	store, url := serveSSE(t)
	const big = 5<<20 + 33
	source := randomBody(3*sse.Chunk + 9)
	for _, k := range kinds() {
		if status, _, body := ask(t, "PUT", url+"/source-"+k.name, source, k.write...); status != 200 {
			t.Fatalf("%d %s", status, body)
		}
	}
	for _, k := range kinds() {
		name := "upload-" + k.name
		at := url + "/" + name + "?uploadId=" + startUpload(t, url+"/"+name, k)
		body := randomBody(2 * big)
		var etags []string
		for i, part := range []string{body[:big], body[big:]} {
			status, h, answer := ask(t, "PUT", fmt.Sprintf("%s&partNumber=%d", at, i+1), part, k.read...)
			if status != 200 {
				t.Fatalf("%s: %d %s", name, status, answer)
			}
			checkEncryption(t, name+" part", k, h)
			etags = append(etags, strings.Trim(h.Get("ETag"), `"`))
		}
		for _, from := range kinds() { // the last one stays
			header := append([]string{"x-amz-copy-source", "bucket/source-" + from.name, "x-amz-copy-source-range", "bytes=5-140000"}, append(k.read, from.source...)...)
			status, h, answer := ask(t, "PUT", at+"&partNumber=3", "", header...)
			etag := xmlETag.FindStringSubmatch(answer)
			if status != 200 {
				t.Fatalf("%s from %s: status = %v, want 200: %s", name, from.name, status, answer)
			}
			if etag == nil {
				t.Fatalf("%s from %s: answer = %q, want an ETag", name, from.name, answer)
			}
			checkEncryption(t, name+" copied part", k, h)
			etags = append(etags[:2], etag[1])
		}
		body += source[5:140001]
		completeUpload(t, at, k, etags)
		status, h, answer := ask(t, "GET", url+"/"+name, "", k.read...)
		if status != 200 {
			t.Errorf("%s: status = %v, want 200", name, status)
		}
		if answer != body {
			t.Errorf("%s: got %d bytes that differ from the %d written", name, len(answer), len(body))
		}
		checkEncryption(t, name+" GET", k, h)
		notInPlain(t, store, name, body, k.write != nil)
		for _, r := range [][2]int{{0, 0}, {big - 1, big}, {big, big}, {big - sse.Chunk, big + sse.Chunk}, {2*big - 5, len(body) - 1}, {100, len(body) - 100}} {
			status, _, answer := ask(t, "GET", url+"/"+name, "", append(k.read, "Range", fmt.Sprintf("bytes=%d-%d", r[0], r[1]))...)
			if status != 206 {
				t.Errorf("%s: bytes %v: status = %v, want 206", name, r, status)
			}
			if answer != body[r[0]:r[1]+1] {
				t.Errorf("%s: bytes %v: got %d bytes that differ from the %d wanted", name, r, len(answer), r[1]+1-r[0])
			}
		}
		if status, _, answer := ask(t, "GET", url+"/"+name+"?partNumber=2", "", k.read...); status != 206 {
			t.Errorf("%s: part 2: status = %v, want 206", name, status)
		} else if answer != body[big:2*big] {
			t.Errorf("%s: part 2: got %d bytes that differ from the %d wanted", name, len(answer), big)
		}
		for _, to := range kinds() { // copies of the whole multipart object
			header := append([]string{"x-amz-copy-source", "bucket/" + name}, append(to.write, k.source...)...)
			if status, _, answer := ask(t, "PUT", url+"/copy", "", header...); status != 200 {
				t.Errorf("%s to %s: %d %s", name, to.name, status, answer)
			}
			if status, _, answer := ask(t, "GET", url+"/copy", "", append(to.read, "Range", fmt.Sprintf("bytes=%d-%d", big-3, 2*big+3))...); status != 206 {
				t.Errorf("%s to %s: status = %v, want 206", name, to.name, status)
			} else if answer != body[big-3:2*big+4] {
				t.Errorf("%s to %s: got %d bytes that differ from the %d wanted", name, to.name, len(answer), big+7)
			}
		}
	}
}

// Parts need the key of their upload.
func TestEncryptedPartErrors(t *testing.T) {
	_, url := serveSSE(t)
	ask(t, "PUT", url+"/source", "source", customer("c", "")...)
	all := kinds()
	plain, managed, c := all[0], all[1], all[2]
	for _, tc := range []struct {
		name   string
		upload kind
		header []string
		want   string
	}{
		{"no key", c, nil, "The multipart upload initiate requested encryption."},
		{"another key", c, customer("d", ""), "did not match the ones used originally"},
		{"a key for a plain upload", plain, customer("c", ""), "The multipart upload initiate did not request encryption."},
		{"a key for an SSE-S3 upload", managed, customer("c", ""), "The multipart upload initiate did not request encryption."},
		{"copy without the source's key", plain, []string{"x-amz-copy-source", "bucket/source"}, "The object was stored using a form of Server Side Encryption."},
		{"copy without the upload's key", c, append([]string{"x-amz-copy-source", "bucket/source"}, c.source...), "The multipart upload initiate requested encryption."},
	} {
		at := url + "/k?partNumber=1&uploadId=" + startUpload(t, url+"/k", tc.upload)
		switch status, _, body := ask(t, "PUT", at, "x", tc.header...); {
		case status != 400:
			t.Errorf("%s: status = %v, want 400: %.300s", tc.name, status, body)
		case !strings.Contains(body, "<Code>InvalidRequest</Code>"):
			t.Errorf("%s: the body lacks %q: %s", tc.name, "<Code>InvalidRequest</Code>", body)
		case !strings.Contains(body, tc.want):
			t.Errorf("%s: the body lacks %q: %s", tc.name, tc.want, body)
		}
	}
	at := url + "/k?partNumber=1&uploadId=" + startUpload(t, url+"/k", plain)
	header := append([]string{"x-amz-copy-source", "bucket/source"}, customer("d", "copy-source-")...)
	if status, _, body := ask(t, "PUT", at, "", header...); status != 403 {
		t.Errorf("copy with another source key: status = %v, want 403: %s", status, body)
	} else if !strings.Contains(body, "AccessDenied") {
		t.Errorf("copy with another source key: body = %q, want it to contain AccessDenied", body)
	}
}

// aws:kms works with a Vault.
func TestKMS(t *testing.T) {
	cfg := ssetest.Vault(t, false, "main", "other")
	cfg.Key = "main"
	vault, err := sse.NewVault(cfg)
	if err != nil {
		t.Fatal(err)
	}
	_, url := serve(t, func(c *s3g.Config) { c.KMS = vault })
	ask(t, "PUT", url+"/bucket", "")
	url += "/bucket"
	body := randomBody(sse.Chunk + 50)
	contextOf := func(json string) string { return base64.StdEncoding.EncodeToString([]byte(json)) }
	for _, tc := range []struct {
		name   string
		header []string
		status int
		want   string // the key id in the response, or part of the error
	}{
		{"default", nil, 200, "main"},
		{"named", []string{sseName + "-aws-kms-key-id", "other", sseName + "-bucket-key-enabled", "true"}, 200, "other"},
		{"context", []string{sseName + "-context", contextOf(`{"a":"b"}`)}, 200, "main"},
		{"unknown key", []string{sseName + "-aws-kms-key-id", "gone"}, 400, "KMS.NotFoundException"},
		{"no context", []string{sseName + "-context", contextOf(`["a"]`)}, 400, "InvalidArgument"},
		{"context is no base64", []string{sseName + "-context", "{}"}, 400, "InvalidArgument"},
	} {
		status, h, answer := ask(t, "PUT", url+"/k", body, append([]string{sseName, "aws:kms"}, tc.header...)...)
		switch {
		case status != tc.status:
			t.Errorf("%s: status = %v, want %v: %.300s", tc.name, status, tc.status, answer)
		case status == 200 && h.Get(sseName+"-aws-kms-key-id") != tc.want:
			t.Errorf("%s: key id = %q, want %q", tc.name, h.Get(sseName+"-aws-kms-key-id"), tc.want)
		case status != 200 && !strings.Contains(answer, tc.want):
			t.Errorf("%s: the error lacks %q: %s", tc.name, tc.want, answer)
		}
		if status != 200 {
			continue
		}
		if strings.Trim(h.Get("ETag"), `"`) == md5Hex(body) {
			t.Errorf("%s: the ETag is the MD5", tc.name)
		}
		status, h, answer = ask(t, "GET", url+"/k", "")
		switch {
		case status != 200:
			t.Errorf("%s: status = %v, want 200", tc.name, status)
		case answer != body:
			t.Errorf("%s: got %d bytes that differ from the %d written", tc.name, len(answer), len(body))
		case h.Get(sseName) != "aws:kms":
			t.Errorf("%s: encryption = %q, want %q", tc.name, h.Get(sseName), "aws:kms")
		case h.Get(sseName+"-aws-kms-key-id") != tc.want:
			t.Errorf("%s: aws-kms-key-id = %q, want %q", tc.name, h.Get(sseName+"-aws-kms-key-id"), tc.want)
		case (h.Get(sseName+"-bucket-key-enabled") == "true") != (tc.name == "named"):
			t.Errorf("%s: bucket-key-enabled = %q, want it only for the named key", tc.name, h.Get(sseName+"-bucket-key-enabled"))
		}
	}
	copied := []string{"x-amz-copy-source", "bucket/k", sseName, "aws:kms", sseName + "-aws-kms-key-id", "other"}
	if status, _, answer := ask(t, "PUT", url+"/k2", "", copied...); status != 200 {
		t.Errorf("copy: %d %s", status, answer)
	}
	switch status, h, answer := ask(t, "GET", url+"/k2", ""); {
	case status != 200:
		t.Errorf("copy: status = %v, want 200", status)
	case answer != body:
		t.Errorf("copy: got %d bytes that differ from the %d written", len(answer), len(body))
	case h.Get(sseName+"-aws-kms-key-id") != "other":
		t.Errorf("copy: aws-kms-key-id = %q, want %q", h.Get(sseName+"-aws-kms-key-id"), "other")
	}
	at := url + "/k3?partNumber=1&uploadId=" + uploadOf(t, url+"/k3", sseName, "aws:kms")
	status, h, _ := ask(t, "PUT", at, body)
	completeUpload(t, strings.Replace(at, "partNumber=1&", "", 1), kind{read: []string{}}, []string{strings.Trim(h.Get("ETag"), `"`)})
	switch status, h, answer := ask(t, "GET", url+"/k3", ""); {
	case status != 200:
		t.Errorf("upload: status = %v, want 200", status)
	case answer != body:
		t.Errorf("upload: got %d bytes that differ from the %d written", len(answer), len(body))
	case h.Get(sseName) != "aws:kms":
		t.Errorf("upload: encryption = %q, want %q", h.Get(sseName), "aws:kms")
	}
	if status != 200 {
		t.Errorf("part: status = %v, want 200", status)
	}
	if h.Get(sseName) != "aws:kms" {
		t.Errorf("part: encryption = %q, want aws:kms", h.Get(sseName))
	}
}

func uploadOf(t *testing.T, url string, header ...string) string {
	t.Helper()
	_, _, body := ask(t, "POST", url+"?uploads", "", header...)
	id := uploadID.FindStringSubmatch(body)
	if id == nil {
		t.Fatal(body)
	}
	return id[1]
}

// Gateways with a new first key can read objects wrapped with the old one. A copy in place wraps
// the data key again, after which the old key can be removed. Without its key, an object returns
// a server error and no bytes.
func TestKeyRotation(t *testing.T) {
	store := newStore(t)
	gateway := func(ids ...string) string {
		cfg := s3g.DefaultConfig()
		cfg.ClusterKeys = keyring(t, ids...)
		return serveStore(t, cfg, store, zerolog.Nop()) + "/bucket"
	}
	old, both, fresh := gateway("old"), gateway("new", "old"), gateway("new")
	ask(t, "PUT", old, "")
	if status, _, body := ask(t, "PUT", old+"/k", "content", sseName, "AES256"); status != 200 {
		t.Fatalf("%d %s", status, body)
	}
	if status, _, body := ask(t, "GET", both+"/k", ""); status != 200 {
		t.Errorf("with both keys: status = %v, want 200: %s", status, body)
	} else if body != "content" {
		t.Errorf("with both keys: body = %q, want %q", body, "content")
	}
	if status, _, body := ask(t, "GET", fresh+"/k", ""); status != 500 {
		t.Errorf("without the old key: status = %v, want 500: %s", status, body)
	} else if !strings.Contains(body, "<Code>InternalError</Code>") {
		t.Errorf("without the old key: body = %q, want it to contain <Code>InternalError</Code>", body)
	}
	if status, _, body := ask(t, "PUT", both+"/k", "", "x-amz-copy-source", "bucket/k", sseName, "AES256"); status != 200 {
		t.Errorf("copy in place: %d %s", status, body)
	}
	if status, _, body := ask(t, "GET", fresh+"/k", ""); status != 200 {
		t.Errorf("wrapped anew: status = %v, want 200: %s", status, body)
	} else if body != "content" {
		t.Errorf("wrapped anew: body = %q, want %q", body, "content")
	}
}

// garbled returns other bytes than were stored.
type garbled struct{ *store }

func (g garbled) ReadObject(ctx context.Context, o client.Object, off, n int64) client.Reader {
	return garbledReader{g.store.ReadObject(ctx, o, off, n)}
}

type garbledReader struct{ client.Reader }

func (r garbledReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	for i := range p[:n] {
		p[i] ^= 1
	}
	return n, err
}

// Bytes that cannot be decrypted are never returned.
func TestDamagedBytes(t *testing.T) {
	store := newStore(t)
	cfg := s3g.DefaultConfig()
	cfg.ClusterKeys = keyring(t, "k1")
	sound, damaged := serveStore(t, cfg, store, zerolog.Nop()), serveStore(t, cfg, garbled{store}, zerolog.Nop())
	ask(t, "PUT", sound+"/bucket", "")
	ask(t, "PUT", sound+"/bucket/k", "content", sseName, "AES256")
	if status, _, body := ask(t, "GET", damaged+"/bucket/k", ""); status != 500 {
		t.Errorf("status = %v, want 500: %s", status, body)
	} else if !strings.Contains(body, "<Code>InternalError</Code>") {
		t.Errorf("body = %q, want it to contain <Code>InternalError</Code>", body)
	}
	if status, _, _ := ask(t, "PUT", damaged+"/bucket/copy", "", "x-amz-copy-source", "bucket/k"); status != 500 {
		t.Errorf("copied to plain: %d", status)
	}
	if status, _, _ := ask(t, "HEAD", sound+"/bucket/copy", ""); status != 404 {
		t.Errorf("a damaged copy was stored: %d", status)
	}
}

// The encryption fields of a form work like the headers of a PUT.
func TestPostEncrypted(t *testing.T) {
	store, url := serveSSE(t)
	for _, k := range kinds() {
		status, h, body := postForm(t, url, "the content of a form", append([]string{"key", k.name}, k.write...)...)
		if status != 204 {
			t.Errorf("%s: %d %s", k.name, status, body)
			continue
		}
		checkEncryption(t, k.name+" POST", k, h)
		if status, _, body := ask(t, "GET", url+"/"+k.name, "", k.read...); status != 200 {
			t.Errorf("%s: status = %v, want 200: %s", k.name, status, body)
		} else if body != "the content of a form" {
			t.Errorf("%s: body = %q, want %q", k.name, body, "the content of a form")
		}
		notInPlain(t, store, k.name, "the content of a form", k.write != nil)
	}
}

// While a source is constantly overwritten with different encryptions, every copy is one of its
// versions, complete and readable.
func TestCopyOfAMovingSource(t *testing.T) {
	_, url := serveSSE(t)
	managed, plain := kinds()[1], kinds()[0]
	bodies := map[string]bool{}
	var versions []string
	for i := range 4 {
		body := strings.Repeat(string(rune('a'+i)), sse.Chunk+i)
		versions = append(versions, body)
		bodies[body] = true
	}
	ask(t, "PUT", url+"/k", versions[0])
	done := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-done:
				return
			default:
				ask(t, "PUT", url+"/k", versions[i%4], [][]string{managed.write, plain.write}[i%2]...)
			}
		}
	})
	for i := range 40 {
		to := [][]string{managed.write, plain.write}[i/2%2]
		status, _, body := ask(t, "PUT", url+"/copy", "", append([]string{"x-amz-copy-source", "bucket/k"}, to...)...)
		if status == 503 { // the source was overwritten too often
			continue
		}
		if status != 200 {
			t.Errorf("%d %s", status, body)
		}
		if status, _, body := ask(t, "GET", url+"/copy", ""); status != 200 {
			t.Errorf("the copy: status = %v, want 200", status)
		} else if !bodies[body] {
			t.Errorf("the copy: got %d bytes, want one of the bodies that were written", len(body))
		}
	}
	close(done)
	wg.Wait()
}
