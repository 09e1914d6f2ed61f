package s3g_test

import (
	"fmt"
	"testing"
)

// AWS requires a digest with every parameter of object lock.
func TestLockedUploadNeedsADigest(t *testing.T) {
	_, url := serve(t, nil)
	expect(t, "PUT", url+"/bucket", "", 200, "", "x-amz-bucket-object-lock-enabled", "true")
	const md5OfBody = "hBotaJrYa9FhFEdFPCLG/A=="
	for name, lock := range map[string][]string{
		"hold":      {"x-amz-object-lock-legal-hold", "ON"},
		"retention": {"x-amz-object-lock-mode", "GOVERNANCE", "x-amz-object-lock-retain-until-date", "2099-01-01T00:00:00Z"},
	} {
		key := url + "/bucket/" + name
		expect(t, "PUT", key, "body", 400, "InvalidRequest", lock...)
		expect(t, "PUT", key, "body", 400, "InvalidRequest", append(lock, "x-amz-content-sha256", "UNSIGNED-PAYLOAD")...)
		expect(t, "HEAD", key, "", 404, "")
		expect(t, "PUT", key, "body", 200, "", append(lock, "Content-MD5", md5OfBody)...)
	}
}

// bob may upload, but not set ACLs. His public ACL is dropped only where it would have no effect anyway.
func TestForbiddenPublicACLFailsTheUpload(t *testing.T) {
	w := newTown(t)
	w.ok("alice", "PUT /bucket", "")
	w.ok("alice", "PUT /bucket?policy", policyOf("Allow bob PutObject /*", "Deny bob PutObjectAcl /*"))
	for setting, isDropped := range map[string]bool{
		"IgnorePublicAcls": true, "BlockPublicAcls": false, "BlockPublicPolicy": false, "RestrictPublicBuckets": false,
	} {
		w.ok("alice", "PUT /bucket?publicAccessBlock",
			fmt.Sprintf("<PublicAccessBlockConfiguration><%s>true</%[1]s></PublicAccessBlockConfiguration>", setting))
		key := "/bucket/" + setting
		if isDropped {
			w.ok("bob", "PUT "+key, "", "x-amz-acl", "public-read")
			w.ok("alice", "DELETE /bucket?publicAccessBlock", "")
			w.denied("", "GET "+key, "")
		} else {
			w.denied("bob", "PUT "+key, "", "x-amz-acl", "public-read")
			w.fails("alice", "GET "+key, "", 404, "NoSuchKey")
		}
	}
}
