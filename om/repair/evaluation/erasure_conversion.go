// Conversions between replicas and shards, and from one scheme to another. They have no state of their own: each
// step follows from the metadata and the reports, so a new leader continues where the last one stopped.
//
// Invariant: a replica or a shard is deleted only while the members that the metadata names are sound and have been
// compared with om's list in this term.

package evaluation

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Goal says how a container should be stored, and what is possible now.
type Goal struct {
	Scheme  ompb.Scheme // zero: replicas
	Unknown bool        // the buckets of its blocks have not been looked up yet; Scheme is the present one
	Raise   bool        // one replica is not enough

	Unreported bool // a datanode has not reported yet
	Fits       bool // enough datanodes in enough failure domains have space for it
	Young      bool // the container was closed too recently to be converted
	Converting bool // orders to convert it are running
}

// Wait is what a conversion waits for.
type Wait string

// The values match the names used in ompb.EncodingReport.
const (
	ForClose     Wait = "close"
	ForRepair    Wait = "repair"
	ForDatanodes Wait = "datanodes"
	ForTurn      Wait = "turn"
)

// Size returns the bytes and the number of the container's blocks, according to its members.
func (c *Container) Size() (bytes, blocks uint64) {
	add := func(r *dnpb.ContainerReport) {
		bytes = max(bytes, r.GetUsedBytes())
		blocks = max(blocks, r.GetBlocks())
	}
	for _, r := range c.Replicas {
		if r.Member {
			add(r.Report)
		}
	}
	for _, sh := range c.Shards {
		add(sh.Report)
	}
	// With 4 data shards, each shard holds a quarter of every block.
	return bytes * uint64(max(c.Scheme().Data, 1)), blocks
}

// blockOverhead is an upper bound on the size of a block's record header, trailer and index row.
const blockOverhead = 128

// ShardBytes estimates the size of one shard of the container under scheme s, or of a replica if s is zero.
func (c *Container) ShardBytes(s ompb.Scheme) uint64 {
	bytes, blocks := c.Size()
	return bytes/uint64(max(s.Data, 1)) + blocks*blockOverhead
}

// RebuildBytes estimates the size of one of the shards that the container has now.
func (c *Container) RebuildBytes() uint64 { return c.ShardBytes(c.Scheme()) }

// Begun reports whether a conversion to scheme s has begun, that is, whether a usable stray shard of s exists. If s is
// zero, it looks for a usable replica of an encoded container.
func (c *Container) Begun(s ompb.Scheme) bool {
	if s.Shards() == 0 {
		isUsable := func(r Replica) bool { return Shard{Replica: r}.usable() }
		return c.Info.Encoding != nil && slices.ContainsFunc(c.Replicas, isUsable)
	}
	return slices.ContainsFunc(c.Strays, func(sh Shard) bool { return sh.of(s.Encoding()) && sh.usable() })
}

// needsConversion reports whether the container is to be converted. Nothing is ever deleted from a preserved one,
// so it is never converted.
func (j *evaluator) needsConversion() bool { return !j.Info.Preserved && j.Goal.Scheme != j.Scheme() }

// convert adds the next actions of a container's conversion to another scheme. A conversion takes several rounds: it
// writes the new copies, switches to them, and deletes the old ones. convert also sets Wanted, and in Waits what the
// conversion waits for. It runs after the health and the repairs have been decided.
func (j *evaluator) convert() {
	j.Wanted = j.Scheme()
	if j.needsConversion() {
		j.Wanted = j.Goal.Scheme
	}
	if j.Info.State < dnpb.ContainerState_CLOSED { // OPEN or CLOSING
		if _, blocks := j.Size(); blocks > 0 && j.needsConversion() {
			j.Waits = ForClose
		}
		return
	}
	// The goal is unknown until the buckets of the container's blocks have been looked up.
	mayNeedEncoding := j.Goal.Unknown && j.Info.Encoding == nil
	mayNeedConversion := j.needsConversion() || mayNeedEncoding
	if j.Health != Empty && mayNeedConversion {
		j.Waits = ForTurn // for the early returns below; otherwise beginConversion names the obstacle
	}
	// A Switch replaces all members of the replica set, so everything else waits for the next round.
	if j.has(Switch) {
		return
	}
	if switched := j.switchOver(); switched {
		return
	}
	if j.Goal.Unknown && j.Health != Empty {
		return // what looks like a leftover may be of the wanted scheme
	}
	j.deleteLeftovers()
	if j.Health == Empty {
		return
	}
	if j.needsConversion() {
		j.Waits = j.beginConversion()
	}
	needsMoreReplicas := j.Goal.Raise && j.Factor == 1
	waitsForNothing := j.Waits == "" && !j.Goal.Unreported
	if needsMoreReplicas && waitsForNothing {
		// A Switch without an encoding sets the replication factor to three. Later rounds make the copies.
		j.Actions = []Action{{Kind: Switch, Nodes: j.Info.Nodes}}
	}
}

