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

// submit handles a request that a command has sent to this machine. It forwards the request to the leading om, except
// for what concerns the disks, which each machine manages itself: it carries out changes of the disks, and adds the
// list of its disks to a status response.
func (m *clusterMember) submit(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	if !m.started.Load() {
		return nil, ozerr.New(ozerr.Unavailable, "%s waits for its cluster; its log says why", m.Self.Host)
	}
	if op := req.GetChangeDisks(); op != nil {
		return &ompb.Response{}, m.changeDisks(ctx, op)
	}

	resp, err := m.c.om.Submit(ctx, req)
	if err != nil {
		return resp, err
	}
	if status := resp.GetStatus(); status != nil {
		status.Disks, err = m.listDisks(ctx)
	}
	return resp, err
}

// listDisks describes this machine's disks, including removed ones whose data are still needed. If om cannot list the
// datanodes, listDisks returns that error, along with what is known about the disks without om.
func (m *clusterMember) listDisks(ctx context.Context) ([]*ompb.StoreDisk, error) {
	nodes, listErr := m.c.client.ListNodes(ctx)
	diskStatus := m.set.Status()
	descriptions := m.describeDisks(diskStatus, nodes)
	return showFormerDisksAsLeaving(descriptions, diskStatus, nodes), listErr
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

// reportDisks sends om this machine's problems, chiefly those of its disks, so that they appear in the status of the
// cluster. It is called periodically.
func (m *clusterMember) reportDisks(ctx context.Context, nodes []client.NodeInfo) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	diskStatus := m.set.Status()
	report := &ompb.ReportProblems{Source: "disks of " + m.Self.Host, Problems: m.servingProblems()}

	if machineLeaves(m.memberDisks(), nodes) {
		// The whole machine is being decommissioned, so its disks need no attention, and om reports the data that still
		// have to move. But a machine that runs an om cannot be removed, and the operator has to know that.
		if runsOM := m.om.id != ""; runsOM {
			report.Problems = append(report.Problems, problems.MachineDecommissioned.Of(m.Self.Host))
		}
	} else {
		report.Problems = append(report.Problems, m.localDiskProblems(diskStatus, nodes)...)
	}

	_, _ = m.leader.Submit(ctx, ompb.New(report)) // after an error, the next call reports again
}

// localDiskProblems looks for the same disk problems as a single server does, and adds this machine's host name to
// each, so that the problem makes sense in the status of the whole cluster.
func (m *clusterMember) localDiskProblems(status disks.Status, nodes []client.NodeInfo) (list []*ompb.Problem) {
	// It is also a disk problem if the local om cannot use the folder that the user has chosen for its database.
	localOM := omCondition{outsideTablesDir: m.om.isOutsideTablesDir()}
	descriptions := m.describeDisks(status, nodes)
	rebuilding := rebuildingPaths(status, nodes)

	for _, found := range m.problems(status, descriptions, rebuilding, localOM) {
		list = append(list, m.withHostName(found).Problem())
	}
	return list
}

// withHostName adds the name of this machine to a problem of its disks.
func (m *clusterMember) withHostName(found problems.Found) problems.Found {
	found.AdviceBefore = problems.Say("On the machine with the folder: %s", found.AdviceBefore)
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

// isForeignWithOurHostName reports whether a datanode is in service under the host name of this machine, but was never
// on its disks.
func (m *clusterMember) isForeignWithOurHostName(n client.NodeInfo) bool {
	_, runsInThisProcess := m.c.nodes.byID.Load(n.ID)
	servesUnderOwnName := n.Host == m.Self.Host && n.OpState == string(ompb.InService)
	if runsInThisProcess || !servesUnderOwnName {
		return false
	}
	// A datanode that does not run here is still ours if it is recorded for one of our disks, present or removed.
	isOurs := m.owns(n) || m.wasRemoved(n)
	return !isOurs
}

func (m *clusterMember) owns(n client.NodeInfo) bool {
	return slices.ContainsFunc(m.memberDisks(), func(d disks.Info) bool { return slices.Contains(d.Nodes, n.ID) })
}

// keepsName reports whether this machine may still manage the datanodes with its name. A machine that was replaced
// while it was cut off or suspended notices that here, and stops.
func (m *clusterMember) keepsName(ctx context.Context, nodes []client.NodeInfo) bool {
	// Ask the other machines only if there is a sign of a replacement: a foreign datanode with this host name.
	if !slices.ContainsFunc(nodes, m.isForeignWithOurHostName) {
		return true
	}
	err := m.greeter.CheckName(ctx)
	if errors.Is(err, machines.ErrNameTaken) {
		m.c.fail(err)
	}
	return err == nil
}

// reclaimDatanodes puts this machine's datanodes back into service if they were decommissioned by mistake.
//
// Suppose that the machine once started without its disks mounted. It then created new datanodes under the same host
// name, and decommissioned the original ones as dead. Now the disks are back, and their datanodes are needed again.
func (m *clusterMember) reclaimDatanodes(ctx context.Context) error {
	nodes, err := m.c.client.ListNodes(ctx)
	if err != nil {
		return err
	}
	// Such a start leaves its new datanodes behind in om's list. If there are none, change nothing: an operator may
	// have decommissioned our datanodes on purpose.
	if !slices.ContainsFunc(nodes, m.isForeignWithOurHostName) {
		return nil
	}

	for _, node := range nodes {
		isOutOfService := node.OpState == string(ompb.Decommissioning) || node.OpState == string(ompb.Decommissioned)
		if m.owns(node) && isOutOfService {
			err = errors.Join(err, m.c.client.SetNodeState(ctx, node.ID, string(ompb.InService), time.Time{}))
		}
	}
	return err
}
