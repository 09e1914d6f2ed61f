package conformance

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
)

var objectCases = []testCase{
	{"awss3/1 copy and list", func(t *testing.T, c *Client) {
		b := c.bucket()
		c.ok("PUT", "/"+b+"/testfile", "x")
		c.ok("PUT", "/"+b+"/dir1/dir2/file", "x")
		p := c.listV1(b, "delimiter=/&prefix=")
		same(t, "root", p.keys()+"|"+p.prefixes(), "testfile|dir1/")
		p = c.listV1(b, "delimiter=/&prefix=dir1/")
		same(t, "dir1", p.keys()+"|"+p.prefixes(), "|dir1/dir2/")
		same(t, "file", c.list(b, "delimiter=/&prefix=dir1/dir2/file").keys(), "dir1/dir2/file")
		same(t, "class", c.list(b, "").Contents[0].StorageClass, "STANDARD")
	}},
	{"awss3/2 plus", func(t *testing.T, c *Client) {
		b := c.bucket()
		c.ok("PUT", "/"+b+"/specialchars/a+b", "x")
		same(t, "keys", c.list(b, "").keys(), "specialchars/a+b")
	}},
	{"objectdelete/1,2,3,4,5,6", func(t *testing.T, c *Client) {
		b := c.bucket()
		for _, k := range []string{"k", "dir/f1", "file", "filefile"} {
			c.ok("PUT", "/"+b+"/"+k, "x")
		}
		same(t, "status", c.ok("DELETE", "/"+b+"/k", "").Status, 204)
		same(t, "again", c.ok("DELETE", "/"+b+"/k", "").Status, 204)
		c.ok("DELETE", "/"+b+"/dir/", "")
		c.ok("DELETE", "/"+b+"/file", "")
		same(t, "keys", c.list(b, "").keys(), "dir/f1 filefile")
		c.fails(404, "NoSuchBucket", "DELETE", "/no-such-bucket-at-all/k", "")
		c.ownerChecked("DELETE", "/"+b+"/filefile", "")
		doc := deleteDoc(false, "dir/f1", "other")
		c.ownerChecked("POST", "/"+b+"?delete", doc, "Content-MD5", contentMD5(doc))
		same(t, "keys", c.list(b, "").keys(), "")
	}},
	{"objecthead/1..6", func(t *testing.T, c *Client) {
		b := c.bucket()
		c.ok("PUT", "/"+b+"/a/k", "x")
		c.ok("PUT", "/"+b+"/mydir/", "")
		same(t, "class", c.ok("HEAD", "/"+b+"/a/k", "").Header.Get("X-Amz-Storage-Class"), "")
		for _, absent := range []string{"no-such-bucket-at-all/k", b + "/a/", b + "/mydir", b + "/absent"} {
			c.fails(404, "", "HEAD", "/"+absent, "")
		}
		c.ok("HEAD", "/"+b+"/mydir/", "")
		c.fails(403, "", "HEAD", "/"+b+"/a/k", "", ownerHeader, "wrong")
		c.ok("HEAD", "/"+b+"/a/k", "", ownerHeader, c.owner())
	}},
	{"objectmultidelete/1", func(t *testing.T, c *Client) {
		b := c.bucket()
		for _, k := range []string{"f1", "f2", "f3"} {
			c.ok("PUT", "/"+b+"/"+k, "x")
		}
		a := c.deleteAll(b, false, "f1", "f2", "f4")
		same(t, "errors", strings.Contains(a.Body, "<Error>"), false)
		same(t, "deleted", strings.Count(a.Body, "<Deleted>"), 3)
		same(t, "keys", c.list(b, "").keys(), "f3")
		a = c.deleteAll(b, true, "f3")
		same(t, "quiet", strings.Contains(a.Body, "<Deleted>"), false)
		same(t, "keys", c.list(b, "").keys(), "")
	}},
	{"objectputget/1,2", func(t *testing.T, c *Client) {
		b := c.bucket()
		c.ok("PUT", "/"+b+"/p/f1", "Randomtext\n")
		c.ok("PUT", "/"+b+"/p/zero", "")
		same(t, "keys", c.list(b, "prefix=p/").keys(), "p/f1 p/zero")
		a := c.ok("GET", "/"+b+"/p/f1", "")
		same(t, "body", a.Body, "Randomtext\n")
		same(t, "tags", a.Header.Get("X-Amz-Tagging-Count"), "")
		same(t, "type", a.Header.Get("Content-Type"), "binary/octet-stream")
		same(t, "zero", c.ok("GET", "/"+b+"/p/zero", "").Body, "")
		same(t, "length", c.ok("HEAD", "/"+b+"/p/zero", "").Header.Get("Content-Length"), "0")
	}},
	{"objectputget/17,18,21 etags", func(t *testing.T, c *Client) {
		k := "/" + c.bucket() + "/k"
		for _, body := range []string{"one", strings.Repeat("m", 1<<20)} {
			same(t, "put", c.ok("PUT", k, body).Header.Get("Etag"), quotedMD5(body))
			same(t, "head", c.ok("HEAD", k, "").Header.Get("Etag"), quotedMD5(body))
			same(t, "get", c.ok("GET", k, "").Header.Get("Etag"), quotedMD5(body))
		}
	}},
	{"objectputget/22,23 part numbers", func(t *testing.T, c *Client) {
		b := c.bucket()
		k := "/" + b + "/k"
		c.ok("PUT", k, "whole")
		same(t, "part 1", c.ok("GET", k+"?partNumber=1", "").Body, "whole")
		c.fails(400, "InvalidPart", "GET", k+"?partNumber=99", "")
		c.fails(400, "InvalidArgument", "GET", k+"?partNumber=0", "")
		c.fails(400, "InvalidArgument", "GET", k+"?partNumber=x", "")
		c.fails(400, "InvalidRequest", "GET", k+"?partNumber=1", "", "Range", "bytes=0-1")
		parts := []string{strings.Repeat("1", 5<<20), "two"}
		c.multipart(b, "big", parts...)
		for i, want := range parts {
			a := c.ok("GET", fmt.Sprintf("/%s/big?partNumber=%d", b, i+1), "")
			same(t, "status", a.Status, http.StatusPartialContent)
			same(t, "count", a.Header.Get("X-Amz-Mp-Parts-Count"), "2")
			same(t, "bytes", a.Body == want, true)
			same(t, "length of HEAD", c.ok("HEAD", fmt.Sprintf("/%s/big?partNumber=%d", b, i+1), "").Header.Get("Content-Length"), fmt.Sprint(len(want)))
		}
		c.fails(400, "InvalidPart", "GET", "/"+b+"/big?partNumber=3", "")
	}},
	{"objectputget/24 owners", func(t *testing.T, c *Client) {
		b := c.bucket()
		c.ownerChecked("PUT", "/"+b+"/k", "x")
		c.ownerChecked("GET", "/"+b+"/k", "")
		c.ownerChecked("PUT", "/"+b+"/dir/", "")
	}},
	{"objectputget/25,26 Content-MD5", func(t *testing.T, c *Client) {
		b := c.bucket()
		c.ok("PUT", "/"+b+"/k", "right", "Content-MD5", contentMD5("right"))
		same(t, "body", c.ok("GET", "/"+b+"/k", "").Body, "right")
		c.fails(400, "BadDigest", "PUT", "/"+b+"/bad", "right", "Content-MD5", contentMD5("wrong"))
		c.fails(404, "", "HEAD", "/"+b+"/bad", "")
	}},
	{"overrides", func(t *testing.T, c *Client) {
		k := "/" + c.bucket() + "/k"
		c.ok("PUT", k, "x", "Cache-Control", "no-store", "Content-Language", "de", "Content-Disposition", "inline", "Content-Encoding", "gzip", "Expires", "Thu, 01 Jan 2099 00:00:00 GMT")
		h := c.ok("GET", k, "", "Accept-Encoding", "gzip").Header
		same(t, "stored", strings.Join([]string{h.Get("Cache-Control"), h.Get("Content-Language"), h.Get("Content-Disposition"), h.Get("Content-Encoding"), h.Get("Expires")}, "|"),
			"no-store|de|inline|gzip|Thu, 01 Jan 2099 00:00:00 GMT")
		h = c.ok("GET", k+"?response-content-type=text%2Fx&response-cache-control=a&response-content-language=b&response-content-disposition=c&response-content-encoding=d&response-expires=e", "").Header
		same(t, "overridden", strings.Join([]string{h.Get("Content-Type"), h.Get("Cache-Control"), h.Get("Content-Language"), h.Get("Content-Disposition"), h.Get("Content-Encoding"), h.Get("Expires")}, "|"),
			"text/x|a|b|c|d|e")
		for _, bad := range []string{"a%0d%0ab", "a%00", "%01", "%7f"} {
			c.fails(400, "InvalidArgument", "GET", k+"?response-content-type="+bad, "")
		}
		h = c.ok("GET", k+"?response-content-disposition=attachment;filename=a;x=%3B", "").Header
		same(t, "semicolons", h.Get("Content-Disposition"), "attachment;filename=a;x=;")
		a := c.do("GET", k, "", "If-None-Match", "*") // RFC 9110 §15.4.5
		same(t, "not modified", fmt.Sprint(a.Status, a.Header.Get("Cache-Control"), a.Header.Get("Expires"), a.Header.Get("Content-Language")),
			"304no-storeThu, 01 Jan 2099 00:00:00 GMT")
		for given, kept := range map[string]string{"gzip, br": "gzip, br", "gzip,br": "gzip,br", "aws-chunked, gzip": "gzip", "gzip, AWS-chunked, br": "gzip, br", "aws-chunked": ""} {
			c.ok("PUT", k, "x", "Content-Encoding", given)
			same(t, given, c.ok("HEAD", k, "").Header.Get("Content-Encoding"), kept)
		}
	}},
	{"expect/empty body on one connection", expectEmpty},
	{"atomic/reader during overwrite", func(t *testing.T, c *Client) {
		k := "/" + c.bucket() + "/k"
		one, two := strings.Repeat("1", 3<<20), strings.Repeat("2", 3<<20)
		c.ok("PUT", k, one)
		done := make(chan struct{})
		go func() {
			defer close(done)
			for range 5 {
				c.do("PUT", k, two)
				c.do("PUT", k, one)
			}
		}()
		for range 10 {
			if got := c.ok("GET", k, "").Body; got != one && got != two {
				t.Errorf("a reader saw a mix: %d ones in %d bytes, want %d ones or as many twos", strings.Count(got, "1"), len(got), len(one))
			}
		}
		<-done
	}},
}

