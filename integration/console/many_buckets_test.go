package console

import (
	"context"
	"fmt"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// consoleManyBuckets finds a bucket that is not on the first page.
func consoleManyBuckets(t *testing.T, ctx context.Context) {
	c := ozonetest.Start(t)
	s3 := s3raw.New(c.Endpoint())
	s3.MustPut(t, "/videos", nil)
	s3.MustPut(t, "/videos/a", []byte("a"))
	for i := range 500 {
		s3.MustPut(t, fmt.Sprint("/team", i), nil)
	}
	b := newTab(t, ctx)
	b.open(c.Endpoint() + "/_console/?page=overview")
	b.sees("In at least 500 buckets")
	b.sees("videos")
	b.click("Buckets")
	b.click("Show 490 more")
	b.click("Next page")
	b.sees("videos")
	b.fill("Name begins with", "team499")
	b.press("\r")
	b.misses("videos")
	b.sees("team499")
}
