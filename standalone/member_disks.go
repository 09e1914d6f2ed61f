package standalone

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
	"github.com/mini-ozone/mini-ozone/standalone/machines"
)

// submit answers "ozone admin disk" for the disks of this machine, and passes other requests on to the leader.
func (m *clusterMember) submit(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	if !m.started.Load() {
		return nil, ozerr.New(ozerr.Unavailable, "%s waits for its cluster; its log says why", m.Self.Host)
	}
	if op := req.GetChangeDisks(); op != nil {
		return &ompb.Response{}, m.changeDisks(ctx, op)
	}
	resp, err := m.c.om.Submit(ctx, req)
	if err != nil || resp.GetStatus() == nil {
		return resp, err
	}
	nodes, err := m.c.client.ListNodes(ctx)
	now := m.set.Status()
	resp.GetStatus().Disks = withNeededDisks(m.describeDisks(now, nodes), now, nodes)
	return resp, err
}

func (m *clusterMember) describeDisks(now disks.Status, nodes []client.NodeInfo) (list []*ompb.StoreDisk) {
	for _, d := range now.Disks {
		d.Journal = d.Trouble == nil && d.Path == m.om.folder() // in a cluster, this marks the disk with the metadata
		list = append(list, describeDisk(d, nodes))
	}
	return list
}

func (m *clusterMember) beginRound(ctx context.Context, nodes []client.NodeInfo) bool {
	if !m.keepsName(ctx, nodes) {
		return false
	}
	m.reportDisks(ctx, nodes)
	return true
}

func (m *clusterMember) vacate(path string) bool { return m.om.vacate(path) }

// reportDisks adds the problems of this machine's disks to the status of the cluster. The disks of a machine that is
// being decommissioned need no attention, and om reports the data that still have to move. But a machine with
// an om cannot be removed, so its decommissioning is a problem itself.
func (m *clusterMember) reportDisks(ctx context.Context, nodes []client.NodeInfo) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	now := m.set.Status()
	report := &ompb.ReportProblems{Source: "disks of " + m.Self.Host, Problems: m.servingProblems()}
	switch {
	case !machineLeaves(m.memberDisks(), nodes):
		om := omCondition{displaced: m.om.displaced()}
		for _, found := range m.problems(now, m.describeDisks(now, nodes), rebuildingPaths(now, nodes), om) {
			report.Problems = append(report.Problems, m.onThisMachine(found).Problem())
		}
	case m.om.id != "": // the machine is being decommissioned, and has an om
		report.Problems = append(report.Problems, problems.MachineDecommissioned.Of(m.Self.Host))
	}
	_, _ = m.leader.Submit(ctx, ompb.New(report)) // the next round reports again
}

// onThisMachine adds the name of this machine to a problem of its disks.
func (m *clusterMember) onThisMachine(found problems.Found) problems.Found {
	found.First = "On the machine with the folder: " + found.First
	found.Hosts = []string{m.Self.Host}
	found.Items = slices.Clone(found.Items)
	for i, item := range found.Items {
		found.Items[i] = m.Self.Host + ":" + item
	}
	return found
}

// mayRetire reports whether this machine decides about a datanode that is on none of its disks: the datanode of a disk
// that was removed here, or a dead one of the machine that this one has replaced.
func (m *clusterMember) mayRetire(n client.NodeInfo) bool {
	isOfPredecessor := n.Host == m.Self.Host && n.Health == "DEAD"
	return m.wasRemoved(n) || isOfPredecessor
}

// isOfNamesake reports whether a datanode is in service under the name of this machine, but was never on its disks.
func (m *clusterMember) isOfNamesake(n client.NodeInfo) bool {
	_, runs := m.c.nodes.byID.Load(n.ID)
	servesUnderOwnName := n.Host == m.Self.Host && n.OpState == string(ompb.InService)
	if runs || !servesUnderOwnName {
		return false
	}
	return !m.owns(n) && !m.wasRemoved(n)
}

func (m *clusterMember) owns(n client.NodeInfo) bool {
	return slices.ContainsFunc(m.memberDisks(), func(d disks.Info) bool { return slices.Contains(d.Nodes, n.ID) })
}

// keepsName reports whether this machine may still manage the datanodes with its name. A machine that was replaced
// while it was cut off or suspended notices that here, and stops.
func (m *clusterMember) keepsName(ctx context.Context, nodes []client.NodeInfo) bool {
	// Ask the other machines only if there is a sign of a replacement: a foreign datanode with this host name.
	if !slices.ContainsFunc(nodes, m.isOfNamesake) {
		return true
	}
	err := m.greeter.CheckName(ctx)
	if errors.Is(err, machines.ErrNameTaken) {
		m.c.fail(err)
	}
	return err == nil
}

// reclaimDatanodes puts the datanodes of this machine back into service if a replacement has retired them. That happens
// if the machine has run with other disks in the meantime, for example because its own were not mounted.
func (m *clusterMember) reclaimDatanodes(ctx context.Context) error {
	nodes, err := m.c.client.ListNodes(ctx)
	if err != nil {
		return err
	}
	// Only another datanode in service under this machine's name shows a replacement. Without one, an operator may have
	// decommissioned the datanodes on purpose.
	if !slices.ContainsFunc(nodes, m.isOfNamesake) {
		return nil
	}
	for _, n := range nodes {
		isRetired := n.OpState == string(ompb.Decommissioning) || n.OpState == string(ompb.Decommissioned)
		if m.owns(n) && isRetired {
			err = errors.Join(err, m.c.client.SetNodeState(ctx, n.ID, string(ompb.InService), time.Time{}))
		}
	}
	return err
}