func (j *evaluator) has(k Kind) bool {
	return slices.ContainsFunc(j.Actions, func(a Action) bool { return a.Kind == k })
}

// beginConversion starts or continues a conversion if it can. It returns what the container waits for. ForTurn means
// that only time is needed, which includes a conversion that has just been ordered.
func (j *evaluator) beginConversion() Wait {
	switch {
	case j.Goal.Unreported, j.Goal.Converting, j.Goal.Young:
		return ForTurn
	case !j.convertible(j.Info.Fenced):
		const afterFence = true
		// Tell the caller if the missing fence is the only obstacle, because the fence can come early.
		j.NeedsFence = j.convertible(afterFence) && j.hasTargets()
		return ForRepair
	case !j.hasTargets():
		return ForDatanodes
	case j.Wanted.Shards() == 0:
		j.decode() // back to replicas
	default:
		e := j.Wanted.Encoding()
		nodes, _ := j.strayNodes(e, Shard.usable) // the shards that an earlier attempt has left
		j.do(Action{Kind: Encode, Encoding: e, Nodes: nodes})
	}
	return ForTurn
}

// hasTargets reports whether datanodes can take the wanted scheme, or have already begun to.
func (j *evaluator) hasTargets() bool { return j.Goal.Fits || j.Begun(j.Wanted) }

// convertible reports whether the container is fit to be the source of a conversion. fenced says whether to judge it as
// fenced, so that no further block can be committed.
func (j *evaluator) convertible(fenced bool) bool {
	if j.HasLostBlocks {
		return false
	}
	if j.Info.InBackup() {
		return j.canFetch()
	}
	// An encoded container only needs enough shards to be read, because another scheme may be the only remedy if no
	// datanode can take a lost shard. A shard on a read-only disk is not sound, but can be a source.
	if j.Info.Encoding != nil && fenced {
		isSource := func(sh Shard) bool { return sh.readable() && sh.Node.Health == fleet.Healthy }
		return count(j.Shards, isSource) >= j.Scheme().Data
	}
	// Before the fence, at most one shard may be missing: a block that a slow writer has yet to commit may have only
	// one spare piece.
	if j.Info.Encoding != nil {
		return count(j.Shards, Shard.Sound) >= max(j.Scheme().Data, len(j.Shards)-1)
	}
	// A replicated container must be healthy and idle.
	if j.Health != Healthy || j.Suspect {
		return false
	}
	replicaSetChanges := j.Arriving > 0 || j.has(Remove)
	isBusy := j.Checking || slices.ContainsFunc(j.members, func(r Replica) bool { return r.Busy })
	return !replicaSetChanges && !isBusy
}

// decode orders the copies that turn an encoded container into replicas. Existing replicas are completed first.
func (j *evaluator) decode() {
	need := j.Factor - len(j.decoded()) - j.Arriving
	for _, r := range j.others {
		awaitsCompletion := !r.Verified && r.takesCopy()
		if need > 0 && awaitsCompletion {
			j.do(Action{Kind: Copy, Node: r.Node.ID})
			need--
		}
	}
	for range need {
		j.do(Action{Kind: Copy})
	}
}

