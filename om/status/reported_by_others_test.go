package status

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestWarningHidesNoErrorOfItsKind(t *testing.T) {
	soon := &ompb.Problem{Kind: "same", Severity: ompb.Problem_WARNING, Title: "soon", Items: []string{"a"}}
	now := &ompb.Problem{Kind: "same", Severity: ompb.Problem_ERROR, Title: "now", Items: []string{"b"}}
	for _, reports := range [][]*ompb.Problem{{soon, now}, {now, soon}} {
		got := merge(nil, reports)
		if len(got) != 1 || got[0].Severity != ompb.Problem_ERROR || got[0].Title != "now" || got[0].Count != 2 {
			t.Errorf("%v became %v", reports, got)
		}
	}
}
