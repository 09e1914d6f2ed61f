// While a store is restored from a backup of the whole store, the backup is a datanode that is being
// decommissioned. A gateway serves its blocks (see backup/DESIGN.md), and om simulates its heartbeats.

package om

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/om/datakeys"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/repair"
	"github.com/mini-ozone/mini-ozone/om/safety"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	// backupSilence is how long the gateway that serves the backup may be silent before another takes its place.
	backupSilence = 5 * time.Second
	// backupListMaxAge is how often the containers that are only in the backup are looked up.
	backupListMaxAge = 3 * time.Second
)

const noGateway = "no gateway serves the backup yet: one must run with the password, and with OZONE_BACKUP_TO or " +
	"OZONE_BACKUP_FROM"

// backupNode is what the leader knows of the backup during a restore.
type backupNode struct {
	offer atomic.Pointer[ompb.GetBackupState] // the last one that was accepted

	mu          ticks.Mutex
	address     string
	lastOfferAt time.Time // from the gateway at that address
	trouble     string    // of the last gateway that could not serve it

	inquiry *ompb.OriginalInquiry // the last one

	listedAt     time.Time
	onlyInBackup []*dnpb.ContainerReport

	lastRetryAt  time.Time // when all missing blocks were last looked for
	retryDelay   time.Duration
	alreadyTried repair.Sought // since then
}

// answerBackupState returns the state of the backup, with the optional parts that the request asks for.
func (s *Server) answerBackupState(ctx context.Context, t *leaderState,
	req *ompb.GetBackupState) (*ompb.BackupState, error) {
	state, err := s.pollBackupState(ctx, t, req)
	if err != nil {
		return nil, err
	}
	if req.WantGateways {
		state.Gateways = t.gateways.Running(ctx, t.since)
	}
	if req.KeyTrial != nil {
		state.KeyTrial = t.keyTrials.Poll(req.KeyTrial, t.gateways.Running(ctx, t.since))
	}
	if req.DataKeysFrom != nil {
		state.DataKeys, err = raftnode.Read(s.node, func(tx *table.Txn) *ompb.DataKeyPage {
			return datakeys.Page(tx, req.DataKeysFrom)
		})
	}
	return state, err
}

// pollBackupState handles a poll for the state of the store's backup, and returns that state.
//
// om cannot read the backup itself. It relies on a gateway, which polls every second and offers to serve the backup's
// blocks at req.Address. So these polls also drive the work that needs the backup: a restore of the whole store, or
// else the search for blocks that the datanodes have lost.
func (s *Server) pollBackupState(ctx context.Context, leader *leaderState,
	req *ompb.GetBackupState) (*ompb.BackupState, error) {
	backup := &leader.backup
	if err := backup.mu.LockContext(ctx); err != nil {
		return nil, ozerr.Ended(ctx, "waiting for the state of the restore")
	}
	defer backup.mu.Unlock()

	// During a restore, the backup is registered as a pseudo datanode, whose containers are copied to the real ones.
	pseudoNode := leader.nodes.Get(ompb.BackupNode)
	out := &ompb.BackupState{
		Cluster:   leader.identity.Cluster,
		Recovery:  leader.identity.Recovery,
		Restoring: pseudoNode != nil,
		Trial:     pseudoNode.State() == ompb.InMaintenance, // a trial restore reads the backup, but copies nothing
		KeptNs:    int64(s.cfg.Blocks.DeleteGrace),
	}
	// om only passes on the question whether the original store still writes to the backup, and a gateway's answer.
	out.Inquiry = backup.noteInquiry(req.Inquiry)
	if req.WantSecretKey {
		out.SecretKey = s.rawSecretKeys
	}
	if err := s.readBackupTables(backup, out); err != nil {
		return out, err
	}

	if out.Restoring {
		if len(backup.onlyInBackup) > 0 { // some containers have yet to be copied
			return out, s.continueRestore(ctx, leader, req, out)
		}
		if err := s.endRestore(ctx, leader); err != nil {
			return nil, err
		}
		out.Restoring = false
	}
	return out, leader.recoverMissingBlocks(out, req.Address)
}

