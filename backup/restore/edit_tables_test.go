package restore

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestRedundancyChangesOnlyWithTooFewDisks(t *testing.T) {
	type redundancy struct{ replication, scheme string }
	one, three := redundancy{ompb.ReplicationOne, ""}, redundancy{ompb.ReplicationThree, ""}
	coded := redundancy{ompb.ReplicationThree, "rs-3-2-1024k"}
	for _, c := range []struct {
		disks     int // 0: a cluster
		had, want redundancy
	}{
		{0, coded, coded}, {1, coded, one}, {2, coded, three}, {4, coded, three}, {5, coded, coded}, {6, coded, coded},
		{0, three, three}, {1, three, one}, {2, three, three}, {1, one, one}, {3, one, one},
	} {
		e, got := edit{Free: make([]uint64, c.disks)}, c.had
		changed := e.fitRedundancy(&got.replication, &got.scheme)
		if got != c.want {
			t.Errorf("%v on %v disks: redundancy: got %v, want %v", c.had, c.disks, got, c.want)
		}
		if changed != (got != c.had) {
			t.Errorf("%v on %v disks: changed: got %v, want %v", c.had, c.disks, changed, !changed)
		}
	}
}
