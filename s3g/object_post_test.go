package s3g_test

import (
	"crypto/hmac"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/standalone"
)

const formType = "multipart/form-data; boundary=xyz"

// formBody returns a form with pairs of names and values, and the file f.txt.
func formBody(content string, fields ...string) string {
	var b strings.Builder
	for i := 0; i+1 < len(fields); i += 2 {
		fmt.Fprintf(&b, "--xyz\r\nContent-Disposition: form-data; name=%q\r\n\r\n%s\r\n", fields[i], fields[i+1])
	}
	fmt.Fprintf(&b, "--xyz\r\nContent-Disposition: form-data; name=\"file\"; filename=\"f.txt\"\r\nContent-Type: image/png\r\n\r\n%s\r\n--xyz--\r\n", content)
	return b.String()
}

// postForm posts the form of formBody.
func postForm(t testing.TB, url, content string, fields ...string) (int, http.Header, string) {
	t.Helper()
	c := http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	resp, err := c.Post(url, formType, strings.NewReader(formBody(content, fields...)))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, resp.Header, string(body)
}

// signedForm returns the fields of a form with a policy that has these conditions and is valid
// for an hour. Its signature is invalid, which open mode ignores.
func signedForm(conditions ...any) []string {
	return policyForm(append(conditions, map[string]string{"bucket": "bucket"})...)
}

// policyForm is signedForm without a condition for the bucket.
func policyForm(conditions ...any) []string {
	day := time.Now().UTC()
	doc, err := json.Marshal(map[string]any{
		"expiration": day.Add(time.Hour).Format("2006-01-02T15:04:05.000Z"),
		"conditions": append(conditions,
			[]string{"starts-with", "$x-amz-algorithm", ""}, []string{"starts-with", "$x-amz-credential", ""}, []string{"starts-with", "$x-amz-date", ""}),
	})
	if err != nil {
		panic(err) // cannot happen: there are only strings and numbers
	}
	return []string{
		"policy", base64.StdEncoding.EncodeToString(doc), "x-amz-algorithm", "AWS4-HMAC-SHA256", "x-amz-signature", "00",
		"x-amz-credential", "me/" + day.Format("20060102") + "/us-east-1/s3/aws4_request", "x-amz-date", day.Format("20060102T150405Z"),
	}
}

