package replication

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/expiration"
)

// When a lifecycle rule expires an imported object, om flags the delete marker as imported too.
func TestMarkerOfAnExpiredImportNeedsNoCopy(t *testing.T) {
	rule := &expiration.Rule{Enabled: true, Prefix: "logs/", ExpireDays: 7}
	v := &verifier{lifecycle: &expiration.Config{Rules: []*expiration.Rule{rule}}}
	var marker client.Object
	marker.DeleteMarker = true
	marker.Imported = true
	for key, want := range map[string]bool{"logs/a": true, "photos/a": false} {
		if got := v.mayBeLifecycleMarker(key, &marker); got != want {
			t.Errorf("%s may be the marker of a lifecycle rule: got %v, want %v", key, got, want)
		}
	}
}