// multipart creates an object from parts.
func (c *Client) multipart(b, key string, parts ...string) {
	c.t.Helper()
	var up struct {
		UploadID string `xml:"UploadId"`
	}
	c.ok("POST", "/"+b+"/"+key+"?uploads", "").decode(c.t, &up)
	doc := "<CompleteMultipartUpload>"
	for i, p := range parts {
		a := c.ok("PUT", fmt.Sprintf("/%s/%s?partNumber=%d&uploadId=%s", b, key, i+1, up.UploadID), p)
		doc += fmt.Sprintf("<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", i+1, strings.Trim(a.Header.Get("Etag"), `"`))
	}
	c.ok("POST", "/"+b+"/"+key+"?uploadId="+up.UploadID, doc+"</CompleteMultipartUpload>")
}

// expectEmpty sends Expect with an empty body, as botocore does. Without a 100 response, botocore
// hangs on the next request of the connection.
func expectEmpty(t *testing.T, c *Client) {
	b := c.bucket()
	conn := c.dial()
	raw := conn.request("PUT", "/"+b+"/empty", "Expect: 100-continue", "Content-Length: 0")
	same(t, "interim answer", strings.HasPrefix(raw, "HTTP/1.1 100 Continue\r\n\r\n"), true)
	same(t, "answer", strings.Contains(conn.rest(raw), "HTTP/1.1 200 OK\r\n"), true)
	raw = conn.request("PUT", "/"+b+"/next", "Content-Length: 0")
	same(t, "next answer", strings.HasPrefix(raw, "HTTP/1.1 200 OK\r\n"), true)
}

