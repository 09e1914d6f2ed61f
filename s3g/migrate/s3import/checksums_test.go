package s3import_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/s3g/payload"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// A copy has the checksum of its original, whatever the algorithm, also if it was uploaded in parts.
func TestEveryChecksumIsKept(t *testing.T) {
	testenv.Medium(t)
	s, ctx := newStores(t), t.Context()
	s.makeBucket("bkt", false)
	send := func(e s3client.Endpoint, r s3client.Request) http.Header {
		t.Helper()
		c, err := s3client.New(e, minio.BucketLookupPath, 1)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		r.Bucket = "bkt"
		h, err := c.Send(ctx, r)
		if err != nil {
			t.Fatal(r.Method, r.Key, err)
		}
		return h
	}
	for _, algorithm := range payload.Algorithms() {
		key, name := "parts/"+algorithm, payload.Header(algorithm)
		id, err := s.from.NewMultipartUpload(ctx, "bkt", key, minio.PutObjectOptions{UserMetadata: map[string]string{"X-Amz-Checksum-Algorithm": algorithm}})
		if err != nil {
			t.Fatal(err)
		}
		part := send(s.options.From, s3client.Request{Method: "PUT", Key: key, Query: url.Values{"uploadId": {id}, "partNumber": {"1"}}, Body: strings.NewReader("x"), Size: 1})
		doc := "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>" + part.Get("Etag") + "</ETag><Checksum" + algorithm + ">" +
			part.Get(name) + "</Checksum" + algorithm + "></Part></CompleteMultipartUpload>"
		send(s.options.From, s3client.Request{Method: "POST", Key: key, Query: url.Values{"uploadId": {id}}, Body: strings.NewReader(doc), Size: int64(len(doc))})
		send(s.options.From, s3client.Request{Method: "PUT", Key: "whole/" + algorithm, Header: http.Header{name: part[name]}, Body: strings.NewReader("x"), Size: 1})
	}
	s.must()
	for _, algorithm := range payload.Algorithms() {
		for _, key := range []string{"whole/" + algorithm, "parts/" + algorithm} {
			head, name := s3client.Request{Method: "HEAD", Key: key, Header: http.Header{"X-Amz-Checksum-Mode": {"ENABLED"}}}, payload.Header(algorithm)
			want, got := send(s.options.From, head).Get(name), send(s.options.To, head).Get(name)
			if want == "" {
				t.Errorf("%s: the original has no checksum", key)
			}
			if got != want {
				t.Errorf("%s: checksum of the copy = %q, want %q", key, got, want)
			}
		}
	}
}
