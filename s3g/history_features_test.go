package s3g_test

import (
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse/ssetest"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// These tests show what undo, snapshots and forks mean for the other features.
// docs/guides/undo.md and docs/limits.md describe it.

// fork creates the bucket "fork" from a snapshot of "bucket".
func (w *town) fork(snapshot string) {
	w.Helper()
	w.ok("root", "PUT /fork", "", forkOf, "bucket@"+snapshot)
}

// version returns the id of the newest version of a key.
func (w *town) version(key string) string {
	w.Helper()
	return between(w.ok("root", "GET /bucket?versions&prefix="+key, ""), "<VersionId>", "</VersionId>")
}

func TestUndoWithVersions(t *testing.T) {
	w := newTown(t)
	w.ok("root", "PUT /bucket", "")
	const enabled = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
	w.ok("root", "PUT /bucket?versioning", enabled)
	for _, key := range []string{"erased", "marked", "replaced"} {
		w.ok("root", "PUT /bucket/"+key, "old")
	}
	erased := w.version("erased")
	w.snapshot("s")
	w.ok("root", "DELETE /bucket/erased?versionId="+erased, "")
	w.ok("root", "DELETE /bucket/marked", "")
	w.ok("root", "PUT /bucket/replaced", "new")
	newer := w.version("replaced")
	w.reads("root", "/bucket/.snapshot/s/erased?versionId="+erased, "old")
	w.fails("root", "GET /bucket/.snapshot/s/replaced?versionId="+newer, "", 404, "NoSuchVersion")
	w.undo("root", "s", "erased marked replaced")
	for _, key := range []string{"erased?versionId=" + erased, "erased", "marked", "replaced"} {
		w.reads("root", "/bucket/"+key, "old")
	}
	w.reads("root", "/bucket/replaced?versionId="+newer, "new")
	w.undo("root", "s", "")
}

func TestUndoAndObjectLock(t *testing.T) {
	w := newTown(t)
	w.ok("root", "PUT /bucket", "", "x-amz-bucket-object-lock-enabled", "true")
	w.ok("root", "PUT /bucket/k", "", "x-amz-object-lock-mode", "GOVERNANCE",
		"x-amz-object-lock-retain-until-date", lockUntil, "Content-MD5", contentMD5(""))
	remove := "DELETE /bucket/k?versionId=" + w.version("k")
	w.snapshot("s")
	w.ok("root", remove, "", "x-amz-bypass-governance-retention", "true")
	w.undo(w.clerk("s3:*", "ozone:*", "!s3:PutObjectRetention"), "s", "k:AccessDenied")
	w.undo("root", "s", "k")
	w.denied("root", remove, "")
	w.fork("s")
	w.ok("root", "DELETE /fork/k?versionId=null", "")
	w.ok("root", "HEAD /bucket/k", "")
}

// An undo neither removes a held version nor its hold.
func TestUndoAndLegalHold(t *testing.T) {
	w := newTown(t)
	w.ok("root", "PUT /bucket", "", "x-amz-bucket-object-lock-enabled", "true")
	w.ok("root", "PUT /bucket/k", "")
	w.snapshot("s")
	w.ok("root", "PUT /bucket/k", "evidence", "x-amz-object-lock-legal-hold", "ON", "Content-MD5", contentMD5("evidence"))
	held := "/bucket/k?versionId=" + w.version("k")
	w.undo("root", "s", "k")
	w.reads("root", "/bucket/k", "")
	if _, err := standalone.ClientOf(w.cluster).PurgeHistory(t.Context(), client.S3Bucket("bucket"), client.PurgeOptions{Snapshots: true}); err != nil {
		t.Fatal(err)
	}
	w.reads("root", held, "evidence")
	w.denied("root", "DELETE "+held, "", "x-amz-bypass-governance-retention", "true")
}

// Data keys are not bound to a name, so they work in the past and in forks, as long as their master key exists.
func TestUndoAndEncryption(t *testing.T) {
	w := newTown(t)
	useKeys := func(ids ...string) {
		cfg := s3g.DefaultConfig()
		cfg.ClusterKeys = keyring(t, ids...)
		w.url = serveStore(t, cfg, standalone.ClientOf(w.cluster), zerolog.Nop())
	}
	useKeys("old")
	w.ok("root", "PUT /bucket", "")
	for _, k := range kinds() {
		w.ok("root", "PUT /bucket/"+k.name, k.name, k.write...)
	}
	w.snapshot("s")
	useKeys("new", "old")
	for _, k := range kinds() {
		w.ok("root", "DELETE /bucket/"+k.name, "")
		w.reads("root", "/bucket/.snapshot/s/"+k.name, k.name, k.read...)
		w.ok("root", "PUT /bucket/copy", "", append(k.source, "x-amz-copy-source", "/bucket/.snapshot/s/"+k.name, sseName, "AES256")...)
		w.reads("root", "/bucket/copy", k.name)
	}
	w.fails("root", "GET /bucket/.snapshot/s/SSE-C", "", 400, "InvalidRequest")
	w.fork("s")
	w.undo("root", "s", "SSE-C SSE-C2 SSE-S3 plain")
	for _, k := range kinds() {
		w.reads("root", "/bucket/"+k.name, k.name, k.read...)
		w.reads("root", "/fork/"+k.name, k.name, k.read...)
	}
	w.ok("root", "PUT /bucket/SSE-S3", "", "x-amz-copy-source", "/bucket/SSE-S3", sseName, "AES256")
	useKeys("new")
	w.reads("root", "/bucket/SSE-S3", "SSE-S3")
	w.fails("root", "GET /bucket/.snapshot/s/SSE-S3", "", 500, "InternalError")
}

// A key service unwraps a data key with the context that it was stored with, whatever name the object is read by.
func TestUndoAndKMS(t *testing.T) {
	w := newTown(t)
	service := ssetest.Vault(t, false, "main")
	service.Key = "main"
	vault, err := sse.NewVault(service)
	if err != nil {
		t.Fatal(err)
	}
	cfg := s3g.DefaultConfig()
	cfg.KMS = vault
	w.url = serveStore(t, cfg, standalone.ClientOf(w.cluster), zerolog.Nop())
	w.ok("root", "PUT /bucket", "")
	w.ok("root", "PUT /bucket/k", treasure, sseName, "aws:kms",
		sseName+"-context", base64.StdEncoding.EncodeToString([]byte(`{"a":"b"}`)))
	w.snapshot("s")
	w.ok("root", "DELETE /bucket/k", "")
	w.ok("root", "PUT /bucket/copy", "", "x-amz-copy-source", "/bucket/.snapshot/s/k", sseName, "aws:kms")
	w.fork("s")
	w.undo("root", "s", "k")
	for _, path := range []string{"/bucket/.snapshot/s/k", "/bucket/copy", "/fork/k", "/bucket/k"} {
		status, h, body := ask(t, "GET", w.url+path, "")
		if body != treasure {
			t.Errorf("%s: body = %q (status %v), want %q", path, body, status, treasure)
		}
		if h.Get(sseName) != "aws:kms" {
			t.Errorf("%s: encryption = %q, want aws:kms", path, h.Get(sseName))
		}
	}
}

// Quotas do not count the history, and an undo does not exceed them.
func TestUndoAndQuotas(t *testing.T) {
	w := newTown(t)
	w.ok("root", "PUT /bucket", "")
	w.ok("root", "PUT /bucket?ozone-quota", `{"QuotaBytes": 10}`)
	w.ok("root", "PUT /bucket/a", "12345678")
	w.snapshot("s")
	w.ok("root", "DELETE /bucket/a", "")
	w.ok("root", "PUT /bucket/b", "12345678")
	w.undo("root", "s", "a:QuotaExceeded")
	w.ok("root", "PUT /bucket?ozone-quota", `{"QuotaBytes": 16}`)
	w.undo("root", "s", "a")
}

func TestUndoSendsEvents(t *testing.T) {
	w := newTown(t)
	w.ok("root", "PUT /bucket", "")
	w.ok("root", "PUT /bucket/k", "")
	w.snapshot("s")
	w.ok("root", "DELETE /bucket/k", "")
	listen := func(after client.EventPosition) ([][]byte, client.EventPosition) {
		records, next, err := standalone.ClientOf(w.cluster).ListenEvents(t.Context(), client.S3Bucket("bucket"),
			client.EventFilter{Events: []string{"s3:ObjectCreated:*", "s3:ObjectRemoved:*"}}, after)
		if err != nil {
			t.Fatal(err)
		}
		return records, next
	}
	records, next := listen(client.EventPosition{})
	w.undo("root", "s", "k")
	for end := time.Now().Add(time.Minute); len(records) == 0 && time.Now().Before(end); {
		records, next = listen(next)
	}
	if len(records) != 1 {
		t.Errorf("the undo has the events %s, want one", records)
	} else if !strings.Contains(string(records[0]), "ObjectCreated:Copy") {
		t.Errorf("event of the undo = %q, want it to contain ObjectCreated:Copy", records[0])
	}
}

// The past has what was stored here at that time, whatever its date.
func TestPastOfImports(t *testing.T) {
	w := newTown(t)
	w.ok("root", "PUT /bucket", "")
	w.snapshot("empty")
	w.ok("root", "PUT /bucket/replica", "copied", "x-minio-source-replication-request", "true",
		"x-amz-replication-status", "REPLICA", "x-minio-source-mtime", "2020-01-02T03:04:05Z")
	w.snapshot("s")
	w.lists("prefix=.snapshot/empty/", "")
	w.lists("prefix=.snapshot/s/", ".snapshot/s/replica")
	w.ok("root", "PUT /bucket/replica", "overwritten")
	w.undo("root", "s", "replica")
	if list := w.ok("root", "GET /bucket?prefix=replica", ""); strings.Contains(list, "2020-01-02T03:04:05") {
		t.Errorf("the restored replica looks older than what it replaces: %s", list)
	}
}

// Terraform takes its lock with If-None-Match. A lock that an undo brought back would stop every later run.
func TestTerraformWorksAfterAnUndo(t *testing.T) {
	const state, lock = "/bucket/prod.tfstate", "/bucket/prod.tfstate.tflock"
	for _, versioning := range []string{"Off", "Enabled"} {
		t.Run(versioning, func(t *testing.T) {
			w := newTown(t)
			w.ok("root", "PUT /bucket", "")
			if versioning == "Enabled" {
				w.ok("root", "PUT /bucket?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
			}
			takeLock := func(id string) { w.ok("root", "PUT "+lock, id, "If-None-Match", "*") }
			takeLock("first")
			w.ok("root", "PUT "+state, "good")
			w.snapshot("s") // while the lock is held
			w.ok("root", "DELETE "+lock, "")
			takeLock("second")
			w.ok("root", "PUT "+state, "bad")
			w.ok("root", "DELETE "+lock, "")

			w.undo("root", "s", "prod.tfstate")
			takeLock("third")
			w.reads("root", state, "good")
			w.undo("root", "s", "") // nor does it replace or remove a lock that is held now
			w.reads("root", lock, "third")
			w.fails("root", "PUT "+lock, "fourth", 412, "PreconditionFailed", "If-None-Match", "*")
			etag := func(content string) string { return fmt.Sprintf(`"%x"`, md5.Sum([]byte(content))) }
			w.fails("root", "PUT "+state, "stale", 412, "PreconditionFailed", "If-Match", etag("bad"))
			w.ok("root", "PUT "+state, "next", "If-Match", etag("good"))
		})
	}
}
