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

// offersKept bounds the containers that a round considers for moving from one datanode.
const offersKept = 64

// Balance asks for the moves of the balancer.
type Balance struct {
	Offers    *Offers
	Threshold float64 // by how much the use of a datanode may differ from the mean, as a share of its size
	Bytes     uint64  // that may be moved
}

// Outcome summarizes the balancer's part of a plan.
type Outcome struct {
	Ordered  uint64 // bytes
	Balanced bool   // all datanodes are near the mean, and no container is being moved
	Idle     bool   // nothing is being moved, and nothing more can be moved
}

// Offers are containers that can be moved.
type Offers struct {
	byNode  map[string][]*evaluation.Container
	surplus map[string]uint64 // bytes of replicas and shards that will be deleted, by datanode
}

// NewOffers returns offers without a container.
func NewOffers() *Offers {
	return &Offers{byNode: map[string][]*evaluation.Container{}, surplus: map[string]uint64{}}
}

// Add records a container as movable if it is closed, healthy and idle. It also counts the bytes of the container's
// surplus replicas and shards, which stay on disk for the grace period but must not count as used space.
func (o *Offers) Add(c *evaluation.Container, v evaluation.Verdict) {
	for _, old := range allCopies(c) {
		if !old.Member {
			o.surplus[old.Node.ID] += bytesOnDisk(old.Replica)
		}
	}
	if c.Info.State != dnpb.ContainerState_CLOSED || copyBytes(c) == 0 {
		return
	}
	isSettled := v.Health == evaluation.Healthy && len(v.Actions) == 0
	isChanging := c.Arriving+len(c.Rebuilding) > 0 || c.Goal.Converting
	if !isSettled || isChanging {
		return
	}
	for _, member := range c.Members() {
		if id := member.Node.ID; len(o.byNode[id]) < offersKept && !member.Busy {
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

// fullest returns the fullest datanode that is fuller than the mean and has a container that may move, or "". offers
// lists the movable containers by datanode.
func (u utilization) fullest(offers map[string][]*evaluation.Container) (fullest string) {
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

// balance plans moves that even out the datanodes, and records the outcome in p.Balancing. Each move is from the
// datanode that is the fullest after the moves so far. That relieves all full datanodes in turn, which matters because
// a write needs space on several.
func (p *plan) balance(b *Balance) {
	u := p.utilization(b.Offers.surplus)
	isMoving := len(p.load.moves) > 0
	if !u.isUneven(b.Threshold) {
		p.Balancing.Balanced = !isMoving
		return
	}
	for _, s := range p.load.moves { // the running moves count as done
		u.shift(s.Replaces, s.Node, s.Bytes)
	}
	isHeldUp := false
	offers := maps.Clone(b.Offers.byNode)
	for from := u.fullest(offers); from != ""; from = u.fullest(offers) {
		c := offers[from][0]
		offers[from] = offers[from][1:]
		bytes := copyBytes(c)
		to := p.receiver(u, c, from)
		exceedsBudget := bytes > b.Bytes-p.Balancing.Ordered
		if to == "" || exceedsBudget {
			continue
		}
		if isPlanned := p.move(c, from, to); !isPlanned {
			isHeldUp = true // other work uses up a limit; try again later
			continue
		}
		u.shift(from, to, bytes)
		p.Balancing.Ordered += bytes
	}
	hasMoves := p.Balancing.Ordered > 0 || isMoving
	p.Balancing.Idle = !hasMoves && !isHeldUp
}

// move plans to move a replica or a shard, and reports whether that is possible now.
func (p *plan) move(c *evaluation.Container, from, to string) bool {
	// The failure domain of one replica or shard depends on those of the others, so only one moves at a time.
	if len(p.load.additions(c.Info.Id)) > 0 {
		return false
	}
	a := evaluation.Action{Kind: evaluation.Copy, Node: to, Replaces: from}
	if c.Info.Encoding != nil {
		a.Kind = evaluation.Rebuild
		a.Shard = slices.Index(c.Info.Nodes, from)
	}
	s := p.newCopy(c, a)
	if s == nil {
		return false
	}
	s.Balances = true
	p.add(s)
	return true
}

// receiver returns the emptiest datanode that can take the container, or "". The move must not make the container less
// safe, or leave the receiver fuller than both the mean and the giver.
func (p *plan) receiver(u utilization, c *evaluation.Container, from string) (best string) {
	bytes := copyBytes(c)
	others := c.DomainsWithout(from)
	exposureNow := c.Exposure(c.DomainsWithout(""))
	// A share says how full a datanode is, between 0 and 1. This is the giver's share after the move.
	giverAfter := u.share[from] - float64(bytes)/max(u.size[from], 1)
	for _, n := range p.targets {
		if u.size[n.ID] == 0 || !p.mayHold(c, n) {
			continue
		}
		isEmptiest := best == "" || u.share[n.ID] < u.share[best]
		overshoots := u.share[n.ID]+float64(bytes)/u.size[n.ID] > max(u.mean, giverAfter)
		hasSpace := p.levelFor(n, bytes) <= diskspace.Balancing.StopsAt()
		fits := hasSpace && !overshoots
		if !isEmptiest || !fits {
			continue
		}
		if c.Exposure(append(others, n.Domain)) <= exposureNow {
			best = n.ID
		}
	}
	return best
}