var rangeCases = []testCase{
	{"objectputget/4..11 ranges", func(t *testing.T, c *Client) {
		b := c.bucket()
		body := "Randomtext\n"
		c.ok("PUT", "/"+b+"/k", body)
		c.ok("PUT", "/"+b+"/zero", "")
		for _, tc := range []struct{ header, contentRange, body string }{
			{"bytes=0-4", "bytes 0-4/11", body[:5]},
			{"bytes=2-4", "bytes 2-4/11", body[2:5]},
			{"bytes=2-1000", "bytes 2-10/11", body[2:]},
			{"bytes=0-10000", "bytes 0-10/11", body},
			{"bytes=0-99999999999999999999", "bytes 0-10/11", body},
			{"bytes=0-", "bytes 0-10/11", body},
			{"bytes=0-0", "bytes 0-0/11", body[:1]},
			{"bytes=4-4", "bytes 4-4/11", body[4:5]},
			{"bytes=-4", "bytes 7-10/11", body[7:]},
			{"bytes=-10000", "bytes 0-10/11", body},
			{"Bytes=1-1", "bytes 1-1/11", body[1:2]},
			{"bytes=-11-10000", "", body},
			{"bytes=11-8", "", body},
			{"bytes=0-1,3-4", "", body},
			{"bytes=a-b", "", body},
			{"bytes=-", "", body},
			{"lines=0-1", "", body},
		} {
			for _, method := range []string{"GET", "HEAD"} {
				a := c.ok(method, "/"+b+"/k", "", "Range", tc.header)
				want := http.StatusPartialContent
				if tc.contentRange == "" {
					want = http.StatusOK
				}
				same(t, method+tc.header, a.Status, want)
				same(t, method+tc.header, a.Header.Get("Content-Range"), tc.contentRange)
				same(t, method+tc.header, a.Header.Get("Accept-Ranges"), "bytes")
				same(t, method+tc.header, a.Header.Get("Content-Length"), fmt.Sprint(len(tc.body)))
				if method == "GET" {
					same(t, tc.header, a.Body, tc.body)
				}
			}
		}
		for _, h := range []string{"bytes=10000-10000", "bytes=11-", "bytes=-0", "bytes=99999999999999999999-"} {
			c.fails(416, "InvalidRange", "GET", "/"+b+"/k", "", "Range", h)
		}
		for _, h := range []string{"bytes=0-0", "bytes=0-1", "bytes=0-10000"} {
			c.fails(416, "InvalidRange", "GET", "/"+b+"/zero", "", "Range", h)
		}
		etag := quotedMD5(body)
		same(t, "If-Range holds", c.ok("GET", "/"+b+"/k", "", "Range", "bytes=0-0", "If-Range", etag).Body, "R")
		same(t, "If-Range does not", c.ok("GET", "/"+b+"/k", "", "Range", "bytes=0-0", "If-Range", `"x"`).Body, body)
	}},
}

