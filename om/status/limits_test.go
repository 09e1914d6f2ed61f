package status

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestLimitsNameTheCauseOfWaiting(t *testing.T) {
	for want, c := range map[string]struct {
		busy      uint32
		datanodes []string
		local     bool
		starved   bool
	}{
		"the processors of g:1":                {busy: 30, starved: true},
		"the memory of g:1":                    {busy: 30},
		"the disk /d1 on dn1 (97% busy)":       {busy: 97, datanodes: []string{"1"}},
		"the link between gateway g:1 and dn1": {busy: 30, datanodes: []string{"1"}},
		"the processors of the server":         {busy: 30, datanodes: []string{"1", "2"}, local: true},
	} {
		nodes := healthy().Datanodes
		nodes[0].Disks[0].BusyPercent = c.busy
		notes := Limits(nodes, []*ompb.AnnounceGateway{
			{Name: "g:1", WaitsForMemory: true, WaitsForDatanodes: c.datanodes, HasLocalDatanodes: c.local,
				WaitsForProcessors: c.starved},
			{Name: "idle:1"},
		})
		if len(notes) != 1 {
			t.Errorf("got the notes %v, want one about %q", notes, want)
		} else if notes[0].Text != "The speed is limited by "+want+"." {
			t.Errorf("note: got %q, want %q", notes[0].Text, "The speed is limited by "+want+".")
		}
	}
}
