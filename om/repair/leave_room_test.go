package repair

import (
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestOnlyAnUrgentRepairTakesTheLastRoom(t *testing.T) {
	c := encoded(t, "aaaaaa", rs22, 60)
	for _, d := range c.disks {
		d.capacity = d.used() * 100 / 80
	}
	fullest := func() (percent uint64) {
		for _, d := range c.disks {
			percent = max(percent, 100*d.used()/d.capacity)
		}
		return percent
	}
	c.disks[0].power(false)
	c.pass(30 * time.Minute)
	if fullest() <= 80 || fullest() > 85 {
		t.Fatalf("after the loss of one disk, another is %d%% full", fullest())
	}
	c.disks[1].power(false)
	c.pass(30 * time.Minute)
	if fullest() <= 85 {
		t.Errorf("containers without a spare shard wait, although the disks are only %d%% full", fullest())
	}
}

// After the removal of a disk, the data need more room on the others than there is.
func TestANarrowerSchemeLeavesRoomForUploads(t *testing.T) {
	for machines, schemes := range map[string][2]string{"aaaa": {rs22, "none"}, "aaaaa": {rs32, rs22}} {
		c := encoded(t, machines, schemes[0], 40)
		c.setScheme("auto")
		for _, d := range c.disks {
			d.capacity = d.used() * 100 / 70
		}
		c.disks[0].power(false)
		c.setState(c.disks[0], ompb.Decommissioning)
		for range 120 {
			c.pass(time.Minute)
			if d := c.disks[1]; d.used() > d.capacity*86/100 {
				t.Fatalf("%s: a disk is %d%% full", schemes[0], 100*d.used()/d.capacity)
			}
		}
		if r := c.report().Encoding; r.WithoutSpare == 0 {
			t.Errorf("the report does not say that space is missing: %v", r)
		}
		for _, d := range c.disks {
			d.capacity *= 3
		}
		c.settle(schemes[1])
	}
}
