package console

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// consoleKeepsProperties edits the metadata of an encrypted and public object, and restores versions of the object.
func consoleKeepsProperties(t *testing.T, ctx context.Context) {
	const path = "/site/page.txt"
	properties := []string{"X-Amz-Server-Side-Encryption", "AES256", "X-Amz-Website-Redirect-Location", "/other",
		"X-Amz-Storage-Class", "REDUCED_REDUNDANCY", "Expires", "Tue, 01 Jan 2030 00:00:00 GMT"}
	c := ozonetest.Start(t)
	s3 := s3raw.New(c.Endpoint())
	s3.MustPut(t, "/site", nil)
	s3.MustPut(t, "/site?versioning",
		[]byte("<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"))
	s3.Do(t.Context(), http.MethodPut, path, []byte("first"), append(properties, "X-Amz-Acl", "public-read")...)
	wantProperties := func(public bool) {
		t.Helper()
		s3.MustGet(t, path, []byte("first"))
		got, want := s3.Do(t.Context(), http.MethodHead, path, nil).Header, append(properties, "Cache-Control", "")
		for i := 0; i < len(want); i += 2 {
			if got.Get(want[i]) != want[i+1] {
				t.Errorf("%s is %q", want[i], got.Get(want[i]))
			}
		}
		if _, acl, _ := s3.Get(path + "?acl"); strings.Contains(string(acl), "AllUsers") != public {
			t.Errorf("the ACL is %s", acl)
		}
	}
	b := newTab(t, ctx)
	openSection := func(name string) {
		b.open(c.Endpoint() + "/_console/?bucket=site&object=page.txt")
		b.click(name)
	}

	openSection("Metadata")
	b.fill("Content language", "en")
	b.shot("metadata")
	b.click("Save")
	b.sees("The metadata was saved.")
	wantProperties(true)

	openSection("Versions")
	b.click("Restore")
	b.sees("The old version was restored.")
	wantProperties(true)

	openSection("Metadata")
	s3.MustPut(t, path, []byte("private"))
	b.click("Save")
	b.sees("The object has been replaced meanwhile.")

	openSection("Versions")
	b.click("Restore")
	b.sees("The old version was restored.")
	wantProperties(false)

	s3.MustPut(t, path, []byte("plain"))
	s3.Do(t.Context(), http.MethodPut, path, []byte("encrypted"), properties...)
	openSection("Versions")
	b.click("Restore")
	b.sees("The old version was restored.")
	got := s3.Do(t.Context(), http.MethodGet, path, nil)
	if string(got.Body) != "plain" {
		t.Errorf("body: got %q, want %q", got.Body, "plain")
	}
	if got.Header.Get(properties[0]) == "" {
		t.Errorf("got the headers %v, want %v among them", got.Header, properties[0])
	}
	changeProtection(b, s3)
	renameIntoAnotherFolder(b, s3)
}

// changeProtection adds a legal hold to an object with a retention, and fails to remove the retention.
func changeProtection(b *tab, s3 *s3raw.Client) {
	b.t.Helper()
	s3.Do(b.t.Context(), http.MethodPut, "/records", nil, "X-Amz-Bucket-Object-Lock-Enabled", "true")
	s3.Do(b.t.Context(), http.MethodPut, "/records/a", nil, "X-Amz-Object-Lock-Mode", "GOVERNANCE",
		"X-Amz-Object-Lock-Retain-Until-Date", "2099-01-01T12:00:00Z", "Content-Md5", "1B2M2Y8AsgTpgAmY7PhCfg==")
	b.open(s3.Endpoint + "/_console/?bucket=records&object=a")
	b.click("Protection")
	b.click("Legal hold")
	b.click("Save")
	b.sees("Saved.")
	b.choose("Retention", "None")
	b.click("Save")
	b.sees("Object lock protects this version.")
}

// renameIntoAnotherFolder checks that a rename which stops halfway says so.
func renameIntoAnotherFolder(b *tab, s3 *s3raw.Client) {
	b.t.Helper()
	for _, path := range []string{"/work", "/work/d/x", "/work/d/y", "/work/e/x"} {
		s3.MustPut(b.t, path, nil)
	}
	b.open(s3.Endpoint + "/_console/?bucket=work")
	b.click("Select d/")
	b.click("Rename")
	b.within("dialog").fill("Name", "../h")
	b.within("dialog").click("Rename")
	b.sees("Enter the whole path")
	b.within("dialog").fill("Name", "e")
	b.within("dialog").click("Rename")
	b.sees("The renaming has stopped after 1 object.")
}
