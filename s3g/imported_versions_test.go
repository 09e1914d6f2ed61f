package s3g_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// replicaOf returns the headers of a copy with that date, and others.
func replicaOf(date string, header ...string) []string {
	return append([]string{"X-Minio-Source-Replication-Request", "true", "X-Minio-Source-Mtime", date}, header...)
}

const allowReplicas = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"bob"},"Action":[%s],"Resource":"arn:aws:s3:::bucket/*"}]}`

// Copies from another store keep their dates and ETags. That needs a permission of its own.
func TestReplicaPermissions(t *testing.T) {
	w := newTown(t)
	w.ok("alice", "PUT /bucket", "")
	w.ok("alice", "PUT /bucket?policy", strings.Replace(allowReplicas, "%s", `"s3:PutObject","s3:DeleteObject"`, 1))
	old := replicaOf("2001-02-03T04:05:06.789Z", "X-Minio-Source-Etag", "0123-4")
	w.ok("bob", "PUT /bucket/k", "x")
	w.denied("bob", "PUT /bucket/k", "x", old...)
	w.denied("bob", "DELETE /bucket/k", "", old...)
	upload := between(w.ok("bob", "POST /bucket/u?uploads", ""), "<UploadId>", "</UploadId>")
	w.denied("bob", "POST /bucket/u?uploadId="+upload, "", old...)
	w.ok("alice", "PUT /bucket?policy", strings.Replace(allowReplicas, "%s", `"s3:PutObject","s3:ReplicateObject","s3:DeleteObject","s3:ReplicateDelete"`, 1))
	w.ok("bob", "PUT /bucket/k", "x", old...)
	if list := w.ok("alice", "GET /bucket", ""); !strings.Contains(list, "<LastModified>2001-02-03T04:05:06.000Z</LastModified><ETag>&quot;0123-4&quot;</ETag>") {
		t.Error(list)
	}
	for _, date := range []string{"yesterday", "1969-01-01T00:00:00Z", "2999-01-01T00:00:00Z"} {
		w.fails("bob", "PUT /bucket/k", "x", http.StatusBadRequest, "InvalidArgument", replicaOf(date)...)
	}
	w.ok("bob", "DELETE /bucket/k", "", old...)
}

// The holder of a presigned URL cannot add a date or an ETag to what its signer allowed. Version 2
// does not sign these headers, so it cannot be used with them.
func TestReplicaHeadersAreSigned(t *testing.T) {
	w := newTown(t)
	w.ok("alice", "PUT /bucket", "")
	alice := conformance.Signer{AccessKey: "alice", Secret: w.signers["alice"].secret}
	for name, presign := range map[string]func(*http.Request){
		"version 4": func(r *http.Request) { alice.Presign(r, "60") },
		"version 2": func(r *http.Request) { alice.PresignV2(r, time.Now().Add(time.Minute)) },
	} {
		for _, method := range []string{http.MethodPut, http.MethodDelete} {
			req, err := http.NewRequestWithContext(t.Context(), method, w.url+"/bucket/k", nil)
			if err != nil {
				t.Fatal(err)
			}
			presign(req)
			old := replicaOf("2001-02-03T04:05:06Z")
			for i := 0; i < len(old); i += 2 {
				req.Header.Set(old[i], old[i+1])
			}
			switch status, code, body := answer(t, req); {
			case status != 403:
				t.Errorf("%s %s: status = %v, want 403: %.300s", name, method, status, body)
			case code != "AccessDenied":
				t.Errorf("%s %s: code = %q, want %q", name, method, code, "AccessDenied")
			case !strings.Contains(body, "x-minio-source-mtime"):
				t.Errorf("%s %s: the body lacks %q: %s", name, method, "x-minio-source-mtime", body)
			}
		}
	}
}

// A copy with a date in the future would hide all copies that follow it until that date.
func TestCopyFromTheFuture(t *testing.T) {
	w := newTown(t)
	w.ok("alice", "PUT /bucket", "")
	w.ok("alice", "PUT /bucket/k", "", replicaOf(time.Now().Add(10*time.Minute).Format(time.RFC3339))...)
	later := replicaOf(time.Now().Add(time.Hour).Format(time.RFC3339))
	w.fails("alice", "PUT /bucket/k", "", 400, "InvalidArgument", later...)
}

// The requests of a MinIO server that replicates a bucket. Versions and delete markers keep their
// ids and their order, even if they arrive late, and their tags change in place.
func TestMinIOReplication(t *testing.T) {
	w := newTown(t)
	w.ok("alice", "PUT /bucket", "")
	w.ok("alice", "PUT /bucket?versioning", `<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>`)
	const one, two, gone = "11111111-e182-4548-85e3-82a9697130cd", "22222222-e182-4548-85e3-82a9697130cd", "33333333-e182-4548-85e3-82a9697130cd"
	w.ok("alice", "DELETE /bucket/k?versionId="+gone, "", replicaOf("2026-01-03T00:00:00.5Z", "X-Minio-Source-Deletemarker", "true")...)
	w.ok("alice", "PUT /bucket/k?versionId="+two, "two", replicaOf("2026-01-02T00:00:00Z", "X-Amz-Tagging", "a=b")...)
	w.ok("alice", "PUT /bucket/k?versionId=null", "null", replicaOf("2025-01-01T00:00:00Z")...)
	upload := between(w.ok("alice", "POST /bucket/k?uploads=&versionId="+one, "", replicaOf("")...), "<UploadId>", "</UploadId>")
	w.ok("alice", "PUT /bucket/k?partNumber=1&uploadId="+upload, "one", replicaOf("")...)
	w.ok("alice", "POST /bucket/k?uploadId="+upload, `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>`+md5Hex("one")+`</ETag></Part></CompleteMultipartUpload>`,
		replicaOf("2026-01-01T00:00:00Z", "X-Minio-Source-Etag", "theirs-1")...)
	order := func(want ...string) {
		t.Helper()
		list := w.ok("alice", "GET /bucket?versions", "")
		if got := strings.Count(list, "<VersionId>"); got != len(want) {
			t.Errorf("%d versions, want %d: %s", got, len(want), list)
		}
		for _, id := range want {
			var found bool
			if _, list, found = strings.Cut(list, "<VersionId>"+id+"<"); !found {
				t.Errorf("version %s is missing or not in order", id)
			}
		}
	}
	order(gone, two, one, "null")
	w.fails("alice", "GET /bucket/k", "", http.StatusNotFound, "NoSuchKey")
	if got := w.ok("alice", "GET /bucket/k?versionId="+one, ""); got != "one" {
		t.Error(got)
	}

	change := []string{"X-Amz-Copy-Source", "bucket/k?versionId=" + two, "X-Amz-Tagging-Directive", "REPLACE", "X-Amz-Tagging", "x=y"}
	w.ok("alice", "PUT /bucket/k?versionId="+two, "", replicaOf("2026-01-02T00:00:00Z", change...)...)
	if got := w.ok("alice", "GET /bucket/k?tagging&versionId="+two, ""); !strings.Contains(got, "<TagSet><Tag><Key>x</Key><Value>y</Value></Tag></TagSet>") {
		t.Error(got)
	}
	order(gone, two, one, "null")
	w.ok("alice", "PUT /bucket?policy", strings.Replace(allowReplicas, "%s", `"s3:PutObject","s3:PutObjectTagging","s3:GetObject","s3:ReplicateObject"`, 1))
	w.denied("bob", "PUT /bucket/k?versionId="+two, "", replicaOf("2026-01-02T00:00:00Z", change...)...)

	w.ok("alice", "DELETE /bucket/k?versionId="+gone, "", replicaOf("")...)
	order(two, one, "null")
	if got := w.ok("alice", "GET /bucket/k", ""); got != "two" {
		t.Error(got)
	}
	w.fails("alice", "PUT /bucket/k?versionId="+one, "x", http.StatusBadRequest, "InvalidArgument") // not a replica
}

// The requests with which a MinIO server replicates changes need the same permissions as these changes.
func TestReplicasChangeNothingElse(t *testing.T) {
	w := newTown(t)
	w.ok("root", "PUT /bucket", "", "X-Amz-Bucket-Object-Lock-Enabled", "true")
	w.ok("root", "PUT /bucket/held", "x", "X-Amz-Object-Lock-Legal-Hold", "ON", "X-Amz-Tagging", "class=secret", "Content-MD5", contentMD5("x"))
	version := between(w.ok("root", "GET /bucket?versions", ""), "<VersionId>", "<")
	without := func(action string) string {
		return w.clerk("s3:Get*", "s3:Put*", "s3:Replicate*", "s3:Delete*", "!"+action)
	}
	source := []string{"X-Amz-Copy-Source", "bucket/held?versionId=" + version, "X-Amz-Tagging-Directive", "REPLACE"}
	tagged := append(source, "X-Amz-Tagging", "class=secret")
	w.denied(without("s3:PutObjectLegalHold"), "PUT /bucket/held", "", replicaOf("", append(tagged, "X-Amz-Object-Lock-Legal-Hold", "OFF")...)...)
	w.denied(without("s3:PutObjectVersionTagging"), "PUT /bucket/held", "", replicaOf("", source...)...)
	const marker = "33333333-e182-4548-85e3-82a9697130cd"
	w.denied(without("s3:DeleteObject"), "DELETE /bucket/held?versionId="+marker, "", replicaOf("", "X-Minio-Source-Deletemarker", "true")...)

	doc := `<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>30</Days></DefaultRetention></Rule></ObjectLockConfiguration>`
	w.ok("root", "PUT /bucket?object-lock", doc, "Content-MD5", contentMD5(doc))
	w.denied(without("s3:PutObjectRetention"), "PUT /bucket/old", "x", replicaOf("2001-02-03T04:05:06Z")...)
}

// Who may not delete versions cannot replace them with copies either, in one request or in parts.
func TestReplicasReplaceOnlyWhatMayBeDeleted(t *testing.T) {
	w := newTown(t)
	const moved = "11111111-e182-4548-85e3-82a9697130cd"
	w.ok("root", "PUT /bucket", "")
	w.ok("root", "PUT /bucket/k", "original")
	w.ok("root", "PUT /bucket?versioning", `<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>`)
	agent, replica := w.clerk("s3:*", "!s3:DeleteObjectVersion"), replicaOf("2026-01-01T00:00:00Z")
	w.ok(agent, "PUT /bucket/k?versionId="+moved, "original", replica...)
	parts := `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>` + md5Hex("forged") + `</ETag></Part></CompleteMultipartUpload>`
	for _, id := range []string{"null", moved} {
		version := " /bucket/k?versionId=" + id
		w.denied(agent, "PUT"+version, "forged", replica...)
		w.denied(agent, "DELETE"+version, "", append(replica, "X-Minio-Source-Deletemarker", "true")...)
		upload := between(w.ok(agent, "POST"+version+"&uploads=", "", replica...), "<UploadId>", "</UploadId>")
		w.ok(agent, "PUT /bucket/k?partNumber=1&uploadId="+upload, "forged")
		w.denied(agent, "POST /bucket/k?uploadId="+upload, parts, replica...)
		w.denied(agent, "POST /bucket/k?uploadId="+upload, parts)
		if got := w.ok("root", "GET"+version, ""); got != "original" {
			t.Errorf("version %s: %q", id, got)
		}
		w.ok(w.clerk("s3:*"), "PUT"+version, "newer", replica...)
	}
}

func TestCopyDoesNotInheritAChosenETag(t *testing.T) {
	w := newTown(t)
	w.ok("alice", "PUT /bucket", "")
	forged := replicaOf("2001-02-03T04:05:06Z", "X-Minio-Source-Etag", md5Hex("true"))
	w.ok("alice", "PUT /bucket/single", "forged", forged...)
	upload := "/bucket/parts?uploadId=" + between(w.ok("alice", "POST /bucket/parts?uploads", ""), "<UploadId>", "</UploadId>")
	w.ok("alice", "PUT "+upload+"&partNumber=1", "forged")
	w.ok("alice", "POST "+upload, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+md5Hex("forged")+
		"</ETag></Part></CompleteMultipartUpload>", forged...)
	w.ok("alice", "PUT /bucket/undated", "forged", replicaOf("", "X-Minio-Source-Etag", md5Hex("true"))...)
	w.ok("alice", "PUT /bucket/old-name", "forged", forged...)
	w.ok("alice", "PUT /bucket/renamed?renameObject", "", "x-amz-rename-source", "old-name")
	w.ok("alice", "PUT /bucket/appended", "for", forged...)
	w.ok("alice", "PUT /bucket/appended", "ged", "x-amz-write-offset-bytes", "3")
	upload = "/bucket/copy?uploadId=" + between(w.ok("alice", "POST /bucket/copy?uploads", ""), "<UploadId>", "</UploadId>")
	part := w.ok("alice", "PUT "+upload+"&partNumber=1", "", "x-amz-copy-source", "/bucket/appended",
		"x-amz-copy-source-range", "bytes=0-2")
	if !strings.Contains(part, md5Hex("for")) {
		t.Errorf("the copy of the bytes before the append: %s", part)
	}
	for _, key := range []string{"single", "parts", "undated", "renamed", "appended"} {
		if got := w.ok("alice", "PUT /bucket/copy", "", "x-amz-copy-source", "/bucket/"+key); !strings.Contains(got, md5Hex("forged")) {
			t.Errorf("the copy of %s: %s", key, got)
		}
	}
}

func TestImportedChangeOfTagsObeysItsConditions(t *testing.T) {
	t.Parallel()
	bucket := ozonetest.Start(t).Endpoint() + "/bucket"
	expect(t, "PUT", bucket, "", 200, "")
	stored, _ := expect(t, "PUT", bucket+"/k", "text", 200, "")
	change := []string{"X-Amz-Copy-Source", "bucket/k", "X-Minio-Source-Replication-Request", "true",
		"X-Amz-Tagging-Directive", "REPLACE", "X-Amz-Tagging", "class=new"}
	for _, condition := range []string{"If-Match", "X-Amz-Copy-Source-If-Match"} {
		expect(t, "PUT", bucket+"/k", "", 412, "PreconditionFailed", append(change, condition, `"other"`)...)
	}
	if _, tags := expect(t, "GET", bucket+"/k?tagging", "", 200, ""); strings.Contains(tags, "class") {
		t.Errorf("got %s after the refusals, want no tags", tags)
	}
	expect(t, "PUT", bucket+"/k", "", 200, "", append(change, "If-Match", stored.Get("ETag"))...)
}
