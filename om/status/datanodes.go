package status

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// working returns the datanodes that get new blocks if they have space.
func (f *Facts) working() (nodes []fleet.Status) {
	for _, n := range f.Datanodes {
		if f.shouldWork(n) && !f.Silent[n.ID] {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// shouldWork reports whether a datanode is in service, and works according to its heartbeats.
func (f *Facts) shouldWork(n fleet.Status) bool {
	return isUp(n) && !f.OutOfService[n.ID]
}

// isUp reports whether a datanode sends heartbeats, and has a disk that works.
func isUp(n fleet.Status) bool { return n.Health == fleet.Healthy && !fleet.AllFailed(n.Disks) }

// isOutOfReach reports whether the copies on a datanode cannot be read now.
func (f *Facts) isOutOfReach(n fleet.Status) bool { return !isUp(n) || f.Silent[n.ID] }

// IsAbsent reports whether a datanode or one of its disks does not work.
func IsAbsent(n fleet.Status) bool {
	return !isUp(n) || slices.ContainsFunc(n.Disks, (*dnpb.Disk).GetFailed)
}

// lacksHardware reports whether a disk or a machine is absent that the operator has not given up.
func (f *Facts) lacksHardware() bool {
	return slices.ContainsFunc(f.Datanodes, func(n fleet.Status) bool {
		return !f.Leaving[n.ID] && (IsAbsent(n) || f.Silent[n.ID])
	})
}

// nameOf returns the host of a datanode, its id for commands, and its folders if it has reported them.
func nameOf(n fleet.Status) string {
	name := fmt.Sprintf("%s (%s)", n.Node.GetHost(), n.ID)
	if len(n.Disks) > 0 {
		name += " with " + diskPaths(n)
	}
	return name
}

// failureDomain returns the entry of a datanode in problems.Found.Hosts: its machine, or on one server the folder of
// its disk.
func (f *Facts) failureDomain(n fleet.Status) string {
	if f.IsMultiDiskServer && len(n.Disks) == 1 {
		return filepath.Dir(n.Disks[0].Path)
	}
	return n.Node.GetHost()
}

// silentDatanodes reports the datanodes that have just failed to answer a probe, but do not count as down yet.
func silentDatanodes(f *Facts) *ompb.Problem {
	silent := f.found(problems.DatanodesSilent)
	for _, n := range f.Datanodes {
		if f.shouldWork(n) && f.Silent[n.ID] {
			silent.Add(f.failureDomain(n), nameOf(n))
		}
	}
	return silent.IfAny()
}

// isDown reports whether a datanode is in service, but sends no heartbeats.
func (f *Facts) isDown(n fleet.Status) bool {
	return n.Health != fleet.Healthy && !f.OutOfService[n.ID]
}

func (f *Facts) lastHeartbeat(n fleet.Status) string {
	if n.Seen.IsZero() {
		return "no heartbeat since the metadata server started"
	}
	return "last heartbeat " + f.relative(n.Seen)
}

// deadDatanodes reports the datanodes that are down, each with the time of its last heartbeat.
func deadDatanodes(f *Facts) *ompb.Problem {
	down := f.found(problems.DatanodesDown)
	down.AdviceBefore = f.dockerComposeAdvice() // how to restart them with Docker Compose; empty in other deployments
	for _, n := range f.Datanodes {
		if f.isDown(n) {
			down.Add(n.Node.GetHost(), nameOf(n)+", "+f.lastHeartbeat(n))
		}
	}
	return down.IfAny()
}

// deadMachines reports the machines of "ozone server" from which no datanode sends heartbeats.
func deadMachines(f *Facts) *ompb.Problem {
	if !f.IsServerCluster {
		return nil
	}
	isRunning := map[string]bool{} // by host
	for _, n := range f.Datanodes {
		if n.Health == fleet.Healthy {
			isRunning[n.Node.GetHost()] = true
		}
	}
	down := f.found(problems.MachinesDown)
	isListed := map[string]bool{}
	for _, n := range f.Datanodes {
		host := n.Node.GetHost()
		isMachineDown := f.isDown(n) && !isRunning[host]
		if isMachineDown && !isListed[host] {
			isListed[host] = true
			down.Add(host, host+", "+f.lastHeartbeat(n))
		}
	}
	return down.IfAny()
}

func failedDisks(f *Facts) *ompb.Problem {
	failed := f.found(problems.DisksFailed)
	for _, n := range f.Datanodes {
		if f.Leaving[n.ID] && n.Health != fleet.Healthy {
			continue // its last report is outdated, and a new disk may be at that path
		}
		for _, d := range n.Disks {
			if d.Failed {
				item := fmt.Sprintf("%s on %s: %s", d.Path, n.Node.GetHost(), d.Reason)
				item = strings.TrimSuffix(item, ": ") // if the reason is empty
				failed.Add(n.Node.GetHost(), item)
			}
		}
	}
	return failed.IfAny()
}

// unadoptedDatanodes reports the datanodes that do not accept this om's metadata. After a recovery of the metadata, a
// datanode stays loyal to the old metadata until it is "adopted".
func unadoptedDatanodes(f *Facts) *ompb.Problem {
	if f.NotServingErr == nil {
		// om serves clients without these datanodes, so they only deserve a warning.
		return problems.DatanodesNotAdopted.Of(f.Unadopted...)
	}

	// Their refusal keeps om from serving clients at all. The text of the error says what to do.
	return problems.Found{
		Kind:         problems.MetadataNotFollowed,
		Items:        f.Unadopted,
		AdviceBefore: problems.Say("%s.", f.NotServingErr.Error()),
	}.Problem()
}

// foreignDatanodes reports the datanodes that contact this om, but belong to another cluster.
func foreignDatanodes(f *Facts) *ompb.Problem {
	if len(f.Datanodes) == 0 { // if all are foreign, om may have lost its metadata and started a new cluster
		return problems.OnlyForeignDatanodes.Of(f.Foreign...)
	}
	return problems.ForeignDatanodes.Of(f.Foreign...)
}
