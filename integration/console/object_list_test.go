package console

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strconv"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

const hostileText = `<img src=x onerror="document.title='owned'">&amp;<Key>`

// TestInsideBucket searches, refreshes and previews the objects of a bucket.
func TestInsideBucket(t *testing.T) {
	testenv.Long(t)
	ctx := startBrowser(t)
	s3 := s3raw.New(ozonetest.Start(t).Endpoint())
	s3.MustPut(t, "/shop", nil)
	t.Run("search", func(t *testing.T) { searchAllNames(newTab(t, ctx), s3) })
	t.Run("unfinished", func(t *testing.T) { unfinishedSearch(newTab(t, ctx), s3) })
	t.Run("refresh", func(t *testing.T) { refreshList(newTab(t, ctx), s3) })
	t.Run("previews", func(t *testing.T) { previewTexts(newTab(t, ctx), s3) })
}

// inventNames returns the page of the bucket "shop" behind a proxy that lists n names in it, the newest last.
// If last is not nil, it handles the request for the last thousand.
func inventNames(t *testing.T, endpoint string, n int, last http.HandlerFunc) string {
	store, err := url.Parse(endpoint)
	check(t, err)
	proxy := httputil.NewSingleHostReverseProxy(store)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !r.URL.Query().Has("list-type") {
			proxy.ServeHTTP(w, r)
			return
		}
		start, _ := strconv.Atoi(r.URL.Query().Get("continuation-token")) // 0 without a token
		limit, _ := strconv.Atoi(r.URL.Query().Get("max-keys"))
		end := min(start+limit, n)
		if end == n && last != nil {
			last(w, r)
			return
		}
		doc := []byte("<ListBucketResult>")
		if end < n {
			doc = fmt.Appendf(doc, "<NextContinuationToken>%d</NextContinuationToken>", end)
		}
		for i := start; i < end; i++ {
			modified := time.Unix(int64(1_700_000_000+i/7), 0).UTC().Format(time.RFC3339)
			doc = fmt.Appendf(doc, "<Contents><Key>events/%07d.json</Key><LastModified>%s</LastModified>"+
				"<Size>1</Size></Contents>", i, modified)
		}
		_, _ = w.Write(append(doc, "</ListBucketResult>"...)) // the browser may have stopped
	}))
	server.Config.BaseContext = func(net.Listener) context.Context { return t.Context() } // ends requests that hang
	server.Start()
	t.Cleanup(server.Close)
	return server.URL + "/_console/?bucket=shop"
}

func (b *tab) firstRow(name string) {
	b.t.Helper()
	b.waits("document.querySelector('[data-state=done] tbody .name')?.innerText === %s", name)
}

func searchAllNames(b *tab, s3 *s3raw.Client) {
	b.open(inventNames(b.t, s3.Endpoint, 12_000, nil))
	b.click("Next page")
	b.firstRow("events/0000500.json")
	b.click("Newest first")
	b.firstRow("events/0011999.json")
	b.click("Next page") // begins among objects of the same second
	b.firstRow("events/0011499.json")
	b.click("Previous page")
	b.firstRow("events/0011999.json")
	b.fill("Search names", "001150")
	b.sees("11 objects found. 12,000 names read")
	b.shot("newest")
	b.click("Newest first")
	b.fill("Search names", "Events/")
	b.sees("1 folder found. 12,000 names read")
	b.fill("Search names", "s3://shop/events/0000007.json ")
	b.firstRow("events/0000007.json")
	b.fill("Search names", "http://localhost:9878/shop/events%2F0000008.json?X-Amz-Expires=60")
	b.firstRow("events/0000008.json")
}

func unfinishedSearch(b *tab, s3 *s3raw.Client) {
	hang := func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }
	b.open(inventNames(b.t, s3.Endpoint, 3000, hang) + "&search=1999")
	b.sees("Reading… 2,000 names read")
	b.sees("events/0001999.json")
	b.shot("searching")
	b.fill("Search names", "2999")
	b.misses("events/0001999.json")
	b.sees("Reading… 2,000 names read")
	b.misses("Nothing found")
	b.click("Stop")
	b.sees("Stopped after 2,000 names. The rest was not searched.")
	b.misses("Nothing found")

	for _, status := range []int{http.StatusServiceUnavailable, http.StatusOK} {
		noListing := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }
		b.open(inventNames(b.t, s3.Endpoint, 3000, noListing) + "&search=2999")
		b.sees("Stopped after 2,000 names. The rest was not searched.")
		b.misses("Nothing found")
	}
}

func refreshList(b *tab, s3 *s3raw.Client) {
	for i := range 40 {
		s3.MustPut(b.t, fmt.Sprintf("/shop/m%02d.txt", i), []byte("an order"))
	}
	b.open(s3.Endpoint + "/_console/?bucket=shop")
	b.click("Select m25.txt")
	s3.MustPut(b.t, "/shop/b.txt", nil)
	b.click("Refresh")
	b.firstRow("b.txt")
	b.click("m25.txt")
	b.sees("an order")
	const position = "document.querySelector('tbody :checked').getBoundingClientRect().top"
	before := see(b.t, b.ctx, chromedp.Evaluate[string]("String("+position+")"))
	s3.MustPut(b.t, "/shop/a.txt", nil)
	b.waits("document.dispatchEvent(new Event(%s))", "visibilitychange")
	b.firstRow("a.txt")
	b.waits("scrollY > 0 && Math.abs("+position+" - %s) < 2", before)
	b.sees("1 selected")
	b.sees("an order")
	b.waits("location.search.includes(%s)", "object=m25.txt")
	s3.MustPut(b.t, "/shop/m25.txt", []byte("an invoice"))
	b.waits("dispatchEvent(new Event(%s))", "focus")
	b.sees("an invoice")
	b.click("Close")

	for i := range 40 {
		s3.MustPut(b.t, fmt.Sprintf("/shop/f%02d/inner.txt", i), nil)
	}
	b.click("Refresh")
	b.click("f39")
	b.firstRow("inner.txt")
	b.execute("history.back()")
	b.firstRow("f00")
	b.follows("scrollY > 0")

	s3.MustPut(b.t, "/shop/z.txt", nil) // nearly always in the same second
	earlier := time.Now()
	testenv.Eventually(b.t, "the next millisecond", func() bool { return time.Since(earlier) > time.Millisecond })
	s3.MustPut(b.t, "/shop/x/y/z/"+url.PathEscape(hostileText), nil)
	b.click("Newest first")
	b.firstRow("x/y/z/" + hostileText)
	b.fill("Search names", hostileText+"!")
	b.sees("contains “" + hostileText + "!”")
	b.waits("!document.querySelector(%s)", "main img")
}