var metaCases = []testCase{
	{"objectputget/12..16,19 metadata and tags", func(t *testing.T, c *Client) {
		k := "/" + c.bucket() + "/k"
		c.ok("PUT", k, "x", "X-Amz-Meta-One", "1", "X-Amz-Meta-Two", "zwei Wörter", "X-Amz-Meta-Gdprenabled", "true", "X-Amz-Meta-Etag", "custom", "X-Amz-Tagging", "a=1&b=%20&c")
		h := c.ok("HEAD", k, "").Header
		same(t, "one", h.Get("X-Amz-Meta-One"), "1")
		same(t, "two", h.Get("X-Amz-Meta-Two"), "zwei Wörter")
		same(t, "gdpr", h.Get("X-Amz-Meta-Gdprenabled"), "")
		same(t, "etag name", h.Get("X-Amz-Meta-Etag"), "custom")
		same(t, "etag", h.Get("Etag"), quotedMD5("x"))
		same(t, "tags", h.Get("X-Amz-Tagging-Count"), "3")
		c.fails(400, "MetadataTooLarge", "PUT", k, "y", "X-Amz-Meta-Big", strings.Repeat("v", 3000))
		eleven := "a0=0"
		for i := 1; i < 11; i++ {
			eleven += fmt.Sprintf("&a%d=%d", i, i)
		}
		for _, tags := range []string{"a=1&a=2", strings.Repeat("k", 129) + "=v", "k=" + strings.Repeat("v", 257), eleven, "aws:x=1", "a%3C=1"} {
			c.fails(400, "InvalidTag", "PUT", k, "y", "X-Amz-Tagging", tags)
		}
		c.fails(400, "InvalidArgument", "PUT", k, "y", "X-Amz-Tagging", "a=%zz")
		c.fails(400, "InvalidArgument", "PUT", k, "y", "X-Amz-Tagging", "=v")
		same(t, "old object", c.ok("GET", k, "").Body, "x")
	}},
	{"metadata/bytes that are not UTF-8", func(t *testing.T, c *Client) {
		k := "/" + c.bucket() + "/k"
		c.ok("PUT", k, "x", "X-Amz-Meta-Latin", "caf\xe9", "Content-Disposition", "attachment; filename=\"caf\xe9\"")
		h := c.ok("GET", k, "").Header
		same(t, "metadata", h.Get("X-Amz-Meta-Latin"), "caf\xe9")
		same(t, "header", h.Get("Content-Disposition"), "attachment; filename=\"caf\xe9\"")
	}},
	{"headers refused", func(t *testing.T, c *Client) {
		k := "/" + c.bucket() + "/k"
		c.ok("PUT", k, "x", "X-Amz-Acl", "private", "X-Amz-Storage-Class", "STANDARD_IA")
		same(t, "class", c.ok("GET", k, "").Header.Get("X-Amz-Storage-Class"), "STANDARD_IA")
		c.fails(400, "InvalidStorageClass", "PUT", k, "y", "X-Amz-Storage-Class", "GOLD")
		c.fails(400, "InvalidArgument", "PUT", k, "y", "X-Amz-Acl", "no-such-acl")
		c.fails(400, "InvalidArgument", "PUT", k, "y", "X-Amz-Object-Lock-Mode", "GOVERNANCE")
		same(t, "old object", c.ok("GET", k, "").Body, "x")
	}},
	{"objecttagging/1..4", func(t *testing.T, c *Client) {
		k := "/" + c.bucket() + "/k"
		doc := func(pairs ...string) string {
			s := `<Tagging xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><TagSet>`
			for i := 0; i < len(pairs); i += 2 {
				s += "<Tag><Key>" + pairs[i] + "</Key><Value>" + pairs[i+1] + "</Value></Tag>"
			}
			return s + "</TagSet></Tagging>"
		}
		c.fails(404, "NoSuchKey", "PUT", k+"?tagging", doc("a", "1"))
		c.fails(404, "NoSuchKey", "GET", k+"?tagging", "")
		c.fails(404, "NoSuchKey", "DELETE", k+"?tagging", "")
		c.ok("PUT", k, "x")
		c.ok("PUT", k+"?tagging", doc("b", "2"))
		same(t, "one", c.ok("GET", k, "").Header.Get("X-Amz-Tagging-Count"), "1")
		c.ok("PUT", k+"?tagging=", doc("b", "2", "a", "1"))
		same(t, "two", c.ok("HEAD", k, "").Header.Get("X-Amz-Tagging-Count"), "2")
		var set struct {
			TagSet struct{ Tag []struct{ Key, Value string } }
		}
		c.ok("GET", k+"?tagging", "").decode(t, &set)
		same(t, "sorted", fmt.Sprint(set.TagSet.Tag), "[{a 1} {b 2}]")
		c.fails(400, "InvalidTag", "PUT", k+"?tagging", doc("a", "1", "a", "2"))
		c.fails(400, "MalformedXML", "PUT", k+"?tagging", "<Tagging>")
		c.ownerChecked("PUT", k+"?tagging", doc("c", "3"))
		c.ownerChecked("GET", k+"?tagging", "")
		c.ownerChecked("DELETE", k+"?tagging", "")
		same(t, "gone", c.ok("GET", k, "").Header.Get("X-Amz-Tagging-Count"), "")
		same(t, "body", c.ok("GET", k, "").Body, "x")
	}},
}

