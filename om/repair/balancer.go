package repair

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// offersKept bounds the containers that a round considers for moving from one node.
const offersKept = 64

// balancer evens out the use of datanodes by moving closed, healthy containers: a copy on a new node
// replaces the old replica. An administrator or balanceIfDue starts it. It stops when all nodes are within
// the threshold of the mean, when nothing more can be moved, or when the term ends. Each start creates a
// new balancer.
type balancer struct {
	threshold float64
	maxBytes  uint64 // per iteration

	mu        sync.Mutex
	stopped   string // the reason; "": it is running
	moved     uint64 // bytes
	count     uint64 // containers
	iteration uint32
	budget    uint64    // bytes left in this iteration
	pause     time.Time // no iteration before this time
}

func newBalancer(cfg *Config, o *ompb.Balancer) (*balancer, error) {
	b := &balancer{
		threshold: cmp.Or(o.GetThreshold(), cfg.BalancerThreshold/100),
		maxBytes:  cmp.Or(o.GetMaxBytes(), cfg.BalancerMaxBytes),
		iteration: 1,
	}
	if !(b.threshold > 0 && b.threshold < 1) { // also NaN
		return nil, ozerr.New(ozerr.InvalidArgument, "the threshold must be between 0 and 100 percent")
	}
	b.budget = b.maxBytes
	return b, nil
}

// status describes the balancer. b is nil if it was never started.
func (b *balancer) status() *ompb.Balancer {
	if b == nil {
		return &ompb.Balancer{}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return &ompb.Balancer{
		Running:         b.stopped == "",
		Threshold:       b.threshold,
		MaxBytes:        b.maxBytes,
		MovedBytes:      b.moved,
		MovedContainers: b.count,
		Iterations:      b.iteration,
		Stopped:         b.stopped,
	}
}

func (b *balancer) stop(why string) {
	if b != nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.stopped = cmp.Or(b.stopped, why)
	}
}

// endPause lets the next iteration begin at once.
func (b *balancer) endPause() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pause = time.Time{}
}

func (b *balancer) arrived(bytes uint64) {
	if b != nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.moved += bytes
		b.count++
	}
}

// left returns how many bytes the balancer can still move in this iteration, and whether it is active,
// that is, neither stopped nor pausing between iterations.
func (b *balancer) left(now time.Time) (bytes uint64, active bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.budget, b.stopped == "" && !now.Before(b.pause)
}

// outcome summarizes the balancer's part of a plan.
type outcome struct {
	ordered  uint64 // bytes
	balanced bool   // all nodes are near the mean, and no container is being moved
	idle     bool   // nothing is being moved, and nothing more can be moved
}

// proceed subtracts the ordered bytes from the budget. If nothing is left to move, it stops the balancer or
// finishes the iteration. The next iteration begins at the time next.
func (b *balancer) proceed(o outcome, next time.Time, log zerolog.Logger) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.budget -= o.ordered
	switch {
	case b.stopped != "":
		return
	case o.balanced:
		b.stopped = "balanced"
	case o.idle && b.budget == b.maxBytes:
		b.stopped = "nothing more can be moved"
	case o.idle:
		b.iteration++
		b.budget, b.pause = b.maxBytes, next
	}
	if b.stopped != "" {
		log.Info().Str("why", b.stopped).Uint64("bytes", b.moved).Uint64("containers", b.count).
			Msg("container balancer stopped")
	}
}

// offers are containers that can be moved.
type offers struct {
	byNode  map[string][]offer
	leaving map[string]uint64 // bytes of replicas that will be deleted, by node
}

type offer struct {
	c     evaluation.Container
	bytes uint64
}

// add records a container as movable if it is closed, healthy and idle. It also counts the bytes of the container's
// surplus replicas and shards, which stay on disk for the grace period but must not count as used space.
func (o *offers) add(s *survey, c evaluation.Container, v evaluation.Verdict) {
	bytes := uint64(0)
	for _, x := range c.Replicas {
		size := max(x.Report.GetUsedBytes(), x.Report.GetDiskBytes())
		bytes = max(bytes, size)
		if !x.Member {
			o.leaving[x.Node.ID] += size
		}
	}
	for _, sh := range c.Strays {
		o.leaving[sh.Node.ID] += max(sh.Report.UsedBytes, sh.Report.DiskBytes)
	}
	if c.Info.Encoding != nil {
		bytes = c.RebuildBytes()
	}
	if v.Health != evaluation.Healthy || len(v.Actions) > 0 || c.Arriving+len(c.Rebuilding) > 0 || bytes == 0 ||
		c.Info.State != dnpb.ContainerState_CLOSED || c.Goal.Converting {
		return
	}
	for _, id := range c.Info.Nodes {
		if len(o.byNode[id]) < offersKept && !s.running.has(replicaKey{c.Info.Id, id}) {
			o.byNode[id] = append(o.byNode[id], offer{c, bytes})
		}
	}
}

