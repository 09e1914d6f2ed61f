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
	// om learns what the datanode has lost only from the comparison that the datanode makes after its start.
	comparedAt, hasCompared := m.comparisonEndTimes.Load(node)
	if !hasCompared {
		return "this datanode is comparing its containers with the metadata"
	}
	lastRound := m.lastAssessment.Load()
	if reason := m.whyAssessmentIsOutdated(lastRound, comparedAt.(time.Time)); reason != "" {
		return reason
	}

	if lastRound.rebuildable > 0 {
		return english.Plural(lastRound.rebuildable, "container has", "containers have") +
			" to be rebuilt; \"ozone admin status\" has the details"
	}
	if container, found := m.findRepairableBadBlocks(lastRound); found {
		return fmt.Sprintf("damaged blocks of container %d have to be repaired", container)
	}
	return ""
}

// whyAssessmentIsOutdated explains why an assessment of the containers may not yet show what a restarted datanode has
// lost, or returns "" if it does. lossesReportedAt is when that datanode finished reporting its losses.
func (m *Manager) whyAssessmentIsOutdated(assessed *assessment, lossesReportedAt time.Time) string {
	// A datanode that starts with empty disks gets a new id, while om goes on counting the copies under its old id for
	// a while. om cannot know which id that was, so every datanode with copies has to show that it is still alive.
	if silent := m.findSilentHolder(assessed, lossesReportedAt); silent != nil {
		return fmt.Sprintf("datanode %s (%s) has to report, or its data have to be rebuilt", silent.Host, silent.Id)
	}
	hadAllReports := assessed.LeaderReady // a leader is ready once all living datanodes have reported to it
	if !hadAllReports || !assessed.assessedAt.After(lossesReportedAt) {
		return "the metadata server has not assessed the containers since this datanode started"
	}
	return ""
}

// findRepairableBadBlocks returns the first container that has damaged blocks whose repair can be expected to succeed.
func (m *Manager) findRepairableBadBlocks(lastRound *assessment) (container uint64, found bool) {
	for _, replica := range sortedReplicas(m.running.badBlocks()) {
		isLostEverywhere := m.missing.has(replica.container)
		if !isLostEverywhere && !lastRound.dead[replica.node] {
			return replica.container, true
		}
	}
	return 0, false
}

// findSilentHolder returns a datanode on whose replicas or shards an assessment has counted, but which has sent no
// heartbeat since the given time. It returns nil if there is none.
func (m *Manager) findSilentHolder(assessed *assessment, since time.Time) *commonpb.Node {
	for _, registered := range m.nodes.All() {
		id := registered.Node.Id
		if id == ompb.BackupNode { // stands for the backup, and is not a real datanode
			continue
		}
		isInReplicaSets := assessed.containersByNode[id] > 0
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

// hasAllCopies reports whether a container has its full number of complete copies on living datanodes, so that nobody
// has to wait for a rebuild.
func (a *assessment) hasAllCopies(counter *copyCounter, container *evaluation.Container,
	verdict evaluation.Verdict) bool {
	// A copy counts if it passes two tests: its content is complete, and its datanode is alive. A copy on a datanode in
	// maintenance is excused from both while enough others exist, because no rebuild will replace it.
	isExcused := func(node string) bool {
		return counter.datanode(node).State == ompb.InMaintenance && verdict.Health != evaluation.UnderReplicated
	}

	// Rate the contents.
	group := counter.copiesOf(container)
	for i, held := range group.Copies {
		if isExcused(held.Server) {
			group.Copies[i].Condition = safety.Good
		}
	}

	// Rate the datanodes.
	conditionOfDatanode := func(node string) safety.Condition {
		if counter.datanode(node).Health == fleet.Dead && !isExcused(node) {
			return safety.Gone
		}
		return safety.Good
	}

	// Both ratings must normally be Good. But copies that are still being written cannot be proven complete, so they
	// are trusted unless there is a sign of trouble.
	worstAccepted := safety.Good
	if a.acceptsUnconfirmedCopies(container, verdict) {
		worstAccepted = safety.Unconfirmed
	}
	return group.Complete(worstAccepted, conditionOfDatanode)
}

// acceptsUnconfirmedCopies reports whether a container's copies count toward its redundancy without proof that they are
// complete.
//
// While a container is being written, any report of a copy may be out of date, so there can be no such proof. The
// copies are then trusted unless there is a sign of trouble.
func (a *assessment) acceptsUnconfirmedCopies(container *evaluation.Container, verdict evaluation.Verdict) bool {
	if container.Info.State == dnpb.ContainerState_CLOSED {
		return false
	}
	isKnownToLackBlocks := verdict.LostWhileOpen || container.Incomplete
	writeMayHaveFailed := a.unconfirmed[container.Info.Id]
	return !isKnownToLackBlocks && !writeMayHaveFailed
}
