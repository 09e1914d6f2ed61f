package s3g_test

import (
	"strings"
	"testing"
)

// The administrator of the configuration may do everything that no policy denies, and can always
// change the policy.
func TestAdministrator(t *testing.T) {
	w := newTown(t)
	w.ok("alice", "PUT /alices", "")
	w.ok("alice", "PUT /alices/k", "content")
	upload := between(w.ok("alice", "POST /alices/u?uploads", ""), "<UploadId>", "</UploadId>")
	w.ok("root", "PUT /roots", "")
	all := w.ok("root", "GET /", "")
	if !strings.Contains(all, "<Name>alices</Name>") {
		t.Errorf("buckets: got %q, want it to contain %q", all, "<Name>alices</Name>")
	}
	if !strings.Contains(all, "<Name>roots</Name>") {
		t.Errorf("buckets: got %q, want it to contain %q", all, "<Name>roots</Name>")
	}
	if got := w.ok("root", "GET /alices/k", ""); got != "content" {
		t.Errorf("got %q", got)
	}
	for _, op := range []string{
		"GET /alices", "GET /alices?acl", "GET /alices?versioning", "GET /alices/k?acl", "PUT /alices/new", "DELETE /alices/new",
		"PUT /alices/u?partNumber=1&uploadId=" + upload, "DELETE /alices/u?uploadId=" + upload,
	} {
		w.ok("root", op, "")
	}
	w.fails("root", "GET /alices/missing", "", 404, "NoSuchKey")
	w.ok("root", "PUT /alices/public", "x", "x-amz-acl", "public-read")
	w.ok("", "GET /alices/public", "")

	w.ok("alice", "PUT /alices?policy", `{"Version":"2012-10-17","Statement":[
		{"Effect":"Deny","Principal":"*","Action":"s3:*","Resource":["arn:aws:s3:::alices","arn:aws:s3:::alices/*"]}]}`)
	w.denied("root", "GET /alices/k", "")
	w.ok("root", "DELETE /alices?policy", "")
	w.ok("root", "GET /alices/k", "")

	w.signers["guess"] = signer{"root", "wrong"}
	w.fails("guess", "GET /", "", 403, "SignatureDoesNotMatch")
}

// Clients such as s3cmd read the ACL of an object, change it and store it again.
func TestAdministratorStoresACLAgain(t *testing.T) {
	w := newTown(t)
	w.ok("root", "PUT /roots", "")
	w.ok("root", "PUT /roots/k", "content")
	for _, path := range []string{"/roots", "/roots/k"} {
		acl := w.ok("root", "GET "+path+"?acl", "")
		w.ok("root", "PUT "+path+"?acl", acl)
		if got := w.ok("root", "GET "+path+"?acl", ""); got != acl {
			t.Errorf("%s: got %s, want %s", path, got, acl)
		}
	}
}
