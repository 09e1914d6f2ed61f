package standalone

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/standalone/disks"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// submit answers "ozone admin disk" for the disks of this machine, and passes other requests on to the leader.
func (m *member) submit(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	if !m.started.Load() {
		return nil, ozerr.New(ozerr.Unavailable, "%s waits for its cluster; its log says why", m.Self.Host)
	}
	if op := req.GetChangeDisks(); op != nil {
		return &ompb.Response{}, m.c.disks.changeDisks(ctx, op)
	}
	resp, err := m.c.om.Submit(ctx, req)
	if err != nil || resp.GetStatus() == nil {
		return resp, err
	}
	nodes, err := m.c.client.ListNodes(ctx)
	resp.GetStatus().Disks = m.describeDisks(m.c.disks.set.Status(), nodes)
	return resp, err
}

func (m *member) describeDisks(now disks.Status, nodes []client.NodeInfo) (list []*ompb.StoreDisk) {
	for _, d := range now.Disks {
		d.Journal = d.Trouble == nil && d.Path == m.om.folder()
		list = append(list, describeDisk(d, nodes))
	}
	return list
}

// reportDisks adds the problems of this machine's disks to the status of the cluster. The disks of a machine that is
// being decommissioned need no attention, and om reports the data that still have to move.
func (m *member) reportDisks(ctx context.Context, nodes []client.NodeInfo) {
	s := m.c.disks
	now := s.set.Status()
	var problems []*ompb.Problem
	if !machineLeaves(s.members(), nodes) {
		problems = s.problems(now, m.describeDisks(now, nodes), refilling(now, nodes), nil)
	}
	for _, p := range problems {
		p.Action = "On the machine with the folder: " + p.Action
		for i, item := range p.Items {
			p.Items[i] = m.Self.Host + ":" + item
		}
	}
	report := &ompb.ReportProblems{Source: "disks of " + m.Self.Host, Problems: problems}
	_, _ = s.leader.Submit(ctx, ompb.New(report)) // the next round reports again
}

// hasHosted reports whether a datanode runs or ran on this machine, or on the machine that this one has replaced.
func (m *member) hasHosted(n client.NodeInfo) bool { return n.Host == m.Self.Host || m.wasRemoved(n) }

func (m *member) wasRemoved(n client.NodeInfo) bool {
	return slices.ContainsFunc(m.c.disks.set.Status().Former,
		func(f disks.Former) bool { return slices.Contains(f.Nodes, n.ID) })
}

// reclaimDatanodes puts the datanodes of this machine back into service if a replacement has retired them. That happens
// if the machine has run with other disks in the meantime, for example because its own were not mounted.
func (m *member) reclaimDatanodes(ctx context.Context) error {
	nodes, err := m.c.client.ListNodes(ctx)
	if err != nil {
		return err
	}
	var retired []string
	members, wasReplaced := m.c.disks.members(), false
	for _, n := range nodes {
		isOwn := slices.ContainsFunc(members, func(d disks.Info) bool { return slices.Contains(d.Nodes, n.ID) })
		_, runs := m.c.nodes.byID.Load(n.ID)
		switch inService := n.OpState == string(ompb.InService); {
		case isOwn && !inService:
			retired = append(retired, n.ID)
		case !isOwn && !runs && inService && n.Host == m.Self.Host && !m.wasRemoved(n):
			wasReplaced = true
		}
	}
	for _, id := range retired {
		if wasReplaced {
			err = errors.Join(err, m.c.client.SetNodeState(ctx, id, string(ompb.InService), time.Time{}))
		}
	}
	return err
}
