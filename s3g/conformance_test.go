package s3g_test

import (
	"bytes"
	_ "embed"
	"flag"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"text/template"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/s3g/request"
)

// update writes the page: go test ./s3g -run TestCompatibilityPage -update
var update = flag.Bool("update", false, "write docs/reference/s3-compatibility.md")

const compatibilityPage = "../docs/reference/s3-compatibility.md"

//go:embed testdata/compatibility.md
var compatibilityText string

// chapter is a group of cases on the page.
type chapter struct {
	Group                      string
	Operations                 int
	Cases, Open, Secure, Apart int
}

// difference is a reason for a difference from AWS, with its cases.
type difference struct {
	Reason string
	Cases  []string
}

// docs/reference/s3-compatibility.md is generated from the route table and the cases.
func TestCompatibilityPage(t *testing.T) {
	var page bytes.Buffer
	tmpl := template.Must(template.New("").Funcs(template.FuncMap{"lines": lines, "lower": strings.ToLower}).Parse(compatibilityText))
	have, empty, lack := operations()
	chapters, differences := chapters(conformance.Cases())
	err := tmpl.Execute(&page, map[string]any{
		"Have": have, "Empty": empty, "Lack": lack, "Chapters": chapters, "Differences": differences, "Cases": len(conformance.Cases()),
		"Refused": request.UnimplementedHeaders, "Ignored": s3g.IgnoredHeaders,
	})
	if err != nil {
		t.Fatal(err)
	}
	if *update {
		if err := os.WriteFile(compatibilityPage, page.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(compatibilityPage); err != nil {
		t.Errorf("%v: run go test ./s3g -run TestCompatibilityPage -update", err)
	} else if !bytes.Equal(got, page.Bytes()) {
		t.Error("docs/reference/s3-compatibility.md is out of date: run go test ./s3g -run TestCompatibilityPage -update")
	}
}

// lines returns the names, separated by commas, in lines of limited length.
func lines(names []string) string {
	var b strings.Builder
	width := 0
	for i, name := range names {
		if i > 0 {
			b.WriteString(", ")
			if width += 2; width+len(name) > 120 {
				b.WriteString("\n")
				width = 0
			}
		}
		b.WriteString(name)
		width += len(name)
	}
	return strings.ReplaceAll(b.String(), " \n", "\n")
}

// withoutConfiguration are the operations for configurations that no bucket can have.
var withoutConfiguration = []string{
	"GetBucketAccelerateConfiguration", "GetBucketRequestPayment",
}

// operations returns the implemented operations of AWS, those for which every bucket has the same empty
// configuration, and those that return 501.
func operations() (have, empty, lack []string) {
	for _, r := range s3g.Routes() {
		switch {
		case r.Op == "IAM", r.Op == "MinIOAdmin", r.Op == "GetMetrics", r.Level == "site", strings.HasPrefix(r.Sub, "ozone-"): // not operations of S3
		case slices.Contains(withoutConfiguration, r.Op):
			empty = append(empty, r.Op)
		case r.Implemented && !slices.Contains(have, r.Op):
			have = append(have, r.Op)
		case !r.Implemented && !slices.Contains(lack, r.Op):
			lack = append(lack, r.Op)
		}
	}
	slices.Sort(have)
	slices.Sort(empty)
	slices.Sort(lack)
	return have, empty, lack
}

func chapters(cases []*conformance.Case) (groups []chapter, differences []difference) {
	ops := map[string]bool{}
	for _, c := range cases {
		at := slices.IndexFunc(groups, func(g chapter) bool { return g.Group == c.Group() })
		if at < 0 {
			groups = append(groups, chapter{Group: c.Group()})
			at = len(groups) - 1
		}
		g := &groups[at]
		g.Cases++
		if c.Modes&conformance.Open != 0 {
			g.Open++
		}
		if c.Modes&conformance.Secure != 0 {
			g.Secure++
		}
		if op := c.Group() + "/" + c.Operation(); !ops[op] {
			ops[op] = true
			g.Operations++
		}
		if c.Differs == "" {
			continue
		}
		g.Apart++
		i := slices.IndexFunc(differences, func(d difference) bool { return d.Reason == c.Differs })
		if i < 0 {
			differences = append(differences, difference{Reason: c.Differs})
			i = len(differences) - 1
		}
		differences[i].Cases = append(differences[i].Cases, c.Name)
	}
	return groups, differences
}

// serve starts a gateway with its own store.
func serve(t testing.TB, change func(*s3g.Config)) (*store, string) {
	t.Helper()
	cfg := s3g.DefaultConfig()
	if change != nil {
		change(&cfg)
	}
	store := newStore(t)
	h, err := s3g.Handler(cfg, store, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	srv := httptest.NewServer(h)
	t.Cleanup(srv.Close)
	return store, srv.URL
}

// runConformance starts a store for the conformance cases: one process, with a lifecycle
// day of a second.
func runConformance(t *testing.T, options ...ozonetest.Option) (*ozonetest.Cluster, conformance.Target) {
	t.Helper()
	c := ozonetest.Start(t, append(options, ozonetest.Set("ozone.lifecycle.debug.day", "1s"))...)
	return c, conformance.Target{URL: c.Endpoint(), Has: conformance.InProcess | conformance.EncryptionKey}
}

// In open mode with signatures, and with the settings that follow Ozone instead of AWS.
func TestConformance(t *testing.T) {
	testenv.WithoutRace(t) // TestConformanceSecure sends the same requests
	_, tg := runConformance(t, ozonetest.Set("ozone.s3g.bucket.recreate.conflict", "true"),
		ozonetest.Set("mini.s3g.bucket.delete.uploads", "false"))
	tg.AccessKey, tg.SecretKey, tg.RecreateConflict, tg.UploadsKeepBucket = "thisisakey", "anything", true, true
	conformance.Run(t, tg)
}

func TestConformanceAnonymous(t *testing.T) {
	testenv.WithoutRace(t) // TestConformanceSecure sends the same requests
	_, url := serve(t, nil)
	conformance.Run(t, conformance.Target{URL: url})
}

// In secure mode with two users.
func TestConformanceSecure(t *testing.T) {
	c, tg := runConformance(t, ozonetest.Secure(), publicACLs)
	tg.Secure = true
	tg.AccessKey, tg.SecretKey = "alice", c.Secret(t, "alice")
	tg.Other = conformance.User{AccessKey: "bob", SecretKey: c.Secret(t, "bob")}
	conformance.Run(t, tg)
}
