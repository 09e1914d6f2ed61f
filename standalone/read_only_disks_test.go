package standalone

import (
	"syscall"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// A running datanode would keep the operator from unmounting a disk whose data have been rebuilt elsewhere.
func TestReadOnlyDiskIsStartedOnlyIfItsDataAreNeeded(t *testing.T) {
	testenv.Medium(t)
	m := newMachine(t, 3, nil)
	options := m.disks().diskOptions()
	m.must(m.Close())
	set, err := disks.Open(t.Context(), options)
	m.must(err)
	defer func() { m.must(set.Close()) }()
	disk := set.InUse()[0]
	disk.Fail(syscall.EROFS)
	id := set.FoundReadOnly()[disk]
	m.unplug(disk.Path) // only the attempt matters, so let it end at once

	for name, c := range map[string]struct {
		known client.NodeInfo
		want  bool
	}{
		"in service":      {client.NodeInfo{ID: id, OpState: string(ompb.InService)}, true},
		"decommissioning": {client.NodeInfo{ID: id, OpState: string(ompb.Decommissioning)}, true},
		"decommissioned":  {client.NodeInfo{ID: id, OpState: string(ompb.Decommissioned)}, false},
		"unknown to om":   {client.NodeInfo{ID: "other", OpState: string(ompb.InService)}, false},
	} {
		s := &diskStore{c: &Cluster{nodes: &nodes{}}, set: set, running: map[string]*diskServers{}}
		s.reconcileReadOnlyDisks([]client.NodeInfo{c.known})
		servers, started := s.running[disk.Path]
		if started {
			servers.stop()
			<-servers.closed
		}
		if started != c.want {
			t.Errorf("%s: the datanode is started: got %v, want %v", name, started, c.want)
		}
	}
}
