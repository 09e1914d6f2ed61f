package objects

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
)

func TestOnlyTheRangeOfAPartIsShared(t *testing.T) {
	src := &client.Object{Parts: client.NewPartList(
		client.Part{Number: 1, Size: 10, ETag: "first"}, client.Part{Number: 2, Size: 10, ETag: "second"})}
	for asked, want := range map[span]string{{0, 10}: "first", {10, 10}: "second", {5, 10}: "", {0, 5}: "", {0, 20}: ""} {
		first, err := src.Parts.InRange(t.Context(), asked.off, 1)
		if err != nil {
			t.Fatal(err)
		}
		if part, ok := new(Service).sharablePart(src, first, asked, &client.Upload{}); part.ETag != want || ok != (want != "") {
			t.Errorf("the range %v: part %q, %t; want %q", asked, part.ETag, ok, want)
		}
	}
}
