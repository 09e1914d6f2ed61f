package admin_test

import (
	"bufio"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// openTrace starts a trace, whose body the caller must close.
func openTrace(t *testing.T, s3 *s3raw.Client, query string) *http.Response {
	t.Helper()
	now := time.Now().UTC()
	credential := "any/" + now.Format("20060102") + "//s3/aws4_request"
	trace, err := s3.Open(t.Context(), "GET", "/minio/admin/v3/trace"+query, nil, 0,
		"Authorization", "AWS4-HMAC-SHA256 Credential="+credential+", SignedHeaders=host, Signature=0",
		"X-Amz-Date", now.Format("20060102T150405Z"), "X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
	if err != nil {
		t.Fatal(err)
	}
	return trace
}

// earlierLines returns what a new trace sends before its first live request.
func earlierLines(t *testing.T, s3 *s3raw.Client, query string) (earlier []string) {
	t.Helper()
	trace := openTrace(t, s3, query)
	defer func() { _ = trace.Body.Close() }()
	s3.Do(t.Context(), "HEAD", "/photos/live-request", nil)
	for lines := bufio.NewScanner(trace.Body); lines.Scan(); {
		if strings.Contains(lines.Text(), "live-request") {
			return earlier
		}
		if strings.Contains(lines.Text(), "photos") {
			earlier = append(earlier, lines.Text())
		}
	}
	t.Fatalf("the trace ended with the status %s before the live request", trace.Status)
	return nil
}

func TestTraceHidesLinksInKeys(t *testing.T) {
	s3 := s3raw.New(ozonetest.Start(t).Endpoint())
	s3.MustPut(t, "/photos", nil)
	trace := openTrace(t, s3, "")
	defer func() { _ = trace.Body.Close() }()
	const path = "/photos/a%3FX-Amz-Signature%3DCONFIDENTIAL"
	s3.Do(t.Context(), "PUT", path, nil, "X-Amz-Copy-Source", path+"0") // the error names the missing source

	lines := bufio.NewScanner(trace.Body)
	for lines.Scan() {
		if strings.Contains(lines.Text(), "CopyObject") {
			break
		}
	}
	if err := lines.Err(); err != nil {
		t.Fatal(err)
	}
	if got := lines.Text(); strings.Contains(got, "CONFIDENTIAL") || !strings.Contains(got, "/photos/a?…") {
		t.Errorf("got the line %q, want the key without its signature", got)
	}
}

func TestConsoleTraceBeginsWithTheLastFailures(t *testing.T) {
	s3 := s3raw.New(ozonetest.Start(t).Endpoint())
	s3.MustPut(t, "/photos", nil)
	s3.MustPut(t, "/photos/film", make([]byte, 32<<20))
	for i := range 120 {
		if i == 50 { // as a mount does at a seek
			download, err := s3.Open(t.Context(), "GET", "/photos/film", nil, 0)
			if err != nil {
				t.Fatal(err)
			}
			_ = download.Body.Close()
		}
		s3.Do(t.Context(), "GET", fmt.Sprintf("/photos/absent-%03d?a=CONFIDENTIAL", i), nil, "Other", "CONFIDENTIAL")
	}
	s3.Do(t.Context(), "GET", "/photos/a%3FX-Amz-Signature=CONFIDENTIAL", nil)
	s3.Do(t.Context(), "GET", "/photos/"+strings.Repeat("k", 5000), nil)
	s3.Do(t.Context(), "DELETE", "/photos/success", nil)
	s3.Do(t.Context(), "HEAD", "/photos/lookup", nil)
	s3.Do(t.Context(), "GET", "/photos?cors", nil, "X-Ozone-Console", "1")
	s3.Do(t.Context(), "GET", "/", nil) // the connection serves it only after the others have been recorded

	rows := earlierLines(t, s3, "?ozone-rows")
	if len(rows) != 100 {
		t.Fatalf("got %d rows, want 100", len(rows))
	}
	for i, row := range rows {
		hasExactKey := i < 98
		if want := fmt.Sprintf("absent-%03d", i+22); hasExactKey && !strings.Contains(row, want) {
			t.Errorf("row %d: got %s, want %s", i, row, want)
		}
		if got := strings.Contains(row, "namesObject"); got != hasExactKey {
			t.Errorf("%s links to an object: got %v, want %v", row, got, hasExactKey)
		}
		if strings.Contains(row, "CONFIDENTIAL") {
			t.Errorf("got %s, want no header, query or signature", row)
		}
		if len(row) > 3000 {
			t.Errorf("row %d: got %d bytes, want at most 3000", i, len(row))
		}
	}
	if got := earlierLines(t, s3, ""); len(got) > 0 {
		t.Errorf("mc admin trace begins with %q, want only live requests", got)
	}
}

func TestConsoleTraceExplainsRefusedSignatures(t *testing.T) {
	store := ozonetest.Start(t, ozonetest.Secure(), ozonetest.Set("mini.s3g.root.access.key", "admin"),
		ozonetest.Set("mini.s3g.root.secret.key", "admin-secret"))
	s3 := s3raw.New(store.Endpoint())
	s3.Do(t.Context(), "GET", "/photos/a?AWSAccessKeyId=admin&Signature=c2ln&Expires=1", nil)
	s3.Sign = s3raw.SignAs("admin", "wrong")
	s3.Do(t.Context(), "GET", "/photos/b", nil)
	s3.Sign = func(r *http.Request) error { // the admin API is signed without a region
		keys := aws.Credentials{AccessKeyID: "admin", SecretAccessKey: "admin-secret"}
		r.Header.Set(s3raw.PayloadHash, "UNSIGNED-PAYLOAD")
		return v4.NewSigner().SignHTTP(r.Context(), keys, r, "UNSIGNED-PAYLOAD", "s3", "", time.Now())
	}

	rows := strings.Join(earlierLines(t, s3, "?ozone-rows"), "\n")
	for _, want := range []string{"The presigned link has expired.", "The secret key is wrong"} {
		if !strings.Contains(rows, want) {
			t.Errorf("got the rows %s, want %q in them", rows, want)
		}
	}
}
