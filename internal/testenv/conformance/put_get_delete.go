package conformance

import (
	"fmt"
	"net/http"
	"strings"
	"time"
)

// objectChapter adds the cases for PutObject, GetObject, HeadObject, DeleteObject and
// DeleteObjects.
func objectChapter(b *book) {
	putBodies(b)
	putHeaders(b)
	putRefused(b)
	getWhole(b)
	getRanges(b)
	getConditions(b)
	writeConditions(b)
	deleteOne(b)
	deleteMany(b)
	wire(b)
}

// putBodies adds the cases for bodies. GET must return the bytes that PUT has sent.
func putBodies(b *book) {
	b.op("Objects/PutObject")
	for _, n := range []int{0, 1, 11, 4096, 65535, 1 << 20, 5<<20 + 3} {
		b.add(fmt.Sprintf("%d bytes", n), func(c *Client) {
			path, body := "/"+c.bucket()+"/k", filled(n, 'x')
			a := c.status(200, "PUT", path, body)
			c.header(a, "Etag", quotedMD5(body))
			c.same("body of the answer", a.Body, "")
			a = c.ok("GET", path, "")
			c.same("same bytes", a.Body == body, true)
			c.header(a, "Content-Length", fmt.Sprint(n))
			c.header(c.ok("HEAD", path, ""), "Content-Length", fmt.Sprint(n))
		})
	}
	b.add("all byte values", func(c *Client) {
		var body strings.Builder
		for i := range 256 {
			body.WriteByte(byte(i))
		}
		path := c.object(body.String())
		c.same("same bytes", c.ok("GET", path, "").Body == body.String(), true)
	})
	b.add("overwrite", func(c *Client) {
		path := c.object("first", "X-Amz-Meta-A", "1", "Content-Type", "text/plain", "X-Amz-Tagging", "a=1")
		c.ok("PUT", path, "second and longer")
		a := c.ok("GET", path, "")
		c.same("body", a.Body, "second and longer")
		c.header(a, "X-Amz-Meta-A", "")
		c.header(a, "Content-Type", "binary/octet-stream")
		c.header(a, "X-Amz-Tagging-Count", "")
	})
	b.add("overwrite with nothing", func(c *Client) {
		path := c.object("first")
		c.ok("PUT", path, "")
		c.header(c.ok("HEAD", path, ""), "Content-Length", "0")
	})
	b.add("chunked without length", func(c *Client) {
		path := c.object("old")
		req := c.request("PUT", path, "")
		full := c.request("PUT", path, "streamed")
		full.ContentLength = -1
		c.signer().Header(req, unsignedBody)
		full.Header = req.Header
		a := c.send(full)
		if a.Status == 200 {
			c.same("body", c.ok("GET", path, "").Body, "streamed")
			return
		}
		c.refused(a, 411, "MissingContentLength")
		c.same("body", c.ok("GET", path, "").Body, "old")
	})
	for _, key := range []string{"a b", "a+b", "ü", "日本語/キー", "%", "%25", "a%2Fb", "a//b", "//", "/lead", "trail/", "..", "../../etc/passwd", "./x", "a\\b", "q?x=1&y", "#hash", "(paren)'!*~", "semi;colon", "emoji-😀", "x\ty", "line\nbreak", "'\"<>&", strings.Repeat("k", 1024), strings.Repeat("ü", 512)} {
		b.add("key "+shorten(key), func(c *Client) {
			path := "/" + c.bucket() + "/" + escapeKey(key)
			c.ok("PUT", path, "of "+key)
			c.same("body", c.ok("GET", path, "").Body, "of "+key)
			c.ok("HEAD", path, "")
			c.status(204, "DELETE", path, "")
			c.fails(404, "NoSuchKey", "GET", path, "")
		})
	}
	for _, key := range []string{strings.Repeat("k", 1025), strings.Repeat("ü", 513)} {
		b.add("key too long "+shorten(key), func(c *Client) {
			c.fails(400, "KeyTooLongError", "PUT", "/"+c.bucket()+"/"+escapeKey(key), "x")
		})
	}
	for _, key := range []string{"%00", "a%01b", "%ff", "%c3", "%zz"} {
		b.add("key that no listing could show "+key, func(c *Client) {
			name := c.bucket()
			line := firstLine(c.dial().request("PUT", "/"+name+"/"+key, "Content-Length: 0"))
			c.same("status", line, "HTTP/1.1 400 Bad Request")
		}).differs("AWS accepts control characters, but its listings are then invalid XML without encoding-type=url; Ozone and this gateway refuse them")
	}
}

