package check

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// damagedOM is a store whose only om has a damaged file.
type damagedOM struct {
	Store
	silent bool
}

func (s damagedOM) OMs(context.Context) []OM { return []OM{{ID: "om1", Silent: s.silent}} }

func (damagedOM) ScrubOM(context.Context, string) ([]*ompb.Finding, error) {
	return []*ompb.Finding{{Severity: ompb.Finding_WARNING, Text: "damaged"}}, nil
}

func TestDamageOfAnOMIsNotForgottenWhileItIsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := Options{ReadData: true}
		for i, silent := range []bool{false, true, false} {
			var f findings
			f.checkOMs(t.Context(), damagedOM{silent: silent}, o)
			if len(f.list) == 0 {
				t.Fatalf("check %d has no finding", i+1)
			}
			o = Options{Last: &ompb.CheckReport{Findings: f.list}}
		}
	})
}