// decoded returns the nodes with a replica of an encoded container that was compared with om's list.
func (j *evaluator) decoded() (nodes []string) {
	for _, r := range j.others {
		isComplete := r.Verified && j.isSound(r)
		if isComplete && r.Node.inService() {
			nodes = append(nodes, r.Node.ID)
		}
	}
	return nodes
}

// Done reports whether a stray shard is ready to become a member of the replica set.
func (sh Shard) Done() bool {
	isIntact := sh.usable() && sh.Sound()
	isFinished := sh.Compared && !sh.Busy
	return isIntact && isFinished
}

// strayNodes finds a different node for each shard of the encoding e, among the accepted strays. A stray is a reported
// shard that the metadata does not name. For example, ["a", "", "c"] and 2 mean that no node was found for shard 1.
func (j *evaluator) strayNodes(e *commonpb.Encoding, accept func(Shard) bool) (nodes []string, found int) {
	nodes = make([]string, ompb.SchemeOf(e).Shards())
	for _, wantDone := range []bool{true, false} { // finished shards are preferred
		for _, sh := range j.Strays {
			matches := sh.of(e) && accept(sh)
			if !matches || sh.Done() != wantDone {
				continue
			}
			if nodes[sh.Number] == "" && !slices.Contains(nodes, sh.Node.ID) {
				nodes[sh.Number] = sh.Node.ID
				found++
			}
		}
	}
	return nodes, found
}

// switchOver decides whether other shards or replicas replace the container's members. They do when a conversion is
// complete, or when they are readable and the members are not, as happens after om was restored from a backup.
func (j *evaluator) switchOver() bool {
	if j.Health == Empty {
		return false
	}
	action, found := j.switchAfterConversion()
	if !found {
		action, found = j.switchToReadable()
	}
	if found {
		j.Actions = []Action{action} // the other actions were about the old members
	}
	return found
}

// switchAfterConversion returns the Switch to the new shards or replicas of a conversion, if all are complete.
func (j *evaluator) switchAfterConversion() (_ Action, found bool) {
	if !j.needsConversion() || j.Goal.Unreported { // Unreported: some datanode has not reported yet
		return Action{}, false
	}
	encoding := j.Wanted.Encoding()
	if encoding == nil { // the conversion goes back to replicas
		nodes := j.decoded()
		return Action{Kind: Switch, Nodes: nodes}, len(nodes) >= j.Factor
	}
	// Until the Switch, the new shards are strays. nodes has one entry for each shard of the encoding.
	nodes, finished := j.strayNodes(encoding, Shard.Done)
	return Action{Kind: Switch, Encoding: encoding, Nodes: nodes}, finished == len(nodes)
}

// switchToReadable rescues a container whose replica set has lost data. A conversion may have left readable shards of
// another scheme, or old replicas. It returns the Switch that makes those the replica set.
func (j *evaluator) switchToReadable() (_ Action, found bool) {
	isUnreadable := j.Health == Missing || j.Health == Unhealthy
	replicasLackBlocks := j.Info.Encoding == nil && j.HasLostBlocks
	if !isUnreadable && !replicasLackBlocks {
		return Action{}, false
	}
	lacksOnlySomeBlocks := j.HasLostBlocks && j.Health != Missing
	// Each sound stray of another encoding is a lead: are there enough shards of that encoding to read the container?
	for _, sh := range j.Strays {
		if sh.of(j.Info.Encoding) || !sh.Sound() {
			continue
		}
		if lacksOnlySomeBlocks && sh.Report.Blocks <= j.mostBlocks() {
			continue // the stray has no more blocks than the members
		}
		nodes, readable := j.strayNodes(sh.Encoding, func(o Shard) bool { return o.Sound() && !o.Busy })
		if readable >= int(sh.Encoding.GetData()) {
			return Action{Kind: Switch, Encoding: sh.Encoding, Nodes: nodes}, true
		}
	}
	// Failing that, an encoded container may still have its replicas from before the conversion.
	nodes := j.oldReplicas()
	return Action{Kind: Switch, Nodes: nodes}, j.Info.Encoding != nil && len(nodes) > 0
}

