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
	x := newIndex(c)
	stopped, err := x.resolve(names)
	if err != nil {
		return nil, err
	}
	answer := &ompb.StopAnswer{Reasons: x.objections(stopped)}
	x.addUsableSpace(answer, stopped)
	answer.Ok = len(answer.Reasons) == 0
	answer.StoppingGateways, answer.RemainingGateways = c.gatewaysToTry(stopped)
	if silent := x.silent(); !answer.Ok && len(silent) > 0 {
		answer.Reasons = append(answer.Reasons,
			"These have not answered, and do not count: "+strings.Join(silent, ", ")+".")
	}
	for i, s := range c.Servers {
		onSameMachine := func(other int) bool { return x.machines[other] == x.machines[i] }
		if slices.Contains(stopped, i) {
			answer.Servers = append(answer.Servers, s.Title)
		} else if s.Condition == Good && slices.ContainsFunc(stopped, onSameMachine) {
			answer.Neighbours = append(answer.Neighbours, s.Title)
		}
	}
	return answer, nil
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
	spaceMatters := len(datanodes) > 0 && len(answer.Reasons) == 0
	if !spaceMatters || x.UsableWithout == nil {
		return
	}
	answer.UsableBytes = new(x.UsableWithout(datanodes...))
	if *answer.UsableBytes == 0 && x.UsableWithout() > 0 {
		answer.Reasons = append(answer.Reasons, "The other disks have no space for new objects, so uploads would fail.")
	}
}

// objections returns what would be lost or would fail without some servers.
func (x *index) objections(stopped []int) (reasons []string) {
	// om cannot know what an unresponsive datanode holds. It may hold the last copy of data that the others lack.
	stopsSilentNode := slices.ContainsFunc(stopped, func(i int) bool {
		return x.Servers[i].Kind == Datanode && x.Servers[i].Condition != Good
	})
	containers := 0
	for _, g := range x.Data {
		mayLoseLastCopy := stopsSilentNode && len(x.holdersAtLeast(g, Good)) < g.Need
		if x.dependsOn(g, stopped) || mayLoseLastCopy {
			containers++
		}
	}
	if containers > 0 {
		reasons = append(reasons, fmt.Sprintf("Objects in %s would have too few confirmed copies or shards to be read.",
			english.Plural(containers, "container", "")))
	}
	if x.dependsOn(x.Metadata, stopped) {
		reasons = append(reasons, fmt.Sprintf("The metadata needs %s, and would have %d.",
			english.Plural(x.Metadata.Need, "current copy", "current copies"), x.remaining(x.Metadata, stopped)))
	}
	return append(reasons, x.outages(stopped)...)
}

// outages returns which requests would fail without some servers, although nothing would be lost.
func (x *index) outages(stopped []int) (reasons []string) {
	for _, service := range x.Services {
		// The need depends on who stops: a write makes do with fewer replicas if datanodes are down, but not if they
		// are full.
		service.Need = x.needWithout(service, stopped)
		lacksMachines := service.AcrossMachines && x.leavesOneMachine(service, stopped)
		if x.dependsOn(service.Group, stopped) || lacksMachines {
			reasons = append(reasons, service.Outage)
		}
	}
	return reasons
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

// needWithout returns how many servers a service would need after some have stopped. It follows the rule of the block
// allocator (leastNodes): a write makes do with fewer replicas if datanodes have failed, but not if they are full.
func (x *index) needWithout(s Service, stopped []int) int {
	working := x.remaining(s.Group, stopped)
	for _, full := range x.holdersAtLeast(Group{Copies: s.Full}, Gone) { // Gone or better: in any condition
		if !slices.Contains(stopped, full) {
			working++
		}
	}
	return max(s.Need, min(s.Wanted, working))
}

// dependsOn reports whether one of the servers has a copy, however bad, and the others have too few good ones.
func (x *index) dependsOn(g Group, servers []int) bool {
	return x.remaining(g, servers) < g.Need &&
		slices.ContainsFunc(x.holdersAtLeast(g, Gone), func(i int) bool { return slices.Contains(servers, i) })
}

// remaining returns the number of good copies that are not on these servers.
func (x *index) remaining(g Group, stopped []int) int {
	return len(slices.DeleteFunc(x.holdersAtLeast(g, Good), func(i int) bool { return slices.Contains(stopped, i) }))
}
