package website

import (
	"errors"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

func of(inner string) []byte {
	return []byte("<WebsiteConfiguration>" + inner + "</WebsiteConfiguration>")
}

const index = "<IndexDocument><Suffix>index.html</Suffix></IndexDocument>"

func rules(list ...string) []byte {
	return of(index + "<RoutingRules><RoutingRule>" + strings.Join(list, "</RoutingRule><RoutingRule>") + "</RoutingRule></RoutingRules>")
}

func TestParse(t *testing.T) {
	for name, doc := range map[string][]byte{
		"index":           of(index),
		"error page":      of(index + "<ErrorDocument><Key>errors/404.html</Key></ErrorDocument>"),
		"redirect all":    of("<RedirectAllRequestsTo><HostName>example.com</HostName><Protocol>https</Protocol></RedirectAllRequestsTo>"),
		"rule":            rules("<Condition><KeyPrefixEquals>docs/</KeyPrefixEquals></Condition><Redirect><ReplaceKeyPrefixWith></ReplaceKeyPrefixWith></Redirect>"),
		"rule for errors": rules("<Condition><HttpErrorCodeReturnedEquals>404</HttpErrorCodeReturnedEquals></Condition><Redirect><HostName>h</HostName><HttpRedirectCode>302</HttpRedirectCode></Redirect>"),
	} {
		c, err := Parse(doc)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		again, err := Parse(c.Marshal())
		if err != nil {
			t.Errorf("%s: reading %s: %v", name, c.Marshal(), err)
		} else if string(again.Marshal()) != string(c.Marshal()) {
			t.Errorf("%s: written and read: got %s, want %s", name, again.Marshal(), c.Marshal())
		}
	}
	redirect := "<Redirect><HostName>h</HostName></Redirect>"
	for name, tc := range map[string]struct {
		doc  []byte
		want *s3err.Error
	}{
		"empty":                 {of(""), s3err.InvalidArgument},
		"no XML":                {[]byte("x"), s3err.MalformedXML},
		"suffix with a slash":   {of("<IndexDocument><Suffix>a/b</Suffix></IndexDocument>"), s3err.InvalidArgument},
		"no suffix":             {of("<IndexDocument></IndexDocument>"), s3err.InvalidArgument},
		"no key":                {of(index + "<ErrorDocument></ErrorDocument>"), s3err.MalformedXML},
		"index and redirect":    {of(index + "<RedirectAllRequestsTo><HostName>h</HostName></RedirectAllRequestsTo>"), s3err.InvalidArgument},
		"redirect without host": {of("<RedirectAllRequestsTo></RedirectAllRequestsTo>"), s3err.MalformedXML},
		"protocol":              {of("<RedirectAllRequestsTo><HostName>h</HostName><Protocol>ftp</Protocol></RedirectAllRequestsTo>"), s3err.InvalidRequest},
		"no rules":              {of(index + "<RoutingRules></RoutingRules>"), s3err.MalformedXML},
		"empty condition":       {rules("<Condition></Condition>" + redirect), s3err.InvalidRequest},
		"no redirect":           {rules(""), s3err.MalformedXML},
		"status of an answer":   {rules("<Condition><HttpErrorCodeReturnedEquals>200</HttpErrorCodeReturnedEquals></Condition>" + redirect), s3err.InvalidRequest},
		"status of a redirect":  {rules("<Redirect><HttpRedirectCode>200</HttpRedirectCode></Redirect>"), s3err.InvalidRequest},
		"two replacements":      {rules("<Redirect><ReplaceKeyWith>a</ReplaceKeyWith><ReplaceKeyPrefixWith>b</ReplaceKeyPrefixWith></Redirect>"), s3err.InvalidRequest},
		"line break":            {rules("<Redirect><ReplaceKeyWith>a&#10;b</ReplaceKeyWith></Redirect>"), s3err.MalformedXML},
		"51 rules":              {rules(strings.Split(strings.Repeat(redirect+",", 50)+redirect, ",")...), s3err.InvalidRequest},
	} {
		if _, err := Parse(tc.doc); !errors.Is(err, tc.want) {
			t.Errorf("%s: %v, want %s", name, err, tc.want.Code)
		}
	}
}

func TestRoute(t *testing.T) {
	c, err := Parse(rules(
		"<Condition><KeyPrefixEquals>docs/</KeyPrefixEquals></Condition><Redirect><ReplaceKeyPrefixWith>documents/</ReplaceKeyPrefixWith></Redirect>",
		"<Condition><KeyPrefixEquals>away/</KeyPrefixEquals></Condition><Redirect><Protocol>https</Protocol><HostName>example.com</HostName><HttpRedirectCode>307</HttpRedirectCode></Redirect>",
		"<Condition><KeyPrefixEquals>app/</KeyPrefixEquals><HttpErrorCodeReturnedEquals>404</HttpErrorCodeReturnedEquals></Condition><Redirect><ReplaceKeyPrefixWith>app/#!/</ReplaceKeyPrefixWith></Redirect>",
		"<Condition><HttpErrorCodeReturnedEquals>403</HttpErrorCodeReturnedEquals></Condition><Redirect><ReplaceKeyWith>sign-in.html</ReplaceKeyWith></Redirect>",
	))
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		key, query string
		failed     int
		want       string
		status     int
	}{
		{"docs/a b", "", 0, "http://site/documents/a%20b", 301},
		{"docs/a", "x=1", 0, "http://site/documents/a?x=1", 301},
		{"away/x", "", 0, "https://example.com/away/x", 307},
		{"app/page", "", 0, "", 0},
		{"app/page", "x=1", 404, "http://site/app/#!/page", 301},
		{"app/page", "", 403, "http://site/sign-in.html", 301},
		{"other", "", 404, "", 0},
		{"docs/a", "", 404, "", 0},
	} {
		to, ok := c.Route(Request{Scheme: "http", Host: "site", Key: tc.key, Query: tc.query}, tc.failed)
		switch {
		case to.Location != tc.want:
			t.Errorf("%s after %d: to.Location = %v, want %v", tc.key, tc.failed, to.Location, tc.want)
		case to.Status != tc.status:
			t.Errorf("%s after %d: to.Status = %v, want %v", tc.key, tc.failed, to.Status, tc.status)
		case ok != (tc.status != 0):
			t.Errorf("%s after %d: redirects = %t, want %t", tc.key, tc.failed, ok, tc.status != 0)
		}
	}
	for key, want := range map[string]string{"": "index.html", "a": "a", "a/": "a/index.html"} {
		if got := c.Page(key); got != want {
			t.Errorf("page of %q: %q", key, got)
		}
	}
}

func TestErrorPageIsEscaped(t *testing.T) {
	page := string(Error(s3err.NoSuchKey.WithField("Key", "<script>"), "", "1", "2"))
	switch {
	case strings.Contains(page, "<script>"):
		t.Errorf("the page must not contain %q: %s", "<script>", page)
	case !strings.Contains(page, "<li>Code: NoSuchKey</li>"):
		t.Errorf("the page lacks %q: %s", "<li>Code: NoSuchKey</li>", page)
	case !strings.Contains(page, "404 Not Found"):
		t.Errorf("the page lacks %q: %s", "404 Not Found", page)
	}
}