func shorten(s string) string {
	if len(s) > 30 {
		return fmt.Sprintf("%s (%d bytes)", s[:6], len(s))
	}
	return strings.ReplaceAll(s, "/", "|")
}

// putHeaders adds the cases for metadata and content headers.
func putHeaders(b *book) {
	b.op("Objects/Metadata")
	for _, tc := range []struct{ name, header, sent, back string }{
		{"plain", "X-Amz-Meta-A", "value", "value"},
		{"empty", "X-Amz-Meta-A", "", ""},
		{"unicode", "X-Amz-Meta-A", "Grüße, 世界", "Grüße, 世界"},
		{"spaces around", "X-Amz-Meta-A", "  a  b  ", "a  b"},
		{"mime word", "X-Amz-Meta-A", "=?UTF-8?B?w7w=?=", "=?UTF-8?B?w7w=?="},
		{"quotes", "X-Amz-Meta-A", `"a", 'b'`, `"a", 'b'`},
		{"percent", "X-Amz-Meta-A", "100%25", "100%25"},
		{"name with digits and dashes", "X-Amz-Meta-A-1-b", "v", "v"},
		{"name with underscore", "X-Amz-Meta-A_b", "v", "v"},
		{"name like a system header", "X-Amz-Meta-Content-Type", "v", "v"},
		{"Content-Type", "Content-Type", "text/plain; charset=utf-8", "text/plain; charset=utf-8"},
		{"Content-Type that is none", "Content-Type", "anything goes", "anything goes"},
		{"Cache-Control", "Cache-Control", "public, max-age=14400", "public, max-age=14400"},
		{"Content-Disposition", "Content-Disposition", `attachment; filename="ü.txt"`, `attachment; filename="ü.txt"`},
		{"Content-Encoding", "Content-Encoding", "gzip", "gzip"},
		{"Content-Encoding of two", "Content-Encoding", "deflate, gzip", "deflate, gzip"},
		{"Content-Language", "Content-Language", "de-CH", "de-CH"},
		{"Expires", "Expires", "Thu, 01 Dec 2033 16:00:00 GMT", "Thu, 01 Dec 2033 16:00:00 GMT"},
		{"Expires that is no date", "Expires", "tomorrow", "tomorrow"},
	} {
		b.add(tc.name, func(c *Client) {
			path := c.object("x", tc.header, tc.sent)
			c.header(c.ok("HEAD", path, ""), tc.header, tc.back)
			c.header(c.ok("GET", path, ""), tc.header, tc.back)
		})
	}
	b.add("default Content-Type", func(c *Client) {
		c.header(c.ok("HEAD", c.object("x"), ""), "Content-Type", "binary/octet-stream")
	})
	b.add("2 KB", func(c *Client) { c.object("x", "X-Amz-Meta-A", filled(2047, 'v')) })
	b.add("more than 2 KB", func(c *Client) {
		c.fails(400, "MetadataTooLarge", "PUT", "/"+c.bucket()+"/k", "x", "X-Amz-Meta-A", filled(2048, 'v'))
	})
	b.add("more than 2 KB in several", func(c *Client) {
		c.fails(400, "MetadataTooLarge", "PUT", "/"+c.bucket()+"/k", "x", "X-Amz-Meta-A", filled(1100, 'v'), "X-Amz-Meta-B", filled(1100, 'v'))
	})
	b.add("none, after one with", func(c *Client) {
		path := c.object("x", "X-Amz-Meta-A", "1")
		c.ok("PUT", path, "x", "X-Amz-Meta-B", "2")
		a := c.ok("HEAD", path, "")
		c.same("both", a.Header.Get("X-Amz-Meta-A")+a.Header.Get("X-Amz-Meta-B"), "2")
	})
	b.op("Objects/StorageClass")
	for _, class := range []string{"STANDARD", "REDUCED_REDUNDANCY", "STANDARD_IA"} {
		b.add(class, func(c *Client) {
			path := c.object("x", "X-Amz-Storage-Class", class)
			c.has(c.ok("GET", strings.TrimSuffix(path, "/key"), ""), "<StorageClass>"+class+"<")
		})
	}
	for _, class := range []string{"GOLD", "standard", "STANDARD "} {
		b.add("refused "+class, func(c *Client) {
			want := "InvalidStorageClass"
			if strings.TrimSpace(class) == "STANDARD" {
				c.object("x", "X-Amz-Storage-Class", class)
				return
			}
			c.fails(400, want, "PUT", "/"+c.bucket()+"/k", "x", "X-Amz-Storage-Class", class)
		})
	}
}

