package mc

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/minio/minio-go/v7/pkg/signer"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// photos is a bucket of a secure store, with an object "a" in each of photoFolders.
type photos struct {
	client
	endpoint string
}

var photoFolders = []string{"", "docs/", "docs/old/", "in/"}

func newPhotos(t *testing.T) photos {
	p := photos{newClient(t), ozonetest.Start(t, rootOptions()...).Endpoint()}
	p.must("alias set s " + p.endpoint + " minioadmin secret-password")
	p.must("mb s/photos")
	for _, folder := range photoFolders {
		p.client.put("s/photos/"+folder+"a", "")
	}
	return p
}

func (p photos) succeeds(r *http.Request) bool {
	r.RequestURI = ""
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		p.Fatal(err)
	}
	_ = response.Body.Close()
	return response.StatusCode == http.StatusOK
}

// gets reports whether an unsigned GET succeeds.
func (p photos) gets(path string) bool {
	return p.succeeds(httptest.NewRequest("GET", p.endpoint+"/photos"+path, nil))
}

// put sends a PUT with the root credentials, and with a canned ACL unless acl is empty.
func (p photos) put(path, acl, body string) {
	r := httptest.NewRequest("PUT", p.endpoint+"/photos"+path, strings.NewReader(body))
	r.Header = http.Header{"X-Amz-Content-Sha256": {"UNSIGNED-PAYLOAD"}}
	if acl != "" {
		r.Header.Set("X-Amz-Acl", acl)
		r.Body = http.NoBody
	}
	if !p.succeeds(signer.SignV4(*r, "minioadmin", "secret-password", "", "us-east-1")) {
		p.Fatalf("PUT %s was refused", path)
	}
}

// block turns on one setting of the public access block.
func (p photos) block(setting string) {
	p.put("?publicAccessBlock", "",
		"<PublicAccessBlockConfiguration><"+setting+">true</"+setting+"></PublicAccessBlockConfiguration>")
}

// tried returns which unsigned requests succeed in a folder: l for a listing, r for reading and w for writing.
func (p photos) tried(folder string) (letters string) {
	for _, listed := range photoFolders { // a listing without a delimiter includes the folders below
		if strings.HasPrefix(folder, listed) && p.gets("?prefix="+listed) {
			letters = "l"
		}
	}
	for _, try := range [][3]string{{"r", "GET", folder + "a"}, {"w", "PUT", folder + "b"}} {
		if p.succeeds(httptest.NewRequest(try[1], p.endpoint+"/photos/"+try[2], nil)) {
			letters += try[0]
		}
	}
	return letters
}

func (p photos) setStatements(statements string) {
	file := filepath.Join(p.TempDir(), "policy.json")
	text := `{"Version":"2012-10-17","Statement":[` + strings.ReplaceAll(statements, "ARN", "arn:aws:s3:::photos") + `]}`
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		p.Fatal(err)
	}
	p.must("anonymous set-json " + file + " s/photos")
}

// After any series of commands, real requests succeed exactly as a folder and its parents were set.
func TestAnonymousAccessIsAsSet(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	p, random := newPhotos(t), rand.New(rand.NewPCG(testenv.Seed(t), 2))
	letters := map[string]string{"private": "", "download": "lr", "upload": "w", "public": "lrw"}
	set := map[string]string{}
	for range 100 {
		word := []string{"private", "private", "download", "upload", "public"}[random.IntN(5)]
		at := photoFolders[random.IntN(len(photoFolders))]
		out, errs, code := p.run("", "anonymous set "+word+" s/photos/"+at)
		for _, folder := range photoFolders {
			if folder == at || (word == "private" && strings.HasPrefix(folder, at)) {
				set[folder] = letters[word]
			}
			want := ""
			for _, letter := range []string{"l", "r", "w"} {
				for parent, given := range set {
					if strings.HasPrefix(folder, parent) && strings.Contains(given, letter) && !strings.Contains(want, letter) {
						want += letter
					}
				}
			}
			shown := strings.Split(p.must("anonymous get s/photos/"+folder), "`")[3]
			got := p.tried(folder)
			if got != want {
				t.Fatalf("with %v: %q allows %q, want %q", set, folder, got, want)
			}
			if shown != "custom" && letters[shown] != got {
				t.Fatalf("with %v: %q is shown as %v, want custom or the name for %q", set, folder, shown, got)
			}
		}
		if p.gets("?uploads") != strings.Contains(set[""], "w") {
			t.Fatalf("with %v, anyone can list the uploads of the bucket: %t", set, p.gets("?uploads"))
		}
		if word == "download" && !p.gets("?prefix="+at) {
			t.Fatalf("with %v, %q itself cannot be listed", set, at)
		}
		if exact := p.tried(at) == letters[word]; exact != (code == 0 && !strings.Contains(out, "Together with")) {
			t.Fatalf("with %v, %s for %q: %d %s%s", set, word, at, code, out, errs)
		}
	}
	p.must("anonymous set none s/photos")
	if left := p.must("anonymous get-json s/photos"); left != "\n" {
		t.Errorf("a private bucket has the policy %s", left)
	}
}

