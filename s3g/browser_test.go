package s3g_test

import (
	"crypto/md5"
	"encoding/base64"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/s3g"
)

// TestPagesInOpenMode: a page of another machine that a person visits can neither change nor read the store on
// this machine. Links, images, own pages and pages that CORS rules allow work.
func TestPagesInOpenMode(t *testing.T) {
	_, store := serve(t, func(c *s3g.Config) { c.Domains = []string{"s3.example.com"} })
	ask(t, "PUT", store+"/bucket", "")
	ask(t, "PUT", store+"/shared", "")
	rules := "<CORSConfiguration><CORSRule><AllowedOrigin>https://evil.example</AllowedOrigin><AllowedMethod>POST</AllowedMethod><AllowedHeader>*</AllowedHeader></CORSRule></CORSConfiguration>"
	if status, _, body := ask(t, "PUT", store+"/shared?cors", rules); status != 200 {
		t.Fatal(status, body)
	}
	for _, bucket := range []string{"bucket", "shared"} {
		ask(t, "PUT", store+"/"+bucket+"/key", "content")
	}
	const form = "--x\r\nContent-Disposition: form-data; name=\"key\"\r\n\r\nform\r\n--x\r\nContent-Disposition: form-data; name=\"file\"\r\n\r\nnew\r\n--x--\r\n"
	const deletion = "<Delete><Object><Key>key</Key></Object></Delete>"
	sum := md5.Sum([]byte(deletion))
	deletes := "?delete&AWSAccessKeyId=x&Signature=x&Expires=9999999999&Content-MD5=" + url.QueryEscape(base64.StdEncoding.EncodeToString(sum[:]))
	evil := []string{"Sec-Fetch-Site", "cross-site", "Origin", "https://evil.example"}
	link := []string{"Sec-Fetch-Site", "cross-site", "Referer", "https://evil.example/"}
	neighbour := []string{"Sec-Fetch-Site", "cross-site", "Origin", "http://192.168.1.9"}
	proxied := []string{"Accept-Language", "en", "Origin", "http://nas.lan:8080"} // plain HTTP, with another Host
	preflight := []string{"Access-Control-Request-Method", "POST"}
	multipart := []string{"Content-Type", "multipart/form-data; boundary=x"}
	for _, c := range []struct {
		op, body string
		status   int
		header   [][]string
	}{
		{"POST /bucket", form, 403, [][]string{evil, multipart}},
		{"POST /bucket", form, 403, [][]string{{"Accept-Language", "en", "Origin", "null"}, multipart}}, // without TLS, on another machine
		{"POST /bucket", form, 403, [][]string{neighbour, multipart}},
		{"POST /bucket", form, 403, [][]string{proxied, multipart}},
		{"POST /bucket" + deletes, deletion, 403, [][]string{neighbour}},
		{"OPTIONS /shared", "", 403, [][]string{evil, preflight, {"Access-Control-Request-Headers", "a,x-ozone-console"}}},
		{"POST /bucket" + deletes, deletion, 403, [][]string{evil}},
		{"POST /", "Action=CreateUser&UserName=x&Version=2010-05-08", 403, [][]string{evil, {"Content-Type", "application/x-www-form-urlencoded"}}},
		{"GET /?Action=CreateUser&UserName=x&Version=2010-05-08", "", 403, [][]string{{"Accept-Language", "en"}}},
		{"PUT /bucket/key", "new", 403, [][]string{evil}},
		{"GET /bucket/key", "", 403, [][]string{link, {"Sec-Fetch-Dest", "script"}}},
		{"GET /", "", 403, [][]string{{"Host", "rebound.evil.example:9878", "Accept-Language", "en"}}},
		{"GET /bucket/key", "", 403, [][]string{{"Host", "rebound.evil.example:9878", "Accept-Language", "en", "Referer", "http://other.evil.example/"}}},
		{"GET /key", "", 403, [][]string{{"Host", "bucket.s3-website.evil.example", "Accept-Language", "en"}}},

		{"GET /bucket/form", "", 404, nil}, // nothing has changed
		{"OPTIONS /shared", "", 200, [][]string{evil, preflight, {"Access-Control-Request-Headers", "a"}}},
		{"PUT /bucket/key", "new", 200, [][]string{proxied, {"X-Ozone-Console", "1"}}},
		{"POST /bucket?ozone-zip", "key=key", 200, [][]string{proxied, {"Content-Type", "application/x-www-form-urlencoded"}}},
		{"GET /bucket/key", "", 200, [][]string{link, {"Sec-Fetch-Dest", "document"}}},
		{"GET /bucket/key", "", 200, [][]string{link, {"Sec-Fetch-Dest", "image"}}},
		{"POST /shared", form, 204, [][]string{evil, multipart}},
		{"POST /bucket", form, 204, [][]string{{"Sec-Fetch-Site", "same-site", "Origin", "http://localhost:3000"}, multipart}},
		{"PUT /bucket/key", "new", 200, [][]string{{"Sec-Fetch-Site", "same-origin", "Origin", "http://localhost:9878"}}},
		{"GET /key", "", 200, [][]string{{"Host", "bucket.s3.example.com", "Accept-Language", "en"}}},
		{"GET /", "", 200, [][]string{{"Host", "minio:9000", "Accept-Language", "en"}}},
		{"GET /", "", 200, [][]string{{"Host", "store.example.com"}}}, // not a browser
		{"PUT /bucket/key", "new", 200, [][]string{{"Origin", "https://evil.example"}}},
	} {
		method, path, _ := strings.Cut(c.op, " ")
		var header []string
		for _, h := range c.header {
			header = append(header, h...)
		}
		status, h, body := ask(t, method, store+path, c.body, header...)
		code := "<Code>AccessForbidden</Code>"
		if strings.Contains(strings.Join(header, " "), ".s3-website.") { // as on AWS, errors of websites are HTML
			code = "<li>Code: AccessForbidden</li>"
		}
		if status != c.status {
			t.Errorf("%v %v: got the status %v, want %v: %v %v", c.op, header, status, c.status, h, body)
		} else if status == http.StatusForbidden && !strings.Contains(body, code) {
			t.Errorf("%v %v: body: got %q, want it to contain %q", c.op, header, body, code)
		}
	}
}