// putRefused adds the cases for refused requests. They must store nothing and leave an existing
// object unchanged.
func putRefused(b *book) {
	b.op("Objects/Refused")
	for _, tc := range []struct {
		name   string
		status int
		code   string
		header []string
	}{
		{"wrong Content-MD5", 400, "BadDigest", []string{"Content-Md5", contentMD5("other")}},
		{"Content-MD5 that is no base64", 400, "InvalidDigest", []string{"Content-Md5", "not base64!"}},
		{"Content-MD5 of too few bytes", 400, "InvalidDigest", []string{"Content-Md5", "AAAA"}},
		{"empty Content-MD5", 400, "InvalidDigest", []string{"Content-Md5", ""}},
		{"wrong CRC32", 400, "BadDigest", []string{"X-Amz-Checksum-Crc32", "AAAAAA=="}},
		{"CRC32 that is no base64", 400, "InvalidRequest", []string{"X-Amz-Checksum-Crc32", "?"}},
		{"wrong SHA-256", 400, "BadDigest", []string{"X-Amz-Checksum-Sha256", "LPJNul+wow4m6DsqxbninhsWHlwfp0JecwQzYpOLmCQ="}},
		{"two checksums", 400, "InvalidRequest", []string{"X-Amz-Checksum-Crc32", "AAAAAA==", "X-Amz-Checksum-Crc32c", "AAAAAA=="}},
		{"unknown canned ACL", 400, "InvalidArgument", []string{"X-Amz-Acl", "no-such-acl"}},
		{"If-Match and If-None-Match", 400, "InvalidRequest", []string{"If-Match", `"a"`, "If-None-Match", "*"}},
		{"tags twice", 400, "InvalidTag", []string{"X-Amz-Tagging", "a=1&a=2"}},
		{"wrong expected owner", 403, "AccessDenied", []string{ownerHeader, "wrong"}},
	} {
		b.add(tc.name, func(c *Client) {
			path := c.object("kept")
			c.fails(tc.status, tc.code, "PUT", path, "new", tc.header...)
			c.same("object", c.ok("GET", path, "").Body, "kept")
		})
	}
	b.add("right Content-MD5", func(c *Client) {
		c.object("body", "Content-Md5", contentMD5("body"))
	})
	b.add("no length at all", func(c *Client) {
		path := c.object("kept")
		c.same("status", firstLine(c.dial().request("PUT", path)), "HTTP/1.1 411 Length Required")
		c.same("object", c.ok("GET", path, "").Body, "kept")
	})
	b.add("connection ends early", func(c *Client) {
		path := c.object("kept")
		r := c.dial()
		signed := strings.Join(r.signature("PUT", path, nil), "\r\n")
		_, err := fmt.Fprintf(r.conn, "PUT %s HTTP/1.1\r\nHost: %s\r\n%s\r\nContent-Length: 100\r\n\r\nonly this", path, r.host, signed)
		if err != nil {
			c.t.Fatal(err)
		}
		_ = r.conn.Close()
		c.same("object", c.ok("GET", path, "").Body, "kept")
	})
	b.add("larger than 5 TiB", func(c *Client) {
		path := c.object("kept")
		r := c.dial()
		got := r.request("PUT", path, "Content-Length: 5497558138881")
		c.same("status", firstLine(got), "HTTP/1.1 400 Bad Request")
	}).differs("AWS refuses a PUT of more than 5 GiB; here it may have the size of the largest object")
}