func TestAnonymousAccessWrittenByOthers(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	p := newPhotos(t)
	const allow = `{"Effect":"Allow","Principal":"*",`
	const denial = `{"Effect":"Deny","Principal":"*","Action":"s3:DeleteObject","NotResource":"ARN/in/*"}`
	for _, statement := range []string{
		allow + `"Action":"s3:ListBucket","Resource":"ARN","Condition":{"StringLike":{"s3:prefix":"docs/*"}}}`,
		allow + `"Action":"s3:ListBucket","Resource":"ARN","Condition":{"StringEquals":{"s3:prefix":["docs/"]}}}`,
		allow + `"Action":"s3:GetObject","Resource":"ARN/docs/a"}`,
		allow + `"Action":["s3:GetObject","s3:GetBucketLocation"],"Resource":["ARN","ARN/docs/*"]}`,
		allow + `"Action":"s3:*","Resource":"ARN/docs/*"}`,
	} {
		for _, path := range []string{"s/photos", "s/photos/docs/"} {
			p.setStatements(statement + "," + denial)
			p.contains("anonymous get "+path, "`custom`")
			p.contains("anonymous get s/photos/in/", "`private`")
			p.must("anonymous set none " + path)
			p.contains("anonymous get-json s/photos", `"NotResource"`)
			if got := p.tried("docs/"); got != "" {
				t.Errorf("%s is private after %s, and allows %q", path, statement, got)
			}
		}
	}
	p.setStatements(allow + `"Action":"s3:GetObject","Resource":"ARN/*","Condition":{"StringLike":{"aws:Referer":"x*"}}}`)
	p.fails("anonymous set none s/photos", "set-json")
	p.setStatements(allow + `"Action":"s3:GetObject","Resource":"ARN/*","Condition":{"StringEquals":{"aws:username":"x"}}}`)
	p.contains("anonymous get s/photos", "`private`")

	p.block("BlockPublicPolicy") // in place of IgnorePublicAcls
	p.put("?acl", "public-read", "")
	p.contains("anonymous get s/photos", "`custom`", "Anyone can list.")
	p.fails("anonymous set none s/photos/docs/", "put-bucket-acl")
	p.must("anonymous set none s/photos")
	if p.gets("") {
		t.Error("anyone can list a private bucket")
	}
}

func TestAnonymousAccessInAnotherKindOfStore(t *testing.T) {
	p := newPhotos(t)
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: strings.TrimPrefix(p.endpoint, "http://")})
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !r.URL.Query().Has("ozone-public") {
			proxy.ServeHTTP(w, r)
		}
	}))
	defer other.Close()
	p.must("alias set other " + other.URL + " minioadmin secret-password")
	p.must("anonymous set download other/photos/docs/")
	p.contains("anonymous list other/photos", "photos/docs/* => readonly")
	p.fails("anonymous set none other/photos/docs/old/", "anyone can still list and download")
}

func TestPublicFoldersHideNoOtherRightsInTheList(t *testing.T) {
	p := newPhotos(t)
	wantList := func(want string) {
		t.Helper()
		p.must("anonymous set download s/photos/docs/")
		p.must("anonymous set public s/photos/docs/old/")
		if got := p.must("anonymous list s/photos"); got != want {
			t.Errorf("got the list %q, want %q", got, want)
		}
	}
	const folders = "photos/docs/* => readonly\nphotos/docs/old/* => readwrite\n"
	wantList(folders)

	p.setStatements(`{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"ARN/*",` +
		`"Condition":{"StringLike":{"aws:Referer":"x*"}}}`)
	wantList("photos/* => custom\n" + folders)
}

