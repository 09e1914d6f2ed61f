package payload_test

import (
	"bytes"
	"errors"
	"io"
	"strconv"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/s3g/payload"
)

// reference is a simple decoder for an unsigned aws-chunked body in memory.
func reference(body []byte, size int64, announced bool) ([]byte, error) {
	var out []byte
	for {
		line, rest, ok := bytes.Cut(body, []byte("\n"))
		if !ok || !bytes.HasSuffix(line, []byte("\r")) || len(line) > 1025 {
			return nil, errors.New("header")
		}
		digits, _, _ := strings.Cut(strings.TrimSuffix(string(line), "\r"), ";")
		n, err := strconv.ParseUint(digits, 16, 60)
		if err != nil || len(digits) > 15 || int64(n) > size-int64(len(out)) {
			return nil, errors.New("size")
		}
		body = rest
		if n == 0 {
			break
		}
		if uint64(len(body)) < n+2 || string(body[n:n+2]) != "\r\n" {
			return nil, errors.New("data")
		}
		out, body = append(out, body[:n]...), body[n+2:]
	}
	if int64(len(out)) != size || len(body) > 16<<10 {
		return nil, errors.New("length")
	}
	found := 0
	signature := false
	for line := range strings.SplitSeq(string(body), "\n") {
		line = strings.TrimSpace(line)
		if line == "" {
			continue
		}
		name, value, ok := strings.Cut(line, ":")
		name = strings.ToLower(strings.TrimSpace(name))
		switch {
		case !ok || signature:
			return nil, errors.New("trailer")
		case name == "x-amz-trailer-signature":
			signature = true
		case name != "x-amz-checksum-crc32" || !payload.Valid("CRC32", strings.TrimSpace(value)):
			return nil, errors.New("trailer")
		default:
			found++
		}
	}
	if found != 0 && !announced || found != 1 && announced {
		return nil, errors.New("trailers")
	}
	return out, nil
}

// FuzzChunked compares the result with that of reference, for reads and writes of all sizes.
func FuzzChunked(f *testing.F) {
	big := strings.Repeat("x", 8192)
	for _, s := range []string{
		"5\r\nhello\r\n0\r\nx-amz-checksum-crc32:NhCmhg==\r\n\r\n",
		"5;chunk-signature=ab\r\nhello\r\n0;chunk-signature=cd\r\nx-amz-checksum-crc32:NhCmhg==\n\r\nx-amz-trailer-signature:ef\r\n\r\n",
		"0\r\nx-amz-checksum-crc32:AAAAAA==\r\n\r\n",
		"2000\r\n" + big + "\r\n5\r\nhello\r\n0\r\n\r\n",
		"5\r\nhel", "0\r\n", "g\r\n", "5\r\nhello!\r\n0\r\n\r\n",
	} {
		f.Add([]byte(s), int64(5), true, uint8(1), uint8(3))
		f.Add([]byte(s), int64(8197), false, uint8(9), uint8(200))
	}
	f.Fuzz(func(t *testing.T, body []byte, size int64, announced bool, in, out uint8) {
		size &= 0xffff
		r := request(&stutter{r: bytes.NewReader(body), n: int(in) + 1}, -1, sha, unsigned, decoded, strconv.FormatInt(size, 10))
		if announced {
			r.Header.Set(trailer, "x-amz-checksum-crc32")
		}
		b, err := payload.Open(r, payload.Options{MaxSize: 1 << 40})
		if err != nil {
			t.Fatal(err)
		}
		defer b.Close()
		got, err := io.ReadAll(&stutter{r: b, n: int(out) + 1})
		want, wantErr := reference(body, size, announced)
		switch {
		case code(err) == "BadDigest" && wantErr == nil: // the reference does not compute it
		case (err == nil) != (wantErr == nil):
			t.Fatalf("got %v, reference %v", err, wantErr)
		case err == nil && !bytes.Equal(got, want):
			t.Fatalf("got %q, want %q", got, want)
		}
	})
}

// FuzzClaims checks that Open handles all headers.
func FuzzClaims(f *testing.F) {
	f.Add(unsigned, "5", "x-amz-checksum-crc32", helloMD5, "CRC32", helloCRC32)
	f.Add("UNSIGNED-PAYLOAD", "", "", "", "", "")
	f.Fuzz(func(t *testing.T, mode, length, trail, md5, alg, crc string) {
		r := request(strings.NewReader(hello), 5, sha, mode, decoded, length, trailer, trail, "Content-MD5", md5,
			"x-amz-sdk-checksum-algorithm", alg, "x-amz-checksum-crc32", crc)
		b, err := payload.Open(r, payload.Options{MaxSize: 1 << 40})
		if err != nil {
			if code(err) == err.Error() {
				t.Fatalf("no S3 error: %v", err)
			}
			return
		}
		defer b.Close()
		if _, err := io.ReadAll(b); err != nil && code(err) == err.Error() {
			t.Fatalf("no S3 error: %v", err)
		}
	})
}
