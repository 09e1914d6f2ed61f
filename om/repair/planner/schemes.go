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

// layout returns how the shards of a scheme can be spread over the datanodes, and caches the result.
func (c *Cluster) layout(scheme ompb.Scheme) *layout {
	if cached := c.layouts[scheme]; cached != nil {
		return cached
	}

	// The exposure rates how crowded shards are on machines and in racks. Existing containers are measured against the
	// best spread that is possible right now, on the datanodes that are up.
	bestNow := fleet.BestDomains(candidates(c.targets), scheme)
	leastExposure := fleet.ShardExposure(bestNow, scheme.Parity)

	// The tolerance is how many machines and racks a newly encoded container must be able to lose. Datanodes that are
	// down count here too, so that an outage does not lower the requirement.
	bestWithoutOutage := fleet.BestDomains(c.Permanent, scheme)
	requiredTolerance := fleet.ToleranceOf(bestWithoutOutage, scheme.Parity)

	result := &layout{
		scheme:    scheme,
		width:     cmp.Or(scheme.Shards(), c.Replicas), // a scheme without shards stands for replicas
		exposure:  leastExposure,
		tolerance: requiredTolerance,
		largest:   map[diskspace.Level]int64{},
	}
	result.possible = result.fitsOn(c.working()) // to take a shard, a datanode must be up and have a working disk
	c.layouts[scheme] = result
	return result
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

// largestShard returns the largest shard size, in bytes, at which one more container of a scheme fits on the datanodes
// without making a disk fuller than maxLevel. The result is negative if nothing fits. It is cached.
func (c *Cluster) largestShard(scheme ompb.Scheme, maxLevel diskspace.Level) int64 {
	layout := c.layout(scheme)
	bytes, isCached := layout.largest[maxLevel]
	if !isCached {
		bytes = layout.largestShardOn(c.working(), maxLevel)
		layout.largest[maxLevel] = bytes
	}
	return bytes
}

// largestShardOn returns the largest shard size, in bytes, at which a container fits on the nodes without making a disk
// fuller than maxLevel. The result is negative if nothing fits. The call reorders nodes.
func (l *layout) largestShardOn(nodes []Datanode, maxLevel diskspace.Level) int64 {
	freeBytes := func(node Datanode) int64 { return node.Space.AvailableBefore(maxLevel) }
	slices.SortFunc(nodes, func(a, b Datanode) int { return cmp.Compare(freeBytes(b), freeBytes(a)) })

	// Take datanodes, the emptiest first, until they are enough for the scheme. The last one taken limits the size.
	last := sort.Search(len(nodes), func(i int) bool { return l.fitsOn(nodes[:i+1]) })
	if last == len(nodes) {
		return -1 // even all datanodes together are not enough
	}
	return freeBytes(nodes[last])
}

// LeastExposure returns the lowest exposure that the shards of a scheme can have on the datanodes in service.
func (c *Cluster) LeastExposure(scheme ompb.Scheme) int { return c.layout(scheme).exposure }

// Fits reports whether the datanodes can take a container if it is converted to newScheme.
func (c *Cluster) Fits(container *evaluation.Container, newScheme ompb.Scheme) bool {
	if !c.layout(newScheme).possible {
		return false // too few datanodes, machines or racks
	}

	// If a copy of the container is lost or its datanode is leaving, the conversion also serves as the repair. Free
	// space is then not checked here, because TryRepairs checks it for all repairs together.
	reason := c.Running.needOf(container)
	if isOptional := reason == improvement; !isOptional {
		return true
	}

	// How full an optional conversion may make the disks does not depend on the forecast for repairs.
	var anyForecast Forecast
	maxLevel := anyForecast.conversionWork(reason, container, newScheme, c.Replicas).StopsAt()
	spacePerShard := c.largestShard(newScheme, maxLevel)
	return int64(container.ShardBytes(newScheme)) <= spacePerShard
}

// spareFactor is the headroom needed to widen a container's stripes, as a multiple of the size of the new shards.
const spareFactor = 4

// ChooseScheme returns the redundancy scheme that a container should get. That is the wanted scheme, except that:
//   - A container of small blocks keeps full copies.
//   - A container with fewer than minBytes is not converted merely to save space.
//   - Stripes are widened, as from 2+2 to 4+2, only if there is space to spare.
//
// dependsOnSpace is true if the last rule has decided, so that the answer may change with the free space.
func (c *Cluster) ChooseScheme(container *evaluation.Container, wanted ompb.Scheme,
	minBytes uint64) (_ ompb.Scheme, dependsOnSpace bool) {
	current := container.Scheme()
	bytes, blocks := container.Size()

	hasFullCopies := current.Data <= 1 // replicas, or a scheme such as 1+3 in which every shard is a full copy
	if hasFullCopies && areSmallBlocks(bytes, blocks) {
		wanted = wanted.Copies()
	}

	widens := c.wouldBeginWidening(container, wanted)
	if blocks > 0 && bytes < minBytes {
		// Wider stripes add no safety. Nor do two parity shards instead of three replicas: both survive two losses.
		replicasAreAsSafe := current.Shards() == 0 && wanted.Parity <= 2
		if widens || replicasAreAsSafe {
			return current, false
		}
	}

	if widens && !c.hasSpaceToWiden(container, wanted) {
		return current, true
	}
	return wanted, widens
}

// areSmallBlocks reports whether blocks with this total size are, on average, too small to be split into shards.
func areSmallBlocks(totalBytes, blocks uint64) bool {
	const slack = 1 << 10 // a stored piece is a little longer than its block
	return blocks > 0 && totalBytes/blocks <= ompb.SmallBlock+slack
}

// wouldBeginWidening reports whether the wanted scheme only adds data shards to a container's scheme, as from 2+2 to
// 4+2, and the conversion has not begun. A conversion that has begun is finished, whatever the free space is now.
func (c *Cluster) wouldBeginWidening(container *evaluation.Container, wanted ompb.Scheme) bool {
	current := container.Scheme()
	hasBegun := c.Running.Converts(container.Info.Id) || container.Begun(wanted)
	isOnlyWider := current.Parity == wanted.Parity && current.Data < wanted.Data
	return isOnlyWider && !hasBegun
}

// hasSpaceToWiden reports whether the datanodes could take a container's shards in a wider scheme spareFactor times
// over, before they are full.
func (c *Cluster) hasSpaceToWiden(container *evaluation.Container, wider ompb.Scheme) bool {
	spacePerShard := c.largestShard(wider, diskspace.Full)
	return spacePerShard >= int64(spareFactor*container.ShardBytes(wider))
}
