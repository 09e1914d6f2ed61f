package conformance

import (
	"net/http"
	"strings"
)

const (
	websiteRedirect = "X-Amz-Website-Redirect-Location"
	website         = "<WebsiteConfiguration>" +
		"<IndexDocument><Suffix>index.html</Suffix></IndexDocument><ErrorDocument><Key>error.html</Key></ErrorDocument>" +
		"<RoutingRules><RoutingRule><Condition><KeyPrefixEquals>docs/</KeyPrefixEquals></Condition>" +
		"<Redirect><ReplaceKeyPrefixWith>documents/</ReplaceKeyPrefixWith></Redirect></RoutingRule>" +
		"<RoutingRule><Condition><KeyPrefixEquals>app/</KeyPrefixEquals><HttpErrorCodeReturnedEquals>404</HttpErrorCodeReturnedEquals></Condition>" +
		"<Redirect><HostName>example.com</HostName><ReplaceKeyWith>#!/</ReplaceKeyWith><HttpRedirectCode>302</HttpRedirectCode></Redirect></RoutingRule></RoutingRules>" +
		"</WebsiteConfiguration>"
)

// websiteChapter adds the cases for static websites in buckets.
func websiteChapter(b *book) {
	b.op("Websites/BucketWebsite")
	b.add("put, get, delete", func(c *Client) {
		path := "/" + c.bucket() + "?website"
		c.fails(404, "NoSuchWebsiteConfiguration", "GET", path, "")
		c.ok("PUT", path, website)
		c.has(c.ok("GET", path, ""), strings.TrimSuffix(strings.TrimPrefix(website, "<WebsiteConfiguration>"), "</WebsiteConfiguration>"))
		c.status(204, "DELETE", path, "")
		c.status(204, "DELETE", path, "")
		c.fails(404, "NoSuchWebsiteConfiguration", "GET", path, "")
	})
	for _, tc := range []struct{ name, doc, code string }{
		{"no XML", "website", "MalformedXML"},
		{"no index document", "<WebsiteConfiguration></WebsiteConfiguration>", "InvalidArgument"},
		{"unknown protocol", "<WebsiteConfiguration><RedirectAllRequestsTo><HostName>h</HostName><Protocol>ftp</Protocol></RedirectAllRequestsTo></WebsiteConfiguration>", "InvalidRequest"},
	} {
		b.add("refuses "+tc.name, func(c *Client) { c.fails(400, tc.code, "PUT", "/"+c.bucket()+"?website", tc.doc) })
	}
	b.add("no bucket", func(c *Client) { c.fails(404, "NoSuchBucket", "GET", gone+"?website", "") })
	websitePages(b)
	websiteRedirects(b)
}

// website returns a function that gets a page of a public website.
func (c *Client) website(config string, keys ...string) (bucket string, page func(status int, method, path string, header ...string) Answer) {
	c.t.Helper()
	bucket = c.filledBucket(keys...)
	c.ok("PUT", "/"+bucket+"?website", config)
	c.ok("PUT", "/"+bucket+"?policy", statement{action: `["s3:GetObject","s3:ListBucket"]`}.of(bucket))
	return bucket, func(status int, method, path string, header ...string) Answer {
		c.t.Helper()
		return c.anonymous().status(status, method, path, "", append(header, "Host", bucket+".s3-website.localhost")...)
	}
}