var presignCases = []testCase{
	{"presignedurl/1,2", func(t *testing.T, c *Client) {
		b := c.bucket()
		url := c.presign("PUT", "/"+b+"/k", time.Hour, time.Now())
		put := func(body, hash string) Answer {
			req, err := http.NewRequest("PUT", url, strings.NewReader(body))
			if err != nil {
				t.Fatal(err)
			}
			if hash != "" {
				req.Header.Set("X-Amz-Content-Sha256", hash)
			}
			return c.send(req)
		}
		a := put("body", strings.Repeat("0", 64))
		same(t, "wrong hash", fmt.Sprintf("%d %s", a.Status, a.Code()), "400 XAmzContentSHA256Mismatch")
		c.fails(404, "", "HEAD", "/"+b+"/k", "")
		same(t, "unsigned payload", put("body", "").Status, 200)
		get, err := http.NewRequest("GET", c.presign("GET", "/"+b+"/k?response-content-type=text%2Fplain", time.Hour, time.Now()), nil)
		if err != nil {
			t.Fatal(err)
		}
		a = c.send(get)
		same(t, "body", a.Body, "body")
		same(t, "type", a.Header.Get("Content-Type"), "text/plain")
		get, _ = http.NewRequest("GET", c.presign("GET", "/"+b+"/k", time.Minute, time.Now().Add(-time.Hour)), nil)
		a = c.send(get)
		same(t, "expired", fmt.Sprintf("%d %s", a.Status, a.Code()), "403 AccessDenied")
	}},
	{"presigned headers", func(t *testing.T, c *Client) {
		b := c.bucket()
		put := func(query string) Answer {
			req, err := http.NewRequest("PUT", c.presign("PUT", "/"+b+"/k?"+query, time.Hour, time.Now()), strings.NewReader("body"))
			if err != nil {
				t.Fatal(err)
			}
			return c.send(req)
		}
		for query, want := range map[string]string{
			"X-Amz-Meta-A=x%0D%0ASet-Cookie:+y":   "400 InvalidArgument",
			"X-Amz-Meta-A=%00x":                   "400 InvalidArgument",
			"X-Amz-Meta-A=%01":                    "400 InvalidArgument",
			"X-Amz-Meta-a+b=x":                    "400 InvalidArgument",
			"X-Amz-Meta-%C3%BC=x":                 "400 InvalidArgument",
			"x-amz-copy-source=" + b + "%2Fother": "501 NotImplemented",
		} {
			a := put(query)
			same(t, query, fmt.Sprintf("%d %s", a.Status, a.Code()), want)
		}
		c.fails(404, "", "HEAD", "/"+b+"/k", "")
		same(t, "header in the query", put("x-amz-meta-a=%C3%BC+1").Status, 200)
		same(t, "metadata", c.ok("GET", "/"+b+"/k", "").Header.Get("X-Amz-Meta-A"), "ü 1")
	}},
}
