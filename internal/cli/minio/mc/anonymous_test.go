package mc

import (
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7/pkg/signer"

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
		p.must("pipe s/photos/" + folder + "a")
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

// tried returns which unsigned requests succeed in a folder: l for a listing, r for reading and w for writing.
func (p photos) tried(folder string) (letters string) {
	for _, try := range [][3]string{{"l", "GET", "?prefix=" + folder}, {"r", "GET", folder + "a"}, {"w", "PUT", folder + "b"}} {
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
	p, random := newPhotos(t), rand.New(rand.NewPCG(1, 2))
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
			if got := p.tried(folder); got != want || (shown != "custom" && letters[shown] != got) {
				t.Fatalf("with %v, %q allows %q and is shown as %s; want %q", set, folder, got, shown, want)
			}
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
		for _, place := range []string{"s/photos", "s/photos/docs/"} {
			p.setStatements(statement + "," + denial)
			p.contains("anonymous get "+place, "`custom`")
			p.contains("anonymous get s/photos/in/", "`private`")
			p.must("anonymous set none " + place)
			p.contains("anonymous get-json s/photos", `"NotResource"`)
			if got := p.tried("docs/"); got != "" {
				t.Errorf("%s is private after %s, and allows %q", place, statement, got)
			}
		}
	}
	p.setStatements(allow + `"Action":"s3:GetObject","Resource":"ARN/*","Condition":{"StringLike":{"aws:Referer":"x*"}}}`)
	p.fails("anonymous set none s/photos", "set-json")
	p.setStatements(allow + `"Action":"s3:GetObject","Resource":"ARN/*","Condition":{"StringEquals":{"aws:username":"x"}}}`)
	p.contains("anonymous get s/photos", "`private`")

	r := httptest.NewRequest("PUT", p.endpoint+"/photos?acl", nil)
	r.Header = http.Header{"X-Amz-Acl": {"public-read"}, "X-Amz-Content-Sha256": {"UNSIGNED-PAYLOAD"}}
	if !p.succeeds(signer.SignV4(*r, "minioadmin", "secret-password", "", "us-east-1")) {
		t.Fatal("the ACL was refused")
	}
	p.contains("anonymous get s/photos", "`custom`", "Anyone can list.")
	p.fails("anonymous set none s/photos", "put-bucket-acl")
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
