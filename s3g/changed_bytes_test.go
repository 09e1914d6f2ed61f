package s3g_test

import (
	"bufio"
	"bytes"
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"fmt"
	"hash"
	"hash/crc32"
	"hash/crc64"
	"io"
	"maps"
	"mime/multipart"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/cespare/xxhash/v2"
	miniosigner "github.com/minio/minio-go/v7/pkg/signer"
	"github.com/rs/zerolog"
	"github.com/zeebo/xxh3"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// TestEveryChangedByte plays an attacker on the wire. It replaces each byte of an upload with several kinds of values.
// The request must be refused and store nothing, or the stored object must be the signed one. A changed signature or
// checksum must always be refused. The smaller form tries one kind of value for each byte.
func TestEveryChangedByte(t *testing.T) {
	testenv.Medium(t)
	testenv.WithoutRace(t)
	w := newWire(t)
	random := testenv.Rand(t)
	for _, form := range protectedUploads(t) {
		signed := form.text(t)
		w.wantStored(form, signed)
		proofs := proof.FindAllStringSubmatchIndex(signed, -1)
		for at := strings.Index(signed, form.coveredFrom); at < len(signed); at++ {
			values := replacementsOf(signed[at])
			if testenv.Quick() {
				values = values[random.IntN(len(values)):][:1]
			}
			for _, value := range values {
				changed := signed[:at] + string([]byte{value}) + signed[at+1:]
				mustRefuse := slices.ContainsFunc(proofs, func(p []int) bool {
					return !isSameProof(signed[p[2]:p[3]], changed[p[2]:p[3]])
				})
				w.check(form, changed, mustRefuse)
			}
		}
		if t.Failed() {
			return
		}
	}
}

// TestMalformedProofsCoverNoForgery replaces each signature and checksum of an upload with values that cannot be
// decoded, or that are too short. It also replaces all of them in the body at once, and forges the content.
func TestMalformedProofsCoverNoForgery(t *testing.T) {
	w := newWire(t)
	for _, form := range protectedUploads(t) {
		signed := form.text(t)
		w.wantStored(form, signed)
		proofs := proof.FindAllStringSubmatchIndex(signed, -1)
		if len(proofs) == 0 {
			t.Fatalf("%s: got no signature or checksum in\n%s", form.name, signed)
		}
		body := strings.Index(signed, "\r\n\r\n")
		for _, spoil := range []func(string) string{
			func(p string) string { return strings.Repeat("!", len(p)) },
			func(p string) string { return strings.Repeat(" ", len(p)) },
			func(p string) string { return p[:4] + strings.Repeat(" ", len(p)-4) },
		} {
			forged := strings.Replace(signed, signedContent[:4], "EVIL", 1)
			for _, p := range proofs {
				from, to := p[2], p[3]
				if from < strings.Index(signed, form.coveredFrom) {
					continue
				}
				w.check(form, signed[:from]+spoil(signed[from:to])+signed[to:], true)
				if from > body {
					forged = forged[:from] + spoil(signed[from:to]) + forged[to:]
				}
			}
			w.check(form, forged, true)
		}
	}
}

// replacementsOf returns other bytes: one of the same class, the other case, a letter that is no hexadecimal digit, a
// digit, separators, and one outside of ASCII.
func replacementsOf(b byte) []byte {
	values := []byte{b ^ 1, b ^ 0x20, 'z', '0', ' ', '\n', ';', '%', b | 0x80}
	return slices.DeleteFunc(values, func(value byte) bool { return value == b })
}

// proof matches a signature or a checksum, as its first group. It leaves out the padding of base64.
var proof = regexp.MustCompile(`(?i)(?:signature[=:]|AWS root:|content-md5: |x-amz-checksum-\w+: ?|` +
	`name="(?:x-amz-)?(?:signature|checksum-crc32)"\r\n\r\n)((?:[\w+/]|%2[BF]){6,})`)

// isSameProof reports whether two texts are spellings of one value. Hexadecimal digits have two cases, and the last
// digit of base64 has spare bits.
func isSameProof(a, b string) bool {
	if len(a) == 2*sha256.Size {
		return strings.EqualFold(a, b)
	}
	unescape := strings.NewReplacer("%2B", "+", "%2b", "+", "%2F", "/", "%2f", "/")
	first, _ := base64.RawStdEncoding.DecodeString(unescape.Replace(a))
	second, err := base64.RawStdEncoding.DecodeString(unescape.Replace(b))
	return err == nil && bytes.Equal(first, second)
}

const (
	signedSecret  = "the-secret-of-root"
	signedContent = "signed content, in chunks"
	signedURL     = "http://localhost/bucket/key"
	colourHeader  = "X-Amz-Meta-Colour"
)

// A protectedUpload is one way to protect the upload of signedContent to signedURL.
type protectedUpload struct {
	name        string
	request     *http.Request
	coveredFrom string // only the bytes from this text on are changed; "": all
	isAnonymous bool   // nothing could protect metadata, so the object has none
}

// text returns the request as it is on the wire.
func (f protectedUpload) text(t *testing.T) string {
	var text strings.Builder
	if err := f.request.Write(&text); err != nil {
		t.Fatalf("%s: %v", f.name, err)
	}
	return text.String()
}

// closableHash is a hash as minio-go wants it.
type closableHash struct{ hash.Hash }

func (closableHash) Close() {}

func checksumsOfContent() map[string]string {
	const nvmePolynomial = 0x9a6c9329ac4bc9b5
	sums := map[string]string{}
	for name, h := range map[string]hash.Hash{
		"crc32": crc32.NewIEEE(), "crc32c": crc32.New(crc32.MakeTable(crc32.Castagnoli)),
		"crc64nvme": crc64.New(crc64.MakeTable(nvmePolynomial)), "md5": md5.New(), "sha1": sha1.New(),
		"sha256": sha256.New(), "sha512": sha512.New(), "xxhash64": xxhash.New(), "xxhash3": xxh3.New(),
		"xxhash128": xxh3.New128(),
	} {
		h.Write([]byte(signedContent))
		sums["x-amz-checksum-"+name] = base64.StdEncoding.EncodeToString(h.Sum(nil))
	}
	return sums
}

// protectedUploads returns uploads that AWS's SDK and minio-go have signed. Their chunks have at least 64 KiB, so the
// signer of the conformance tests makes the bodies with several chunks.
func protectedUploads(t *testing.T) []protectedUpload {
	put := func(url, body string, header ...string) *http.Request {
		r, err := s3raw.NewRequest(t.Context(), "PUT", url, strings.NewReader(body), header...)
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	blue := func(header ...string) *http.Request {
		return put(signedURL, signedContent, append(header, colourHeader, "blue")...)
	}
	bySDK := func(r *http.Request) *http.Request {
		if err := s3raw.SignAs("root", signedSecret)(r); err != nil {
			t.Fatal(err)
		}
		return r
	}
	streamed := func(trailer http.Header) *http.Request {
		r := blue()
		r.Trailer = trailer
		return miniosigner.StreamingSignV4(r, "root", signedSecret, "", "us-east-1", r.ContentLength, time.Now().UTC(),
			closableHash{sha256.New()})
	}
	chunked := func(mode, checksum, value string) *http.Request {
		ours := conformance.Signer{AccessKey: "root", Secret: signedSecret, Time: time.Now()}
		r := blue("X-Amz-Decoded-Content-Length", fmt.Sprint(len(signedContent)), "X-Amz-Trailer", checksum)
		isSigned := !strings.Contains(mode, "UNSIGNED")
		body := ours.Chunks(ours.Header(r, mode), signedContent, 10, checksum+":"+value, isSigned)
		r.Body = io.NopCloser(strings.NewReader(body))
		r.ContentLength = int64(len(body))
		return r
	}
	withMD5 := func() *http.Request { return blue("Content-MD5", digestOf(signedContent)) }
	contentHash := conformance.SHA256(signedContent)
	presigned, presignedHeader, err := v4.NewSigner().PresignHTTP(t.Context(),
		aws.Credentials{AccessKeyID: "root", SecretAccessKey: signedSecret},
		put(signedURL+"?X-Amz-Expires=900", signedContent, colourHeader, "blue", s3raw.PayloadHash, contentHash),
		contentHash, "s3", "us-east-1", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	presignedBySDK := put(presigned, signedContent)
	presignedBySDK.Header = presignedHeader

	const crcHeader = "x-amz-checksum-crc32"
	const body = "\r\n\r\n"
	sums := checksumsOfContent()
	forms := []protectedUpload{
		{name: "header", request: bySDK(blue(s3raw.PayloadHash, contentHash))},
		{name: "header with Content-MD5", request: bySDK(withMD5())},
		{name: "presigned with a hash", request: presignedBySDK},
		{name: "presigned", request: miniosigner.PreSignV4(*withMD5(), "root", signedSecret, "", "us-east-1", 900)},
		{name: "header of version 2", request: miniosigner.SignV2(*withMD5(), "root", signedSecret, false)},
		{name: "presigned with version 2",
			request: miniosigner.PreSignV2(*withMD5(), "root", signedSecret, 900, false)},
		{name: "signed chunk", request: streamed(nil)},
		{name: "signed trailer", request: streamed(http.Header{crcHeader: {sums[crcHeader]}})},
		{name: "several signed chunks", coveredFrom: body,
			request: chunked("STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER", crcHeader, sums[crcHeader])},
		{name: "form", request: signedPost(t, false)},
		{name: "form of version 2", request: signedPost(t, true)},
		// The anonymous uploads show that a checksum is checked even if no signature covers it.
		{name: "Content-MD5", coveredFrom: digestOf(signedContent), isAnonymous: true,
			request: put(signedURL, signedContent, "Content-MD5", digestOf(signedContent))},
	}
	for _, name := range slices.Sorted(maps.Keys(sums)) {
		trailer := protectedUpload{name: "unsigned trailer " + name, coveredFrom: body,
			request: chunked("STREAMING-UNSIGNED-PAYLOAD-TRAILER", name, sums[name])}
		if name == crcHeader {
			trailer.coveredFrom = ""
		}
		forms = append(forms, trailer, protectedUpload{name: name, coveredFrom: sums[name], isAnonymous: true,
			request: put(signedURL, signedContent, name, sums[name])})
	}
	return forms
}

// signedPost returns a browser upload whose policy fixes each field, and through a checksum the file.
func signedPost(t *testing.T, version2 bool) *http.Request {
	now := time.Now().UTC()
	fields := map[string]string{"key": "key", colourHeader: "blue", "x-amz-checksum-crc32": crc32Of(signedContent)}
	if !version2 {
		fields["x-amz-algorithm"] = "AWS4-HMAC-SHA256"
		fields["x-amz-credential"] = miniosigner.GetCredential("root", "us-east-1", now, miniosigner.ServiceTypeS3)
		fields["x-amz-date"] = now.Format("20060102T150405Z")
	}
	conditions := `{"bucket":"bucket"}`
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		conditions += fmt.Sprintf(",{%q:%q}", name, fields[name])
	}
	policy := base64.StdEncoding.EncodeToString(fmt.Appendf(nil, `{"expiration":%q,"conditions":[%s]}`,
		now.Add(time.Hour).Format(time.RFC3339), conditions))
	fields["policy"] = policy
	if version2 {
		fields["AWSAccessKeyId"] = "root"
		fields["signature"] = miniosigner.PostPresignSignatureV2(policy, signedSecret)
	} else {
		fields["x-amz-signature"] = miniosigner.PostPresignSignatureV4(policy, now, signedSecret, "us-east-1")
	}
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	_ = form.SetBoundary("X") // which is valid, and writes to a buffer do not fail
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		_ = form.WriteField(name, fields[name])
	}
	_ = form.WriteField("file", signedContent)
	_ = form.Close()
	r, err := s3raw.NewRequest(t.Context(), "POST", "http://localhost/bucket", &body,
		"Content-Type", form.FormDataContentType())
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// A wire takes the text of requests to a gateway in secure mode.
type wire struct {
	t       *testing.T
	gateway http.Handler
	store   *client.Client
	public  bool // anybody may write to the bucket
}

func newWire(t *testing.T) *wire {
	cfg := s3g.DefaultConfig()
	cfg.Secure = true
	cfg.RootAccessKey = "root"
	cfg.RootSecretKey = signedSecret
	store := standalone.ClientOf(ozonetest.Start(t, ozonetest.Secure(), publicACLs, ozonetest.DataDir(testenv.FastTempDir(t))))
	gateway, err := s3g.Guarded(t, cfg, store, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	w := &wire{t: t, gateway: gateway, store: store}
	w.asRoot("PUT", "/bucket")
	return w
}

func (w *wire) asRoot(method, path string, header ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequestWithContext(w.t.Context(), method, "http://localhost"+path, nil)
	for pair := range slices.Chunk(header, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	conformance.Signer{AccessKey: "root", Secret: signedSecret}.Header(r, "UNSIGNED-PAYLOAD")
	response := httptest.NewRecorder()
	w.gateway.ServeHTTP(response, r)
	if response.Code >= 300 {
		w.t.Fatalf("%s %s: got the status %d, want a success: %s", method, path, response.Code, response.Body)
	}
	return response
}

// send returns the response to a request, and a description of the objects in the bucket, which it then deletes.
func (w *wire) send(text string) (response *httptest.ResponseRecorder, stored string) {
	response = httptest.NewRecorder()
	r, err := http.ReadRequest(bufio.NewReader(strings.NewReader(text)))
	if err != nil {
		response.Code = http.StatusBadRequest // as from net/http's server
		return response, ""
	}
	r.RemoteAddr = "192.0.2.1:1234"
	w.gateway.ServeHTTP(response, r.WithContext(w.t.Context()))
	listing, err := w.store.ListObjects(w.t.Context(), client.S3Bucket("bucket"), client.ListOptions{Limit: 10})
	if err != nil {
		w.t.Fatal(err)
	}
	for _, object := range listing.Objects {
		got := w.asRoot("GET", "/bucket/"+object.Key)
		stored += fmt.Sprintf("%s: %s %q", object.Key, got.Body, got.Header()[strings.ToLower(colourHeader)])
		w.asRoot("DELETE", "/bucket/"+object.Key)
	}
	return response, stored
}

func (f protectedUpload) object() string {
	if f.isAnonymous {
		return "key: " + signedContent + " []"
	}
	return "key: " + signedContent + ` ["blue"]`
}

// wantStored checks that the unchanged request works. It opens the bucket only for the anonymous forms, because the
// others may become anonymous through a change.
func (w *wire) wantStored(form protectedUpload, text string) {
	if w.public != form.isAnonymous {
		w.public = form.isAnonymous
		acl := "private"
		if w.public {
			acl = "public-read-write"
		}
		w.asRoot("PUT", "/bucket?acl", "X-Amz-Acl", acl)
	}
	if response, stored := w.send(text); stored != form.object() {
		w.t.Fatalf("%s: got the object %q, want %q\n%s\n%s", form.name, stored, form.object(), text, response.Body)
	}
}

func (w *wire) check(form protectedUpload, text string, mustRefuse bool) {
	response, stored := w.send(text)
	isRefusal := response.Code/100 == 4 || response.Code == http.StatusNotImplemented
	switch {
	case isRefusal && stored != "":
		w.t.Errorf("%s: got the object %q after a refusal, want none\n%q", form.name, stored, text)
	case isRefusal:
	case mustRefuse || response.Code >= 300:
		w.t.Errorf("%s: got the status %d, want a refusal\n%q\n%s", form.name, response.Code, text, response.Body)
	case stored != form.object():
		w.t.Errorf("%s: got the object %q, want %q\n%q", form.name, stored, form.object(), text)
	}
}
