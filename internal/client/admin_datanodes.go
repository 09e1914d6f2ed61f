package client

import (
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// NodeInfo describes a datanode.
type NodeInfo struct {
	ID, Host, Address, HTTPAddress, Rack, Version string
	Health                                        string // HEALTHY, STALE, DEAD
	// OpState is IN_SERVICE, DECOMMISSIONING, DECOMMISSIONED, ENTERING_MAINTENANCE or
	// IN_MAINTENANCE. Until is when the maintenance ends; zero: it has no end.
	OpState                               string
	Until                                 time.Time
	Disks                                 []DiskInfo
	Capacity, Used, Remaining, Containers uint64
	Registered, LastHeartbeat             time.Time
	Replaced                              bool // it is dead, and other datanodes have all that it had
}

// IsBackup reports whether the datanode only stands for the backup, during a restore.
func (n NodeInfo) IsBackup() bool { return n.ID == ompb.BackupNode }

// DiskInfo is one disk of a datanode.
type DiskInfo struct {
	Path                      string
	Failed                    bool
	Reason                    string // of the failure
	Capacity, Used, Remaining uint64
}

// ListNodes returns every datanode that om has registered.
func (c *Client) ListNodes(ctx context.Context) ([]NodeInfo, error) {
	resp, err := c.submit(ctx, ompb.New(&ompb.ListNodes{}))
	return mapSlice(resp.GetNodes().GetNodes(), nodeInfoFrom), err
}

// SetNodeState takes a datanode out of service or puts it back. opState is IN_SERVICE,
// DECOMMISSIONING or ENTERING_MAINTENANCE. Maintenance ends at until, unless that is zero.
func (c *Client) SetNodeState(ctx context.Context, node, opState string, until time.Time) error {
	op := &ompb.SetNodeState{Node: node, OpState: opState, UntilNs: toNS(until)}
	_, err := c.submitOnce(ctx, ompb.New(op))
	return err
}

// ForgetNode removes a dead datanode from om. It fails if a container still needs the datanode.
func (c *Client) ForgetNode(ctx context.Context, node string) error {
	_, err := c.submitOnce(ctx, ompb.New(&ompb.ForgetNode{Node: node}))
	return err
}

func nodeInfoFrom(n *ompb.NodeInfo) NodeInfo {
	node := n.GetNode()
	return NodeInfo{
		ID: node.GetId(), Host: node.GetHost(), Address: node.GetAddress(),
		HTTPAddress: node.GetHttpAddress(), Rack: node.GetRack(), Version: n.GetVersion(),
		Health: n.GetHealth(), Capacity: n.GetCapacity(), Used: n.GetUsed(),
		Remaining: n.GetRemaining(), Containers: n.GetContainers(), Replaced: n.GetReplaced(),
		Registered: fromNS(n.GetRegisteredNs()), LastHeartbeat: fromNS(n.GetLastHeartbeatNs()),
		OpState: string(n.State()), Until: fromNS(n.GetUntilNs()), Disks: mapSlice(n.GetDisks(), diskInfoFrom),
	}
}

func diskInfoFrom(d *ompb.NodeDisk) DiskInfo {
	return DiskInfo{Path: d.GetPath(), Failed: d.GetFailed(), Reason: d.GetReason(),
		Capacity: d.GetCapacity(), Used: d.GetUsed(), Remaining: d.GetRemaining()}
}
