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
	scheme            ompb.Scheme
	width             int             // how many datanodes the scheme needs
	leastExposure     int             // the lowest exposure that a placement can achieve
	requiredTolerance fleet.Tolerance // required of new shards; the highest that the cluster allows

	hasEnoughNodes    bool                      // enough datanodes work, with or without space
	largestShardCache map[diskspace.Level]int64 // the results of largestShard, by level
}

// layout returns how the shards of a scheme can be spread over the datanodes, and caches the result.
func (c *Cluster) layout(scheme ompb.Scheme) *layout {
	if cached := c.layouts[scheme]; cached != nil {
		return cached
	}

	result := &layout{
		scheme:            scheme,
		width:             cmp.Or(scheme.Shards(), c.Replicas), // a scheme without shards stands for replicas
		leastExposure:     c.exposureOfBestSpread(scheme),
		requiredTolerance: c.lossesToTolerate(scheme),
		largestShardCache: map[diskspace.Level]int64{},
	}
	result.hasEnoughNodes = result.fitsOn(c.working())
	c.layouts[scheme] = result
	return result
}

// exposureOfBestSpread rates how hard the loss of one machine or rack would hit a container whose shards are spread as
// well as possible over the datanodes that are up. A container with a higher rating can be improved by moving a shard.
func (c *Cluster) exposureOfBestSpread(scheme ompb.Scheme) int {
	bestSpread := fleet.BestDomains(candidates(c.targets), scheme)
	return fleet.ShardExposure(bestSpread, scheme.Parity)
}

// lossesToTolerate returns how many machines and racks a newly encoded container must be able to lose: as many as the
// best spread of its shards allows.
func (c *Cluster) lossesToTolerate(scheme ompb.Scheme) fleet.Tolerance {
	// Permanent includes the datanodes that are down, so that an outage does not lower the requirement.
	bestSpread := fleet.BestDomains(c.Permanent, scheme)
	return fleet.ToleranceOf(bestSpread, scheme.Parity)
}

// working returns the targets with a disk that works. The caller may change the result.
func (c *Cluster) working() []Datanode {
	return slices.DeleteFunc(slices.Clone(c.targets), func(n Datanode) bool { return n.Failed })
}

// allows reports whether a container may be written with one replica or shard in each of these failure domains.
// Replicas only have to be numerous enough. Shards must also survive the loss of enough machines and racks.
func (l *layout) allows(domains []fleet.FailureDomain) bool {
	if isReplicated := l.scheme.Shards() == 0; isReplicated {
		return len(domains) >= l.width
	}
	return len(domains) == l.width && fleet.ToleranceOf(domains, l.scheme.Parity).Covers(l.requiredTolerance)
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
	bytes, isCached := layout.largestShardCache[maxLevel]
	if !isCached {
		bytes = layout.largestShardOn(c.working(), maxLevel)
		layout.largestShardCache[maxLevel] = bytes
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
func (c *Cluster) LeastExposure(scheme ompb.Scheme) int { return c.layout(scheme).leastExposure }

// Fits reports whether the cluster has enough datanodes to convert a container to newScheme and, if the conversion is
// optional, enough free space.
func (c *Cluster) Fits(container *evaluation.Container, newScheme ompb.Scheme) bool {
	if !c.layout(newScheme).hasEnoughNodes {
		return false
	}
	if c.Running.mustReplaceCopy(container) {
		// The conversion also serves as a repair, and TryRepairs checks the free space for all repairs together.
		return true
	}
	return int64(container.ShardBytes(newScheme)) <= c.spaceForOptionalConversion(container, newScheme)
}

// spaceForOptionalConversion returns how many bytes each new shard may have if an intact container is converted.
func (c *Cluster) spaceForOptionalConversion(container *evaluation.Container, newScheme ompb.Scheme) int64 {
	limit := c.fillLimitOfConversion(forImprovement, container, newScheme)
	// A forecast only raises the limits of repairs and removals, so none is needed here.
	maxLevel := limit.maxLevelGiven(Forecast{})
	return c.largestShard(newScheme, maxLevel)
}

// spareFactor is the headroom needed to widen a container's stripes, as a multiple of the size of the new shards.
const spareFactor = 4

// ChooseScheme returns the redundancy scheme that a container should get. That is the wanted scheme, unless the
// conversion is not worth its cost. dependsOnSpace says that the answer may change with the free space.
func (c *Cluster) ChooseScheme(container *evaluation.Container, wanted ompb.Scheme,
	minBytes uint64) (_ ompb.Scheme, dependsOnSpace bool) {
	current := container.Scheme()
	bytes, blocks := container.Size()

	// Small blocks are not worth splitting. They stay whole, in enough copies to be as safe as the wanted scheme.
	if keepsBlocksWhole(current) && areSmallBlocks(bytes, blocks) {
		wanted = wanted.Copies()
	}

	// Widening means more data shards with the same parity, as from 2+2 to 4+2. It saves space, but adds no safety.
	// A widening that is already under way does not count here, because it must be finished.
	widens := c.wouldBeginWidening(container, wanted)
	onlySavesSpace := widens || replacesEquallySafeReplicas(current, wanted)
	hasLittleData := blocks > 0 && bytes < minBytes

	switch {
	case onlySavesSpace && hasLittleData:
		return current, false
	case !widens:
		return wanted, false
	case c.hasSpaceToWiden(container, wanted):
		return wanted, true
	default: // the widening waits until there is space to spare
		return current, true
	}
}

// keepsBlocksWhole reports whether a scheme stores full copies of each block. That is true of replicas, which have no
// data shards, and of a scheme with a single data shard, such as 1+3.
func keepsBlocksWhole(scheme ompb.Scheme) bool { return scheme.Data <= 1 }

// replacesEquallySafeReplicas reports whether a conversion would replace replicas with a scheme that survives no more
// lost disks than three replicas do.
func replacesEquallySafeReplicas(current, wanted ompb.Scheme) bool {
	const lossesThatReplicasSurvive = 2
	isReplicated := current.Shards() == 0
	return isReplicated && wanted.Parity <= lossesThatReplicasSurvive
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
	hasBegun := c.Running.Converts(container.Info.Id) || container.HasBegunConversionTo(wanted)
	isOnlyWider := current.Parity == wanted.Parity && current.Data < wanted.Data
	return isOnlyWider && !hasBegun
}

// hasSpaceToWiden reports whether the datanodes could take a container's shards in a wider scheme spareFactor times
// over, before they are full.
func (c *Cluster) hasSpaceToWiden(container *evaluation.Container, wider ompb.Scheme) bool {
	spacePerShard := c.largestShard(wider, diskspace.Full)
	return spacePerShard >= int64(spareFactor*container.ShardBytes(wider))
}