func getWhole(b *book) {
	b.op("Objects/GetObject")
	b.add("headers", func(c *Client) {
		path := c.object("hello")
		a := c.ok("GET", path, "")
		c.header(a, "Etag", quotedMD5("hello"))
		c.header(a, "Accept-Ranges", "bytes")
		c.header(a, "Content-Length", "5")
		c.header(a, "Server", "Ozone")
		if _, err := time.Parse(http.TimeFormat, a.Header.Get("Last-Modified")); err != nil {
			c.t.Error(err)
		}
		if _, err := time.Parse(http.TimeFormat, a.Header.Get("Date")); err != nil {
			c.t.Error(err)
		}
		c.same("ids", a.Header.Get("X-Amz-Request-Id") != "" && a.Header.Get("X-Amz-Id-2") != "", true)
	})
	b.add("no key", func(c *Client) {
		c.has(c.fails(404, "NoSuchKey", "GET", "/"+c.bucket()+"/absent", ""), "<Key>absent</Key>", "<RequestId>", "<HostId>", "<Resource>")
	})
	b.add("HEAD has GET's headers and no body", func(c *Client) {
		path := c.object("hello", "X-Amz-Meta-A", "1", "Content-Type", "text/plain")
		get, head := c.ok("GET", path, ""), c.ok("HEAD", path, "")
		for _, name := range []string{"Etag", "Content-Length", "Content-Type", "Last-Modified", "X-Amz-Meta-A", "Accept-Ranges"} {
			c.header(head, name, get.Header.Get(name))
		}
		c.same("body", head.Body, "")
	})
	b.add("HEAD of no key has no body", func(c *Client) {
		a := c.fails(404, "", "HEAD", "/"+c.bucket()+"/absent", "")
		c.same("body", a.Body, "")
	})
	for _, tc := range []struct{ param, header, value string }{
		{"response-content-type", "Content-Type", "text/x"}, {"response-content-language", "Content-Language", "en"},
		{"response-expires", "Expires", "Thu, 01 Dec 2033 16:00:00 GMT"}, {"response-cache-control", "Cache-Control", "no-cache"},
		{"response-content-disposition", "Content-Disposition", `attachment; filename="b"`}, {"response-content-encoding", "Content-Encoding", "gzip"},
	} {
		b.add(tc.param, func(c *Client) {
			path := c.object("x", tc.header, "stored")
			a := c.ok("GET", path+"?"+tc.param+"="+escapeAll(tc.value), "")
			c.header(a, tc.header, tc.value)
			c.header(c.ok("HEAD", path+"?"+tc.param+"="+escapeAll(tc.value), ""), tc.header, tc.value)
			c.header(c.ok("GET", path, ""), tc.header, "stored")
		})
	}
	b.add("wrong expected owner", func(c *Client) { c.fails(403, "AccessDenied", "GET", c.object("x"), "", ownerHeader, "wrong") })
	b.secure("another's", func(c *Client) { c.other().fails(403, "AccessDenied", "GET", c.object("x"), "") })
	b.secure("another's, not there", func(c *Client) { c.other().fails(403, "AccessDenied", "GET", c.object("x")+"2", "") })
	b.add("partNumber 1 of a whole object", func(c *Client) {
		a := c.status(206, "GET", c.object("hello")+"?partNumber=1", "")
		c.same("body", a.Body, "hello")
	})
	for _, bad := range []string{"0", "-1", "x", "10001", ""} {
		b.add("partNumber "+bad, func(c *Client) {
			c.fails(400, "InvalidArgument", "GET", c.object("x")+"?partNumber="+bad, "")
		})
	}
	b.add("partNumber with Range", func(c *Client) {
		c.fails(400, "InvalidRequest", "GET", c.object("hello")+"?partNumber=1", "", "Range", "bytes=0-1")
	})
	b.add("partNumber past the end", func(c *Client) {
		c.fails(400, "InvalidPart", "GET", c.object("hello")+"?partNumber=2", "")
	}).differs("Ozone's test pg/23 expects 400 InvalidPart; AWS returns 416 InvalidPartNumber")
}

