package root

import (
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketsetting"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// After a failure, the rules may still be those of an attacker, to whom a resync would send the whole bucket.
func TestUndoAdvisesResyncOnlyAfterRevertingTheRules(t *testing.T) {
	for _, test := range []struct {
		failure error
		code    int
		says    string
		advises bool
	}{
		{nil, 0, "is reverted", true},
		{ozerr.New(ozerr.InvalidArgument, "no such target"), 255, "cannot be reverted", false},
	} {
		c, om := connect(t, ozonetest.Start(t))
		om.edit = func(r *ompb.Response) {
			if undo := r.GetSettingsUndo(); undo != nil {
				undo.Steps = []*ompb.SettingsUndo_Step{{Setting: bucketsetting.Rules, Error: ozerr.ToProto(test.failure)}}
			}
		}
		w := &compromise{T: t, c: c}
		w.ozone("sh bucket create s3v/photos", "", 0)
		w.ozone("sh snapshot create s3v/photos before", "", 0)
		out := w.ozone("undo photos --at before --settings -y", "", test.code, test.says)
		if got := strings.Contains(out, "replicate resync"); got != test.advises {
			t.Errorf("the undo advises a resync: %t, want %t\n%s", got, test.advises, out)
		}
	}
}
