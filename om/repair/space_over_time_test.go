package repair

import (
	"slices"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestOnlyAnUrgentRepairTakesTheLastSpace(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	c := encoded(t, "aaaaaa", rs22, 60)
	c.fillTo(80)
	c.disks[0].power(false)
	if peak := c.peakDuring(30 * time.Minute); peak <= 80 || peak > 85 {
		t.Fatalf("after the loss of one disk, another is %v%% full, want 81%% to 85%%", peak)
	}
	c.disks[1].power(false)
	if peak := c.peakDuring(30 * time.Minute); peak <= 85 {
		t.Errorf("containers without a spare shard wait, although the disks are only %d%% full", peak)
	}
}

// After the removal of a disk, the data need more space on the others than there is.
func TestANarrowerSchemeLeavesSpaceForUploads(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	for machines, schemes := range map[string][2]string{"aaaa": {rs22, "none"}, "aaaaa": {rs32, rs22}} {
		c := encoded(t, machines, schemes[0], 40)
		c.setScheme("auto")
		c.fillTo(70)
		c.disks[0].power(false)
		c.setState(c.disks[0], ompb.Decommissioning)
		if peak := c.peakDuring(2 * time.Hour); peak > 85 {
			t.Fatalf("%s: a disk is %d%% full", schemes[0], peak)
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

// The old replicas or shards stay for some minutes, so converting all containers at once would fill the disks.
func TestAConversionThatSavesSpaceLeavesEnoughForUploads(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	for machines, schemes := range map[string][2]string{"abc": {"none", rs22}, "aaaa": {rs22, rs32}} {
		for _, percent := range []uint64{80, 88} {
			c := encoded(t, machines, schemes[0], 40)
			c.cfg.DeleteGrace = 5 * time.Minute
			c.fillTo(percent)
			c.addDisk("d").capacity = c.disks[0].capacity
			c.setScheme(schemes[1])
			if peak := c.peakDuring(20 * time.Minute); peak > max(percent, 85)+2 {
				t.Errorf("%s: a disk went from %d%% to %d%%", schemes[0], percent, peak)
			}
			c.pass(time.Hour)
			c.settle(schemes[1])
		}
	}
}

func TestTheRemovalOfADiskLeavesSpaceForUploads(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	for _, scheme := range []string{"none", rs22} {
		for _, works := range []bool{true, false} {
			c := encoded(t, "aaaaa", scheme, 60)
			c.fillTo(81) // four disks cannot hold that
			leaving := c.disks[0]
			leaving.power(works)
			c.setState(leaving, ompb.Decommissioning)
			if peak := c.peakDuring(20 * time.Minute); peak > 85 {
				t.Errorf("%s: a disk is %d%% full", scheme, peak)
			}
			if r := c.report().Encoding; r.WithoutSpare == 0 {
				t.Errorf("%s: the report does not say that space is missing: %v", scheme, r)
			}
			c.addDisk("a").capacity = leaving.capacity
			c.settle(scheme)
		}
	}
}

func TestAReplacementTakesAllDataOfANearlyFullDisk(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	for _, works := range []bool{true, false} {
		c := encoded(t, "aaaa", rs22, 60)
		c.fillTo(92)
		c.addDisk("a").capacity = c.disks[0].capacity
		c.pass(time.Minute)
		c.setState(c.disks[0], ompb.Decommissioning)
		c.disks[0].power(works)
		c.settle(rs22)
	}
}

// fillTo shrinks each disk, so that its data take the given part of the disk.
func (c *cluster) fillTo(percent uint64) {
	for _, d := range c.disks {
		d.capacity = d.used() * 100 / percent
	}
}

// peakDuring lets time pass, and returns the highest use of any disk in percent.
func (c *cluster) peakDuring(span time.Duration) (percent uint64) {
	for end := c.now.Add(span); c.now.Before(end); {
		c.pass(10 * time.Second)
		for _, d := range c.disks {
			percent = max(percent, 100*d.used()/d.capacity)
		}
	}
	return percent
}

func TestAConversionThatWaitsForOneFullMachineIsReported(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	c := encoded(t, "aaaabb", rs42, 10)
	for _, d := range c.disks[4:] {
		d.capacity = d.used() * 100 / 70
	}
	c.setScheme(rs22)
	c.pass(10 * time.Minute)
	r := c.report().Encoding
	if r.WaitingFor["datanodes"] == 0 {
		t.Error("while space is missing: containers that wait for datanodes: got none, want at least one")
	}
	if len(r.Shortfalls) != 2 {
		t.Errorf("while space is missing: shortfalls: got %v, want 2", len(r.Shortfalls))
	}
}

func TestANewLeaderFinishesAConversionNearTheLimit(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	c := encoded(t, "aaaa", rs22, 1)
	c.fillTo(22)
	c.setScheme("none")
	c.until("the replicas are written", func() bool {
		return slices.ContainsFunc(c.disks, func(d *disk) bool { return d.replicas[1] != nil })
	})
	c.elect()
	c.settle("none")
}

func TestSingleCopiesOnAFullDiskDoNotWaitForDeletions(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	c := newCluster(t, "a", 1)
	c.cfg.DeleteGrace = 5 * time.Minute
	c.elect()
	for range 20 {
		c.write("ONE")
	}
	c.fillTo(83)
	for range 3 {
		c.addDisk("a")
	}
	c.choices[1] = schemeSetting{"ONE", rs22}
	c.pass(12 * time.Minute)
	if r := c.report().Encoding; r.Encoded.Containers < 12 {
		t.Errorf("most containers still have one copy: %v", r)
	}
}
