// A machine that is off usually comes back with its data. A further copy on a machine that already has one would not
// protect against the loss of that machine, and would take the space that uploads and the undo window need.

package planner

import (
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// findAbsentMachines returns the machines without a healthy datanode.
func findAbsentMachines(datanodes map[string]Datanode) map[fleet.FailureDomain]bool {
	absent := map[fleet.FailureDomain]bool{}
	for _, n := range datanodes {
		absent[n.Domain] = true
	}
	for _, n := range datanodes {
		if n.Health == fleet.Healthy {
			delete(absent, n.Domain)
		}
	}
	return absent
}

// barredMachines returns the machines that must not get a copy or shard of a container in place of a member of the
// replica set. If that member is in service on an absent machine, these are the machines that hold the container
// already. No machine is barred if one more failed disk would lose the container, even after the orders that are
// running or planned.
func (p *plan) barredMachines(c *evaluation.Container, member string) []fleet.FailureDomain {
	if !p.isExpectedBack(member) || p.load.isUrgent(c) {
		return nil
	}
	return c.DomainsWithout(member)
}

// isExpectedBack reports whether a datanode is in service on an absent machine.
func (p *plan) isExpectedBack(node string) bool {
	n := p.Datanodes[node]
	return p.absent[n.Domain] && n.State == ompb.InService
}