func websitePages(b *book) {
	b.op("Websites/Pages")
	keys := []string{"index.html", "a b.html", "dir/index.html", "dir/page", "error.html"}
	b.add("pages and folders", func(c *Client) {
		_, page := c.website(website, keys...)
		for path, key := range map[string]string{
			"/": "index.html", "/?utm=1&website": "index.html", "/a%20b.html": "a b.html", "/dir/": "dir/index.html", "/dir/page": "dir/page",
		} {
			c.same(path, page(200, "GET", path).Body, "of "+key)
		}
		c.header(page(302, "GET", "/dir"), "Location", "/dir/")
		c.header(page(200, "HEAD", "/dir/page"), "Content-Length", "11")
		c.same("range", page(206, "GET", "/dir/page", "Range", "bytes=3-5").Body, "dir")
		page(304, "GET", "/dir/page", "If-None-Match", quotedMD5("of dir/page"))
	})
	b.add("a folder whose name begins with a slash", func(c *Client) {
		_, page := c.website(website, "/example.com/index.html")
		c.header(page(302, "GET", "//example.com"), "Location", "/%2Fexample.com/") // and not another host
		c.same("body", page(200, "GET", "/%2Fexample.com/").Body, "of /example.com/index.html")
	})
	b.add("a browser", func(c *Client) {
		_, page := c.website(website, keys...)
		c.same("body", page(200, "GET", "/", "Accept", "text/html", "User-Agent", "Mozilla/5.0").Body, "of index.html")
	})
	b.add("error document", func(c *Client) {
		bucket, page := c.website(website, keys...)
		c.same("body", page(404, "GET", "/missing", "Range", "bytes=0-1").Body, "of error.html")
		c.ok("DELETE", "/"+bucket+"/error.html", "")
		a := page(404, "GET", "/missing")
		c.has(a, "<h1>404 Not Found</h1>", "<li>Code: NoSuchKey</li>", "<li>Key: missing</li>")
		c.header(a, "Content-Type", "text/html; charset=utf-8")
	})
	b.add("neither bucket nor website", func(c *Client) {
		for host, code := range map[string]string{c.bucket(): "NoSuchWebsiteConfiguration", gone[1:]: "NoSuchBucket"} {
			c.has(c.anonymous().status(404, "GET", "/", "", "Host", host+".s3-website.localhost"), "<li>Code: "+code+"</li>")
		}
	})
	b.add("only GET and HEAD", func(c *Client) {
		_, page := c.website(website, keys...)
		for _, method := range []string{http.MethodPut, http.MethodPost, http.MethodDelete} {
			c.has(page(405, method, "/index.html"), "<li>Code: MethodNotAllowed</li>")
		}
	})
	b.secure("only what is public", func(c *Client) {
		bucket, page := c.website(website, keys...)
		c.ok("DELETE", "/"+bucket+"?policy", "")
		c.has(page(403, "GET", "/"), "<li>Code: AccessDenied</li>")
		c.ok("PUT", "/"+bucket+"/error.html", "sorry", "X-Amz-Acl", "public-read")
		c.same("body", page(403, "GET", "/").Body, "sorry")
	})
}

func websiteRedirects(b *book) {
	b.op("Websites/Redirects")
	b.add("routing rules", func(c *Client) {
		bucket, page := c.website(website, "app/index.html", "docs/x")
		c.header(page(301, "GET", "/docs/x"), "Location", "http://"+bucket+".s3-website.localhost/documents/x")
		c.same("body", page(200, "GET", "/app/").Body, "of app/index.html")
		c.header(page(302, "GET", "/app/missing"), "Location", "http://example.com/#!/")
	})
	b.add("all requests", func(c *Client) {
		_, page := c.website("<WebsiteConfiguration><RedirectAllRequestsTo><HostName>example.com</HostName><Protocol>https</Protocol></RedirectAllRequestsTo></WebsiteConfiguration>")
		c.header(page(301, "GET", "/a/b?x=1"), "Location", "https://example.com/a/b?x=1")
	})
	b.add("of an object", func(c *Client) {
		bucket, page := c.website(website)
		path := "/" + bucket + "/old"
		c.ok("PUT", path, "", websiteRedirect, "/new")
		for _, method := range []string{"GET", "HEAD"} {
			c.header(c.ok(method, path, ""), websiteRedirect, "/new")
			c.header(page(301, method, "/old"), "Location", "/new")
		}
		c.fails(400, "InvalidRedirectLocation", "PUT", path, "", websiteRedirect, "new")
	})
	b.add("of an upload", func(c *Client) {
		path := "/" + c.bucket() + "/k"
		u := c.start(path, websiteRedirect, "http://example.com/")
		c.ok("POST", u.query(""), completeDoc(1, u.part(1, "x")))
		c.header(c.ok("HEAD", path, ""), websiteRedirect, "http://example.com/")
	})
	b.add("of a copy", func(c *Client) {
		path := c.object("x", websiteRedirect, "/a", "X-Amz-Meta-A", "1", "Content-Type", "text/css")
		c.ok("PUT", path+"2", "", copySource, path)
		c.header(c.ok("HEAD", path+"2", ""), websiteRedirect, "")
		c.ok("PUT", path+"3", "", copySource, path, websiteRedirect, "/b")
		a := c.ok("HEAD", path+"3", "")
		c.header(a, websiteRedirect, "/b")
		c.header(a, "X-Amz-Meta-A", "1")
		c.header(a, "Content-Type", "text/css")
		c.ok("PUT", path, "", copySource, path, websiteRedirect, "/c")
		c.header(c.ok("HEAD", path, ""), websiteRedirect, "/c")
	})
}