// readBackupTables fills in the fields of out that are stored in the tables. During a restore, it also refreshes the
// cached list of the containers that exist only in the backup. The caller holds backup.mu.
func (s *Server) readBackupTables(backup *backupNode, out *ompb.BackupState) error {
	needsRefresh := out.Restoring && time.Since(backup.listedAt) > backupListMaxAge
	return s.node.View(func(tx *table.Txn) error {
		out.PurgedNs = table.Backup.Get(tx, nil).GetPurgedNs()
		out.Restore = table.Restore.Get(tx, nil)
		if needsRefresh {
			backup.onlyInBackup = containersInBackup(tx)
			backup.listedAt = time.Now()
		}
		return tx.Err()
	})
}

// continueRestore handles a poll during a restore, and adds the progress of the restore to out.
//
// A restore needs a gateway that reads blocks from the backup on behalf of the datanodes. A gateway offers to do so by
// setting req.Address, or explains in req.Error why it cannot. A poll with neither field only asks for the progress.
// The caller holds leader.backup.mu.
func (s *Server) continueRestore(ctx context.Context, leader *leaderState, req *ompb.GetBackupState,
	out *ompb.BackupState) error {
	backup := &leader.backup
	var offerErr error
	isOffer := req.Address != ""
	if isOffer {
		offerErr = s.considerOffer(ctx, leader, req)
	}
	if isOffer || req.Error != "" {
		backup.trouble = req.Error // an offer clears the previous error
	}

	out.Trouble = backup.trouble
	if !backup.hasGateway() {
		out.Trouble = cmp.Or(backup.trouble, noGateway)
	}
	for _, container := range backup.onlyInBackup {
		out.BytesLeft += container.UsedBytes
	}
	return offerErr
}

// considerOffer accepts a gateway's offer to serve the blocks of the backup during a restore, unless another gateway
// does so already. Gateways repeat their offers every second. The caller holds leader.backup.mu.
func (s *Server) considerOffer(ctx context.Context, leader *leaderState, offer *ompb.GetBackupState) error {
	backup := &leader.backup
	hadGateway := backup.hasGateway()
	if hadGateway && offer.Address != backup.address {
		return nil
	}
	backup.address = offer.Address
	backup.lastOfferAt = time.Now()
	backup.offer.Store(offer)

	// The rest of om sees the backup as a datanode, which needs heartbeats to count as healthy.
	err := s.simulateBackupHeartbeat(ctx, leader)
	if !hadGateway {
		leader.repair.RunSoon() // the backup has just become readable, so its containers can be copied
	}
	return err
}

// hasGateway reports whether a gateway has recently offered to serve the blocks of the backup. The caller holds b.mu.
func (b *backupNode) hasGateway() bool { return time.Since(b.lastOfferAt) <= backupSilence }

// describeBackup describes the backup to package safety, which works out which servers may fail without a loss of data.
// During a restore the backup counts as such a server, because some containers exist nowhere else.
func (s *Server) describeBackup(leader *leaderState) safety.Server {
	backup := safety.Server{ID: ompb.BackupNode, Kind: safety.Backup, Title: "the backup", Condition: safety.Gone}

	// The backup can be read only while a gateway offers to serve its blocks.
	offer := leader.backup.offer.Load()
	if offer != nil && s.view.Status(ompb.BackupNode).Health == fleet.Healthy {
		backup.Condition = safety.Good
	}

	// A backup in a folder, unlike one in a bucket, may share its machine or its disk with other servers.
	if folder := offer.GetFolder(); folder != nil {
		backup.Title += " in " + folder.Path
		backup.BootID = folder.BootId
		backup.Disks = []safety.Disk{{Path: folder.Path, Device: folder.Device}}
	}
	return backup
}

// noteInquiry stores q if it is a new question or the answer to the current question, and returns the
// current inquiry. q may be nil. An inquiry asks the gateways of a restored store whether the original store still
// writes to the backup; om only passes it on.
func (b *backupNode) noteInquiry(q *ompb.OriginalInquiry) *ompb.OriginalInquiry {
	if q == nil {
		return b.inquiry
	}
	isCurrent := q.GetId() == b.inquiry.GetId()
	isNewQuestion := !isCurrent && !q.Answered
	isAnswer := isCurrent && q.Answered
	if isNewQuestion || isAnswer {
		b.inquiry = q
	}
	return b.inquiry
}

