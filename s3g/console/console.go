// Package console serves the web console: static pages that call the S3 API as the signed-in
// user. The console has no privileges of its own.
package console

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"html/template"
	"net/http"
	"path"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/internal/webui"
	"github.com/mini-ozone/mini-ozone/s3g/frontend"
)

// Path is the path of the console. No S3 bucket can have this name.
const Path = "/_console/"

//go:embed assets
var assets embed.FS

//go:embed problems.html
var problemsPage string

// Console is the handler of all URLs under Path.
type Console struct {
	page  *template.Template
	data  page
	files map[string]file
	// problems sends the reference page. The console has its own, because a store may not reach the internet.
	problems func(http.ResponseWriter)
}

type page struct {
	Secure   bool
	Region   string
	Endpoint string   // the URL of S3 in links and examples; "": that of the page
	OwnPort  bool     // the page is not at the usual port of S3
	Modules  []string // scripts that the browser loads immediately
	Nonce    string   // of the response
}

type file struct {
	content   []byte
	mediaType string
	etag      string
}

// New returns the console of a gateway. secure requires users to sign in.
func New(secure bool, region, endpoint string) *Console {
	data := page{Secure: secure, Region: region, Endpoint: endpoint}
	c := &Console{data: data, files: map[string]file{}}
	c.problems = webui.NewPage(problemsPage).Render(problems.Sections())
	entries, _ := assets.ReadDir("assets") // cannot fail for embedded files
	for _, e := range entries {
		content, _ := assets.ReadFile("assets/" + e.Name())
		if path.Ext(e.Name()) == ".html" {
			c.page = webui.Template(string(content))
			continue
		}
		c.data.Modules = append(c.data.Modules, e.Name())
		c.add(e.Name(), "text/javascript; charset=utf-8", content)
	}
	c.add("style.css", "text/css; charset=utf-8", []byte(webui.Style()))
	return c
}

func (c *Console) add(name, mediaType string, content []byte) {
	sum := sha256.Sum256(content)
	c.files[name] = file{content, mediaType, `"` + hex.EncodeToString(sum[:8]) + `"`}
}

// ServeHTTP responds with the page or one of its files.
func (c *Console) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	r.Header.Del("Range") // browsers need none here, and thousands of ranges take many times their length in memory
	name := strings.TrimPrefix(r.URL.Path, Path)
	if name == "" {
		c.servePage(w, r)
		return
	}
	if name == "problems" {
		c.problems(w)
		return
	}
	f, ok := c.files[name]
	if !ok {
		http.NotFound(w, r)
		return
	}
	h := w.Header()
	h.Set("Content-Type", f.mediaType)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cache-Control", "no-cache") // the browser asks whether the file has changed
	h.Set("Etag", f.etag)
	http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(f.content))
}

// servePage sends the console's HTML page. Objects are served from the same origin as the page, so trusting that origin
// would mean trusting any uploaded script. The Content-Security-Policy therefore allows only the scripts and styles
// that carry the random nonce of this response.
func (c *Console) servePage(w http.ResponseWriter, r *http.Request) {
	data := c.data
	data.Nonce = rand.Text()
	data.OwnPort = frontend.AtConsoleAddress(r.Context())
	var out bytes.Buffer
	if err := c.page.Execute(&out, data); err != nil {
		http.Error(w, "The page cannot be shown: "+err.Error(), http.StatusInternalServerError)
		return
	}
	webui.Protect(w.Header(), "default-src 'none'; script-src 'nonce-"+data.Nonce+"'; style-src 'nonce-"+data.Nonce+
		"'; connect-src 'self'; img-src 'self' data:; media-src 'self'; frame-src 'self'; base-uri 'none'; "+
		"form-action 'self'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types xml")
	w.Header().Set("Cross-Origin-Opener-Policy", "same-origin")
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(out.Bytes()))
}