func TestAnonymousUploadsAreDescribed(t *testing.T) {
	p := newPhotos(t)
	p.must("anonymous set upload s/photos/in/")
	p.contains("anonymous get s/photos/in/", "`upload`", "Anyone can upload, overwrite and delete.")
	const allow = `{"Effect":"Allow","Principal":"*",`
	p.setStatements(allow + `"Action":"s3:PutObject","Resource":"ARN/in/*"},` +
		allow + `"Action":"s3:ListBucketMultipartUploads","Resource":"ARN"}`)
	p.contains("anonymous get s/photos/docs/", "`custom`", "Anyone can see the names of unfinished uploads.")
	p.must("anonymous set private s/photos/docs/")
	if p.gets("?uploads") {
		t.Error("anyone can list the uploads of a private folder")
	}
	p.contains("anonymous get s/photos/in/", "Anyone can upload and overwrite.")
}

func TestPrivateMeansThatNoACLPublishes(t *testing.T) {
	p := newPhotos(t)
	p.block("RestrictPublicBuckets") // in place of IgnorePublicAcls
	p.put("/a?acl", "public-read", "")
	p.contains("anonymous get s/photos/a", "`custom`", "The ACL of the object")
	p.fails("anonymous set private s/photos/a", "put-object-acl")
	for _, path := range []string{"s/photos/docs/", "s/photos/docs", "s/photos/docs/a"} {
		p.contains("anonymous get "+path, "`private`", "does not cover the ACLs")
		p.fails("anonymous set private "+path, "IgnorePublicAcls")
	}
	if !p.gets("/a") {
		t.Error("commands about other paths have closed the object")
	}

	for _, path := range []string{"s/photos", "s/photos/docs", "s/photos/a"} {
		if out := p.must("anonymous set private " + path); !strings.HasSuffix(out, "`private`\n") {
			t.Errorf("%s: got the output %q, want it to end with %q", path, out, "`private`\n")
		}
	}
	if p.gets("/a") {
		t.Error("an anonymous GET succeeds in a private bucket, want a refusal")
	}
	p.fails("anonymous set download s/photos", "RestrictPublicBuckets") // the other switch has stayed
}

func TestPathOpensAFolderOrAnObjectButNoNeighbour(t *testing.T) {
	p := newPhotos(t)
	keys := []string{"docs/a", "docs-internal/a", "a", "a.bak"}
	p.client.put("s/photos/docs-internal/a", "")
	p.client.put("s/photos/a.bak", "")
	for _, step := range [][2]string{
		{"download s/photos/docs", "docs/a"},
		{"download s/photos/a", "docs/a a"},
		{"private s/photos/docs", "a"},
		{"private s/photos/a", ""},
		{"download s/photos/docs*", "docs/a docs-internal/a"},
		{"download s/photos/docs", "docs/a"},
		{"download s/photos/docs*", "docs/a docs-internal/a"},
		{"download s/photos/docs/", "docs/a"},
		{"download s/photos/docs*", "docs/a docs-internal/a"},
		{"private s/photos/docs/", ""},
		{"download s/photos/docs*", "docs/a docs-internal/a"},
		{"download s/photos/docs-internal", "docs/a docs-internal/a"},
		{"private s/photos/docs", "docs-internal/a"},
	} {
		p.must("anonymous set " + step[0])
		word, path, _ := strings.Cut(step[0], " ")
		p.contains("anonymous get "+path, "is `"+word+"`")
		got := slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return !p.gets("/" + key) })
		if strings.Join(got, " ") != step[1] {
			t.Fatalf("after %q, anyone can read %q, want %q", step[0], got, step[1])
		}
	}
	p.must("anonymous set download s/photos/a")
	p.contains("anonymous list s/photos/a", "photos/a => readonly")
	p.client.put("s/photos/a/later", "")
	p.contains("anonymous get s/photos/a", "is `download`")
	p.contains("anonymous get s/photos/a/", "is `private`")
	p.must("anonymous set download s/photos/a/")
	if !p.gets("/a") || !p.gets("/a/later") {
		t.Error("the folder and the object of the same name are not both public")
	}
	p.must("anonymous set download s/photos/docs*")
	p.contains("anonymous set download s/photos/docs/", "replaces the wider grant for docs*")
	p.contains("anonymous set download s/photos/later.txt", "the folder later.txt/")
	p.must("anonymous set download s/photos/logs-*")
	p.contains("anonymous get s/photos", "`s/photos/logs-*`", "`s/photos/later.txt/`")
}

