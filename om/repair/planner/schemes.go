// Which schemes the datanodes can take now. The evaluation needs that before it asks for a conversion.

package planner

import (
	"cmp"
	"slices"
	"sort"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// layout says how the shards of a scheme, or the replicas of the zero scheme, can be placed now.
type layout struct {
	scheme    ompb.Scheme
	width     int             // how many datanodes the scheme needs
	exposure  int             // the lowest exposure that a placement can achieve
	tolerance fleet.Tolerance // required of new shards; the highest that the cluster allows

	possible bool                      // enough datanodes work, with or without space
	largest  map[diskspace.Level]int64 // the largest shard that fits before a level, in bytes; filled on demand
}

// layout returns how a scheme can be placed on the datanodes, and caches the result.
func (c *Cluster) layout(scheme ompb.Scheme) *layout {
	if l := c.layouts[scheme]; l != nil {
		return l
	}
	// exposure is the best that the datanodes that are up can achieve. tolerance is what new shards must survive. It
	// follows from all permanent datanodes, up or not, so that an outage does not lower the requirement.
	l := &layout{
		scheme:    scheme,
		width:     cmp.Or(scheme.Shards(), c.Replicas),
		exposure:  fleet.ShardExposure(fleet.BestDomains(candidates(c.targets), scheme), scheme.Parity),
		tolerance: fleet.ToleranceOf(fleet.BestDomains(c.Permanent, scheme), scheme.Parity),
		largest:   map[diskspace.Level]int64{},
	}
	l.possible = l.fitsOn(c.working())
	c.layouts[scheme] = l
	return l
}

// working returns the targets with a disk that works. The caller may change the result.
func (c *Cluster) working() []Datanode {
	return slices.DeleteFunc(slices.Clone(c.targets), func(n Datanode) bool { return n.Failed })
}

// allows reports whether new shards or replicas may be in these failure domains.
func (l *layout) allows(domains []fleet.FailureDomain) bool {
	if l.scheme.Shards() == 0 {
		return len(domains) >= l.width
	}
	return len(domains) == l.width && fleet.ToleranceOf(domains, l.scheme.Parity).Covers(l.tolerance)
}

// fitsOn reports whether the datanodes are enough, in enough failure domains.
func (l *layout) fitsOn(nodes []Datanode) bool {
	if l.scheme.Shards() == 0 {
		return len(nodes) >= l.width
	}
	return l.allows(fleet.BestDomains(candidates(nodes), l.scheme))
}

// largestShard returns how many bytes each shard of a scheme may have, so that no datanode passes a level. The result
// is negative if nothing fits.
func (c *Cluster) largestShard(scheme ompb.Scheme, level diskspace.Level) int64 {
	l := c.layout(scheme)
	if bytes, known := l.largest[level]; known {
		return bytes
	}
	nodes := c.working()
	slices.SortFunc(nodes, func(a, b Datanode) int {
		return cmp.Compare(b.Space.AvailableBefore(level), a.Space.AvailableBefore(level))
	})
	l.largest[level] = -1
	// Take the emptiest datanodes until they are enough for the scheme. The last of them limits the size.
	if last := sort.Search(len(nodes), func(i int) bool { return l.fitsOn(nodes[:i+1]) }); last < len(nodes) {
		l.largest[level] = nodes[last].Space.AvailableBefore(level)
	}
	return l.largest[level]
}

// LeastExposure returns the lowest exposure that the shards of a scheme can have on the datanodes in service.
func (c *Cluster) LeastExposure(scheme ompb.Scheme) int { return c.layout(scheme).exposure }

// Fits reports whether the datanodes can take a container in another scheme. If the conversion replaces a repair, space
// does not count here: the Forecast judges the space for all repairs together, and names what is missing.
func (c *Cluster) Fits(container *evaluation.Container, to ompb.Scheme) bool {
	if !c.layout(to).possible {
		return false
	}
	why := c.Running.needOf(container)
	if why != improvement { // the conversion replaces a repair or a removal
		return true
	}
	// The kind of work decides how full the disks may get. For an improvement, it does not depend on the forecast.
	work := Forecast{}.conversionWork(why, container, to, c.Replicas)
	return c.largestShard(to, work.StopsAt()) >= int64(container.ShardBytes(to))
}

// spareFactor is the headroom needed to widen a container's stripes, as a multiple of the size of the new shards.
const spareFactor = 4

// ChooseScheme returns the scheme that a container should get. That is the wanted scheme, with three exceptions:
//   - A container of small blocks keeps full copies.
//   - A container with fewer than minBytes is not converted merely to save space.
//   - Stripes are widened, as from 2+2 to 4+2, only if there is space to spare. dependsOnSpace reports this case.
func (c *Cluster) ChooseScheme(container *evaluation.Container, wanted ompb.Scheme,
	minBytes uint64) (_ ompb.Scheme, dependsOnSpace bool) {
	current := container.Scheme()
	bytes, blocks := container.Size()
	isSmallContainer := blocks > 0 && bytes < minBytes
	const slack = 1 << 10 // a stored piece is a little longer than its block
	hasSmallBlocks := blocks > 0 && bytes/blocks <= ompb.SmallBlock+slack
	if current.Data <= 1 && hasSmallBlocks { // with at most one data shard, each datanode has a full copy
		wanted = wanted.Copies()
	}
	hasBegun := c.Running.Converts(container.Info.Id) || container.Begun(wanted)
	isOnlyWider := current.Parity == wanted.Parity && current.Data < wanted.Data
	// A conversion that has begun is finished, whatever the free space is now.
	widens := isOnlyWider && !hasBegun
	copiesAreAsSafe := current.Shards() == 0 && wanted.Parity <= 2 // three replicas survive two losses
	onlySavesSpace := copiesAreAsSafe || widens
	switch {
	case isSmallContainer && onlySavesSpace:
		return current, false
	case widens && c.largestShard(wanted, diskspace.Full) < int64(spareFactor*container.ShardBytes(wanted)):
		return current, true // the datanodes lack space for spareFactor times the new shards
	}
	return wanted, widens
}