func TestPostObject(t *testing.T) {
	_, url := serve(t, nil)
	ask(t, "PUT", url+"/bucket", "")
	key := map[string]string{"key": "k"}
	rule := func(s ...any) []any { return s }
	with := func(fields []string, more ...string) []string { return append(more, fields...) }
	for _, tc := range []struct {
		name   string
		fields []string
		status int
		want   string // in the answer
	}{
		{"anonymous", []string{"key", "k"}, 204, ""},
		{"no key", nil, 400, "<Message>Bucket POST must contain a field named 'key'.  If it is specified, please check the order of the fields.</Message><ArgumentName>key</ArgumentName>"},
		{"empty key", []string{"key", ""}, 400, "User key must have a length greater than 0."},
		{"long key", []string{"key", strings.Repeat("k", 1025)}, 400, "KeyTooLongError"},
		{"impossible key", []string{"key", "\x01"}, 400, "InvalidURI"},
		{"status 200", []string{"key", "k", "success_action_status", "200"}, 200, ""},
		{"status 201", []string{"key", "a b", "success_action_status", "201"}, 201, "<PostResponse><Location>" + url + "/bucket/a%20b</Location><Bucket>bucket</Bucket><Key>a b</Key><ETag>&quot;9a0364b9e99bb480dd25e1f0284c8555&quot;</ETag></PostResponse>"},
		{"status 404", []string{"key", "k", "success_action_status", "404"}, 204, ""},
		{"canned acl", []string{"key", "k", "acl", "public-read"}, 204, ""},
		{"unknown acl", []string{"key", "k", "acl", "nonsense"}, 400, "InvalidArgument"},
		{"unknown storage class", []string{"key", "k", "x-amz-storage-class", "nonsense"}, 400, "InvalidStorageClass"},
		{"website redirect", []string{"key", "k", "x-amz-website-redirect-location", "/x"}, 204, ""},
		{"checksum", []string{"key", "k", "x-amz-checksum-crc32", "/sUwqQ=="}, 204, ""},
		{"wrong checksum", []string{"key", "k", "x-amz-checksum-crc32", "AAAAAA=="}, 400, "BadDigest"},
		{"wrong md5", []string{"key", "k", "content-md5", "1B2M2Y8AsgTpgAmY7PhCfg=="}, 400, "BadDigest"},
		{"tags that are no XML", []string{"key", "k", "tagging", "a=b"}, 400, "MalformedXML"},
		{"header that can't be", []string{"key", "k", "x-amz-meta-a", "b\nc"}, 400, "InvalidArgument"},
		{"signed", with(signedForm(key), "key", "k"), 204, ""},
		{"a policy without signature", []string{"key", "k", "policy", signedForm(key)[1]}, 400, "InvalidArgument"},
		{"a signature without policy", append([]string{"key", "k"}, signedForm(key)[2:]...), 400, "InvalidArgument"},
		{"signed, version 2", []string{"key", "k", "policy", signedForm(key)[1], "AWSAccessKeyId", "me", "signature", "AAAA"}, 204, ""},
		{"no policy document", []string{"key", "k", "policy", "bm8=", "AWSAccessKeyId", "me", "signature", "AAAA"}, 400, "InvalidPolicyDocument"},
		{"another key", with(signedForm(key), "key", "l"), 403, "Invalid according to Policy: Policy Condition failed: [\"eq\", \"$key\", \"k\"]"},
		{"an extra field", with(signedForm(key), "key", "k", "x-amz-meta-a", "b"), 403, "Extra input fields: x-amz-meta-a"},
		{"the file's name", with(signedForm(rule("starts-with", "$key", "f")), "key", "${filename}"), 204, ""},
		{"size", with(signedForm(key, rule("content-length-range", 7, 7)), "key", "k"), 204, ""},
		{"too large", with(signedForm(key, rule("content-length-range", 0, 6)), "key", "k"), 400, "<Code>EntityTooLarge</Code>"},
		{"not empty", with(signedForm(key, rule("content-length-range", 0, 0)), "key", "k"), 400, "<Code>EntityTooLarge</Code>"},
		{"too small", with(signedForm(key, rule("content-length-range", 8, 90)), "key", "k"), 400, "<Code>EntityTooSmall</Code>"},
	} {
		ask(t, "DELETE", url+"/bucket/k", "")
		status, h, body := postForm(t, url+"/bucket", "content", tc.fields...)
		if status != tc.status {
			t.Errorf("%s: status = %v, want %v: %s", tc.name, status, tc.status, body)
		}
		if !strings.Contains(body, tc.want) {
			t.Errorf("%s: body = %q, want it to contain %q", tc.name, body, tc.want)
		}
		if status < 300 {
			if h.Get("Etag") != `"9a0364b9e99bb480dd25e1f0284c8555"` {
				t.Errorf("%s: ETag = %q, want %q", tc.name, h.Get("Etag"), `"9a0364b9e99bb480dd25e1f0284c8555"`)
			}
			if !strings.HasPrefix(h.Get("Location"), url+"/bucket/") {
				t.Errorf("%s: Location = %q, want it to start with %q", tc.name, h.Get("Location"), url+"/bucket/")
			}
		}
		if got, _, _ := ask(t, "GET", url+"/bucket/k", ""); status >= 300 && got != 404 {
			t.Errorf("%s: refused, and stored", tc.name)
		}
	}
	for path, want := range map[string]string{"/absent": "NoSuchBucket", "/bucket?tomorrow": "NotImplemented"} {
		if status, _, body := postForm(t, url+path, "x", "key", "k"); !strings.Contains(body, want) {
			t.Errorf("%s: %d %s", path, status, body)
		}
	}
	if status, _, body := ask(t, "POST", url+"/bucket", "x"); status != 412 {
		t.Errorf("no form: status = %v, want 412: %s", status, body)
	} else if !strings.Contains(body, "multipart/form-data") {
		t.Errorf("no form: body = %q, want it to contain multipart/form-data", body)
	}
}

