package console

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// sender sends requests with an access key, or without one.
type sender struct {
	t                     *testing.T
	endpoint, key, secret string
}

// allowed sends a request such as "GET /photos", which must either succeed or be forbidden.
func (s sender) allowed(request, body string, headers ...string) bool {
	s.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	s3 := s3raw.New(s.endpoint)
	defer s3.HTTP.CloseIdleConnections()
	if s.key != "" {
		s3.Sign = s3raw.SignAs(s.key, s.secret)
		headers = append(headers, s3raw.PayloadHash, conformance.SHA256(body))
	}
	response := s3.Do(s.t.Context(), method, path, []byte(body), headers...)
	check(s.t, response.Err)
	if !response.OK() && response.Status != http.StatusForbidden {
		s.t.Errorf("%s: %s", request, response)
	}
	return response.OK()
}

func (s sender) expects(want bool, request, body string, headers ...string) {
	s.t.Helper()
	if s.allowed(request, body, headers...) != want {
		s.t.Errorf("%s %q by %q: want it allowed: %t", request, headers, s.key, want)
	}
}

// consoleAccess gives access in the console, and tries it with real requests.
func consoleAccess(t *testing.T, ctx context.Context) {
	c := ozonetest.Start(t, ozonetest.Secure(), ozonetest.Set("mini.s3g.public.url", "http://s3.test"),
		ozonetest.Set("mini.om.bucket.public.acls", "true"),
		ozonetest.Set("mini.s3g.root.access.key", "admin"), ozonetest.Set("mini.s3g.root.secret.key", "admin-secret"))
	admin, anyone := sender{t, c.Endpoint(), "admin", "admin-secret"}, sender{t: t, endpoint: c.Endpoint()}
	admin.expects(true, "PUT /photos", "", "x-amz-acl", "public-read-write")
	admin.expects(true, "PUT /photos/by-acl", "", "x-amz-acl", "public-read")
	admin.expects(true, "PUT /other", "")
	admin.expects(true, "PUT /other/by-acl", "", "x-amz-acl", "public-read")
	for _, key := range []string{"cat", "spare", "docs/a", "docs/old/b"} {
		admin.expects(true, "PUT /photos/"+key, "12345")
	}
	b := newTab(t, ctx)
	signIn := func(s sender) {
		b.fill("Access key", s.key)
		b.fill("Secret key", s.secret)
		b.press("\r")
		b.sees("Sign out")
	}
	b.open(c.Endpoint())
	signIn(admin)
	b.click("Details")
	b.sees("The store has no continuous backup.")
	b.shot("access-overview")
	publicFolder(b, anyone)
	sharedLink(b, c.Endpoint())
	// The keys must be unable to publish even where ACLs take effect. The bucket's own public ACL is gone for good.
	admin.expects(true, "DELETE /photos?publicAccessBlock", "")
	anyone.expects(false, "GET /photos", "")
	reader := bucketKeys(b, admin, anyone)
	b.click("admin")
	b.sees("Expires on")
	b.shot("access-keys")
	b.click("Sign out")
	signIn(reader)
	b.open(c.Endpoint() + "/_console/?bucket=photos")
	b.click("cat")
	b.sees("Download")
	for _, offer := range []string{"Upload", "New folder", "Undo", "Public access", "History", "Settings", "Rename", "Delete", "Access"} {
		b.misses(offer)
	}
	b.shot("access-reader")
}