// getRanges adds the cases for Range, with an object of eleven bytes.
func getRanges(b *book) {
	const text = "Randomtext\n"
	for _, tc := range []struct{ rng, content, body string }{
		{"bytes=0-4", "bytes 0-4/11", "Rando"}, {"bytes=2-4", "bytes 2-4/11", "ndo"}, {"bytes=2-1000", "bytes 2-10/11", "ndomtext\n"},
		{"bytes=0-10000", "bytes 0-10/11", text}, {"bytes=0-", "bytes 0-10/11", text}, {"bytes=0-0", "bytes 0-0/11", "R"}, {"bytes=4-4", "bytes 4-4/11", "o"},
		{"bytes=10-", "bytes 10-10/11", "\n"}, {"bytes=10-10", "bytes 10-10/11", "\n"}, {"bytes=-4", "bytes 7-10/11", "ext\n"}, {"bytes=-1", "bytes 10-10/11", "\n"},
		{"bytes=-11", "bytes 0-10/11", text}, {"bytes=-10000", "bytes 0-10/11", text},
		{"bytes=11-", "416", ""}, {"bytes=11-20", "416", ""}, {"bytes=10000-10000", "416", ""}, {"bytes=-0", "416", ""},
		{"bytes=11-8", "", text}, {"bytes=-11-10000", "", text}, {"bytes=0-1,3-4", "", text}, {"bytes=a-b", "", text}, {"bytes=", "", text},
		{"0-4", "", text}, {"items=0-4", "", text}, {"bytes 0-4", "", text}, {"bytes=4", "", text}, {"bytes=--1", "", text}, {"", "", text},
	} {
		for _, op := range []struct{ name, method string }{{"GetObject", "GET"}, {"HeadObject", "HEAD"}} {
			b.op("Objects/Range of " + op.name)
			b.add(fmt.Sprintf("%q", tc.rng), func(c *Client) {
				path := c.object(text)
				if tc.content == "416" {
					a := c.fails(416, "InvalidRange", op.method, path, "", "Range", tc.rng)
					if op.method == "GET" {
						c.has(a, "<ActualObjectSize>11</ActualObjectSize>", "<RangeRequested>")
					}
					return
				}
				status := 206
				if tc.content == "" {
					status = 200
				}
				a := c.status(status, op.method, path, "", "Range", tc.rng)
				c.header(a, "Content-Range", tc.content)
				c.header(a, "Content-Length", fmt.Sprint(len(tc.body)))
				c.header(a, "Etag", quotedMD5(text))
				if op.method == "GET" {
					c.same("body", a.Body, tc.body)
				}
			})
		}
	}
	b.op("Objects/Range of GetObject")
	for _, rng := range []string{"bytes=0-0", "bytes=0-1", "bytes=0-", "bytes=-0"} {
		b.add("empty object, "+rng, func(c *Client) { c.fails(416, "InvalidRange", "GET", c.object(""), "", "Range", rng) })
	}
	b.add("empty object, bytes=-1", func(c *Client) {
		a := c.status(200, "GET", c.object(""), "", "Range", "bytes=-1")
		c.header(a, "Content-Length", "0")
	})
	b.add("across a large object", func(c *Client) {
		body := filled(1<<20, 'a') + filled(1<<20, 'b') + filled(1<<20, 'c')
		path := c.object(body)
		for _, r := range [][2]int{{1<<20 - 2, 1<<20 + 1}, {0, 3<<20 - 1}, {2<<20 - 1, 2 << 20}, {1 << 20, 2<<20 - 1}} {
			a := c.status(206, "GET", path, "", "Range", fmt.Sprintf("bytes=%d-%d", r[0], r[1]))
			c.same("same bytes", a.Body == body[r[0]:r[1]+1], true)
		}
	})
}

// httpDate returns the time in d from now in the format of HTTP.
func httpDate(d time.Duration) string { return time.Now().Add(d).UTC().Format(http.TimeFormat) }

// getConditions adds the cases for the four conditional headers and their precedence (RFC 9110 and
// AWS).
func getConditions(b *book) {
	etag := quotedMD5("body")
	for _, tc := range []struct {
		name   string
		status int
		header []string
	}{
		{"If-Match holds", 200, []string{"If-Match", etag}},
		{"If-Match without quotes", 200, []string{"If-Match", strings.Trim(etag, `"`)}},
		{"If-Match *", 200, []string{"If-Match", "*"}},
		{"If-Match one of a list", 200, []string{"If-Match", `"a", ` + etag}},
		{"If-Match fails", 412, []string{"If-Match", `"wrong"`}},
		{"If-None-Match holds", 200, []string{"If-None-Match", `"wrong"`}},
		{"If-None-Match fails", 304, []string{"If-None-Match", etag}},
		{"If-None-Match *", 304, []string{"If-None-Match", "*"}},
		{"If-None-Match weak", 304, []string{"If-None-Match", "W/" + etag}},
		{"If-Modified-Since past", 200, []string{"If-Modified-Since", httpDate(-time.Hour)}},
		{"If-Modified-Since of no date", 200, []string{"If-Modified-Since", "whenever"}},
		{"If-Unmodified-Since future", 200, []string{"If-Unmodified-Since", httpDate(time.Hour)}},
		{"If-Unmodified-Since past", 412, []string{"If-Unmodified-Since", httpDate(-time.Hour)}},
		{"If-Unmodified-Since of no date", 200, []string{"If-Unmodified-Since", "whenever"}},
		{"If-Match holds, If-Unmodified-Since fails", 200, []string{"If-Match", etag, "If-Unmodified-Since", httpDate(-time.Hour)}},
		{"If-Match fails, If-Unmodified-Since holds", 412, []string{"If-Match", `"x"`, "If-Unmodified-Since", httpDate(time.Hour)}},
		{"If-None-Match fails, If-Modified-Since holds", 304, []string{"If-None-Match", etag, "If-Modified-Since", httpDate(-time.Hour)}},
		{"If-Match holds, If-None-Match fails", 304, []string{"If-Match", etag, "If-None-Match", etag}},
		{"condition and range", 206, []string{"If-Match", etag, "Range", "bytes=0-1"}},
		{"failed condition and range", 412, []string{"If-Match", `"x"`, "Range", "bytes=0-1"}},
	} {
		for _, method := range []string{"GET", "HEAD"} {
			b.op("Objects/Conditions of " + method)
			b.add(tc.name, func(c *Client) {
				path := c.object("body")
				a := c.do(method, path, "", tc.header...)
				c.same("status", a.Status, tc.status)
				switch {
				case tc.status == 304:
					c.header(a, "Etag", etag)
					c.same("body", a.Body, "")
				case tc.status == 412 && method == "GET":
					c.has(a, "<Code>PreconditionFailed</Code>", "<Condition>")
				}
			})
		}
	}
	b.op("Objects/Conditions of GET")
	b.add("If-Modified-Since its own date", func(c *Client) {
		path := c.object("body")
		c.status(304, "GET", path, "", "If-Modified-Since", c.ok("HEAD", path, "").Header.Get("Last-Modified"))
	})
	b.add("If-Unmodified-Since its own date", func(c *Client) {
		path := c.object("body")
		c.status(200, "GET", path, "", "If-Unmodified-Since", c.ok("HEAD", path, "").Header.Get("Last-Modified"))
	})
	b.add("If-Match on no key", func(c *Client) {
		c.fails(404, "NoSuchKey", "GET", "/"+c.bucket()+"/k", "", "If-Match", etag)
	})
}

