package om

import (
	"os"
	"strings"
	"testing"
)

func TestOMServesOnlyUndisputedMetadata(t *testing.T) {
	page, err := os.ReadFile("../docs/reference/identity.md")
	if err != nil {
		t.Fatal(err)
	}
	for bits := range 1 << 8 {
		f := following{conflictWithOriginal: strings.Repeat("dn1", bits&1), foreignDatanode: strings.Repeat("dn1", bits>>1&1)}
		flags := []*bool{&f.isFollowed, &f.isPausedAfterRestore, &f.isRestoredWithoutNodes, &f.isRecovered, &f.adoptsAutomatically, &f.hasWaitedForDatanodes}
		for i, flag := range flags {
			*flag = bits>>(2+i)&1 == 1
		}
		row, refusal := f.decide()
		serves := refusal == ""
		isUnfollowedCluster := !f.isFollowed && !f.adoptsAutomatically
		isOnlyMetadata := f.isRecovered && !f.isRestoredWithoutNodes
		for promise, c := range map[string]struct{ given, then bool }{
			"a trial yields to its original":          {f.isPausedAfterRestore && f.conflictWithOriginal != "", !serves},
			"the datanodes decide between two oms":    {f.foreignDatanode != "" && !f.isFollowed, !serves},
			"a drill answers no client":               {isUnfollowedCluster && isOnlyMetadata, !serves},
			"a restore first listens for an original": {isUnfollowedCluster && f.isRestoredWithoutNodes, !serves || f.hasWaitedForDatanodes},
			"a stray datanode stops no store":         {f.isFollowed && !f.isPausedAfterRestore, serves},
			"the reference page has the row":          {true, strings.Contains(string(page), "| `"+row+"` |")},
		} {
			if c.given && !c.then {
				t.Fatalf("with %+v, the row %s breaks the promise that %s", f, row, promise)
			}
		}
	}
}