func (j *evaluator) mostBlocks() uint64 {
	_, blocks := j.Size()
	return blocks
}

// oldReplicas returns the nodes that hold a complete replica of an encoded container. A replica with fewer blocks than
// the shards counts as complete if a second replica has the same content: the absent blocks were then deleted after the
// backup from which om was restored.
func (j *evaluator) oldReplicas() (nodes []string) {
	// The members of an encoded container are shards, so all its replicas are among the other holders.
	for _, r := range j.others {
		if r.condition() != present || r.Busy {
			continue
		}
		agrees := slices.ContainsFunc(j.others, func(o Replica) bool {
			return o.Node.ID != r.Node.ID && o.Report.Content == r.Report.Content
		})
		isComplete := r.Report.Blocks >= j.mostBlocks() || agrees
		if r.Report.Blocks > 0 && isComplete {
			nodes = append(nodes, r.Node.ID)
		}
	}
	return nodes
}

// deleteLeftovers deletes stray shards, and the replicas of an encoded container, unless a conversion needs them. Both
// are leftovers of moves and conversions. They stay until the members of the replica set certainly have all blocks.
func (j *evaluator) deleteLeftovers() {
	if j.Info.Preserved || !j.isProvenComplete() {
		return
	}
	converts := j.needsConversion() && j.Health != Empty
	for _, sh := range j.Strays {
		if j.Health == Empty && sh.Report.Quarantined > 0 {
			continue // the datanode removes the shard after the quarantine
		}
		isOfNewScheme := converts && sh.of(j.Wanted.Encoding())
		if isOfNewScheme || j.replacesLeavingMember(sh) {
			continue
		}
		if sh.Node.inService() && sh.readable() {
			j.do(Action{Kind: Discard, Node: sh.Node.ID, Shard: sh.Number, Encoding: sh.Encoding})
		}
	}
	// Now the replicas outside the replica set. If the container is not encoded, deleteNonMembers deals with them.
	convertsToReplicas := converts && j.Wanted.Shards() == 0
	if j.Info.Encoding == nil || convertsToReplicas {
		return
	}
	for _, r := range j.others {
		if r.Node.inService() {
			j.do(Action{Kind: Delete, Node: r.Node.ID})
		}
	}
}

// replacesLeavingMember reports whether a stray can replace the shard on a node that is being decommissioned.
func (j *evaluator) replacesLeavingMember(stray Shard) bool {
	isSameShard := func(member Shard) bool { return member.ID() == stray.ID() && member.Node.leaving() }
	return slices.ContainsFunc(j.Shards, isSameShard) && !slices.Contains(j.Info.Nodes, stray.Node.ID)
}

// hasFullRedundancy reports whether the container has all its replicas or shards, and each of them is sound.
func (j *evaluator) hasFullRedundancy() bool {
	if j.Info.Encoding == nil {
		return j.sound >= max(j.Factor, 1)
	}
	// A shard on a leaving node counts too. Its move may be waiting for the space of the old copies.
	counts := func(sh Shard) bool {
		isAvailable := sh.Node.inService() || sh.Node.leaving()
		return isAvailable && j.isSound(sh.Replica)
	}
	return count(j.Shards, counts) == len(j.Shards)
}

// isProvenComplete reports whether the members of the replica set certainly have all blocks, with full redundancy, so
// that old replicas and shards may be deleted.
func (j *evaluator) isProvenComplete() bool {
	if j.Health == Empty {
		// Before the fence, a slow writer may still commit a block. An empty encoded container first has to be switched
		// to replicas, which dropEncoding does once no block can be read from its shards.
		return j.Info.Fenced && j.Info.Encoding == nil
	}
	if !j.hasFullRedundancy() || j.Incomplete { // Incomplete: a datanode has reported that it lacks blocks
		return false
	}
	// Equal contents are not enough: each member must have been compared with om's list of blocks.
	isUncompared := func(r Replica) bool { return r.condition() == present && !r.Compared }
	return !slices.ContainsFunc(j.members, isUncompared)
}
