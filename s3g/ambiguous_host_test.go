package s3g_test

import (
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/s3g"
)

// An SDK without path style puts its bucket into the host name. The first folder of its key must not count as a bucket.
func TestBucketInLocalHostNameIsRefused(t *testing.T) {
	for _, domains := range []string{"", "s3.example.com"} {
		_, url := serve(t, func(c *s3g.Config) { c.Domains = strings.Fields(domains) })
		for _, path := range []string{"/uploads", "/my.photos", "/docs", "/archive"} {
			ask(t, "PUT", url+path, "")
		}
		ask(t, "PUT", url+"/docs/a.txt", "of docs")

		refused := func(host, op string) {
			t.Helper()
			method, path, _ := strings.Cut(op, " ")
			status, _, body := ask(t, method, url+path, "", "Host", host)
			if status != 400 || !strings.Contains(body, "ozone.s3g.domain.name") {
				t.Errorf("%s at %s: got %d %s, want 400 with the remedy", op, host, status, body)
			}
		}
		for _, host := range []string{"uploads.localhost:9878", "Uploads.Localhost.", "uploads.s3g.localhost:9878",
			"uploads.storage.localhost", "uploads.s3.shop.localhost", "my.photos.localhost", "my.photos.s3g.localhost"} {
			for _, op := range []string{"PUT /docs/a.txt", "GET /docs/a.txt", "DELETE /docs/a.txt", "DELETE /archive",
				"PUT /empty.txt", "GET /"} {
				refused(host, op)
			}
		}
		refused("storage.localhost", "PUT /storage") // that bucket would lock its creator out
		for path, want := range map[string]int{"/archive": 200, "/empty.txt": 404, "/storage": 404} {
			if got, _, _ := ask(t, "HEAD", url+path, ""); got != want {
				t.Errorf("%s: got the status %d, want %d", path, got, want)
			}
		}

		for _, header := range [][]string{
			{"Host", "storage.localhost:9878"}, {"Host", "s3g.localhost:9878"}, {"Host", "uploads.example.com"},
			{"Host", "uploads.localhost", "X-Ozone-Console", "1"},
			{"Host", "uploads.localhost", "Sec-Fetch-Site", "same-origin"}, // a preview in the console
		} {
			if _, _, got := ask(t, "GET", url+"/docs/a.txt", "", header...); got != "of docs" {
				t.Errorf("%q: got %q, want the object", header, got)
			}
		}

		ask(t, "PUT", url+"/storage", "")
		refused("storage.localhost", "PUT /docs/a.txt")
	}
}

// The remedy for a store that has the name of one of its buckets.
func TestDomainMayBeNamedLikeABucket(t *testing.T) {
	_, url := serve(t, func(c *s3g.Config) { c.Domains = []string{"storage.localhost"} })
	for _, path := range []string{"/storage", "/storage/key"} {
		if status, _, body := ask(t, "PUT", url+path, "", "Host", "storage.localhost:9878"); status != 200 {
			t.Errorf("%s: got %d %s, want 200", path, status, body)
		}
	}
}