// uses holds the disk utilization of the nodes that take part in balancing.
type uses struct {
	share map[string]float64
	size  map[string]float64 // the capacity without the reserve and the files of other programs
	mean  float64
}

func (s *survey) uses(leaving map[string]uint64) uses {
	u := uses{share: map[string]float64{}, size: map[string]float64{}}
	var used, capacity float64
	for id, n := range s.datanodes {
		st := s.used[id]
		own, size := float64(st.Used-min(leaving[id], st.Used)), float64(st.Used+st.Remaining)
		if n.Health != fleet.Healthy || n.State != ompb.InService || !n.Known || size == 0 {
			continue
		}
		u.share[id], u.size[id] = own/size, size
		used, capacity = used+own, capacity+size
	}
	if capacity > 0 {
		u.mean = used / capacity
	}
	return u
}

// shift updates the utilization of two nodes as if a move between them had finished.
func (u uses) shift(from, to string, bytes uint64) {
	if u.size[from] > 0 {
		u.share[from] -= float64(bytes) / u.size[from]
	}
	if u.size[to] > 0 {
		u.share[to] += float64(bytes) / u.size[to]
	}
}

// far reports whether the utilization of any node differs from the mean by more than the threshold.
func (u uses) far(threshold float64) bool {
	for _, share := range u.share {
		if share > u.mean+threshold || share < u.mean-threshold {
			return true
		}
	}
	return false
}

// fullest returns the fullest node above the mean that offers containers, or "".
func (u uses) fullest(offers map[string][]offer) (fullest string) {
	most := u.mean
	for id, list := range offers {
		if share := u.share[id]; len(list) > 0 && (share > most || (share == most && id < fullest)) {
			fullest, most = id, share
		}
	}
	return fullest
}

// balance plans moves. Each is from the node that is then the fullest, because writes need room on several nodes.
func (p *plan) balance(b *balancer) {
	left, active := b.left(p.at)
	if !active {
		return
	}
	u := p.uses(p.offers.leaving)
	far, busy := u.far(b.threshold), len(p.moves)
	if !far && busy == 0 {
		p.balanced.balanced = true
		return
	}
	for _, s := range p.moves {
		u.shift(s.Replaces, s.Node, s.bytes)
	}
	held, offers := false, maps.Clone(p.offers.byNode)
	for from := u.fullest(offers); far && from != ""; from = u.fullest(offers) {
		o := offers[from][0]
		offers[from] = offers[from][1:]
		to := p.receiver(u, o, from)
		switch {
		case to == "" || o.bytes > left-p.balanced.ordered:
		case p.move(o.c, from, to) == nil:
			held = true // other work uses up a limit; try again later
		default:
			u.shift(from, to, o.bytes)
			p.balanced.ordered += o.bytes
		}
	}
	p.balanced.idle = p.balanced.ordered == 0 && busy == 0 && !held
}

// move plans to move a replica or a shard. It returns nil if that is not possible now.
func (p *plan) move(c evaluation.Container, from, to string) *step {
	isMoving := slices.ContainsFunc(p.moves, func(s *step) bool { return s.container == c.Info.Id })
	if isMoving || len(p.rebuilds[c.Info.Id]) > 0 { // the failure domain of one member depends on those of the others
		return nil
	}
	if c.Info.Encoding == nil {
		return p.copy(c, evaluation.Action{Kind: evaluation.Copy, Node: to, Replaces: from}, true)
	}
	shard := slices.Index(c.Info.Nodes, from)
	return p.writeShard(&c, evaluation.Action{Kind: evaluation.Rebuild, Shard: shard, Node: to, Replaces: from}, true)
}

// receiver returns the emptiest node that can take the container, or "". The move must not make the container less
// safe, or leave the receiver fuller than both the mean and the source node.
func (p *plan) receiver(u uses, o offer, from string) string {
	others, now := o.c.DomainsWithout(from), o.c.Exposure(o.c.DomainsWithout(""))
	best := ""
	for _, n := range p.targets {
		after := u.share[n.ID] + float64(o.bytes)/max(u.size[n.ID], 1)
		giver := u.share[from] - float64(o.bytes)/max(u.size[from], 1)
		riskier := o.c.Exposure(append(others, n.Domain)) > now
		if u.size[n.ID] == 0 || after > max(u.mean, giver) || riskier || n.Remaining < o.bytes+p.cfg.MinFree ||
			!p.free(o.c, n.ID) || slices.Contains(o.c.Info.Nodes, n.ID) {
			continue
		}
		if best == "" || u.share[n.ID] < u.share[best] {
			best = n.ID
		}
	}
	return best
}
