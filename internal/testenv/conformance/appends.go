package conformance

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"sync"
)

const writeOffset = "X-Amz-Write-Offset-Bytes"

// appendChapter adds the cases for PutObject with x-amz-write-offset-bytes.
func appendChapter(b *book) {
	b.op("Appends/PutObject")
	b.add("to an object", func(c *Client) {
		path := c.object("first", "X-Amz-Meta-A", "1", "Content-Type", "text/plain", "X-Amz-Tagging", "a=1")
		a := c.ok("PUT", path, ", second", writeOffset, "5")
		c.header(a, "X-Amz-Object-Size", "13")
		c.header(a, "Etag", binaryETag("first", ", second"))
		got := c.ok("GET", path, "")
		c.same("body", got.Body, "first, second")
		for name, want := range map[string]string{
			"X-Amz-Meta-A": "1", "Content-Type": "text/plain", "X-Amz-Tagging-Count": "1", "Etag": a.Header.Get("Etag"), "Content-Length": "13",
		} {
			c.header(got, name, want)
		}
		c.same("second part", c.status(206, "GET", path+"?partNumber=2", "").Body, ", second")
		c.same("range", c.status(206, "GET", path, "", "Range", "bytes=3-8").Body, "st, se")
		c.same("listed size", c.list(strings.Split(path, "/")[1], "").Contents[0].Size, 13)
	})
	b.add("to nothing", func(c *Client) {
		path := "/" + c.bucket() + "/k"
		c.fails(400, "InvalidWriteOffset", "PUT", path, "x", writeOffset, "1")
		a := c.ok("PUT", path, "new", writeOffset, "0", "X-Amz-Meta-A", "1")
		c.header(a, "X-Amz-Object-Size", "3")
		c.header(c.ok("GET", path, ""), "X-Amz-Meta-A", "1")
		c.fails(400, "InvalidWriteOffset", "PUT", path, "x", writeOffset, "0")
	})
	b.add("to an empty object", func(c *Client) {
		path := c.object("")
		c.ok("PUT", path, "x", writeOffset, "0")
		c.ok("PUT", path, "y", writeOffset, "1")
		c.same("body", c.ok("GET", path, "").Body, "xy")
	})
	b.add("to an object of parts", func(c *Client) {
		path, p := "/"+c.bucket()+"/k", filled(minPart, 'p')
		u := c.start(path)
		c.ok("POST", u.query(""), completeDoc(1, u.part(1, p), 2, u.part(2, "end")))
		c.header(c.ok("PUT", path, "more", writeOffset, fmt.Sprint(minPart+3)), "Etag", binaryETag(p, "end", "more"))
		c.same("same bytes", c.ok("GET", path, "").Body == p+"endmore", true)
	})
	b.add("a large body", func(c *Client) {
		path, more := c.object("x"), filled(5<<20, 'm')
		c.ok("PUT", path, more, writeOffset, "1")
		c.same("same bytes", c.ok("GET", path, "").Body == "x"+more, true)
	})
	b.add("a copy is independent", func(c *Client) {
		path := c.object("one")
		c.ok("PUT", path, "two", writeOffset, "3")
		c.ok("PUT", path+"2", "", copySource, path)
		c.ok("PUT", path, "three", writeOffset, "6")
		c.ok("PUT", path+"2", "four", writeOffset, "6")
		c.same("original", c.ok("GET", path, "").Body, "onetwothree")
		c.ok("DELETE", path, "")
		c.same("copy", c.ok("GET", path+"2", "").Body, "onetwofour")
	})
	b.add("conditions", func(c *Client) {
		path := c.object("first")
		c.fails(412, "PreconditionFailed", "PUT", path, "x", writeOffset, "5", "If-Match", `"other"`)
		a := c.ok("PUT", path, "x", writeOffset, "5", "If-Match", quotedMD5("first"))
		c.ok("PUT", path, "y", writeOffset, "6", "If-Match", a.Header.Get("Etag"))
		c.fails(412, "PreconditionFailed", "PUT", path, "z", writeOffset, "7", "If-Match", a.Header.Get("Etag"))
		c.same("body", c.ok("GET", path, "").Body, "firstxy")
	})
	b.add("of several at once, one wins", func(c *Client) {
		path, won := c.object("x"), make([]string, 8)
		var all sync.WaitGroup
		for i := range won {
			all.Go(func() {
				if a := c.do("PUT", path, fmt.Sprint(i), writeOffset, "1"); a.Status == http.StatusOK {
					won[i] = fmt.Sprint(i)
				} else if a.Code() != "InvalidWriteOffset" {
					won[i] = a.Code()
				}
			})
		}
		all.Wait()
		c.same("body", c.ok("GET", path, "").Body, "x"+strings.Join(won, ""))
	})
	appendChecksums(b)
	appendEncrypted(b)
	appendRefused(b)
}

