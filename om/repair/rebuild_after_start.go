// This file determines whether the cluster has restored full redundancy after a datanode was restarted or replaced.

package repair

import (
	"fmt"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/om/safety"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// RebuildWaitsFor explains why the cluster may still lack replicas or shards after the start of a datanode.
// It returns "" if everything that can be rebuilt is complete.
func (m *Manager) RebuildWaitsFor(node string) string {
	value, hasCompared := m.compared.Load(node)
	if !hasCompared {
		return "this datanode is comparing its containers with the metadata"
	}
	// Only since the end of that comparison does om know what the datanode has lost. Older information does not count.
	comparedAt := value.(time.Time)
	lastRound := m.lastAssessment.Load()

	// The datanode may be the empty replacement of another, which om still takes for healthy. So every datanode whose
	// copies om counts on has to show that it is alive.
	if silent := m.findSilentHolder(lastRound, comparedAt); silent != nil {
		return fmt.Sprintf("datanode %s (%s) has to report, or its data have to be rebuilt", silent.Host, silent.Id)
	}
	if !lastRound.LeaderReady || !lastRound.made.After(comparedAt) {
		return "the metadata server has not assessed the containers since this datanode started"
	}

	if lastRound.rebuildable > 0 {
		return english.Plural(lastRound.rebuildable, "container has", "containers have") +
			" to be rebuilt; \"ozone admin status\" has the details"
	}
	for _, replica := range sortedReplicas(m.running.badBlocks()) {
		if m.missing.has(replica.container) || lastRound.dead[replica.node] {
			continue // no repair is coming: the blocks are lost everywhere, or the replica's datanode is dead
		}
		return fmt.Sprintf("damaged blocks of container %d have to be repaired", replica.container)
	}
	return ""
}

// findSilentHolder returns a datanode on whose replicas or shards an assessment has counted, but which has sent no
// heartbeat since the given time. It returns nil if there is none.
func (m *Manager) findSilentHolder(assessed *assessment, since time.Time) *commonpb.Node {
	for _, registered := range m.nodes.All() {
		id := registered.Node.Id
		if id == ompb.BackupNode { // stands for the backup, and is not a real datanode
			continue
		}
		isInReplicaSets := assessed.members[id] > 0
		isCountedOn := isInReplicaSets && !assessed.dead[id]
		if isCountedOn && m.view.Status(id).Seen.Before(since) {
			return registered.Node
		}
	}
	return nil
}

// noteRebuildable counts a container in a.rebuildable if it has too few good copies, and the cluster can rebuild them.
// A restarted datanode waits for that count to reach zero, so losses that no rebuild can mend are left out.
func (a *assessment) noteRebuildable(counter *copyCounter, container *evaluation.Container,
	verdict evaluation.Verdict) {
	switch {
	case !container.HasListedBlocks:
		// There are no data to rebuild.
	case container.Info.InBackup() || isUnreadable(verdict):
		// The datanodes have nothing to rebuild from.
	case container.HasLostBlocks && verdict.Health != evaluation.UnderReplicated:
		// There are enough copies. They all lack the lost blocks, but so would a new copy.
	case !a.hasAllCopies(counter, container, verdict):
		a.rebuildable++
	}
}

// hasAllCopies reports whether a container has its full redundancy, so that nobody has to wait for a rebuild. A copy
// counts if its content is good enough and its datanode is alive.
func (a *assessment) hasAllCopies(counter *copyCounter, container *evaluation.Container,
	verdict evaluation.Verdict) bool {
	survey := counter.survey
	// A copy on a datanode in maintenance is not replaced while enough others exist, so waiting would not help. Such a
	// copy is excused from both requirements.
	isExcused := func(node string) bool {
		return survey.datanode(node).State == ompb.InMaintenance && verdict.Health != evaluation.UnderReplicated
	}

	group := counter.copiesOf(container) // rates the content of each copy
	for i, held := range group.Copies {
		if isExcused(held.Server) {
			group.Copies[i].Condition = safety.Good
		}
	}
	rateDatanode := func(node string) safety.Condition {
		if survey.datanode(node).Health == fleet.Dead && !isExcused(node) {
			return safety.Gone
		}
		return safety.Good
	}
	return group.Complete(a.requiredCondition(container, verdict), rateDatanode)
}

// requiredCondition returns the worst condition in which a copy still counts toward a container's redundancy.
//
// A copy must normally be Good, that is, proven complete. But the reports of a container that is still being written
// always lag behind. Its copies need no proof, unless there is a sign that one of them lacks blocks.
func (a *assessment) requiredCondition(container *evaluation.Container, verdict evaluation.Verdict) safety.Condition {
	if container.Info.State == dnpb.ContainerState_CLOSED {
		return safety.Good
	}
	isKnownToLackBlocks := verdict.LostWhileOpen || container.Incomplete
	writeMayHaveFailed := a.unconfirmed[container.Info.Id]
	if isKnownToLackBlocks || writeMayHaveFailed {
		return safety.Good
	}
	return safety.Unconfirmed
}
