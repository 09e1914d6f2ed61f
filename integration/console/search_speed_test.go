package console

import (
	"flag"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/heapprofiler"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

var measureSearch = flag.Bool("console.measure", false, "measure the speed and the memory of the console's search")

func startSearchMeasurement(t *testing.T) (*tab, *s3raw.Client) {
	if !*measureSearch {
		t.Skip("needs -console.measure")
	}
	s3 := s3raw.New(ozonetest.Start(t).Endpoint())
	s3.MustPut(t, "/shop", nil)
	return newTab(t, startBrowser(t)), s3
}

// TestSearchSpeed measures how long the console takes for 100,000 names of a real store. The goal is 5 s.
func TestSearchSpeed(t *testing.T) {
	testenv.Long(t)
	b, s3 := startSearchMeasurement(t)
	const writers = 64
	var wg sync.WaitGroup
	for first := range writers {
		wg.Go(func() {
			for i := first; i < 100_000 && !t.Failed(); i += writers {
				put := s3.Do(t.Context(), http.MethodPut, fmt.Sprintf("/shop/events/%07d.json", i), nil)
				if err := put.Expect(http.StatusOK); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	for _, query := range []string{"search=99999", "search=json", "sort=newest"} {
		start := time.Now()
		b.open(s3.Endpoint + "/_console/?bucket=shop&" + query)
		b.sees("100,000 names read, including")
		t.Logf("%s: %v, with loading the page", query, time.Since(start))
	}
}

// TestSearchMemory compares what the tab holds after 100,000 and after a million names, while it is still reading.
func TestSearchMemory(t *testing.T) {
	testenv.Long(t)
	b, s3 := startSearchMeasurement(t)
	hang := func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }
	heapAfter := func(query string, names int, written string) float64 {
		b := newTab(t, b.ctx)
		b.open(inventNames(t, s3.Endpoint, names+1, hang) + "&" + query)
		testenv.EventuallyWithin(t, 2*time.Minute, "all names are read", func() (any, bool) {
			status := see(t, b.ctx, chromedp.Evaluate[string]("document.querySelector('.progress')?.textContent ?? ''"))
			return status, strings.Contains(status, written+" names read")
		})
		_, err := chromedp.Call(b.ctx, heapprofiler.CollectGarbage, struct{}{})
		check(t, err)
		heap, err := chromedp.Call(b.ctx, runtime.GetHeapUsage, struct{}{})
		check(t, err)
		return (heap.UsedSize + heap.EmbedderHeapUsedSize + heap.BackingStorageSize) / (1 << 20)
	}
	for _, query := range []string{"search=999.json", "sort=newest"} { // a row from each response; always new rows
		few := heapAfter(query, 100_000, "100,000")
		many := heapAfter(query, 1_000_000, "1,000,000")
		t.Logf("%s: %.1f MiB after 100,000 names, %.1f MiB after a million", query, few, many)
		if many > few+5 {
			t.Errorf("%s: the heap has grown by %.1f MiB, want at most 5", query, many-few)
		}
	}
}