// writeConditions adds the cases for If-Match and If-None-Match in PutObject and DeleteObject.
func writeConditions(b *book) {
	b.op("Objects/Conditional PutObject")
	etag := quotedMD5("old")
	for _, tc := range []struct {
		name   string
		exists bool
		status int
		code   string
		header []string
	}{
		{"If-None-Match *, new key", false, 200, "", []string{"If-None-Match", "*"}},
		{"If-None-Match *, there", true, 412, "PreconditionFailed", []string{"If-None-Match", "*"}},
		{"If-None-Match of another tag", true, 200, "", []string{"If-None-Match", `"a"`}},
		{"If-None-Match of the tag", true, 412, "PreconditionFailed", []string{"If-None-Match", `"a", ` + etag}},
		{"If-Match holds", true, 200, "", []string{"If-Match", etag}},
		{"If-Match holds, no quotes", true, 200, "", []string{"If-Match", strings.Trim(etag, `"`)}},
		{"If-Match fails", true, 412, "PreconditionFailed", []string{"If-Match", `"wrong"`}},
		{"If-Match, no key", false, 404, "NoSuchKey", []string{"If-Match", etag}},
	} {
		added := b.add(tc.name, func(c *Client) {
			path := "/" + c.bucket() + "/k"
			if tc.exists {
				c.ok("PUT", path, "old")
			}
			if tc.status == 200 {
				c.status(200, "PUT", path, "new", tc.header...)
				c.same("body", c.ok("GET", path, "").Body, "new")
				return
			}
			c.fails(tc.status, tc.code, "PUT", path, "new", tc.header...)
			if tc.exists {
				c.same("body", c.ok("GET", path, "").Body, "old")
			} else {
				c.fails(404, "", "HEAD", path, "")
			}
		})
		if strings.HasPrefix(tc.name, "If-None-Match of") {
			added.differs("AWS returns 501 for If-None-Match with an entity tag in a PUT; other stores accept it")
		}
	}
	b.add("one of two wins", func(c *Client) {
		path := "/" + c.bucket() + "/k"
		results := make(chan int, 8)
		for i := range 8 {
			go func() { results <- c.do("PUT", path, fmt.Sprint(i), "If-None-Match", "*").Status }()
		}
		won := 0
		for range 8 {
			switch s := <-results; s {
			case 200:
				won++
			case 412, 409:
			default:
				c.t.Errorf("status %d", s)
			}
		}
		c.same("winners", won, 1)
	})
	b.op("Objects/Conditional DeleteObject")
	for _, tc := range []struct {
		name   string
		exists bool
		status int
		header []string
	}{
		{"If-Match holds", true, 204, []string{"If-Match", etag}},
		{"If-Match fails", true, 412, []string{"If-Match", `"wrong"`}},
		{"If-Match *", true, 204, []string{"If-Match", "*"}},
	} {
		b.add(tc.name, func(c *Client) {
			path := "/" + c.bucket() + "/k"
			if tc.exists {
				c.ok("PUT", path, "old")
			}
			a := c.do("DELETE", path, "", tc.header...)
			c.same("status", a.Status, tc.status)
			want := 404
			if tc.status == 412 {
				want = 200
			}
			c.same("after", c.do("HEAD", path, "").Status, want)
		})
	}
}

