package objects

import (
	"net/http/httptest"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/request"
)

// The service has no store, so it cannot read.
func TestOnlyTheRangeOfAPartInheritsItsDigests(t *testing.T) {
	src := &client.Object{Parts: client.NewPartList(
		client.Part{Number: 1, Size: 10, ETag: "first"}, client.Part{Number: 2, Size: 10, ETag: "second"})}
	r := &request.Request{Request: httptest.NewRequestWithContext(t.Context(), "PUT", "/", nil)}
	for asked, want := range map[span]string{{0, 10}: "first", {10, 10}: "second", {5, 10}: "", {0, 5}: "", {0, 20}: ""} {
		_, ok, err := partMatchingRange(t.Context(), src, asked)
		if err != nil {
			t.Fatal(err)
		}
		var part client.Part
		if ok {
			if part, err = new(Service).describeRange(r, src, asked, ""); err != nil {
				t.Fatal(err)
			}
		}
		if part.ETag != want {
			t.Errorf("the range %v: ETag = %q, want %q", asked, part.ETag, want)
		}
		if ok != (want != "") {
			t.Errorf("the range %v: is a part = %v, want %v", asked, ok, want != "")
		}
	}
}
