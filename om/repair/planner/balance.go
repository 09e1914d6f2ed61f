// The balancer evens out the use of datanodes by moving closed, healthy containers: a copy on a new datanode replaces
// the old replica or shard.

package planner

import (
	"maps"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// maxCandidatesPerNode bounds the containers that a round considers for moving from one datanode.
const maxCandidatesPerNode = 64

// Balance asks for the moves of the balancer.
type Balance struct {
	Offers    *Offers
	Threshold float64 // by how much the use of a datanode may differ from the mean, as a share of its size
	Bytes     uint64  // that may be moved
}

// Outcome summarizes the balancer's part of a plan.
type Outcome struct {
	OrderedBytes uint64 // bytes
	Balanced     bool   // all datanodes are near the mean, and no container is being moved
	Idle         bool   // nothing is being moved, and nothing more can be moved
}

// Offers are containers that can be moved.
type Offers struct {
	byNode        map[string][]*evaluation.Container
	bytesToDelete map[string]uint64 // bytes of replicas and shards that will be deleted, by datanode
}

// NewOffers returns offers without a container.
func NewOffers() *Offers {
	return &Offers{byNode: map[string][]*evaluation.Container{}, bytesToDelete: map[string]uint64{}}
}

// Add tells the balancer about a container. If the container is closed, healthy and idle, it becomes a candidate for a
// move away from each of its datanodes.
func (o *Offers) Add(c *evaluation.Container, v evaluation.Verdict) {
	// Copies outside the replica set will soon be deleted, so they must not make their datanodes look full.
	for _, held := range allCopies(c) {
		if isInReplicaSet := held.Member; !isInReplicaSet {
			o.bytesToDelete[held.Node.ID] += bytesOnDisk(held.Replica)
		}
	}
	if c.Info.State != dnpb.ContainerState_CLOSED || copyBytes(c) == 0 { // moving an empty container frees nothing
		return
	}
	isSettled := v.Health == evaluation.Healthy && len(v.Actions) == 0
	isChanging := c.Arriving+len(c.Rebuilding) > 0 || c.Goal.Converting
	if !isSettled || isChanging {
		return
	}
	for _, member := range c.Members() {
		if id := member.Node.ID; len(o.byNode[id]) < maxCandidatesPerNode && !member.Busy {
			o.byNode[id] = append(o.byNode[id], c)
		}
	}
}

// utilization says how full the datanodes are that take part in balancing.
type utilization struct {
	share map[string]float64
	size  map[string]float64 // the capacity without the reserve and the files of other programs
	mean  float64
}

// utilization returns how full each datanode is, between 0 and 1, and the mean of the cluster. surplus has the bytes
// of each datanode that wait for their deletion. They do not count, or the balancer would move too much away.
func (c *Cluster) utilization(surplus map[string]uint64) utilization {
	u := utilization{share: map[string]float64{}, size: map[string]float64{}}
	var used, capacity float64
	for _, n := range c.targets {
		size := float64(n.Space.Used + n.Space.Remaining)
		if size == 0 {
			continue
		}
		staying := float64(n.Space.Used - min(surplus[n.ID], n.Space.Used))
		u.share[n.ID] = staying / size
		u.size[n.ID] = size
		used += staying
		capacity += size
	}
	if capacity > 0 {
		u.mean = used / capacity
	}
	return u
}

// IsUneven reports whether the balancer would have work with a threshold, see Balance.
func (c *Cluster) IsUneven(threshold float64) bool { return c.utilization(nil).isUneven(threshold) }

// shift updates the utilization of two datanodes as if a move between them had finished.
func (u utilization) shift(from, to string, bytes uint64) {
	if u.size[from] > 0 {
		u.share[from] -= float64(bytes) / u.size[from]
	}
	if u.size[to] > 0 {
		u.share[to] += float64(bytes) / u.size[to]
	}
}

func (u utilization) isUneven(threshold float64) bool {
	for _, share := range u.share {
		if share > u.mean+threshold || share < u.mean-threshold {
			return true
		}
	}
	return false
}

// fullestWithMovable returns the fullest datanode that is fuller than the mean and has a movable container, or "".
// offers lists the movable containers by datanode.
func (u utilization) fullestWithMovable(offers map[string][]*evaluation.Container) (fullest string) {
	most := u.mean
	for id, list := range offers {
		share := u.share[id]
		winsTie := share == most && id < fullest // so that the plan does not depend on the order of the map
		isFuller := share > most || winsTie
		if isFuller && len(list) > 0 {
			fullest = id
			most = share
		}
	}
	return fullest
}

// balance plans moves that even out how full the datanodes are, and records the outcome in p.Balancing.
func (p *plan) balance(request *Balance) {
	usage := p.utilization(request.Offers.bytesToDelete)
	hasRunningMoves := len(p.load.balancerMoves) > 0
	if !usage.isUneven(request.Threshold) {
		p.Balancing.Balanced = !hasRunningMoves // the goal is reached when the last move has ended
		return
	}

	for _, move := range p.load.balancerMoves { // plan as if the running moves had finished
		usage.shift(move.Replaces, move.Node, move.Bytes)
	}
	anyPostponed := p.planMoves(request, usage)

	// Idle tells the balancer that it can make no progress, although the datanodes are still uneven.
	hasMoves := p.Balancing.OrderedBytes > 0 || hasRunningMoves
	p.Balancing.Idle = !hasMoves && !anyPostponed
}

// planMoves plans to move containers from full datanodes to emptier ones, up to request.Bytes in total, and updates
// usage accordingly. It reports whether a useful move had to be postponed because of other orders.
//
// Each move takes from the datanode that is the fullest after the moves so far. That relieves all full datanodes in
// turn, which matters because an upload needs space on several.
func (p *plan) planMoves(request *Balance, usage utilization) (anyPostponed bool) {
	movable := maps.Clone(request.Offers.byNode) // each datanode's containers that have not been tried yet
	for from := usage.fullestWithMovable(movable); from != ""; from = usage.fullestWithMovable(movable) {
		container := movable[from][0]
		movable[from] = movable[from][1:]

		bytes := copyBytes(container)
		to := p.receiver(usage, container, from)
		exceedsBudget := bytes > request.Bytes-p.Balancing.OrderedBytes
		if to == "" || exceedsBudget {
			continue
		}
		if isPlanned := p.move(container, from, to); !isPlanned {
			anyPostponed = true // the container or the datanodes are busy, so a later round may succeed
			continue
		}
		usage.shift(from, to, bytes)
		p.Balancing.OrderedBytes += bytes
	}
	return anyPostponed
}

// move plans to move a replica or a shard, and reports whether that is possible now.
func (p *plan) move(c *evaluation.Container, from, to string) bool {
	// Which machine or rack is safe for a copy depends on where the container's other copies are. So only one of them
	// moves at a time.
	if len(p.load.pendingWrites(c.Info.Id)) > 0 {
		return false
	}
	a := evaluation.Action{Kind: evaluation.Copy, Node: to, Replaces: from}
	if isErasureCoded := c.Info.Encoding != nil; isErasureCoded {
		a.Kind = evaluation.Rebuild
		a.Shard = slices.Index(c.Info.Nodes, from) // Nodes[i] holds shard i
	}
	s := p.newCopy(c, a)
	if s == nil {
		return false
	}
	s.Balances = true
	p.add(s)
	return true
}

// receiver returns the emptiest datanode to which the balancer may move the giver's replica or shard of a container,
// or "" if there is none.
func (p *plan) receiver(usage utilization, container *evaluation.Container, giver string) (best string) {
	// A share says how full a datanode is, between 0 and 1. If the receiver ended up fuller than both the mean and the
	// giver, the move would only shift the imbalance.
	bytes := copyBytes(container)
	giverShareAfter := usage.share[giver] - float64(bytes)/max(usage.size[giver], 1)
	maxShare := max(usage.mean, giverShareAfter)

	// The exposure rates how much of the container the loss of one machine or rack would destroy. It must not rise.
	maxExposure := container.Exposure(container.LivingDomains())
	stayingDomains := container.DomainsWithout(giver)

	for _, node := range p.targets {
		if usage.size[node.ID] == 0 || !p.mayHold(container, node) {
			continue
		}
		shareAfter := usage.share[node.ID] + float64(bytes)/usage.size[node.ID]
		fillLevelAfter := p.levelNeededFor(node, bytes)
		exceedsDiskLimit := fillLevelAfter > diskspace.Balancing.StopsAt() // the rest of the disk is kept for uploads
		if shareAfter > maxShare || exceedsDiskLimit {
			continue
		}
		isEmptiest := best == "" || usage.share[node.ID] < usage.share[best]
		if isEmptiest && container.Exposure(append(stayingDomains, node.Domain)) <= maxExposure {
			best = node.ID
		}
	}
	return best
}
