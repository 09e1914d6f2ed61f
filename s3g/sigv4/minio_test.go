package sigv4_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"hash"
	"hash/crc32"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/minio/minio-go/v7/pkg/signer"

	"github.com/mini-ozone/mini-ozone/s3g/payload"
	"github.com/mini-ozone/mini-ozone/s3g/sigv4"
)

// hasher implements the interface of minio-go's signer.
type hasher struct{ hash.Hash }

func (hasher) Close() {}

// TestAgainstMinio verifies bodies that minio-go signs, chunk by chunk, with and
// without a trailing checksum (which has a bare LF before its CRLF), and for an empty region.
func TestAgainstMinio(t *testing.T) {
	for _, size := range []int{0, 1, 65535, 65536, 65537, 200_000} {
		for _, trailing := range []bool{false, true} {
			region := map[bool]string{true: "us-east-1"}[trailing]
			data := bytes.Repeat([]byte("minio"), size/5+1)[:size]
			req, err := http.NewRequest(http.MethodPut, "http://localhost:9878/b/k", bytes.NewReader(data))
			if err != nil {
				t.Fatal(err)
			}
			req.ContentLength = int64(size)
			if trailing {
				sum := crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli))
				value := base64.StdEncoding.EncodeToString([]byte{byte(sum >> 24), byte(sum >> 16), byte(sum >> 8), byte(sum)})
				req.Trailer = http.Header{"X-Amz-Checksum-Crc32c": {value}}
			}
			req = signer.StreamingSignV4(req, "AKID", "secret", "", region, int64(size), now, hasher{sha256.New()})
			body, err := io.ReadAll(req.Body)
			if err != nil {
				t.Fatal(err)
			}
			open := func(body []byte, secret string) ([]byte, error) {
				r := httptest.NewRequest(http.MethodPut, "http://localhost:9878/b/k", bytes.NewReader(body))
				r.Header = req.Header
				a, err := sigv4.Parse(r, now)
				if err != nil {
					return nil, err
				}
				if err := a.Verify(r, "secret"); err != nil {
					return nil, err
				}
				b, err := payload.Open(r, payload.Options{MaxSize: 1 << 40, Verifier: a.ChunkSigner(secret)})
				if err != nil {
					return nil, err
				}
				defer b.Close()
				return io.ReadAll(b)
			}
			got, err := open(body, "secret")
			if err != nil {
				t.Errorf("%d bytes, trailing %v: %v", size, trailing, err)
			} else if !bytes.Equal(got, data) {
				t.Errorf("%d bytes, trailing %v: got %d bytes that differ from the %d wanted", size, trailing, len(got), len(data))
			}
			if _, err := open(body, "other"); code(err) != "SignatureDoesNotMatch" {
				t.Errorf("%d bytes, trailing %v, other secret: %v", size, trailing, err)
			}
			if size > 0 {
				bad := bytes.Clone(body)
				bad[bytes.IndexByte(bad, 'm')] ^= 1
				if _, err := open(bad, "secret"); err == nil {
					t.Errorf("%d bytes, trailing %v: changed bytes pass", size, trailing)
				}
			}
		}
	}
}

func TestUnicodeSpacesInHeaders(t *testing.T) {
	const screenshot = "attachment; filename=9.41\u202fAM.png"
	for _, c := range []struct {
		name, signed, sent string
		isValid            bool
	}{
		{"Content-Disposition", screenshot, screenshot, true},
		{"X-Amz-Meta-Name", "a \u3000b\u00a0", "a \u3000b\u00a0", true},
		{"If-None-Match", "*", "*\u00a0", false},
		{"Content-Disposition", "attachment", "\u00a0attachment", false},
		{"X-Amz-Copy-Source", "b/a b", "b/a\u00a0b", false},
	} {
		r := httptest.NewRequest("PUT", "http://host/b/k", nil)
		r.Header.Set(c.name, c.signed)
		r = signer.PreSignV4(*r, "key", "secret", "", "us-east-1", 600)
		r.Header.Set(c.name, c.sent)
		a, err := sigv4.Parse(r, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		if err := a.Verify(r, "secret"); (err == nil) != c.isValid {
			t.Errorf("%s: %q, signed as %q: got %v, want valid: %v", c.name, c.sent, c.signed, err, c.isValid)
		}
	}
}