func TestPathExpiresOrSharesOnlyAFolder(t *testing.T) {
	p := newPhotos(t)
	for path, prefix := range map[string]string{"/tmp": "tmp/", "/docs/": "docs/", " --prefix log": "log", "/in --prefix x": "in/x"} {
		p.must("ilm rule add --expire-days 1 s/photos" + path)
		p.contains("ilm rule ls s/photos", `prefix="`+prefix+`"`)
	}
	p.fails("ilm rule add --expire-days 1 s/photos/a", "--prefix 'a'")
	p.fails("ilm rule add --expire-days 1 s/photos/logs-*", "--prefix 'logs-'")
	p.contains("share upload -r s/photos/in", "key=in/<NAME>")
	p.contains("share upload -r s/photos/in-*", "key=in-<NAME>")
}

func TestConcurrentChangesOfASettingAllTakeEffect(t *testing.T) {
	p := newPhotos(t)
	const n = 6
	var commands sync.WaitGroup
	for i := range n {
		for _, command := range []string{"ilm rule add --expire-days 1", "anonymous set download"} {
			commands.Go(func() {
				if _, errs, code := p.run("", fmt.Sprintf("%s s/photos/f%d/", command, i)); code != 0 {
					t.Errorf("%s: %s", command, errs)
				}
			})
		}
	}
	commands.Wait()
	for i := range n {
		p.contains("ilm rule ls s/photos", fmt.Sprintf(`"f%d/"`, i))
		p.contains("anonymous list s/photos", fmt.Sprintf("photos/f%d/* => readonly", i))
	}
}

func TestAnonymousRightsWithoutEffect(t *testing.T) {
	p := newPhotos(t)
	p.setStatements(`{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"ARN/in/*"}`)
	p.fails("anonymous set download s/photos/in/", "Deny")
	p.block("RestrictPublicBuckets")
	p.fails("anonymous set download s/photos", "RestrictPublicBuckets")
	p.fails("anonymous set upload s/photos/docs/", "RestrictPublicBuckets")
	p.must("anonymous set private s/photos")
}

// Each of the two clients closes the folders that either of them has opened.
func TestAnonymousAccessWithMinIOClient(t *testing.T) {
	version, _ := exec.CommandContext(t.Context(), "mc", "--version").Output()
	if !strings.Contains(string(version), "MinIO, Inc.") {
		t.Skip("MinIO's mc is not in PATH")
	}
	p, config := newPhotos(t), t.TempDir()
	ours := func(command string) { p.must(command) }
	theirs := func(command string) {
		args := append([]string{"--config-dir", config}, strings.Fields(command)...)
		if out, err := exec.CommandContext(t.Context(), "mc", args...).CombinedOutput(); err != nil {
			t.Fatalf("mc %s: %v: %s", command, err, out)
		}
	}
	theirs("alias set s " + p.endpoint + " minioadmin secret-password")
	for word, letters := range map[string]string{"download": "lr", "upload": "w", "public": "lrw"} {
		for i, c := range []struct{ first, second, closing func(string) }{
			{ours, ours, theirs}, {theirs, theirs, ours}, {ours, theirs, theirs}, {theirs, ours, theirs},
		} {
			expect := func(want string) {
				if got := p.tried("docs/") + "," + p.tried("in/"); got != want {
					t.Fatalf("%s, case %d: the folders allow %q; want %q", word, i, got, want)
				}
			}
			c.first("anonymous set " + word + " s/photos/docs/")
			c.second("anonymous set " + word + " s/photos/in/")
			expect(letters + "," + letters)
			c.closing("anonymous set none s/photos/docs/")
			expect("," + letters)
			c.closing("anonymous set none s/photos/in/")
			expect(",")
			p.contains("anonymous get s/photos", "`private`")
		}
	}
}