// recoverMissingBlocks uses a gateway's poll to get blocks that the datanodes have lost back from the backup.
//
// This takes two steps. First, om sets out.Lacking, which asks the gateway to make the backup's blocks available. The
// gateway's later polls then carry the gatewayAddress from which the blocks can be fetched.
func (t *leaderState) recoverMissingBlocks(out *ompb.BackupState, gatewayAddress string) error {
	mayFindLosses, repairReadsBackup, err := t.repair.Checking()
	wasRestored := out.Restore != nil
	out.Checking = wasRestored && mayFindLosses // it is too early to say that the restore has brought back every block
	out.Lacking = repairReadsBackup             // the backup has to stay available until that repair ends
	if err != nil {
		return err
	}
	if !t.repair.LacksBlocks() {
		return nil
	}

	out.Lacking = true
	if gatewayAddress == "" {
		return nil
	}
	return t.fetchMissingFromBackup(gatewayAddress)
}

// fetchMissingFromBackup schedules repairs that fetch the missing blocks from the backup, through the gateway at
// gatewayAddress. It is called for each poll of that gateway, about once a second.
//
// A newly lost block is tried at once. Blocks that were tried before are retried with exponential backoff, because
// somebody may have replaced a damaged file of the backup with a good copy.
func (t *leaderState) fetchMissingFromBackup(gatewayAddress string) error {
	backup := &t.backup
	if !backup.hasGateway() { // this is the first poll after a pause, so start the backoff over
		backup.retryDelay = 0
	}
	backup.lastOfferAt = time.Now()

	// FetchMissing skips the blocks in backup.alreadyTried, so emptying that set retries them all.
	if time.Since(backup.lastRetryAt) >= backup.retryDelay {
		backup.lastRetryAt = time.Now()
		backup.retryDelay = min(2*backup.retryDelay+15*time.Second, time.Hour) // 15 s, 45 s, 105 s and so on
		backup.alreadyTried = repair.Sought{}
	}
	source := &commonpb.Node{Id: ompb.BackupNode, Host: ompb.BackupNode, Address: gatewayAddress}
	return t.repair.FetchMissing(source, &backup.alreadyTried)
}

// containersInBackup lists the containers that a running restore has yet to copy from the backup. om treats the backup
// as a datanode and simulates its heartbeats, so the list has the form of a datanode's container reports.
func containersInBackup(tx *table.Txn) (reports []*dnpb.ContainerReport) {
	for _, container := range table.Containers.Scan(tx, nil, nil) {
		if !container.InBackup() {
			continue
		}
		// Normally only datanodes know the size of a container, but a restore begins by storing the sizes in the table.
		reports = append(reports, &dnpb.ContainerReport{Id: container.Id, State: dnpb.ContainerState_CLOSED,
			UsedBytes: container.UsedBytes, Blocks: container.Blocks})
	}
	return reports
}

// simulateBackupHeartbeat simulates a heartbeat from the backup's datanode. It reports orders to delete blocks as
// done, and all other orders as failed, because a backup is read-only.
func (s *Server) simulateBackupHeartbeat(ctx context.Context, t *leaderState) error {
	hb := &dnpb.Heartbeat{
		Node:      &commonpb.Node{Id: ompb.BackupNode, Host: ompb.BackupNode, Address: t.backup.address},
		ClusterId: t.identity.Cluster, Recovery: t.identity.Recovery, FullReport: true,
		Containers: t.backup.onlyInBackup, ReportedTerm: t.term,
	}
	for _, o := range t.orders.Pending(ompb.BackupNode, time.Now(), 1000) {
		if o.GetDeleteBlocks() != nil {
			hb.DoneOrders = append(hb.DoneOrders, o.Id)
		} else {
			hb.FailedOrders = append(hb.FailedOrders,
				&dnpb.OrderFailure{Id: o.Id, Code: string(ozerr.NotSupported), Reason: "a backup is only read"})
		}
	}
	_, err := s.leaderHeartbeat(ctx, hb)
	return err
}

// endRestore forgets the backup, which no container needs any more.
func (s *Server) endRestore(ctx context.Context, t *leaderState) error {
	if _, err := s.node.Change(ctx, ompb.New(&ompb.ForgetNode{Node: ompb.BackupNode})); err != nil {
		return err
	}
	t.repair.NodeForgotten(ompb.BackupNode)
	s.log.Info().Msg("the restore is finished: no object is read from the backup any more")
	return nil
}
