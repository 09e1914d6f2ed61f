package om

import (
	"context"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/keytrial"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/om/check"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	// inspectionTimeout is the time allowed for reading all record headers of a container from a busy hard disk.
	inspectionTimeout = 15 * time.Minute
	// scrubTimeout bounds the reading of all files of another om, or of a backup of the metadata.
	scrubTimeout = time.Hour
)

// checkedStore implements check.Store for one check.
type checkedStore struct {
	server    *Server
	leader    *leaderState
	datanodes map[string]*rpc.Client // by address
}

func (s *Server) newCheckedStore(t *leaderState) *checkedStore {
	return &checkedStore{s, t, map[string]*rpc.Client{}}
}

func (c *checkedStore) close() {
	for _, client := range c.datanodes {
		_ = client.Close() // it has no running calls
	}
}

// View calls read with tables that contain every change acknowledged so far.
func (c *checkedStore) View(ctx context.Context, read func(check.Rows) error) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := c.server.node.ReadIndex(ctx); err != nil {
		return err
	}
	return c.server.node.View(func(tx *table.Txn) error { return read(tx) })
}

// OMs asks the oms of the raft group for their state, and returns for each whether its metadata agrees with this om's.
// It leaves out oms that have not joined the group yet, or are not in the configuration.
func (c *checkedStore) OMs(ctx context.Context) (all []check.OM) {
	for _, om := range c.server.member.Standings(ctx) {
		if !om.Joined || !om.Configured {
			continue
		}
		// An om that has lost its metadata (Empty) has nothing to compare, just like an om that does not answer.
		cannotBeCompared := !om.Answers || om.Empty
		all = append(all, check.OM{ID: om.ID, Silent: cannotBeCompared, Differs: om.Differs})
	}
	return all
}

func (c *checkedStore) TryKeys(ctx context.Context, samples ompb.KeySamples) ([]*ompb.KeyFailure, error) {
	return keytrial.Try(ctx, samples, func(question *ompb.KeyTrial) (*ompb.KeyTrialResult, error) {
		return c.leader.keyTrials.Poll(question, c.leader.gateways.Running(ctx, c.leader.since)), nil
	})
}

// ScrubOM has an om, which may be this one, verify its files. It returns the damage found.
func (c *checkedStore) ScrubOM(ctx context.Context, id string) ([]*ompb.Finding, error) {
	if id == c.server.cfg.ID {
		return c.server.scrubFiles()
	}
	ctx, cancel := context.WithTimeout(ctx, scrubTimeout)
	defer cancel()
	return c.server.member.Scrub(ctx, id)
}

// BackupKeepers returns the datanodes that om has chosen to keep backups of its metadata.
func (c *checkedStore) BackupKeepers() ([]*commonpb.Node, error) {
	ids, err := c.server.node.Read(c.server.backupKeepers)
	return c.registeredNodes(ids), err
}

// registeredNodes returns the registered datanodes that have the given ids.
func (c *checkedStore) registeredNodes(ids []string) (nodes []*commonpb.Node) {
	for _, info := range c.leader.nodes.All() {
		if slices.Contains(ids, info.Node.Id) {
			nodes = append(nodes, info.Node)
		}
	}
	return nodes
}

