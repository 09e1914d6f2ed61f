package main

import (
	"context"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/notification"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/table"
)

// On several disks, notifications are sent by another process than audit records. Both must trust the folder CAs.
func TestServerTrustsPrivateAuthorities(t *testing.T) {
	testenv.NeedPatch(t, table.Patched())
	testenv.Long(t)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	program := binary(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	posted := make(chan string)
	hooks := httptest.NewTLSServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		select {
		case posted <- r.URL.Path:
		case <-ctx.Done():
		}
	}))
	t.Cleanup(hooks.Close)
	home, address := t.TempDir(), closedPort(t)
	folder := filepath.Join(home, ".minio", "certs", "CAs")
	must(os.MkdirAll(folder, 0o700))
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: hooks.Certificate().Raw})
	must(os.WriteFile(filepath.Join(folder, "hooks.crt"), certificate, 0o600))

	server := exec.CommandContext(ctx, program, "server", "--address", address, t.TempDir()+"/disk{1...2}")
	server.Env = []string{"HOME=" + home, "MINIO_ROOT_USER=admin", "MINIO_ROOT_PASSWORD=secret-password",
		"MINIO_NOTIFY_WEBHOOK_ENABLE_A=on", "MINIO_NOTIFY_WEBHOOK_ENDPOINT_A=" + hooks.URL + "/events",
		"MINIO_AUDIT_WEBHOOK_ENABLE_A=on", "MINIO_AUDIT_WEBHOOK_ENDPOINT_A=" + hooks.URL + "/audit"}
	server.Cancel = func() error { return server.Process.Signal(os.Interrupt) }
	server.Stderr = t.Output()
	must(server.Start())
	t.Cleanup(func() { _ = server.Wait() })

	keys := credentials.NewStaticV4("admin", "secret-password", "")
	s3, err := minio.New(address, &minio.Options{Creds: keys, Region: "us-east-1", MaxRetries: 200})
	must(err)
	must(s3.MakeBucket(ctx, "photos", minio.MakeBucketOptions{}))
	rule := notification.NewConfig(notification.NewArn("minio", "sqs", "", "A", "webhook"))
	rule.AddEvents(notification.ObjectCreatedAll)
	var rules notification.Configuration
	rules.AddQueue(rule)
	must(s3.SetBucketNotification(ctx, "photos", rules))
	_, err = s3.PutObject(ctx, "photos", "cat", strings.NewReader("cat"), 3, minio.PutObjectOptions{})
	must(err)
	for awaited := map[string]bool{"/events": true, "/audit": true}; len(awaited) > 0; {
		select {
		case path := <-posted:
			delete(awaited, path)
		case <-ctx.Done():
			t.Fatalf("nothing was posted to %v", awaited)
		}
	}
}

// The image has no certificate files, so each program must contain the public authorities.
func TestEveryProgramHasPublicAuthorities(t *testing.T) {
	testenv.Medium(t)
	const format = `{{if eq .Name "main"}}{{.ImportPath}} {{.Deps}}{{end}}`
	out, err := exec.CommandContext(t.Context(), "go", "list", "-f", format, "../...").Output()
	if err != nil {
		t.Fatalf("go list: got error %v, want none", err)
	}
	if len(out) == 0 {
		t.Fatal("go list names no programs, want at least one")
	}
	for line := range strings.Lines(string(out)) {
		if program, imports, _ := strings.Cut(line, " "); !strings.Contains(imports, "security/publicroots") {
			t.Errorf("%s lacks the certificates of the public authorities", program)
		}
	}
}