func deleteOne(b *book) {
	b.op("Objects/DeleteObject")
	b.add("there", func(c *Client) {
		path := c.object("x")
		a := c.status(204, "DELETE", path, "")
		c.same("body", a.Body, "")
		c.header(a, "X-Amz-Delete-Marker", "")
		c.header(a, "X-Amz-Version-Id", "")
		c.fails(404, "NoSuchKey", "GET", path, "")
	})
	b.add("not there", func(c *Client) { c.status(204, "DELETE", "/"+c.bucket()+"/absent", "") })
	b.add("a directory's marker only", func(c *Client) {
		name := c.filledBucket("d/", "d/f")
		c.status(204, "DELETE", "/"+name+"/d/", "")
		c.same("keys", c.list(name, "").keys(), "d/f")
	})
	b.add("no more than the key", func(c *Client) {
		name := c.filledBucket("file", "filefile", "file/x")
		c.ok("DELETE", "/"+name+"/file", "")
		c.same("keys", c.list(name, "").keys(), "file/x filefile")
	})
	b.add("wrong expected owner", func(c *Client) {
		path := c.object("x")
		c.fails(403, "AccessDenied", "DELETE", path, "", ownerHeader, "wrong")
		c.ok("HEAD", path, "")
	})
	b.secure("another's", func(c *Client) {
		path := c.object("x")
		c.other().fails(403, "AccessDenied", "DELETE", path, "")
		c.ok("HEAD", path, "")
	})
}

// deleteResult is the response of DeleteObjects.
type deleteResult struct {
	Deleted []struct {
		Key, VersionId, DeleteMarkerVersionId string
		DeleteMarker                          bool
	}
	Error []struct{ Key, Code, Message, VersionId string }
}

// deleteDocument sends a document to DeleteObjects.
func (c *Client) deleteDocument(bucket, doc string, header ...string) (r deleteResult) {
	c.t.Helper()
	c.ok("POST", "/"+bucket+"?delete", doc, append(header, "Content-Md5", contentMD5(doc))...).decode(c.t, &r)
	return r
}

func deleteMany(b *book) {
	b.op("Objects/DeleteObjects")
	b.add("some, missing ones too", func(c *Client) {
		name := c.filledBucket("a", "b", "c")
		r := c.deleteDocument(name, deleteDoc(false, "a", "b", "absent"))
		c.same("deleted", len(r.Deleted), 3)
		c.same("errors", len(r.Error), 0)
		c.same("left", c.list(name, "").keys(), "c")
	})
	b.add("quiet", func(c *Client) {
		name := c.filledBucket("a", "b")
		r := c.deleteDocument(name, deleteDoc(true, "a", "b"))
		c.same("deleted", len(r.Deleted), 0)
		c.same("left", c.list(name, "").keys(), "")
	})
	b.add("a thousand", func(c *Client) {
		name := c.filledBucket("k1", "kept")
		var keys []string
		for i := range 1000 {
			keys = append(keys, fmt.Sprintf("k%d", i))
		}
		c.same("deleted", len(c.deleteDocument(name, deleteDoc(false, keys...)).Deleted), 1000)
		c.same("left", c.list(name, "").keys(), "kept")
		doc := deleteDoc(false, append(keys, "one more")...)
		c.fails(400, "MalformedXML", "POST", "/"+name+"?delete", doc, "Content-Md5", contentMD5(doc))
	})
	b.add("keys that XML escapes", func(c *Client) {
		name := c.filledBucket("<a>&b", "ü", "a b+c", "kept")
		c.deleteDocument(name, deleteDoc(false, "<a>&b", "ü", "a b+c"))
		c.same("left", c.list(name, "").keys(), "kept")
	})
	b.add("the same key twice", func(c *Client) {
		name := c.filledBucket("a")
		c.same("errors", len(c.deleteDocument(name, deleteDoc(false, "a", "a")).Error), 0)
	})
	b.add("with a namespace and a declaration", func(c *Client) {
		name := c.filledBucket("a")
		c.deleteDocument(name, `<?xml version="1.0" encoding="UTF-8"?><Delete xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Object><Key>a</Key></Object></Delete>`)
		c.same("left", c.list(name, "").keys(), "")
	})
	b.add("no digest", func(c *Client) {
		name := c.filledBucket("a")
		c.fails(400, "InvalidRequest", "POST", "/"+name+"?delete", deleteDoc(false, "a"))
	})
	b.add("checksum instead of Content-MD5", func(c *Client) {
		name, doc := c.filledBucket("a"), deleteDoc(false, "a")
		c.ok("POST", "/"+name+"?delete", doc, "X-Amz-Checksum-Crc32", crc32Of(doc))
		c.same("left", c.list(name, "").keys(), "")
	})
	b.add("wrong digest", func(c *Client) {
		name := c.filledBucket("a")
		c.fails(400, "BadDigest", "POST", "/"+name+"?delete", deleteDoc(false, "a"), "Content-Md5", contentMD5("other"))
		c.same("left", c.list(name, "").keys(), "a")
	})
	b.add("wrong checksum", func(c *Client) {
		name := c.filledBucket("a")
		c.fails(400, "BadDigest", "POST", "/"+name+"?delete", deleteDoc(false, "a"), "X-Amz-Checksum-Crc32", "AAAAAA==")
		c.same("left", c.list(name, "").keys(), "a")
	})
	for _, doc := range []string{"", "<Delete>", "no xml", "<Delete></Delete>", "<Delete><Object></Object></Delete>", "<Other><Object><Key>a</Key></Object></Other>",
		"<Delete><Object><Key></Key></Object></Delete>", "<!DOCTYPE d [<!ENTITY e 'a'>]><Delete><Object><Key>&e;</Key></Object></Delete>"} {
		b.add(fmt.Sprintf("document %.40q", doc), func(c *Client) {
			name := c.filledBucket("a")
			a := c.do("POST", "/"+name+"?delete", doc, "Content-Md5", contentMD5(doc))
			c.same("status", a.Status, 400)
			c.same("left", c.list(name, "").keys(), "a")
		})
	}
	b.secure("another's", func(c *Client) {
		name, doc := c.filledBucket("a"), deleteDoc(false, "a")
		a := c.other().do("POST", "/"+name+"?delete", doc, "Content-Md5", contentMD5(doc))
		if a.Status != 403 {
			c.has(a, "<Code>AccessDenied</Code>")
		}
		c.same("left", c.list(name, "").keys(), "a")
	})
}

