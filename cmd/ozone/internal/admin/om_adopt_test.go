package admin

import (
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestAdoptionFailsOnlyForRunningDatanodes(t *testing.T) {
	var out strings.Builder
	result := &ompb.Adoption{Adopted: []string{"dn1"}, Absent: []string{"dn2"}}
	if err := reportAdoption(&out, result); err != nil {
		t.Errorf("with a dead datanode: got error %v, want none", err)
	} else if !strings.Contains(out.String(), "not adopted: dn2") {
		t.Errorf("with a dead datanode: output: got %q, want it to contain %q", out.String(), "not adopted: dn2")
	}
	result.Failed = []string{"dn2"}
	if err := reportAdoption(&out, result); err == nil {
		t.Error("with a running datanode that does not follow: got no error, want one")
	} else if !strings.Contains(err.Error(), "dn2") {
		t.Errorf("with a running datanode that does not follow: got error %q, want it to contain %q", err, "dn2")
	}
}
