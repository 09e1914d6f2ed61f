package fleet

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// An om that was rolled back to the moment of its restore must believe the first datanode that reports newer changes.
func TestRestoredStoreBeginsWithoutDatanodes(t *testing.T) {
	for id, want := range map[string]bool{ompb.BackupNode: true, "dn1": false} {
		r := &Registry{nodes: map[string]*ompb.NodeInfo{id: {}}}
		if got := r.Empty(); got != want {
			t.Errorf("with only the node %s, Empty returns %t", id, got)
		}
	}
}
