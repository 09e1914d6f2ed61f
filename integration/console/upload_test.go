package console

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// consoleRefusedUpload uploads a file of which only a part fits into the quota. That part must not stay.
func consoleRefusedUpload(t *testing.T, ctx context.Context) {
	c := ozonetest.Start(t)
	s3 := s3raw.New(c.Endpoint())
	s3.MustPut(t, "/small", nil)
	setQuota := func(bytes uint64) {
		of := client.UsageScope{Bucket: client.S3Bucket("small")}
		_, err := standalone.ClientOf(c).SetQuota(t.Context(), of, client.QuotaChange{Bytes: &bytes})
		check(t, err)
	}
	setQuota(20 << 20)
	file, content := filepath.Join(t.TempDir(), "large"), make([]byte, 24<<20)
	check(t, os.WriteFile(file, content, 0o644))
	b := newTab(t, ctx)
	b.open(c.Endpoint() + "/_console/?bucket=small")
	b.sees("This bucket is empty")
	drop(b, file)
	b.sees("Not uploaded")
	testenv.Eventually(t, "the upload to be aborted", func() bool {
		status, doc, _ := s3.Get("/small?uploads")
		return status == 200 && !strings.Contains(string(doc), "<Upload>")
	})
	setQuota(100 << 20)
	b.click("Try again")
	b.sees("1 file uploaded")
	s3.MustGet(t, "/small/large", content)
}
