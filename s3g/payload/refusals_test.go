package payload_test

import (
	"errors"
	"io"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/s3g/payload"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// anySignature is a Verifier that accepts everything.
type anySignature struct{}

func (anySignature) Chunk([]byte, string) error   { return nil }
func (anySignature) Trailer([]byte, string) error { return nil }

// These bodies are well-formed, and yet they must not be stored.
func TestWellFormedBodiesThatAreRefused(t *testing.T) {
	const hashOfABC = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"
	const chunks = "3;chunk-signature=0\r\nabc\r\n0;chunk-signature=0\r\n\r\n"
	const sigV4A = "STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD"
	confirming := func(err error) payload.Options { return payload.Options{Confirm: func() error { return err }} }
	for _, c := range []struct {
		name, query, mode, body string
		options                 payload.Options
		want                    error
	}{
		{name: "the hash in the URL", query: "X-Amz-Content-Sha256=" + hashOfABC, body: "abc"},
		{name: "another hash in the URL", query: "X-Amz-Content-Sha256=" + hashOfABC, body: "abd",
			want: s3err.XAmzContentSHA256Mismatch},
		{name: "a sender who is still allowed", body: "abc", options: confirming(nil)},
		{name: "a sender who no longer is", body: "abc", options: confirming(s3err.AccessDenied),
			want: s3err.AccessDenied},
		{name: "SigV4A in open mode", mode: sigV4A, body: chunks},
		{name: "SigV4A in secure mode", mode: sigV4A, body: chunks, options: payload.Options{Verifier: anySignature{}},
			want: s3err.NotImplemented},
	} {
		r := httptest.NewRequest("PUT", "/bucket/key?"+c.query, strings.NewReader(c.body))
		r.Header.Set("X-Amz-Content-Sha256", c.mode)
		r.Header.Set("X-Amz-Decoded-Content-Length", "3")
		c.options.MaxSize = 100
		body, err := payload.Open(r, c.options)
		if err == nil {
			_, err = io.ReadAll(body)
			_ = body.Close()
		}
		if !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, err, c.want)
		}
	}
}
