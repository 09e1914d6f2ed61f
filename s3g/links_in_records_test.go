package s3g_test

import (
	"bufio"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// Applications spoil presigned links in many ways. A reader of a record could repair such a link, and use it.
func TestNoRecordShowsALink(t *testing.T) {
	var log syncBuffer
	settings := standalone.FixtureSettings()
	delete(settings, "mini.s3g.audit.file")
	settings["mini.s3g.bucket.logging.interval"] = "100ms"
	store := startWithLog(t, settings, zerolog.New(&log).Level(zerolog.DebugLevel))
	defer func() { _ = store.Close() }()
	root := s3raw.New(store.Endpoint())
	root.Sign = s3raw.SignAs(standalone.FixtureAccessKey, standalone.FixtureSecretKey)
	stranger := s3raw.New(store.Endpoint())
	root.MustPut(t, "/bucket", nil)
	root.MustPut(t, "/logs", nil)
	root.MustPut(t, "/bucket?logging", []byte(loggingTo("logs", "")))

	admin := s3raw.New(store.Endpoint())
	admin.Sign = func(r *http.Request) error { // for an empty region, as MinIO's clients do
		root := aws.Credentials{AccessKeyID: standalone.FixtureAccessKey, SecretAccessKey: standalone.FixtureSecretKey}
		r.Header.Set(s3raw.PayloadHash, "UNSIGNED-PAYLOAD")
		return v4.NewSigner().SignHTTP(r.Context(), root, r, "UNSIGNED-PAYLOAD", "s3", "", time.Now())
	}
	streams := map[string]*bufio.Scanner{}
	for name, query := range map[string]string{"mc admin trace": "", "the console": "?ozone-rows"} {
		trace, err := admin.Open(t.Context(), "GET", "/minio/admin/v3/trace"+query, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = trace.Body.Close() }()
		streams[name] = bufio.NewScanner(trace.Body)
	}

	const secret = "c0ffee"
	for _, spoil := range []func(string) string{
		func(query string) string { return query },
		strings.NewReplacer("&", `\u0026`).Replace,
		strings.NewReplacer("&", `\u0026`, "=", `\u003d`).Replace,
		strings.NewReplacer("&", "&amp;", "=", "&%23x3D;").Replace,
		strings.NewReplacer("&", "%26").Replace,
		url.QueryEscape,
	} {
		for _, first := range []string{"X-Amz-Expires=60", "partNumber=1", "partNumber=1&uploadId=u"} {
			query := spoil(first + "&X-Amz-Signature=" + secret)
			link := "/bucket/k?" + query
			stranger.Do(t.Context(), "PUT", link, nil)
			root.Do(t.Context(), "PUT", link, nil)
			stranger.Do(t.Context(), "GET", "/bucket/k", nil, "Referer", link, "User-Agent", link)
			stranger.Do(t.Context(), "OPTIONS", "/bucket/k", nil, "Origin", link, "Access-Control-Request-Method", "PUT")
			for _, text := range []string{url.QueryEscape(link), url.QueryEscape(url.QueryEscape(link))} {
				root.Do(t.Context(), "GET", "/bucket/"+text, nil)
				root.Do(t.Context(), "HEAD", "/bucket/k?versionId="+text, nil)
				root.Do(t.Context(), "PUT", "/bucket/k", nil, "X-Amz-Copy-Source", "bucket/"+text)
				stranger.Do(t.Context(), "GET", "/bucket?prefix="+text, nil)
			}
			escaped := strings.ReplaceAll(link, "&", "&amp;")
			deletion := "<Delete><Object><Key>" + escaped + "</Key></Object><Object><Key>k</Key><VersionId>" + escaped +
				"</VersionId></Object></Delete>"
			root.Do(t.Context(), "POST", "/bucket?delete", []byte(deletion), "Content-MD5", contentMD5(deletion))
		}
	}
	const last = "last-request"
	root.Do(t.Context(), "GET", "/bucket?prefix="+last+"&other="+secret, nil)

	records := map[string]string{}
	for name, lines := range streams {
		var text strings.Builder
		for !strings.Contains(lines.Text(), last) && lines.Scan() {
			text.WriteString(lines.Text() + "\n")
		}
		records[name] = text.String()
	}
	records["the log"] = log.String()
	testenv.EventuallyWithin(t, time.Minute, "the access log is complete", func() (any, bool) {
		text := ""
		for _, entry := range strings.Split(string(root.Do(t.Context(), "GET", "/logs", nil).Body), "<Key>")[1:] {
			key, _, _ := strings.Cut(entry, "<")
			text += string(root.Do(t.Context(), "GET", "/logs/"+key, nil).Body)
		}
		records["the access log"] = text
		return len(text), strings.Contains(text, last)
	})
	for name, text := range records {
		if !strings.Contains(text, last) {
			t.Errorf("%s lacks the prefix of the last request", name)
		}
		for line := range strings.Lines(text) {
			if strings.Contains(line, secret) {
				t.Errorf("%s shows a signature: %s", name, line)
				break
			}
		}
	}
}