func appendChecksums(b *book) {
	b.op("Appends/Checksums")
	b.add("CRC of all bytes", func(c *Client) {
		path := c.object("first", "X-Amz-Checksum-Crc32", crc32Of("first"))
		a := c.ok("PUT", path, "second", writeOffset, "5", "X-Amz-Checksum-Crc32", crc32Of("second"))
		c.header(a, "X-Amz-Checksum-Crc32", crc32Of("second"))
		c.ok("PUT", path, "third", writeOffset, "11", "X-Amz-Checksum-Sha256", sha256Of("third"))
		got := c.ok("GET", path, "", "X-Amz-Checksum-Mode", "ENABLED")
		c.header(got, "X-Amz-Checksum-Crc32", crc32Of("firstsecondthird"))
		c.header(got, "X-Amz-Checksum-Type", "FULL_OBJECT")
	})
	b.add("SHA-256 of the parts", func(c *Client) {
		path := c.object("first", "X-Amz-Checksum-Sha256", sha256Of("first"))
		a := c.ok("PUT", path, "second", writeOffset, "5", "X-Amz-Checksum-Sha256", sha256Of("second"))
		c.header(a, "X-Amz-Checksum-Sha256", sha256Of("second"))
		c.header(c.ok("HEAD", path, "", "X-Amz-Checksum-Mode", "ENABLED"), "X-Amz-Checksum-Sha256", "")
		c.has(c.ok("GET", path+"?attributes", "", "X-Amz-Object-Attributes", "ObjectParts"), sha256Of("first"), sha256Of("second"))
	})
	b.add("wrong checksum", func(c *Client) {
		path := c.object("first")
		c.fails(400, "BadDigest", "PUT", path, "second", writeOffset, "5", "X-Amz-Checksum-Crc32", crc32Of("x"))
		c.same("body", c.ok("GET", path, "").Body, "first")
	})
}

func appendEncrypted(b *book) {
	b.op("Appends/Encryption")
	key := customerKey("a", "")
	b.add("SSE-C", func(c *Client) {
		path, long := "/"+c.bucket()+"/k", filled(100_000, 'e')
		c.ok("PUT", path, long, key...)
		c.ok("PUT", path, "more", append(key[:6:6], writeOffset, "100000")...)
		c.ok("PUT", path, long, append(key[:6:6], writeOffset, "100004")...)
		c.same("same bytes", c.ok("GET", path, "", key...).Body == long+"more"+long, true)
		c.same("range", c.status(206, "GET", path, "", append(key[:6:6], "Range", "bytes=99998-100005")...).Body, "eemoreee")
		c.fails(400, "EncryptionTypeMismatch", "PUT", path, "x", writeOffset, "200004")
		c.fails(403, "AccessDenied", "PUT", path, "x", append(customerKey("b", ""), writeOffset, "200004")...)
	})
	b.add("SSE-S3", func(c *Client) {
		path := c.object("secret", sseHeader, "AES256")
		c.header(c.ok("PUT", path, "more", writeOffset, "6"), sseHeader, "AES256")
		c.ok("PUT", path, "!", writeOffset, "10", sseHeader, "AES256")
		c.same("body", c.ok("GET", path, "").Body, "secretmore!")
	}).needs(EncryptionKey)
	b.add("of an unencrypted object", func(c *Client) {
		c.fails(400, "EncryptionTypeMismatch", "PUT", c.object("x"), "y", append(key[:6:6], writeOffset, "1")...)
	})
}

func appendRefused(b *book) {
	b.op("Appends/Refused")
	for _, tc := range []struct {
		name, body string
		status     int
		code       string
		header     []string
	}{
		{"nothing", "", 400, "InvalidRequest", []string{writeOffset, "1"}},
		{"no number", "x", 400, "InvalidArgument", []string{writeOffset, "one"}},
		{"negative", "x", 400, "InvalidArgument", []string{writeOffset, "-1"}},
		{"metadata", "x", 400, "InvalidRequest", []string{writeOffset, "1", "X-Amz-Meta-A", "b"}},
		{"tags", "x", 400, "InvalidRequest", []string{writeOffset, "1", "X-Amz-Tagging", "a=b"}},
		{"ACL", "x", 400, "InvalidRequest", []string{writeOffset, "1", "X-Amz-Acl", "public-read"}},
		{"copy", "", 501, "NotImplemented", []string{writeOffset, "1", copySource, "B/key"}},
	} {
		b.add(tc.name, func(c *Client) {
			path := c.object("o")
			header := strings.Split(strings.ReplaceAll(strings.Join(tc.header, "\n"), "B/key", path), "\n")
			c.fails(tc.status, tc.code, "PUT", path, tc.body, header...)
			c.same("body", c.ok("GET", path, "").Body, "o")
		})
	}
	b.add("no bucket", func(c *Client) {
		c.fails(404, "NoSuchBucket", "PUT", gone+"/k", "x", writeOffset, "0")
	})
	b.add("in a bucket with versions", func(c *Client) {
		path := c.object("x")
		c.ok("PUT", strings.TrimSuffix(path, "/key")+"?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
		c.fails(501, "NotImplemented", "PUT", path, "y", writeOffset, "1")
	})
	b.secure("of another user", func(c *Client) {
		path := c.object("x")
		refused := c.other().do("PUT", path, "y", writeOffset, "1")
		c.refused(refused, 403, "AccessDenied")
		c.same("body", c.ok("GET", path, "").Body, "x")
	})
}

func sha256Of(body string) string {
	sum := sha256.Sum256([]byte(body))
	return base64.StdEncoding.EncodeToString(sum[:])
}
