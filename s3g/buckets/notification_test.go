package buckets

import (
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/notification"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
)

func TestKeyFilterIsLimitedInBytes(t *testing.T) {
	longest := strings.Repeat("é", maxFilterValue/2)
	for prefix, want := range map[string]bool{longest: true, longest + "a": false} {
		err := readKeyFilter(&notification.Rule{}, []s3xml.FilterRule{{Name: "prefix", Value: prefix}})
		if accepted := err == nil; accepted != want {
			t.Errorf("a prefix of %d bytes: accepted is %t, want %t", len(prefix), accepted, want)
		}
	}
}
