package conformance

import (
	"net/http"
	"strings"
	"time"
)

const (
	renameSource = "X-Amz-Rename-Source"
	renameToken  = "X-Amz-Client-Token"
)

// renameChapter adds the cases for RenameObject.
func renameChapter(b *book) {
	b.op("Copy/RenameObject")
	for _, tc := range []struct{ name, source string }{
		{"by key", "old%20name"}, {"by bucket and key", "/B/old%20name"}, {"without a slash", "B/old%20name"},
	} {
		b.add(tc.name, func(c *Client) {
			bucket := "/" + c.bucket()
			before := c.ok("PUT", bucket+"/old%20name", "hello", "X-Amz-Meta-A", "1", "X-Amz-Tagging", "a=b")
			c.ok("PUT", bucket+"/dir/new?renameObject", "", renameSource, strings.Replace(tc.source, "B/", bucket[1:]+"/", 1))
			got := c.ok("GET", bucket+"/dir/new", "")
			c.same("body", got.Body, "hello")
			c.header(got, "X-Amz-Meta-A", "1")
			c.header(got, "X-Amz-Tagging-Count", "1")
			c.header(got, "Etag", before.Header.Get("Etag"))
			c.fails(404, "NoSuchKey", "GET", bucket+"/old%20name", "")
		})
	}
	b.add("over an object", func(c *Client) {
		bucket := "/" + c.filledBucket("a", "b")
		c.fails(412, "PreconditionFailed", "PUT", bucket+"/b?renameObject", "", renameSource, "a", "If-None-Match", "*")
		c.has(c.do("PUT", bucket+"/b?renameObject", "", renameSource, "a", "If-None-Match", "*"), "<Condition>If-None-Match</Condition>")
		c.fails(412, "PreconditionFailed", "PUT", bucket+"/b?renameObject", "", renameSource, "a", "If-Match", `"x"`)
		c.ok("PUT", bucket+"/b?renameObject", "", renameSource, "a", "If-Match", quotedMD5("of b"))
		c.same("body", c.ok("GET", bucket+"/b", "").Body, "of a")
		c.fails(404, "NoSuchKey", "GET", bucket+"/a", "")
	})
	b.add("conditions for the source", func(c *Client) {
		bucket, past := "/"+c.filledBucket("a"), time.Now().Add(-time.Hour).UTC().Format(http.TimeFormat)
		for _, h := range [][]string{{"If-Match", `"x"`}, {"If-None-Match", quotedMD5("of a")}, {"If-Unmodified-Since", past}} {
			c.fails(412, "PreconditionFailed", "PUT", bucket+"/b?renameObject", "", renameSource, "a", renameSource+"-"+h[0], h[1])
		}
		c.ok("PUT", bucket+"/b?renameObject", "", renameSource, "a", renameSource+"-If-Match", quotedMD5("of a"), renameSource+"-If-Modified-Since", past)
	})
	b.add("again with the same token", func(c *Client) {
		bucket := "/" + c.filledBucket("a", "c")
		for range 2 {
			c.ok("PUT", bucket+"/b?renameObject", "", renameSource, "a", renameToken, "token-1")
		}
		c.fails(400, "IdempotencyParameterMismatch", "PUT", bucket+"/b?renameObject", "", renameSource, "c", renameToken, "token-1")
		c.fails(404, "NoSuchKey", "PUT", bucket+"/b?renameObject", "", renameSource, "a", renameToken, "token-2")
		c.same("body", c.ok("GET", bucket+"/b", "").Body, "of a")
	})
	b.add("key that begins with the name of the bucket", func(c *Client) {
		name := c.bucket()
		c.ok("PUT", "/"+name+"/"+name+"/k", "inner")
		c.ok("PUT", "/"+name+"/k", "outer")
		c.ok("PUT", "/"+name+"/new?renameObject", "", renameSource, name+"/k")
		c.same("body", c.ok("GET", "/"+name+"/new", "").Body, "inner")
	})
	for _, tc := range []struct {
		name, to, source string
		status           int
		code             string
	}{
		{"no such object", "b", "none", 404, "NoSuchKey"},
		{"no source", "b", "", 400, "InvalidArgument"},
		{"bad escape", "b", "%zz", 400, "InvalidArgument"},
		{"folder", "b/", "a/", 400, "InvalidRequest"},
	} {
		b.add(tc.name, func(c *Client) {
			c.fails(tc.status, tc.code, "PUT", "/"+c.filledBucket("a")+"/"+tc.to+"?renameObject", "", renameSource, tc.source)
		})
	}
	b.add("in a bucket with versions", func(c *Client) {
		bucket := "/" + c.filledBucket("a")
		c.ok("PUT", bucket+"?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
		c.ok("PUT", bucket+"/b?renameObject", "", renameSource, "a")
		c.fails(404, "NoSuchKey", "GET", bucket+"/a", "")
		c.same("old version", c.ok("GET", bucket+"/a?versionId=null", "").Body, "of a")
	})
	b.secure("needs the rights to read, write and delete", func(c *Client) {
		bucket, other := c.filledBucket("a", "b"), c.other()
		for _, actions := range []string{`"s3:PutObject"`, `"s3:PutObject","s3:GetObject"`, `"s3:PutObject","s3:DeleteObject"`, `"s3:GetObject","s3:DeleteObject"`} {
			c.ok("PUT", "/"+bucket+"?policy", statement{action: "[" + actions + "]"}.of(bucket))
			other.fails(403, "AccessDenied", "PUT", "/"+bucket+"/new?renameObject", "", renameSource, "a")
		}
		c.ok("PUT", "/"+bucket+"?policy", statement{action: `["s3:PutObject","s3:GetObject","s3:DeleteObject"]`}.of(bucket))
		for range 2 { // the second request is a repetition
			other.ok("PUT", "/"+bucket+"/new?renameObject", "", renameSource, "a", renameToken, "token")
		}
		other.fails(403, "AccessDenied", "PUT", "/"+bucket+"/new?renameObject", "", renameSource, "a", renameToken, "another")
		other.fails(403, "AccessDenied", "PUT", "/"+bucket+"/new?renameObject", "", renameSource, "none")
	})
}
