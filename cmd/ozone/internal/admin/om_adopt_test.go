package admin

import (
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestAdoptionFailsOnlyForRunningDatanodes(t *testing.T) {
	var out strings.Builder
	result := &ompb.Adoption{Adopted: []string{"dn1"}, Absent: []string{"dn2"}}
	if err := reportAdoption(&out, result); err != nil || !strings.Contains(out.String(), "not adopted: dn2") {
		t.Errorf("with a dead datanode: %v, %q", err, out.String())
	}
	result.Failed = []string{"dn2"}
	if err := reportAdoption(&out, result); err == nil || !strings.Contains(err.Error(), "dn2") {
		t.Errorf("with a running datanode that does not follow: %v", err)
	}
}
