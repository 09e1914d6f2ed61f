package fleet

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestWhichDatanodeLacksADisk(t *testing.T) {
	good := &dnpb.Disk{Capacity: 1}
	for name, c := range map[string]struct {
		state      ompb.NodeState
		health     Health
		secondDisk *dnpb.Disk
		want       bool
	}{
		"all is well":             {ompb.InService, Healthy, good, false},
		"a disk is only full":     {ompb.InService, Healthy, &dnpb.Disk{Capacity: 1, Reason: dnpb.NoInodes}, false},
		"a disk has failed":       {ompb.InService, Healthy, &dnpb.Disk{Capacity: 1, Failed: true}, true},
		"a disk does not respond": {ompb.InService, Healthy, &dnpb.Disk{Capacity: 1, Reason: "it hangs"}, true},
		"a disk is not mounted":   {ompb.InService, Healthy, &dnpb.Disk{}, true},
		"dead":                    {ompb.InService, Dead, good, true},
		"in maintenance":          {ompb.InMaintenance, Healthy, good, true},
		"decommissioned":          {ompb.Decommissioned, Dead, good, false},
	} {
		node := Status{Health: c.health, Disks: []*dnpb.Disk{good, c.secondDisk}}
		if got := node.LacksDisk(c.state); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