// wire adds the cases for HTTP behaviour that does not belong to an operation.
func wire(b *book) {
	b.op("Wire/Errors")
	b.add("document", func(c *Client) {
		a := c.fails(404, "NoSuchKey", "GET", "/"+c.bucket()+"/k", "")
		c.header(a, "Content-Type", "application/xml")
		c.has(a, `<?xml version="1.0" encoding="UTF-8"?>`, "<Error><Code>NoSuchKey</Code><Message>The specified key does not exist.</Message>",
			"<RequestId>"+a.Header.Get("X-Amz-Request-Id")+"</RequestId>")
	})
	b.add("a request id for each", func(c *Client) {
		path := c.object("x")
		first, second := c.ok("HEAD", path, ""), c.ok("HEAD", path, "")
		c.same("differ", first.Header.Get("X-Amz-Request-Id") != second.Header.Get("X-Amz-Request-Id"), true)
	})
	for _, method := range []string{"PATCH", "TRACE", "FOO"} {
		b.add("method "+method, func(c *Client) { c.fails(405, "MethodNotAllowed", method, c.object("x"), "") })
	}
	b.op("Wire/Sub-resources")
	for _, query := range []string{"somethingnew", "somethingnew=1", "analytics&id=1", "inventory", "metrics", "intelligent-tiering", "accelerate", "requestPayment"} {
		for _, method := range []string{"PUT", "DELETE"} {
			b.add(method+" ?"+query, func(c *Client) {
				path := c.object("kept")
				a := c.do(method, strings.TrimSuffix(path, "/key")+"?"+query, "")
				if a.Status != 501 && a.Status != 405 {
					c.t.Fatalf("%d %s", a.Status, a.Body)
				}
				c.same("object", c.ok("GET", path, "").Body, "kept")
			}).differs("AWS has the operation, or ignores an unknown parameter; the gateway returns 501 and never performs another operation instead")
		}
	}
	b.add("two at once", func(c *Client) { c.fails(400, "InvalidArgument", "PUT", c.object("x")+"?acl&tagging", "") })
	b.op("Wire/Expect")
	b.add("100-continue before a body", func(c *Client) {
		path := "/" + c.bucket() + "/k"
		r := c.dial()
		got := r.request("PUT", path, "Content-Length: 5", "Expect: 100-continue")
		c.same("interim", firstLine(got), "HTTP/1.1 100 Continue")
		if _, err := r.conn.Write([]byte("hello")); err != nil {
			c.t.Fatal(err)
		}
		c.same("final", firstLine(r.rest(got)), "HTTP/1.1 200 OK")
		c.same("body", c.ok("GET", path, "").Body, "hello")
	})
	b.add("refused without a body", func(c *Client) {
		r := c.dial()
		got := r.request("PUT", gone+"/k", "Content-Length: 5000000", "Expect: 100-continue")
		c.same("status", firstLine(got), "HTTP/1.1 404 Not Found")
	})
}
