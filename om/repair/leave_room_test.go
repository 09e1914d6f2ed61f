package repair

import (
	"testing"
	"time"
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
