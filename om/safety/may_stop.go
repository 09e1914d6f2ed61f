package safety

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// MayStop answers whether the store would keep all data and go on working if the named servers, disks and
// machines stopped together and never returned. It returns InvalidArgument for an unknown name.
func (c *Census) MayStop(names []string) (*ompb.StopAnswer, error) {
	indexed := newIndex(c) // knows which servers share a disk or a machine
	stopped, err := indexed.resolve(names)
	if err != nil {
		return nil, err
	}

	answer := &ompb.StopAnswer{Reasons: indexed.objections(stopped)}
	indexed.addUsableSpace(answer, stopped) // may add a further reason against the stop
	answer.Ok = len(answer.Reasons) == 0
	if silent := indexed.silent(); !answer.Ok && len(silent) > 0 {
		answer.Reasons = append(answer.Reasons,
			"These have not answered, and do not count: "+strings.Join(silent, ", ")+".")
	}

	// om does not decrypt objects, so it is up to the client to test whether the remaining gateways can.
	answer.StoppingGateways, answer.RemainingGateways = c.gatewaysToTry(stopped)
	indexed.addServerTitles(answer, stopped)
	return answer, nil
}

// addServerTitles tells the operator which servers an answer covers. It also lists their neighbours, the other working
// servers on the same machines, because the answer assumes that those keep running. stopped has indexes into x.Servers.
func (x *index) addServerTitles(answer *ompb.StopAnswer, stopped []int) {
	for i, server := range x.Servers {
		onSameMachine := func(other int) bool { return x.machineOf[other] == x.machineOf[i] }
		if slices.Contains(stopped, i) {
			answer.Servers = append(answer.Servers, server.Title)
		} else if server.Condition == Good && slices.ContainsFunc(stopped, onSameMachine) {
			answer.Neighbours = append(answer.Neighbours, server.Title)
		}
	}
}

// addUsableSpace says how much can be uploaded while some servers are away. It adds a reason against the stop if the
// store has space now, but would have none without these servers.
func (x *index) addUsableSpace(answer *ompb.StopAnswer, stopped []int) {
	var datanodes []string
	for _, i := range stopped {
		if x.Servers[i].Kind == Datanode {
			datanodes = append(datanodes, x.Servers[i].ID)
		}
	}
	isAlreadyRefused := len(answer.Reasons) > 0
	spaceMatters := len(datanodes) > 0 && !isAlreadyRefused
	canEstimateSpace := x.UsableWithout != nil
	if !spaceMatters || !canEstimateSpace {
		return
	}
	answer.UsableBytes = new(x.UsableWithout(datanodes...))
	if *answer.UsableBytes == 0 && x.UsableWithout() > 0 {
		answer.Reasons = append(answer.Reasons, "The other disks have no space for new objects, so uploads would fail.")
	}
}

// objections returns the reasons against stopping some servers, as sentences for the operator: objects that could not
// be read, metadata with too few copies, and requests that would fail. stopped has indexes into x.Servers.
func (x *index) objections(stopped []int) (reasons []string) {
	if containers := x.countEndangeredContainers(stopped); containers > 0 {
		reasons = append(reasons, fmt.Sprintf("Objects in %s would have too few confirmed copies or shards to be read.",
			english.Plural(containers, "container", "")))
	}
	if x.fallsShortWithout(x.Metadata, stopped) {
		needed := english.Plural(x.Metadata.Need, "current copy", "current copies")
		left := x.goodCopiesWithout(x.Metadata, stopped)
		reasons = append(reasons, fmt.Sprintf("The metadata needs %s, and would have %d.", needed, left))
	}
	return append(reasons, x.outages(stopped)...)
}

// countEndangeredContainers returns how many containers may need one of the stopped servers in order to be read.
// stopped has indexes into x.Servers.
func (x *index) countEndangeredContainers(stopped []int) (endangered int) {
	stopsUnresponsiveNode := slices.ContainsFunc(stopped, func(i int) bool {
		return x.Servers[i].Kind == Datanode && x.Servers[i].Condition != Good
	})
	for _, container := range x.Data {
		// om cannot know what an unresponsive datanode holds. If a container has too few good copies already, that
		// datanode may have the missing one.
		mayLoseUnknownCopy := stopsUnresponsiveNode && x.goodCopyCount(container) < container.Need
		if mayLoseUnknownCopy || x.fallsShortWithout(container, stopped) {
			endangered++
		}
	}
	return endangered
}

// outages returns a sentence for each service, such as uploads, that would fail if some servers stopped. stopped has
// indexes into x.Servers.
func (x *index) outages(stopped []int) (reasons []string) {
	for _, service := range x.Services {
		lacksServers := x.leavesTooFewServers(service, stopped)
		lacksMachines := service.AcrossMachines && x.leavesOneMachine(service, stopped)
		if lacksServers || lacksMachines {
			reasons = append(reasons, service.Outage)
		}
	}
	return reasons
}

// leavesTooFewServers reports whether a stop takes servers away from a service, and leaves fewer than it needs.
func (x *index) leavesTooFewServers(service Service, stopped []int) bool {
	left := x.goodCopiesWithout(service.Group, stopped) // each server counts as one copy of the service
	return x.hasCopyOnAny(service.Group, stopped) && left < x.needWithout(service, stopped)
}

// leavesOneMachine reports whether a service loses some of its servers, and the rest are on at most one machine. Like
// the block allocator, it goes by the configured machine names, so Docker containers on one host are separate machines.
func (x *index) leavesOneMachine(s Service, stopped []int) bool {
	loses := false
	machines := map[string]bool{}
	for _, i := range x.holdersAtLeast(s.Group, Good) {
		if slices.Contains(stopped, i) {
			loses = true
		} else {
			machines[x.Servers[i].Machine] = true
		}
	}
	return loses && len(machines) < 2
}

// needWithout returns how many usable servers a service would require after some servers have stopped.
//
// The number varies only for uploads. An upload normally writes to service.Wanted datanodes. If fewer are running, it
// settles for those, down to a minimum of service.Need. A full datanode still counts as running: with three replicas
// wanted and three datanodes running, an upload requires all three, and fails if one is full.
func (x *index) needWithout(service Service, stopped []int) int {
	runningWithSpace := x.goodCopiesWithout(service.Group, stopped)

	runningButFull := 0
	for _, server := range x.serversOf(service.Full) { // Full lists only servers that are running
		if !slices.Contains(stopped, server) {
			runningButFull++
		}
	}

	running := runningWithSpace + runningButFull
	return max(service.Need, min(service.Wanted, running)) // must agree with leastNodes in the block allocator
}

// fallsShortWithout reports whether stopping some servers takes a copy away from a group, and leaves it fewer good
// copies than it needs. A shortage in which the servers play no part is no reason to keep them.
func (x *index) fallsShortWithout(group Group, stopped []int) bool {
	return x.goodCopiesWithout(group, stopped) < group.Need && x.hasCopyOnAny(group, stopped)
}

// hasCopyOnAny reports whether one of the servers has a copy of the group, however bad its condition.
func (x *index) hasCopyOnAny(group Group, servers []int) bool {
	return slices.ContainsFunc(x.serversOf(group.Copies), func(i int) bool { return slices.Contains(servers, i) })
}

// goodCopiesWithout returns the number of good copies that are not on these servers.
func (x *index) goodCopiesWithout(g Group, stopped []int) int {
	return len(slices.DeleteFunc(x.holdersAtLeast(g, Good), func(i int) bool { return slices.Contains(stopped, i) }))
}
