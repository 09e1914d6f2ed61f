package console

import (
	"archive/zip"
	"bytes"
	"context"
	"fmt"
	"image"
	"image/color"
	"image/png"
	"math"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/browser"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// TestConsole uses the web console in a browser as people use it, in open and in secure mode.
func TestConsole(t *testing.T) {
	testenv.Medium(t)
	ctx := startBrowser(t)
	t.Run("open", func(t *testing.T) { consoleOpen(t, ctx) })
	t.Run("history", func(t *testing.T) { consoleHistory(t, ctx) })
	t.Run("earlier failures", func(t *testing.T) { consoleEarlierFailures(t, ctx) })
	t.Run("unnamed pictures", func(t *testing.T) { consoleUnnamedPictures(t, ctx) })
	t.Run("commands", func(t *testing.T) { consoleCommands(t, ctx) })
	t.Run("tables", func(t *testing.T) { consoleTables(t, ctx) })
	t.Run("properties", func(t *testing.T) { consoleKeepsProperties(t, ctx) })
	t.Run("typed text", func(t *testing.T) { consoleTypedText(t, ctx) })
	t.Run("refused upload", func(t *testing.T) { consoleRefusedUpload(t, ctx) })
	t.Run("secure", func(t *testing.T) { consoleSecure(t, ctx) })
	t.Run("media", func(t *testing.T) { sharedMedia(t, ctx) })
	t.Run("many buckets", func(t *testing.T) { consoleManyBuckets(t, ctx) })
	t.Run("access", func(t *testing.T) { consoleAccess(t, ctx) })
	t.Run("shared folder", func(t *testing.T) { consoleSharedFolder(t, ctx) })
	t.Run("moved", func(t *testing.T) { consoleMoved(t, ctx) })
	t.Run("replication", func(t *testing.T) { consoleReplication(t, ctx) })
	t.Run("disks", func(t *testing.T) { consoleDisks(t, ctx) })
	t.Run("identity provider", func(t *testing.T) { consoleIdentityProvider(t, ctx) })
}

// consoleIdentityProvider signs in through an identity provider, chooses a role, and stays signed in after the
// end of the session.
func consoleIdentityProvider(t *testing.T, ctx context.Context) {
	c, company := ozonetest.Start(t, ozonetest.Secure()), conformance.NewProvider(t)
	endpoint := strings.Replace(c.Endpoint(), "127.0.0.1", "console.test", 1)
	company.Allow(endpoint + "/_console/")
	check(t, iam.NewDirectory(standalone.ClientOf(c), time.Now).Update(t.Context(), func(tx *iam.Tx) error {
		p := &iam.Provider{Name: strings.TrimPrefix(company.URL, "http://"), URL: company.URL, ClientIDs: []string{"store"}, Tags: []iam.Tag{{Key: "console", Value: "Company"}}}
		tx.PutProvider(p)
		for name, policy := range map[string]string{"administrators": iam.AdministratorAccess, "readers": "arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess"} {
			tx.PutIdentity(&iam.Identity{
				Kind: iam.Role, Name: name, Path: "/", ID: "AROA" + strings.ToUpper(name), Created: tx.Now, MaxSession: 3600, Attached: []string{policy},
				Trust: `{"Statement": {"Effect": "Allow", "Principal": {"Federated": "` + p.ARN() + `"}, "Action": "sts:AssumeRoleWithWebIdentity"}}`,
			})
		}
		return nil
	}))
	s3 := s3raw.New(c.Endpoint())
	testenv.Eventually(t, "the gateway to read the change", func() bool {
		_, doc, _ := s3.Get("/?ozone-signin")
		return strings.Contains(string(doc), "Company")
	})
	b := newTab(t, ctx)
	b.open(endpoint + "/_console/?page=buckets")
	b.sees("Sign in with Company")
	b.shot("sign-in-company")
	const choosing = "document.body.innerText.includes('Choose a role')"
	b.click("Sign in with Company")
	b.follows("document.title === 'Company'")
	b.click("Continue")
	b.follows(choosing)
	b.shot("choose-role")
	b.click("administrators")
	b.sees("No buckets yet")
	b.sees("ann@example.com")
	if at := see(t, b.ctx, chromedp.Evaluate[string]("location.search")); at != "?page=buckets" {
		t.Errorf("the sign-in ended at %q", at)
	}
	createBucket(b, "reports")
	b.sees("This bucket is empty")

	const user = `JSON.parse(sessionStorage.getItem('mini-ozone-user'))`
	before := see(t, b.ctx, chromedp.Evaluate[string](`(() => { const user = `+user+`; user.expires = Date.now(); sessionStorage.setItem('mini-ozone-user', JSON.stringify(user)); return user.accessKey; })()`))
	b.open(endpoint + "/_console/?page=overview")
	b.follows("document.body.innerText.includes('The store is healthy') && " + user + ".accessKey !== " + quote(before) + " && " + user + ".role === 'administrators'")
	b.click("ann@example.com")
	b.sees("You have the rights of the role administrators")
	b.shot("session")

	b.open(endpoint + "/_console/?code=" + company.Code(endpoint+"/_console/", "verifier") + "&state=of-an-attacker")
	b.sees("This sign-in did not begin in this tab")
	b.click("Sign in with Company") // which does not ask again
	b.follows(choosing)
	company.Person = map[string]any{"nonce": "of another sign-in"}
	b.open(endpoint)
	b.click("Sign out")
	b.click("Sign in with Company")
	b.follows("document.body.innerText.includes('the token of another sign-in')")
}

func consoleOpen(t *testing.T, ctx context.Context) {
	c := ozonetest.Start(t)
	s3 := s3raw.New(c.Endpoint())
	b := newTab(t, ctx)
	b.open(c.Endpoint())
	b.sees("The store is healthy")
	b.sees("Open mode")
	b.shot("welcome")
	b.click("Access")
	b.sees("Access control is off")
	b.shot("access-open")
	b.click("Buckets")
	createBucket(b, "photos", "Versioning")
	b.sees("This bucket is empty")
	b.shot("empty-bucket")
	upload(b)
	findObjects(b, s3)
	hostileObjects(b, s3)
	objectDetails(b, s3)
	versions(b, s3)
	archive(b)
	protection(b, s3)
	deleteAndUndo(b, s3)
	s3.MustPut(t, "/backups", nil)
	s3.MustPut(t, "/website", nil)
	s3.MustPut(t, "/backups/db.dump", make([]byte, 9<<20))
	s3.MustPut(t, "/website/index.html", []byte("<h1>Hello</h1>"))
	s3.MustPut(t, "/website/about.html", []byte("<h1>About</h1>"))
	b.click("Buckets")
	b.sees("website")
	b.sees("Versioning")
	b.shot("buckets")
	failOnce := "(() => { const real = fetch; fetch = () => { fetch = real; return Promise.reject(new TypeError('lost')); }; })()"
	see(t, b.ctx, chromedp.Evaluate[chromedp.Void](failOnce))
	b.click("Overview")
	b.sees("The server does not respond.")
	b.click("Try again")
	b.sees("Largest buckets")
	b.sees("Unfinished uploads")
	b.click("Day")
	b.sees("This gateway since its start")
	b.shot("overview")
	see(t, b.ctx, chromedp.Evaluate[chromedp.Void](`void import('/_console/charts.js').then(({ charts }) => {
		const Status = { UsedBytes: 12288, History: [{ Time: new Date().toISOString(), UsedBytes: 0 }] };
		window.drawn = charts({ Load: { Seconds: 10 }, Status }).textContent;
	})`))
	b.waits("window.drawn?.includes(%s)", "Used space12 KiB") // as on the card, not as in the last sample
	withoutVersions(b, s3)
	b.click("Buckets")
	removeBucket(b, s3)
}

// withoutVersions uses a bucket in which nothing can be replaced or deleted by accident, and opens pages that
// do not exist.
func withoutVersions(b *tab, s3 *s3raw.Client) {
	b.t.Helper()
	b.open(s3.Endpoint + "/_console/?page=keys") // of a signed-in user
	b.sees("Access control is off")
	b.open(s3.Endpoint + "/_console/?bucket=website&object=absent")
	b.sees("There is no object with this name.")
	b.click("Close")
	uploadWithoutCacheControl(b, s3)
	page := filepath.Join(b.t.TempDir(), "index.html")
	check(b.t, os.WriteFile(page, []byte("new"), 0o644))
	drop(b, page)
	b.sees("Not uploaded")
	b.sees("already exists")
	b.click("Close")
	renameObjects(b, s3)
	b.click("Select site/")
	b.click("Delete")
	b.sees("You can undo this for up to 24 hours.")
	b.click("Delete")
	b.waits("document.querySelector('.notice > span')?.innerText.trim() === %s", "1 object deleted.")
	b.click("Buckets")
	b.click("Create bucket")
	b.fill("Name", "website")
	b.click("Create")
	b.sees("There is already a bucket with this name.")
	b.click("Cancel")
}

// uploadWithoutCacheControl needs a bucket without versions, where the console's uploads are conditional.
func uploadWithoutCacheControl(b *tab, s3 *s3raw.Client) {
	b.t.Helper()
	file := filepath.Join(b.t.TempDir(), "new.css")
	check(b.t, os.WriteFile(file, []byte("b{}"), 0o644))
	drop(b, file)
	b.sees("1 file uploaded")
	b.click("Close")
	s3.MustGet(b.t, "/website/new.css", []byte("b{}"))
	if got := s3.Do(b.t.Context(), "HEAD", "/website/new.css", nil).Header.Get("Cache-Control"); got != "" {
		b.t.Errorf("an upload has got the Cache-Control %q, want none", got)
	}
	_, err := s3.Delete("/website/new.css")
	check(b.t, err)
}

// upload drops files and a folder on the page. One file is large enough for a multipart upload.
func upload(b *tab) {
	b.t.Helper()
	dir := b.t.TempDir()
	check(b.t, os.MkdirAll(filepath.Join(dir, "2026", "summer"), 0o755))
	files := map[string][]byte{
		"sunset.png": picture(b.t), "notes.txt": []byte("First version\n"),
		"2026/summer/beach.png": picture(b.t), "2026/large.bin": make([]byte, 17<<20),
	}
	for name, content := range files {
		check(b.t, os.WriteFile(filepath.Join(dir, name), content, 0o644))
	}
	drop(b, filepath.Join(dir, "sunset.png"), filepath.Join(dir, "notes.txt"), filepath.Join(dir, "2026"))
	b.sees("4 files uploaded")
	b.sees("sunset.png")
	b.shot("objects")
	b.click("Close")
	b.click("2026")
	b.sees("17 MiB")
	b.click("photos")

	drop(b, filepath.Join(dir, "notes.txt")) // the bucket has versions, so it is replaced
	b.sees("1 file uploaded")
	b.click("Close")
}

// findObjects searches and sorts the list, and copies the link to an object.
func findObjects(b *tab, s3 *s3raw.Client) {
	b.t.Helper()
	b.fill("Search names", "Each")
	b.sees("2026/summer/beach.png")
	b.misses("notes.txt")
	b.sees("1 object found.")
	b.fill("Search names", "nothing")
	b.sees("Nothing found")
	b.shot("nothing-found")
	b.fill("Search names", "")
	first := func(name string) {
		b.t.Helper()
		b.waits("document.querySelector('tbody .name')?.innerText === %s", name)
	}
	first("2026")
	b.click("Size")
	first("sunset.png")
	b.click("Size")
	first("2026")
	b.click("Modified")
	first("notes.txt") // uploaded again
	b.click("Name")
	first("2026")
	b.click("Name")
	first("sunset.png")
	b.click("Name")
	first("2026")

	see(b.t, b.ctx, chromedp.Evaluate[chromedp.Void]("navigator.clipboard.writeText = async text => { document.body.dataset.copied = text; }"))
	b.click("Copy link to notes.txt")
	b.sees("Anyone with the link can download the object at any time.")
	s3raw.New("").MustGet(b.t, see(b.t, b.ctx, chromedp.Evaluate[string]("document.body.dataset.copied")),
		[]byte("First version\n"))
}

// renameObjects moves an object to a new folder, and renames the folder.
func renameObjects(b *tab, s3 *s3raw.Client) {
	b.t.Helper()
	b.click("Select index.html")
	b.click("Rename")
	b.fill("Name", "about.html")
	b.within("dialog").click("Rename")
	b.sees("There is already an object “about.html”.")
	b.shot("rename")
	b.fill("Name", "pages/index.html")
	b.within("dialog").click("Rename")
	b.sees("“index.html” is now “pages/index.html”.")
	b.click("Select pages/")
	b.click("Rename")
	b.fill("Name", "site")
	b.within("dialog").click("Rename")
	b.sees("“pages” is now “site”.")
	s3.MustGet(b.t, "/website/site/index.html", []byte("<h1>Hello</h1>"))
}

// hostileObjects shows objects whose names, metadata and contents are HTML with scripts.
func hostileObjects(b *tab, s3 *s3raw.Client) {
	b.t.Helper()
	const script = `<img src=x onerror="parent.document.title='owned'">`
	for path, mediaType := range map[string]string{
		"/photos/pages/" + url.PathEscape(script+".html"): "text/html",
		"/photos/pages/page.html":                         "text/html",
		"/photos/pages/frame.pdf":                         "text/html",
		"/photos/pages/image.svg":                         "image/svg+xml",
	} {
		body := []byte(script + "<script>parent.document.title = 'owned'</script>")
		if mediaType == "image/svg+xml" {
			body = []byte(`<svg xmlns="http://www.w3.org/2000/svg" width="20" height="20"><script>parent.document.title = "owned"</script></svg>`)
		}
		resp := s3.Do(b.t.Context(), http.MethodPut, path, body, "Content-Type", mediaType, "X-Amz-Meta-Note", script)
		if resp.Err != nil {
			b.t.Fatalf("PUT %v: got error %v, want none\n%s", path, resp.Err, resp.Body)
		}
		if resp.Status != http.StatusOK {
			b.t.Fatalf("PUT %v: status: got %v, want %v\n%s", path, resp.Status, http.StatusOK, resp.Body)
		}
	}
	b.open(s3.Endpoint + "/_console/?bucket=photos&prefix=pages") // the console adds the slash
	for name, shown := range map[string]string{
		script + ".html": "document.querySelector('.preview pre')?.innerText.includes('owned') && %s != ''",
		"page.html":      "document.querySelector('.preview pre')?.innerText.includes('owned') && %s != ''",
		"frame.pdf":      "document.querySelector('.preview iframe') && %s != ''",
		"image.svg":      "document.querySelector('.preview img')?.naturalWidth == 20 && %s != ''",
	} {
		b.click(name)
		b.waits(shown, name)
		b.click("Metadata")
		b.waits("Array.from(document.querySelectorAll('input')).some(i => i.value == %s)", script)
		b.click("Close")
	}
	if title := see(b.t, b.ctx, chromedp.Title()); title == "owned" {
		b.t.Error("a script of an object ran in the console")
	}
	b.click("photos")
	b.sees("sunset.png")
}

// objectDetails uses the dialog of an object: preview, download, link, tags and metadata.
func objectDetails(b *tab, s3 *s3raw.Client) {
	b.t.Helper()
	b.click("sunset.png")
	b.waits("document.querySelector('.preview img')?.naturalWidth == %s", "640")
	b.shot("object")
	if got := b.download("Download"); !bytes.Equal(got, picture(b.t)) {
		b.t.Errorf("downloaded %d other bytes", len(got))
	}
	b.click("Share")
	link := b.value("Link")
	s3raw.New("").MustGet(b.t, link, picture(b.t))
	b.click("Share")

	b.click("Tags")
	b.click("Add")
	b.fill("Key", "place")
	b.fill("Value", "Cádiz + sea")
	b.shot("tags")
	b.click("Save")
	b.sees("Saved.")
	if _, doc, _ := s3.Get("/photos/sunset.png?tagging"); !strings.Contains(string(doc), "<Key>place</Key><Value>Cádiz + sea</Value>") {
		b.t.Errorf("tags: %s", doc)
	}
	b.click("Tags")
	b.click("Metadata")
	b.fill("Cache control", "max-age=60")
	b.click("Add")
	b.fill("Name", "camera")
	b.fill("Value", "X100")
	b.click("Save")
	b.sees("The metadata was saved.")
	resp := s3.Do(b.t.Context(), http.MethodHead, "/photos/sunset.png", nil)
	check(b.t, resp.Err)
	for name, want := range map[string]string{
		"Cache-Control": "max-age=60", "X-Amz-Meta-Camera": "X100", "Content-Type": "image/png",
	} {
		if got := resp.Header.Get(name); got != want {
			b.t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
	closeChangedObject(b)
}

// versions restores the first version of an object, and deletes the second one.
func versions(b *tab, s3 *s3raw.Client) {
	b.t.Helper()
	s3.MustPut(b.t, "/photos/notes.txt", []byte("Second version\n"))
	b.click("notes.txt")
	b.sees("Second version")
	b.click("Versions")
	b.sees("Current")
	b.shot("versions")
	b.click("Compare this version")
	b.sees("− First version")
	b.sees("+ Second version")
	b.shot("compare")
	b.click("Close the comparison")
	b.click("Restore")
	b.sees("First version")
	s3.MustGet(b.t, "/photos/notes.txt", []byte("First version\n"))
	b.click("Versions")
	b.click("Delete this version")
	b.sees("becomes the current one.")
	b.shot("delete-version")
	b.click("Delete version")
	b.sees("The version was deleted.")
	s3.MustGet(b.t, "/photos/notes.txt", []byte("Second version\n"))
	b.click("Versions")
	b.click("Delete this version")
	b.click("Delete version")
	b.misses("Second version")
	s3.MustGet(b.t, "/photos/notes.txt", []byte("First version\n"))
	closeChangedObject(b)
}

// closeChangedObject closes the dialog, and waits until the list is refreshed. A click on an old row would be lost.
func closeChangedObject(b *tab) {
	b.t.Helper()
	b.waits("(window.oldRows = document.querySelector(%s)) !== null", ".object-list")
	see(b.t, b.ctx, chromedp.Evaluate[chromedp.Void](
		"oldRows.addEventListener('rows', () => { window.oldRows = null; }, { once: true })"))
	b.click("Close")
	b.waits("!window.oldRows && !!document.querySelector(%s)", "[data-state=done]")
}

// protection sets a legal hold on an object, which then cannot be deleted for good.
func protection(b *tab, s3 *s3raw.Client) {
	b.t.Helper()
	if resp := s3.Do(b.t.Context(), http.MethodPut, "/records", nil, "X-Amz-Bucket-Object-Lock-Enabled", "true"); resp.Err != nil {
		b.t.Fatalf("PUT /records: got error %v, want none", resp.Err)
	} else if resp.Status != http.StatusOK {
		b.t.Fatalf("PUT /records: status: got %v, want %v", resp.Status, http.StatusOK)
	}
	s3.MustPut(b.t, "/records/contract.txt", []byte("We agree."))
	b.open(s3.Endpoint + "/_console/?bucket=records&object=contract.txt")
	b.click("Protection")
	b.click("Legal hold")
	b.shot("protection")
	b.click("Save")
	b.sees("Saved.")
	resp := s3.Do(b.t.Context(), http.MethodHead, "/records/contract.txt", nil)
	if resp.Err != nil {
		b.t.Errorf("HEAD: got error %v, want none", resp.Err)
	} else if resp.Header.Get("X-Amz-Object-Lock-Legal-Hold") != "ON" {
		b.t.Errorf("legal hold: got %q, want %q", resp.Header.Get("X-Amz-Object-Lock-Legal-Hold"), "ON")
	}
	b.click("Versions")
	b.click("Delete this version")
	b.sees("It is the only version, so the object will be gone.")
	b.click("Delete version")
	b.sees("Object lock protects this version. It cannot be deleted yet.")
	b.click("Cancel")
	b.open(s3.Endpoint + "/_console/?bucket=photos")
}

// archive downloads a folder and an object as one file.
func archive(b *tab) {
	b.t.Helper()
	b.click("Select 2026/")
	b.click("Select notes.txt")
	content := b.download("Download")
	z, err := zip.NewReader(bytes.NewReader(content), int64(len(content)))
	check(b.t, err)
	var names []string
	for _, f := range z.File {
		names = append(names, f.Name)
	}
	slices.Sort(names)
	if want := []string{"2026/large.bin", "2026/summer/beach.png", "notes.txt"}; !slices.Equal(names, want) {
		b.t.Errorf("the archive has %q, want %q", names, want)
	}
	b.sees("photos.zip has 3 objects")
	b.click("Select 2026/")
	b.click("Select notes.txt")
}

func deleteAndUndo(b *tab, s3 *s3raw.Client) {
	b.t.Helper()
	gone := func(name string) {
		if status, _, err := s3.Get(name); err != nil {
			b.t.Errorf("%v: got error %v, want none", name, err)
		} else if status != http.StatusNotFound {
			b.t.Errorf("%v: status: got %v, want %v", name, status, http.StatusNotFound)
		}
	}
	b.click("Select notes.txt")
	b.click("Select 2026/")
	b.sees("2 selected")
	b.shot("selection")
	b.click("Delete")
	b.sees("You can undo this.")
	b.shot("delete")
	b.click("Delete")
	b.sees("3 objects deleted.")
	gone("/photos/notes.txt")
	gone("/photos/2026/large.bin")
	b.click("Undo")
	b.sees("3 objects restored.")
	s3.MustGet(b.t, "/photos/notes.txt", []byte("First version\n"))

	b.click("Select notes.txt")
	b.click("Delete")
	b.sees("1 object deleted.")
	b.click("Show deleted")
	b.click("Restore notes.txt")
	b.sees("1 object restored.")
	s3.MustGet(b.t, "/photos/notes.txt", []byte("First version\n"))
}

// removeBucket deletes a bucket with everything in it.
func removeBucket(b *tab, s3 *s3raw.Client) {
	b.t.Helper()
	b.click("Delete photos")
	b.click("Also delete all objects in it")
	b.fill("Type “photos” to confirm", "photo")
	b.click("Delete bucket")
	b.sees("The name is not “photos”.")
	b.fill("Type “photos” to confirm", "photos")
	b.shot("delete-bucket")
	b.click("Delete bucket")
	b.sees("Deleted buckets")
	if status, _, err := s3.Get("/photos"); err != nil {
		b.t.Errorf("GET of the deleted bucket: got error %v, want none", err)
	} else if status != http.StatusNotFound {
		b.t.Errorf("GET of the deleted bucket: status: got %v, want %v", status, http.StatusNotFound)
	}
}

func consoleSecure(t *testing.T, ctx context.Context) {
	c := ozonetest.Start(t, ozonetest.Secure(), ozonetest.Set("mini.s3g.root.access.key", "admin"), ozonetest.Set("mini.s3g.root.secret.key", "admin-secret"),
		ozonetest.Set("mini.om.notification.targets", "log=file:"+filepath.Join(t.TempDir(), "events")))
	alice, bob := c.Secret(t, "alice"), c.Secret(t, "bob")
	endpoint := strings.Replace(c.Endpoint(), "127.0.0.1", "console.test", 1)
	anonymous := s3raw.New(c.Endpoint())
	b := newTab(t, ctx)
	b.open(endpoint)
	b.waits("document.activeElement.name === %s", "username")
	b.shot("sign-in")
	signIn := func(user, secret string) {
		b.fill("Access key", user)
		b.fill("Secret key", secret)
		b.press("\r")
	}
	signIn("alice", "wrong")
	b.sees("The access key or the secret key is wrong.")
	signIn("admin", "admin-secret")
	b.sees("The store is healthy")
	key, secretKey := accessManagement(b)
	b.click("Sign out")
	signIn(key, secretKey)
	ownAccessKey(b, key)
	b.click("Sign out")
	signIn("alice", alice)
	b.sees("No buckets yet")
	createBucket(b, "reports")
	b.sees("This bucket is empty")

	page := filepath.Join(t.TempDir(), "page.html")
	check(t, os.WriteFile(page, []byte("<title>loading</title><script>try { document.title = sessionStorage.length } catch { document.title = 'isolated' }</script>"), 0o644))
	drop(b, page)
	b.sees("1 file uploaded")
	b.click("Sign out")
	b.sees("Sign in")
	b.misses("1 file uploaded")
	signIn("alice", alice)
	b.click("reports")
	b.click("page.html")
	b.click("Share")
	b.shot("share")
	link := b.value("Link")
	status, body, _ := s3raw.New("").Get(strings.Replace(link, "console.test", "127.0.0.1", 1))
	if status != http.StatusForbidden { // another host name
		t.Errorf("changed link: %d %s", status, body)
	}
	b.open(link) // in the tab that has the keys
	b.waits("document.title == %s", "isolated")
	b.open(endpoint + "/reports?browser=true")
	b.sees("page.html")

	settings(b, anonymous)
	b.click("Sign out")
	b.sees("Sign in")
	b.open(endpoint + "/reports?browser=true") // now public
	b.sees("page.html")
	for _, offer := range []string{"Upload files", "New folder", "History", "Settings"} {
		b.misses(offer)
	}
	b.shot("visitor")
	b.click("page.html")
	b.sees("sessionStorage")
	b.misses("Rename")
	b.download("Download")
	b.click("Close")
	b.click("Sign in")
	signIn("bob", bob)
	b.sees("page.html")
	b.misses("Settings")
	b.open(endpoint + "/_console/?bucket=reports&view=settings")
	b.sees("Only the owner of this bucket can see and change its settings.")
	b.shot("denied")
	b.open(endpoint + "/_console/?page=overview")
	b.sees("Only administrators can see this page")
}

// accessManagement creates a user, a group and a policy, and returns an access key of the user.
func accessManagement(b *tab) (key, secret string) {
	b.t.Helper()
	b.click("Access")
	b.click("Create user")
	b.fill("Name", "carol")
	b.choose("Policy", "AmazonS3ReadOnlyAccess")
	b.shot("create-user")
	b.click("Create")
	b.sees("It is not shown again.")
	key, secret = b.value("Access key"), b.value("Secret key")
	b.shot("new-key")
	file := string(b.download("Download"))
	for _, line := range []string{"[default]", "aws_access_key_id = " + key, "aws_secret_access_key = " + secret, "endpoint_url = http://console.test:"} {
		if !strings.Contains(file, "\n"+line) {
			b.t.Errorf("the file of the key has no line %q", line)
		}
	}
	b.click("Done")
	b.sees(key)

	in := func(card string) *tab { return b.within(fmt.Sprintf("section[aria-label=%q]", card)) }
	may := in("May this user…?")
	may.choose("Action", "s3:CreateBucket")
	may.fill("Bucket and key", "reports")
	may.click("Check")
	b.sees("Denied: no policy allows it.")

	b.click("Users")
	b.click("Policies")
	b.click("Create policy")
	b.fill("Name", "uploads")
	b.fill("Policy document", `{"Statement": {"Effect": "Allow", "Action": "s3"}}`)
	b.sees("“s3” is not an action.")
	b.shot("create-policy")
	b.choose("Allow", "Upload and overwrite only")
	b.sees("The document is valid.")
	b.click("Create")
	b.sees("Built in")
	b.shot("policies")

	b.click("Groups")
	b.click("Create group")
	const writers = "WritersOfInvoicesAndDeliveryNotesOfAllSubsidiariesInEurope" // wider than a phone
	b.fill("Name", writers)
	b.click("Create")
	in("Members").choose("Add to members", "carol")
	in("Members").click("Add")
	in("Members").waits("document.querySelector('section[aria-label=Members] li')?.innerText.includes(%s)", "carol")
	in("Policies").choose("Add to policies", "uploads")
	in("Policies").click("Add")
	in("Policies").waits("document.querySelector('section[aria-label=Policies] li')?.innerText.includes(%s)", "uploads")
	const attachedPolicies = "document.querySelectorAll('section[aria-label=Policies] li').length"
	in("Policies").choose("Add to policies", "readonly")
	in("Policies").click("Add")
	b.waits(attachedPolicies+" === Number(%s)", "2")
	in("Policies").click("Remove readonly")
	b.waits(attachedPolicies+" === Number(%s)", "1")
	b.shot("group")
	b.click("carol")
	b.sees("May this user…?")
	b.sees(writers)
	b.shot("user")
	for _, want := range []string{"extra", "There is already an inline policy"} {
		b.click("Add inline policy")
		b.within("dialog").fill("Name", "extra")
		b.within("dialog").click("Save")
		b.sees(want)
	}
	b.click("Cancel")
	b.click("Users")
	b.within("table").click("AmazonS3ReadOnlyAccess")
	b.sees("This policy is built in and cannot be changed.")
	b.click("carol")
	b.click("Users")
	b.sees("Create user")
	b.shot("users-with-groups")
	b.within("table").click(writers)
	b.sees("Members")
	b.click("Groups")
	b.click("Delete " + writers)
	b.click("Delete group")
	b.sees(writers + " was deleted.")
	b.click("Users")
	b.sees("carol")
	b.shot("users")
	return key, secret
}

// ownAccessKey replaces the key of the signed-in user.
func ownAccessKey(b *tab, old string) {
	b.t.Helper()
	b.sees("No buckets yet") // instead of the overview
	b.waits("document.querySelector('header').innerText.includes(%s)", "carol")
	b.misses("Overview")
	b.click("Access")
	b.sees("Your access keys")
	b.click("Create access key")
	b.sees("Valid until")
	b.click("Create")
	b.click("Sign in with this key")
	b.click("Delete " + old)
	b.click("Delete key")
	b.misses(old)
	b.shot("own-keys")
}

// settings changes the settings of the bucket "reports" with the forms, and reads them again.
func settings(b *tab, anonymous *s3raw.Client) {
	b.t.Helper()
	b.click("Settings")
	b.sees("Lifecycle")
	b.shot("settings")
	in := func(card string) *tab { return b.within(fmt.Sprintf("section[aria-label=%q]", card)) }
	if status, _, _ := anonymous.Get("/reports/page.html"); status != http.StatusForbidden {
		b.t.Errorf("a private object: %d", status)
	}
	in("Access").click("Anyone can list and download objects")
	in("Access").save()
	if status, _, _ := anonymous.Get("/reports/page.html"); status != http.StatusOK {
		b.t.Errorf("a public object: %d", status)
	}
	in("Versioning").click("On")
	in("Versioning").save()
	for _, card := range []string{"Size limit", "Erasure coding"} { // they limit the owner
		b.waits("!document.querySelector(%s).querySelector('button, input:enabled')", fmt.Sprintf("section[aria-label=%q]", card))
	}
	in("Lifecycle").click("Add rule")
	in("Lifecycle").fill("Names that begin with", "tmp/")
	in("Lifecycle").fill("Delete objects after (days)", "30")
	in("Lifecycle").save()
	in("Notifications").click("Add rule")
	in("Notifications").fill("Target", "log")
	in("Notifications").fill("Names that begin with", "inbox/")
	in("Notifications").save()
	in("CORS").click("Add rule")
	in("CORS").fill("Origins", "https://www.example.com")
	in("CORS").click("PUT")
	in("CORS").save()
	sender{t: b.t, endpoint: anonymous.Endpoint}.expects(true, "OPTIONS /reports/new", "", "Origin",
		"https://www.example.com",
		"Access-Control-Request-Method", "PUT", "Access-Control-Request-Headers", "content-type")
	in("CORS").click("Edit as XML")
	in("CORS").waits("document.querySelector('textarea')?.value.includes(%s)", "<AllowedOrigin>https://www.example.com</AllowedOrigin>")
	b.shot("settings-changed")
	b.click("Objects")
	b.sees("page.html")
	b.click("Settings")
	b.waits("Array.from(document.querySelectorAll('input')).some(i => i.value == %s)", "tmp/")
	b.waits("Array.from(document.querySelectorAll('input')).some(i => i.value == %s)", "inbox/")
	b.sees("Suspended") // offered, so versioning is on
}

func createBucket(b *tab, name string, options ...string) {
	b.t.Helper()
	b.click("Create bucket")
	b.fill("Name", name)
	for _, o := range options {
		b.click(o)
	}
	b.shot("create-bucket")
	b.click("Create")
}

// drop drops files or directories on the page.
func drop(b *tab, paths ...string) {
	b.t.Helper()
	data := &input.DragData{Items: []*input.DragDataItem{}, Files: paths, DragOperationsMask: 1}
	for _, event := range []input.DispatchDragEventType{"dragEnter", "dragOver", "drop"} {
		_, err := chromedp.Call(b.ctx, input.DispatchDragEvent, input.DispatchDragEventParams{Type: event, X: 400, Y: 400, Data: data})
		check(b.t, err)
	}
}

// download clicks a control and returns the content of the file that the browser saves.
func (b *tab) download(label string) []byte {
	b.t.Helper()
	events := true
	_, err := chromedp.CallBrowser(b.ctx, browser.SetDownloadBehavior, browser.SetDownloadBehaviorParams{
		Behavior: browser.SetDownloadBehaviorBehaviorAllowAndName, DownloadPath: b.t.TempDir(), EventsEnabled: &events,
	})
	check(b.t, err)
	saved := make(chan string, 16)
	check(b.t, chromedp.ListenBrowser(b.ctx, func(event any) {
		if e, ok := event.(*browser.EventDownloadProgress); ok && e.State == browser.DownloadProgressStateCompleted {
			saved <- e.FilePath
		}
	}))
	b.click(label)
	select {
	case path := <-saved:
		content, err := os.ReadFile(path)
		check(b.t, err)
		return content
	case <-b.ctx.Done():
		b.t.Fatalf("%s: nothing was saved", label)
		return nil
	}
}

// picture returns a PNG of 640 × 400 pixels.
func picture(t *testing.T) []byte {
	t.Helper()
	img := image.NewRGBA(image.Rect(0, 0, 640, 400))
	for y := range 400 {
		for x := range 640 {
			sky, sun := float64(y)/400, math.Hypot(float64(x-430), float64(y-230))
			c := color.RGBA{uint8(40 + 215*sky), uint8(60 + 110*sky), uint8(130 - 50*sky), 255}
			if sun < 52 {
				c = color.RGBA{255, 226, 150, 255}
			}
			if float64(y) > 300+22*math.Sin(float64(x)/70)+10*math.Sin(float64(x)/23) {
				c = color.RGBA{32, 38, 66, 255}
			}
			img.SetRGBA(x, y, c)
		}
	}
	var out bytes.Buffer
	check(t, png.Encode(&out, img))
	return out.Bytes()
}
