// This file determines whether the cluster has restored full redundancy after a datanode was restarted or replaced.

package repair

import (
	"fmt"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/om/safety"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// RebuildWaitsFor explains why the cluster may still lack replicas or shards after the start of a datanode.
// It returns "" if everything that can be rebuilt is complete.
//
// Invariant: the answer is based only on information that om received after the datanode reported its
// containers. An empty datanode may replace a datanode that om still considers healthy, so every datanode
// with containers must have sent a heartbeat since then, or have been dead in the last round.
func (m *Manager) RebuildWaitsFor(node string) string {
	value, compared := m.compared.Load(node)
	if !compared {
		return "this datanode is comparing its containers with the metadata"
	}
	comparedAt := value.(time.Time) // when the datanode finished that comparison
	lastRound := m.lastAssessment.Load()
	for _, n := range m.nodes.All() {
		id := n.Node.Id
		// The last round has relied on the copies of this datanode.
		isCountedOn := lastRound.members[id] > 0 && !lastRound.dead[id]
		if id == ompb.BackupNode || !isCountedOn {
			continue
		}
		if m.view.Status(id).Seen.Before(comparedAt) {
			return fmt.Sprintf("datanode %s (%s) has to report, or its data have to be rebuilt", n.Node.Host, id)
		}
	}
	switch {
	case !lastRound.LeaderReady || !lastRound.made.After(comparedAt):
		return "the metadata server has not assessed the containers since this datanode started"
	case lastRound.rebuildable > 0:
		return english.Plural(lastRound.rebuildable, "container has", "containers have") +
			" to be rebuilt; \"ozone admin status\" has the details"
	}
	for _, at := range inOrder(m.running.badBlocks()) {
		if !m.missing.has(at.container) && !lastRound.dead[at.node] { // otherwise waiting does not help
			return fmt.Sprintf("damaged blocks of container %d have to be repaired", at.container)
		}
	}
	return ""
}

// noteRebuildable counts a container that has too few good copies, as the status counts them. Data without a source in
// the cluster do not count, because waiting does not bring them back.
func (a *assessment) noteRebuildable(n *copyCount, c *evaluation.Container, v evaluation.Verdict) {
	if !c.Listed || c.Info.InBackup() {
		return
	}
	lacksOnlyLostBlocks := c.HasLostBlocks && v.Health != evaluation.UnderReplicated
	if isUnreadable(v) || lacksOnlyLostBlocks {
		return
	}
	if !a.hasAllCopies(n, c, v) {
		a.rebuildable++
	}
}

// hasAllCopies reports whether a container has its full redundancy, so that nobody has to wait for a rebuild.
func (a *assessment) hasAllCopies(n *copyCount, c *evaluation.Container, v evaluation.Verdict) bool {
	least := safety.Good // the worst condition in which a copy still counts
	memberLacksBlocks := v.LostWhileOpen || c.Incomplete
	mayLackBlocks := memberLacksBlocks || a.unconfirmed[c.Info.Id]
	if c.Info.State != dnpb.ContainerState_CLOSED && !mayLackBlocks {
		least = safety.Unconfirmed // the reports of a container that is being written always lag behind
	}
	// A copy on a datanode in maintenance is not replaced while enough others exist, so waiting would not help. Both
	// the copy and its datanode count as good.
	excused := func(id string) bool {
		return n.datanode(id).State == ompb.InMaintenance && v.Health != evaluation.UnderReplicated
	}
	group := n.copiesOf(c)
	for i, held := range group.Copies {
		if excused(held.Server) {
			group.Copies[i].Condition = safety.Good
		}
	}
	conditionOf := func(id string) safety.Condition {
		if n.datanode(id).Health == fleet.Dead && !excused(id) {
			return safety.Gone
		}
		return safety.Good
	}
	return group.Complete(least, conditionOf)
}