func publicFolder(b *tab, anyone sender) {
	// Without a policy, only the ACL of an object is public. "Private" must not be shown as chosen already.
	b.click("Buckets")
	b.click("Settings of other")
	b.sees("Access control lists can make single objects public.")
	anyone.expects(true, "GET /other/by-acl", "")
	b.within(`section[aria-label="Access"]`).click("Private")
	b.within(`section[aria-label="Access"]`).save()
	anyone.expects(false, "GET /other/by-acl", "")

	b.click("Buckets")
	b.sees("Public")
	b.click("Settings of photos")
	b.sees("Anyone can list, upload, overwrite, and delete objects.")
	anyone.expects(true, "PUT /photos/spare", "overwritten")
	anyone.expects(true, "DELETE /photos/spare", "")
	b.shot("access-settings")
	anyone.expects(true, "GET /photos/by-acl", "")
	card := b.within(`section[aria-label="Access"]`)
	card.click("Private")
	card.save()
	anyone.expects(false, "GET /photos", "")
	anyone.expects(false, "GET /photos/by-acl", "")
	b.misses("Access control lists can make")
	b.click("Objects")
	b.click("docs")
	b.sees("old")
	for _, choice := range []string{"Anyone can list and download objects", "Private", "Anyone can download objects"} {
		b.click("Public access…")
		b.click(choice)
		b.shot("access-dialog")
		b.click("Save")
		b.waits("!document.querySelector(%s)", "dialog, [aria-busy]")
		anyone.expects(choice != "Private", "GET /photos/docs/a", "")
		anyone.expects(strings.Contains(choice, "list"), "GET /photos?prefix=docs/", "")
		anyone.expects(false, "GET /photos/cat", "")
	}
	b.click("photos")
	b.sees("Partly public")
	b.click("Show size of docs")
	b.sees("10 B in 2 objects")
	b.shot("access-folders")
}

// sharedLink checks that a link is signed for the public URL of the store.
func sharedLink(b *tab, endpoint string) {
	b.click("cat")
	b.click("Share")
	link, err := url.Parse(b.value("Link"))
	check(b.t, err)
	response := s3raw.New(endpoint).Do(b.t.Context(), http.MethodGet, link.RequestURI(), nil, "Host", link.Host)
	if link.Host != "s3.test" {
		b.t.Errorf("host of the link: got %q, want %q", link.Host, "s3.test")
	}
	if response.Status != http.StatusOK {
		b.t.Errorf("GET of the link: got %s, want status 200", response)
	}
	b.click("Close")
}

// bucketKeys creates a key with each template, and checks what its name promises. It returns the key for reading.
func bucketKeys(b *tab, admin, anyone sender) (reader sender) {
	for _, promise := range []struct {
		template            string
		read, write, delete bool
	}{
		{"Read and write", true, true, true},
		{"Read, upload and overwrite, but not delete", true, true, false},
		{"Upload and overwrite only", false, true, false},
		{"Read", true, false, false},
	} {
		b.click("Connect")
		b.click("Create access key")
		b.choose("Allow", promise.template)
		b.waits("document.querySelectorAll('dialog select')[1].length == %s", "4") // no template is untested
		b.waits("(document.querySelector('input[type=date]').value = %s) != ''", "2099-01-31")
		b.shot("access-new-key")
		b.click("Create")
		b.sees("It is not shown again.")
		s := sender{b.t, admin.endpoint, b.value("Access key"), b.value("Secret key")}
		b.click("Done")
		b.t.Log(promise.template, "has the key", s.key)
		admin.expects(true, "PUT /photos/x", "x")
		s.expects(promise.read, "GET /photos", "")
		s.expects(promise.read, "GET /photos/x", "")
		s.expects(promise.write, "PUT /photos/x", "y")
		s.expects(promise.write, "PUT /photos/x", "y", "x-amz-acl", "private") // as rclone sends it
		s.expects(promise.write, "POST /photos/x?uploads", "")
		s.expects(promise.delete, "PUT /photos/x", "y", "x-amz-tagging", "expire=yes") // a lifecycle rule may match
		s.expects(promise.delete, "DELETE /photos/x?tagging", "")
		s.expects(promise.delete, "PUT /photos/y?renameObject", "", "x-amz-rename-source", "/photos/x")
		s.expects(promise.delete, "DELETE /photos/x", "")
		s.expects(promise.delete, "DELETE /photos/y?versionId=null", "")
		for _, setting := range []string{"policy", "lifecycle", "versioning", "replication", "object-lock", "website"} {
			s.expects(false, "PUT /photos?"+setting, "")
		}
		for _, request := range []string{"PUT /photos", "PUT /photos?acl", "PUT /photos/cat", "PUT /photos/cat?acl"} {
			s.expects(false, request, "", "x-amz-acl", "public-read-write")
		}
		for _, request := range []string{"DELETE /photos", "GET /other", "PUT /other/x", "PUT /third"} {
			s.expects(false, request, "")
		}
		s.expects(promise.read && promise.write, "PUT /photos", "", "x-amz-acl", "private")
		anyone.expects(false, "GET /photos/cat", "")
		reader = s
	}
	return reader
}
