package objects

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
)

func TestOnlyTheRangeOfAPartIsShared(t *testing.T) {
	src := &client.Object{Parts: client.NewPartList(
		client.Part{Number: 1, Size: 10, ETag: "first"}, client.Part{Number: 2, Size: 10, ETag: "second"})}
	for asked, want := range map[span]string{{0, 10}: "first", {10, 10}: "second", {5, 10}: "", {0, 5}: "", {0, 20}: ""} {
		original, ok, err := partMatchingRange(t.Context(), src, asked)
		if err != nil {
			t.Fatal(err)
		}
		var part client.Part
		if ok {
			part, ok = new(Service).sharablePart(src, original, &client.Upload{})
		}
		if part.ETag != want {
			t.Errorf("the range %v: ETag = %q, want %q", asked, part.ETag, want)
		}
		if ok != (want != "") {
			t.Errorf("the range %v: sharable = %v, want %v", asked, ok, want != "")
		}
	}
}
