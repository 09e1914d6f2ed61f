package s3g_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

// audited checks the action, the resource, the decision and the status in the last line of the audit log.
func (w *town) audited(want string) {
	w.Helper()
	var last struct {
		Action, Resource, Decision string
		Status                     int
	}
	for line := range strings.Lines(w.log.String()) {
		if strings.Contains(line, `"log":"audit"`) {
			if err := json.Unmarshal([]byte(line), &last); err != nil {
				w.Fatal(err)
			}
		}
	}
	if got := fmt.Sprint(last.Action, " ", last.Resource, " ", last.Decision, " ", last.Status); got != want {
		w.Errorf("the audit log has %q, want %q", got, want)
	}
}

// Some requests are decided as other requests, or several times. The audit log has the decision that counted.
func TestAuditOfSeveralDecisions(t *testing.T) {
	w := newTown(t)
	w.ok("root", "PUT /bucket", "")
	w.ok("root", "PUT /bucket/old", "")

	postForm(t, w.url+"/bucket", "", "key", "posted")
	w.audited("s3:PutObject bucket/posted denied 403")

	// Neither a repeated rename nor a deletion without the bypass has been denied anything.
	clerk := w.clerk("s3:GetObject", "s3:PutObject", "s3:DeleteObject")
	for range 2 {
		w.ok(clerk, "PUT /bucket/new?renameObject", "", "x-amz-rename-source", "old", "x-amz-client-token", "1")
		w.audited("s3:PutObject bucket/new allowed 200")
	}
	for _, token := range []string{"", "2"} {
		w.denied(clerk, "PUT /bucket/new?renameObject", "", "x-amz-rename-source", "old", "x-amz-client-token", token)
		w.audited("s3:GetObject bucket/old denied 403")
	}
	w.snapshot("s")
	w.ok(clerk, "DELETE /bucket/new", "", "x-amz-bypass-governance-retention", "true")
	w.audited("s3:DeleteObject bucket/new allowed 204")

	w.undo(w.clerk("s3:*", "ozone:*", "!s3:PutObject"), "s", "new:AccessDenied")
	w.audited("s3:PutObject bucket/new denied 200")
}

// The audit log has the decision on the page that was requested, not those on the folder and the error page.
func TestAuditOfWebsites(t *testing.T) {
	w := newTown(t)
	w.ok("root", "PUT /bucket", "")
	w.ok("root", "PUT /bucket?website", "<WebsiteConfiguration><IndexDocument><Suffix>i</Suffix></IndexDocument>"+
		"<ErrorDocument><Key>private</Key></ErrorDocument></WebsiteConfiguration>")
	w.ok("root", "PUT /bucket/i", "", "x-amz-acl", "public-read")
	w.ok("root", "PUT /bucket/private", "")
	w.ok("root", "PUT /bucket?acl", "", "x-amz-acl", "public-read")
	for path, want := range map[string]string{
		"/":        "s3:GetObject bucket/i allowed 200",
		"/missing": "s3:GetObject bucket/missing allowed 404",
		"/private": "s3:GetObject bucket/private denied 403",
	} {
		ask(t, "GET", w.url+path, "", "Host", "bucket.s3-website.localhost")
		w.audited(want)
	}
}

// The permission check allows these deletions, and knows nothing about the lock that om then finds.
func TestRefusalByLockIsAuditedAsDenied(t *testing.T) {
	w := newTown(t)
	w.ok("root", "PUT /bucket", "", "x-amz-bucket-object-lock-enabled", "true")
	w.ok("root", "PUT /bucket/held", "evidence", "x-amz-object-lock-legal-hold", "ON")
	id := between(w.ok("root", "GET /bucket?versions", ""), "<VersionId>", "</VersionId>")

	w.denied("root", "DELETE /bucket/held?versionId="+id, "")
	w.audited("s3:DeleteObjectVersion bucket/held denied 403")

	const free, invalid = "<Object><Key>free</Key></Object>", "<Object><Key>k</Key><Size>-1</Size></Object>"
	held := "<Object><Key>held</Key><VersionId>" + id + "</VersionId></Object>"
	for entries, want := range map[string]string{
		free + invalid + held: "s3:DeleteObject bucket/held denied 200",
		free + invalid:        "s3:DeleteObject bucket/free allowed 200",
	} {
		document := "<Delete>" + entries + "</Delete>"
		w.ok("root", "POST /bucket?delete", document, "Content-MD5", contentMD5(document))
		w.audited(want)
	}

	const reason = `"decision":"denied","reason":"Access Denied because object protected by object lock."`
	if got := strings.Count(w.log.String(), reason); got != 2 {
		t.Errorf("got %d records that name the lock, want 2:\n%s", got, w.log.String())
	}
	if got := w.ok("root", "GET /bucket/held", ""); got != "evidence" {
		t.Errorf("the locked object: got %q, want evidence", got)
	}
}
