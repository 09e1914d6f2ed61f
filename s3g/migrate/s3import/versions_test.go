package s3import

import (
	"testing"
	"time"
)

func TestDatesRiseInTheOrderOfTheListing(t *testing.T) {
	for _, seconds := range [][]int64{{3, 2, 1}, {1, 1, 1}, {1, 2, 3}, {2, 1, 2}} {
		var versions []version
		for _, s := range seconds {
			versions = append(versions, version{Date: time.Unix(s, 0)})
		}
		oldestFirst(versions)
		a, b, c := versions[0].Date, versions[1].Date, versions[2].Date
		if a.Unix() != seconds[2] {
			t.Errorf("%v: the oldest version has the second %d, want %d", seconds, a.Unix(), seconds[2])
		}
		if !a.Before(b) || !b.Before(c) {
			t.Errorf("%v: got %v, %v, %v, want strictly rising dates", seconds, a, b, c)
		}
	}
}

func TestCopyRequiresTheCurrentVersionThatWasListed(t *testing.T) {
	older, newer, marker := version{ETag: "older"}, version{ETag: "newer"}, version{Marker: true}
	for _, here := range [][]version{nil, {marker}, {older, marker}} {
		if h := ifUnchanged(here); h.Get("If-None-Match") != "*" {
			t.Errorf("%v: %v", here, h)
		}
		if h := ifUnchanged(append(here, newer)); h.Get("If-Match") != `"newer"` {
			t.Errorf("an object after %v: %v", here, h)
		}
	}
}