// ScrubBackup makes a datanode verify its backup of the metadata.
func (c *checkedStore) ScrubBackup(ctx context.Context, node *commonpb.Node) (*dnpb.ScrubBackupResponse, error) {
	timeout := requestTimeout
	resp := &dnpb.ScrubBackupResponse{}
	if c.server.view.Health(node.Id) == fleet.Healthy {
		timeout = scrubTimeout // only a datanode that sends heartbeats is worth so long a wait
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	req := &dnpb.ScrubBackupRequest{Node: node.Id, Token: c.token(0)} // the request is about no container
	return resp, c.client(node).Call(ctx, "dn.ScrubBackup", req, resp)
}

func (c *checkedStore) Reported() []uint64 { return c.server.view.Held() }

// AllHaveReported reports whether every datanode that may hold data is alive and has reported all its containers.
func (c *checkedStore) AllHaveReported() bool {
	for _, n := range c.leader.nodes.All() {
		id := n.Node.Id
		if id == ompb.BackupNode || c.leader.nodes.State(id) == ompb.Decommissioned {
			continue
		}
		const anyContainer = 0 // the second result of Replica depends only on the datanode
		_, hasSentFullReport := c.server.view.Replica(id, anyContainer)
		if !hasSentFullReport || c.server.view.Health(id) == fleet.Dead {
			return false
		}
	}
	return true
}

func (c *checkedStore) Replicas(info *ompb.ContainerInfo) int {
	defaultFactor := c.server.cfg.Blocks.Replication
	factor, _ := fleet.ReplicationFactor(info.Replication, defaultFactor) // the log has valid names only
	return c.server.view.Copies(factor)
}

func (c *checkedStore) IsCompleting(container uint64) bool {
	return c.leader.repair.IsCompleting(container) || c.getsReplicasOnceClosed(container)
}

// getsReplicasOnceClosed reports whether a container has too few replicas, but will get the rest as soon as it is
// closed.
//
// A container that is opened while datanodes are down may get fewer replicas than wanted. Once enough datanodes are
// healthy again, om closes the container, waits for the writers to finish their blocks, and then copies it.
func (c *checkedStore) getsReplicasOnceClosed(id uint64) bool {
	info, err := c.server.node.Read(func(tx *table.Txn) *ompb.ContainerInfo {
		return state.Container(tx, id)
	})
	if err != nil || info == nil {
		return false
	}
	isErasureCoded := info.Encoding != nil
	if isErasureCoded || info.State == dnpb.ContainerState_CLOSED {
		return false
	}

	healthyNodes := 0
	for _, node := range c.server.view.Nodes() {
		if node.Health == fleet.Healthy {
			healthyNodes++
		}
	}
	wantedReplicas := c.Replicas(info)
	return len(info.Nodes) < wantedReplicas && healthyNodes >= wantedReplicas
}

// ListBlocks asks a datanode for the blocks of a container. If the request has the datanode inspect every record on its
// disk, the answer can take minutes.
func (c *checkedStore) ListBlocks(ctx context.Context, node *commonpb.Node,
	req *dnpb.ListBlocksRequest) (*dnpb.ListBlocksResponse, error) {
	timeout := requestTimeout
	resp := &dnpb.ListBlocksResponse{}
	if req.Inspect == dnpb.ListBlocksRequest_RECORDS && c.server.view.Health(node.Id) == fleet.Healthy {
		timeout = inspectionTimeout // only a datanode that sends heartbeats is worth so long a wait
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	req.Node = node.Id
	req.Token = c.token(req.Container)
	err := c.client(node).Call(ctx, "dn.ListBlocks", req, resp)
	return resp, err
}

// Read reads block data from a datanode into buf, for a check of the store.
func (c *checkedStore) Read(ctx context.Context, node *commonpb.Node, req *dnpb.ReadRequest,
	buf []byte) (*dnpb.ReadResponse, []byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req.Node = node.Id
	req.Token = c.token(req.Block.Container)
	resp := &dnpb.ReadResponse{}
	payload, err := c.client(node).CallBulk(ctx, "dn.Read", req, nil, resp, buf)
	if err == nil && resp.DiskHasClients {
		// The check yields to clients, whose activity it sees in om's request counter. But a client in a long transfer
		// talks only to datanodes. So when a datanode says that clients use its disk, count that as a request too.
		c.server.clientRequests.Add(1)
	}
	return resp, payload, err
}

// client returns the RPC client for a datanode. Clients are created on first use, and kept until the check ends.
func (c *checkedStore) client(node *commonpb.Node) *rpc.Client {
	node = c.server.view.Dialable(node)
	if c.datanodes[node.Address] == nil {
		options := rpc.ClientOptions{Dial: c.server.cfg.Raft.Network.Dial, Key: c.server.adminKey, Conns: 1}
		c.datanodes[node.Address] = rpc.NewClient(node.Address, options)
	}
	return c.datanodes[node.Address]
}

// token returns the permission to read a container, nil in open mode.
func (c *checkedStore) token(container uint64) []byte {
	whole := &commonpb.Block{Id: &commonpb.BlockID{Container: container}}
	c.leader.tokens.SignBlocks([]*commonpb.Block{whole}, "om")
	return whole.Token
}

func (c *checkedStore) Mend(ctx context.Context, mend *ompb.Mend) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	_, err := c.server.node.Change(ctx, ompb.New(mend))
	return err
}

func (c *checkedStore) RepairContainer(id uint64) { c.leader.repair.ReportIncomplete(id) }

func (c *checkedStore) RepairBlock(node string, id *commonpb.BlockID) {
	c.leader.repair.ReportBadBlock(node, id)
}