// GET returns the metadata from the fields.
func TestPostedObject(t *testing.T) {
	_, url := serve(t, nil)
	ask(t, "PUT", url+"/bucket", "")
	status, _, body := postForm(t, url+"/bucket", "content", "key", "dir/${filename}", "Content-Type", "text/x-mine", "Cache-Control", "no-store",
		"Content-Disposition", "attachment; filename=${filename}", "Content-Encoding", "br", "Content-Language", "gsw", "Expires", "never",
		"x-amz-meta-Name", "välue", "x-amz-storage-class", "STANDARD_IA", "x-ignore-me", "1", "submit", "go",
		"tagging", "<Tagging><TagSet><Tag><Key>a b</Key><Value>c+d</Value></Tag></TagSet></Tagging>", "x-amz-checksum-algorithm", "SHA1")
	if status != 204 {
		t.Fatalf("%d %s", status, body)
	}
	_, h, body := ask(t, "GET", url+"/bucket/dir/f.txt", "", "X-Amz-Checksum-Mode", "ENABLED")
	if body != "content" {
		t.Errorf("%q", body)
	}
	for name, want := range map[string]string{
		"Content-Type": "text/x-mine", "Cache-Control": "no-store", "Content-Disposition": "attachment; filename=f.txt", "Content-Encoding": "br",
		"Content-Language": "gsw", "Expires": "never", "X-Amz-Meta-Name": "välue", "X-Amz-Storage-Class": "STANDARD_IA", "X-Amz-Tagging-Count": "1",
		"X-Amz-Checksum-Sha1": "BA8G/XdAkkeNRQd09bowxdp4rMg=",
	} {
		if got := h.Get(name); got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
	if _, _, body := ask(t, "GET", url+"/bucket/dir/f.txt?tagging", ""); !strings.Contains(body, "<Key>a b</Key><Value>c+d</Value>") {
		t.Error(body)
	}
	postForm(t, url+"/bucket", "x", "key", "plain")
	if _, h, _ := ask(t, "HEAD", url+"/bucket/plain", ""); h.Get("Content-Type") != "binary/octet-stream" {
		t.Errorf("type of the file's part: %q", h.Get("Content-Type"))
	}
}

func TestPostRedirect(t *testing.T) {
	_, url := serve(t, nil)
	ask(t, "PUT", url+"/bucket", "")
	const query = "bucket=bucket&key=a+b&etag=%229dd4e461268c8034f5c8564e155c67a6%22"
	for _, tc := range []struct{ field, to, want string }{
		{"success_action_redirect", "https://www.example.com/done", "https://www.example.com/done?" + query},
		{"redirect", "http://www.example.com/", "http://www.example.com/?" + query},
		{"success_action_redirect", "http://www.example.com/?a=b", "http://www.example.com/?a=b&" + query},
		{"success_action_redirect", "/done", ""},
		{"success_action_redirect", "javascript:alert(1)", ""},
		{"success_action_redirect", ":", ""},
	} {
		status, h, _ := postForm(t, url+"/bucket", "x", "key", "a b", tc.field, tc.to, "success_action_status", "201")
		if tc.want == "" {
			if status != 201 {
				t.Errorf("%s: %d", tc.to, status)
			}
			continue
		}
		switch {
		case status != 303:
			t.Errorf("%s: status = %v, want 303", tc.to, status)
		case h.Get("Location") != tc.want:
			t.Errorf("%s: Location = %q, want %q", tc.to, h.Get("Location"), tc.want)
		case h.Get("Etag") == "":
			t.Errorf("%s: Etag is empty, want a value", tc.to)
		}
	}
}

// Files are streamed, so they can be larger than the memory for a request. A truncated form
// stores nothing.
func TestPostLargeAndTorn(t *testing.T) {
	_, url := serve(t, nil)
	ask(t, "PUT", url+"/bucket", "")
	content := strings.Repeat("0123456789abcdef", 1<<18) // 4 MiB
	if status, _, body := postForm(t, url+"/bucket", content, "key", "large"); status != 204 {
		t.Fatalf("%d %s", status, body)
	}
	if _, _, body := ask(t, "GET", url+"/bucket/large", ""); body != content {
		t.Errorf("%d bytes", len(body))
	}
	torn := "--xyz\r\nContent-Disposition: form-data; name=key\r\n\r\ntorn\r\n--xyz\r\nContent-Disposition: form-data; name=file\r\n\r\nhalf"
	status, _, body := ask(t, "POST", url+"/bucket", torn, "Content-Type", "multipart/form-data; boundary=xyz")
	if status != 400 {
		t.Errorf("status = %v, want 400: %s", status, body)
	}
	if !strings.Contains(body, "IncompleteBody") {
		t.Errorf("body = %q, want it to contain IncompleteBody", body)
	}
	if status, _, _ := ask(t, "GET", url+"/bucket/torn", ""); status != 404 {
		t.Errorf("stored: %d", status)
	}
}

// sign signs the form of signedForm with version 4.
func sign(fields []string, key, secret string) []string {
	fields = append([]string(nil), fields...)
	day, policy := "", ""
	for i := 0; i < len(fields); i += 2 {
		switch fields[i] {
		case "policy":
			policy = fields[i+1]
		case "x-amz-credential":
			fields[i+1] = key + strings.TrimPrefix(fields[i+1], "me")
			day = strings.Split(fields[i+1], "/")[1]
		}
	}
	mac := []byte("AWS4" + secret)
	for _, text := range []string{day, "us-east-1", "s3", "aws4_request", policy} {
		h := hmac.New(sha256.New, mac)
		h.Write([]byte(text))
		mac = h.Sum(nil)
	}
	for i := range fields {
		if i > 0 && fields[i-1] == "x-amz-signature" {
			fields[i] = hex.EncodeToString(mac)
		}
	}
	return fields
}

// signV2 signs the policy in fields with version 2.
func signV2(fields []string, key, secret string) []string {
	h := hmac.New(sha1.New, []byte(secret))
	h.Write([]byte(fields[1]))
	return []string{"policy", fields[1], "AWSAccessKeyId", key, "signature", base64.StdEncoding.EncodeToString(h.Sum(nil))}
}

func TestPostSecure(t *testing.T) {
	_, url, secret := serveSecure(t, nil)
	if status, _, body := answer(t, signer{"alice", secret}.request(t, "PUT", url+"/bucket", "", nil)); status != 200 {
		t.Fatalf("%d %s", status, body)
	}
	open := signedForm(map[string]string{"key": "k"}, map[string]string{"bucket": "bucket"})
	for _, tc := range []struct {
		name   string
		fields []string
		status int
		want   string
	}{
		{"version 4", sign(open, "alice", secret), 204, ""},
		{"version 2", signV2(open, "alice", secret), 204, ""},
		{"wrong secret", sign(open, "alice", secret+"x"), 403, "<Code>SignatureDoesNotMatch</Code>"},
		{"wrong secret, version 2", signV2(open, "alice", secret+"x"), 403, "<Code>SignatureDoesNotMatch</Code>"},
		{"not signed", open, 403, "<Code>InvalidAccessKeyId</Code>"},
		{"another user", sign(open, "bob", secret), 403, "<Code>InvalidAccessKeyId</Code>"},
		{"another policy", append(signedForm(map[string]string{"key": "k"}, map[string]string{"bucket": "bucket"}, []string{"starts-with", "$acl", ""})[:2], sign(open, "alice", secret)[2:]...), 403, "<Code>SignatureDoesNotMatch</Code>"},
		{"a token", append(sign(open, "alice", secret), "x-amz-security-token", "t"), 400, "<Code>InvalidToken</Code>"},
		{"anonymous", nil, 403, "<Code>AccessDenied</Code>"},
	} {
		status, _, body := postForm(t, url+"/bucket", "content", append([]string{"key", "k"}, tc.fields...)...)
		if status != tc.status {
			t.Errorf("%s: status = %v, want %v: %s", tc.name, status, tc.status, body)
		}
		if !strings.Contains(body, tc.want) {
			t.Errorf("%s: body = %q, want it to contain %q", tc.name, body, tc.want)
		}
		if strings.Contains(body, secret) {
			t.Errorf("%s: the response contains the secret", tc.name)
		}
	}
}

func TestPostWithoutV2(t *testing.T) {
	_, url, secret := serveSecure(t, func(c *s3g.Config) { c.SigV2 = false })
	form := append([]string{"key", "k"}, signV2(signedForm(map[string]string{"key": "k"}), "alice", secret)...)
	status, _, body := postForm(t, url+"/bucket", "x", form...)
	if status != 400 {
		t.Errorf("status = %v, want 400: %s", status, body)
	}
	if !strings.Contains(body, "AWS4-HMAC-SHA256") {
		t.Errorf("body = %q, want it to contain AWS4-HMAC-SHA256", body)
	}
}

// A gateway that has cached the old secret of a user accepts forms with the new one, as it does other requests.
func TestPostWithNewSecret(t *testing.T) {
	cluster, url, secret := serveSecure(t, nil)
	if status, _, body := answer(t, signer{"alice", secret}.request(t, "PUT", url+"/bucket", "", nil)); status != 200 {
		t.Fatalf("%d %s", status, body)
	}
	if err := standalone.ClientOf(cluster).ChangeSecret(t.Context(), "alice", "another-secret"); err != nil {
		t.Fatal(err)
	}
	open := signedForm(map[string]string{"key": "k"}, map[string]string{"bucket": "bucket"})
	form := append([]string{"key", "k"}, sign(open, "alice", "another-secret")...)
	// The gateway asks om again after a second, but the old secret would stay in its cache for thirty.
	for start, retry := time.Now(), time.Tick(100*time.Millisecond); ; <-retry {
		late := time.Since(start) > 3*time.Second
		if status, _, body := postForm(t, url+"/bucket", "content", form...); status == 204 {
			return
		} else if late {
			t.Fatalf("%d %s", status, body)
		}
	}
}

// A form whose policy has no condition for the bucket is refused.
func TestPostNeedsTheBucket(t *testing.T) {
	w := newTown(t)
	w.ok("alice", "PUT /bucket", "")
	for _, tc := range []struct {
		conditions []any
		status     int
	}{
		{[]any{map[string]string{"key": "k"}}, 403},
		{[]any{map[string]string{"key": "k"}, map[string]string{"bucket": "bucket"}}, 204},
	} {
		fields := sign(policyForm(tc.conditions...), "alice", w.signers["alice"].secret)
		if status, _, body := postForm(t, w.url+"/bucket", "x", append([]string{"key", "k"}, fields...)...); status != tc.status {
			t.Errorf("%v: %d %s", tc.conditions, status, body)
		}
	}
}
