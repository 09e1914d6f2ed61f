package s3g_test

import (
	"bufio"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/s3g"
)

// exchange is a recorded request with its response.
type exchange struct {
	Request string            // method and URL
	Service string            // of the signature
	Key     string            // access key
	Headers map[string]string // that affect the result, in lower case
	Body    string
	Status  int
	Answer  string
}

// changing are the parts of responses that differ each time: ids, secrets and times. Access keys,
// unique ids and version ids are also in later requests.
var changing = regexp.MustCompile(`\b(A[KS]IA|AIDA|AGPA|ANPA|AROA)[A-Z0-9]{16,17}\b|\b[0-9a-f]{32}\b|\d{4}-\d\d-\d\dT[0-9:.]+Z|` +
	`<(RequestId|HostId|SecretAccessKey|SessionToken|Token-0)>[^<]+`)

// player repeats recorded requests.
type player struct {
	*testing.T
	url   string
	names map[string]string             // current ids by recorded id
	keys  map[string]conformance.Signer // by recorded access key
}

// Requests of Terraform and boto3, recorded on 2026-12-21, get the same responses as then. Terraform
// 1.11 with hashicorp/aws 5.100 creates users, access keys, groups, policies, roles, a bucket and its
// settings, finds nothing to change, changes everything and deletes it. boto3 1.43 also uses
// temporary credentials.
func TestRecordedClients(t *testing.T) {
	testenv.Medium(t)
	files, err := filepath.Glob("testdata/replay/*.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	if len(files) != 2 {
		t.Fatalf("got the files %v, want 2", files)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".jsonl"), func(t *testing.T) {
			root := conformance.Signer{AccessKey: "ROOTACCESSKEYOFTESTS", Secret: "root-secret-of-tests"}
			_, url, _ := serveSecure(t, func(cfg *s3g.Config) { cfg.RootAccessKey, cfg.RootSecretKey = root.AccessKey, root.Secret })
			p := &player{t, url, map[string]string{}, map[string]conformance.Signer{root.AccessKey: root}}
			f, err := os.Open(file)
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			lines := bufio.NewScanner(f)
			for n := 1; lines.Scan(); n++ {
				var e exchange
				if err := json.Unmarshal(lines.Bytes(), &e); err != nil {
					t.Fatalf("line %d: %v", n, err)
				}
				if !p.play(n, &e) {
					return // the following requests depend on this one
				}
			}
			if err := lines.Err(); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// now returns recorded text with the ids that the store has returned in this run.
func (p *player) now(recorded string) string {
	return changing.ReplaceAllStringFunc(recorded, func(id string) string {
		if now, ok := p.names[id]; ok {
			return now
		}
		return id
	})
}

// play sends a request and compares the response.
func (p *player) play(n int, e *exchange) bool {
	method, path, _ := strings.Cut(e.Request, " ")
	body := p.now(e.Body)
	r, err := http.NewRequestWithContext(p.Context(), method, p.url+p.now(path), strings.NewReader(body))
	if err != nil {
		p.Fatal(err)
	}
	for name, value := range e.Headers {
		r.Header.Set(name, value)
	}
	signer := p.keys[e.Key]
	signer.Service = e.Service
	signer.Header(r, conformance.SHA256(body))
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		p.Fatal(err)
	}
	defer resp.Body.Close()
	raw, err := io.ReadAll(resp.Body)
	if err != nil {
		p.Fatal(err)
	}
	answer := string(raw)
	want, got := changing.ReplaceAllString(e.Answer, "*"), changing.ReplaceAllString(answer, "*")
	if resp.StatusCode != e.Status {
		p.Errorf("line %d: %s %s: status = %v, want %v: %s", n, e.Request, body, resp.StatusCode, e.Status, got)
		return false
	}
	if got != want {
		p.Errorf("line %d: %s %s: got\n%s\nwant\n%s", n, e.Request, body, got, want)
		return false
	}
	before, after := changing.FindAllString(e.Answer, -1), changing.FindAllString(answer, -1)
	for i := range before {
		p.names[before[i]] = after[i]
	}
	if id := between(e.Answer, "<AccessKeyId>", "</AccessKeyId>"); strings.Contains(answer, "<SecretAccessKey>") {
		p.keys[id] = conformance.Signer{
			AccessKey: between(answer, "<AccessKeyId>", "</AccessKeyId>"), Secret: between(answer, "<SecretAccessKey>", "</SecretAccessKey>"),
			Token: between(answer, "<SessionToken>", "</SessionToken>"),
		}
	}
	return true
}
