// While a store is restored from a backup of the whole store, the backup is a datanode that is being
// decommissioned. A gateway serves its blocks (see backup/DESIGN.md), and om simulates its heartbeats.

package om

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/om/datakeys"
	"github.com/mini-ozone/mini-ozone/om/fleet"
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

	listIsStale atomic.Bool // a container has left the backup since listedAt

	mu          ticks.Mutex
	address     string
	lastOfferAt time.Time // from the gateway at that address
	trouble     string    // of the last gateway that could not serve it

	inquiry *ompb.OriginalInquiry // the last one

	listedAt     time.Time
	onlyInBackup []*dnpb.ContainerReport

	lastRetryAt  time.Time // when all missing blocks were last looked for
	retryDelay   time.Duration
	alreadyTried repair.TriedBlocks // since then
}

// answerBackupState returns the state of the backup, with the optional parts that the request asks for.
func (s *Server) answerBackupState(ctx context.Context, leader *leaderState,
	req *ompb.GetBackupState) (*ompb.BackupState, error) {
	state, err := s.pollBackupState(ctx, leader, req)
	if err != nil {
		return nil, err
	}
	if req.WantGateways {
		state.Gateways = leader.gateways.Running(ctx, leader.since)
	}
	if req.KeyTrial != nil { // a test of whether every running gateway can use the encryption keys
		state.KeyTrial = leader.keyTrials.Poll(req.KeyTrial, leader.gateways.Running(ctx, leader.since))
	}
	if req.DataKeysFrom != nil { // the next page of the list of wrapped data keys
		state.DataKeys, err = s.node.Read(func(tx *table.Txn) *ompb.DataKeyPage {
			return datakeys.Page(tx, req.DataKeysFrom)
		})
	}
	return state, err
}

// pollBackupState returns the state of the store's backup, and advances the work that reads from the backup.
//
// om cannot read the backup itself. It relies on a gateway, which polls every second and offers to serve the backup's
// blocks at req.Address. So each poll drives a running restore, or else the recovery of blocks that were lost.
func (s *Server) pollBackupState(ctx context.Context, leader *leaderState,
	req *ompb.GetBackupState) (*ompb.BackupState, error) {
	if err := leader.backup.mu.LockContext(ctx); err != nil {
		return nil, ozerr.Ended(ctx, "waiting for the state of the restore")
	}
	defer leader.backup.mu.Unlock()

	out := s.newBackupState(leader, req)
	containersToRestore, err := s.readBackupTables(&leader.backup, out)
	if err != nil {
		return out, err
	}

	if out.Restoring {
		if containersToRestore > 0 {
			return out, s.continueRestore(ctx, leader, req, out)
		}
		if err := s.endRestore(ctx, leader); err != nil {
			return nil, err
		}
		out.Restoring = false
	}
	return out, leader.recoverMissingBlocks(out, req.Address)
}

// newBackupState begins the response to a request for the state of the backup. It fills in the fields that the leader
// has in memory. The caller holds leader.backup.mu.
func (s *Server) newBackupState(leader *leaderState, req *ompb.GetBackupState) *ompb.BackupState {
	// During a restore, the backup is registered as a pseudo datanode, whose containers are copied to the real ones.
	pseudoNode := leader.nodes.Get(ompb.BackupNode)
	// A trial restore must copy nothing, so it puts the pseudo datanode into maintenance instead. State accepts nil.
	isTrialRestore := pseudoNode.State() == ompb.InMaintenance

	out := &ompb.BackupState{
		Cluster:   leader.identity.Cluster,
		Recovery:  leader.identity.Recovery,
		Restoring: pseudoNode != nil,
		Trial:     isTrialRestore,
		KeptNs:    int64(s.cfg.Blocks.DeleteGrace), // how long the blocks of deleted objects stay readable
	}

	// After a restore, a caller may ask whether the original store still writes to the same backup. Only gateways can
	// find out, and they send this request regularly. So om stores any question or answer that a request brings, and
	// includes the latest in every response.
	out.Inquiry = leader.backup.relayInquiry(req.Inquiry)

	if req.WantSecretKey { // a restored store needs this key to decrypt the S3 secrets of its users
		out.SecretKey = s.rawSecretKeys
	}
	return out
}

// readBackupTables fills in the fields of out that are stored in the tables. During a restore, it also returns how many
// containers still exist only in the backup. The caller holds backup.mu.
func (s *Server) readBackupTables(backup *backupNode, out *ompb.BackupState) (containersToRestore int, err error) {
	// Listing those containers takes a scan of all containers, so the list is cached for a few seconds.
	isOutdated := backup.listIsStale.Swap(false) || time.Since(backup.listedAt) > backupListMaxAge
	needsRefresh := out.Restoring && isOutdated
	err = s.node.View(func(tx *table.Txn) error {
		out.PurgedNs = table.Backup.Get(tx, nil).GetPurgedNs()
		out.Restore = table.Restore.Get(tx, nil)
		if needsRefresh {
			backup.onlyInBackup = containersInBackup(tx)
			backup.listedAt = time.Now()
		}
		return tx.Err()
	})
	return len(backup.onlyInBackup), err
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
		s.hurryRestore(leader, containersLane)
	}
	return err
}

// copiesFromBackup reports whether a restore is filling the disks.
func (t *leaderState) copiesFromBackup() bool {
	return t.nodes.State(ompb.BackupNode) == ompb.Decommissioning
}

// hurryRestore wakes a lane of the background tasks if a restore is filling the disks. Somebody waits for that, and
// each batch of containers would otherwise wait for the interval of the tasks before and after its copy.
func (s *Server) hurryRestore(leader *leaderState, lane string) {
	if leader.copiesFromBackup() {
		s.tasks.Wake(lane)
	}
}

// deliverRestoreOrders has the datanodes fetch their new orders during a restore, instead of at their next regular
// heartbeat. Orders travel only in the responses to heartbeats, and a probe causes one.
func (s *Server) deliverRestoreOrders(ctx context.Context, leader *leaderState) error {
	if !leader.copiesFromBackup() {
		return nil
	}
	var probes sync.WaitGroup
	for _, info := range leader.nodes.All() {
		id := info.Node.Id
		if id != ompb.BackupNode && leader.orders.HasUnsent(id) {
			// After a failure, the orders wait for the regular heartbeat.
			probes.Go(func() { s.probeDatanode(ctx, info.Node, &dnpb.ProbeRequest{Node: id, Term: leader.term}) })
		}
	}
	probes.Wait()
	return nil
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

// relayInquiry stores q if it is a new question or the answer to the current question, and returns the
// current inquiry. q may be nil. An inquiry asks the gateways of a restored store whether the original store still
// writes to the backup; om only passes it on.
func (b *backupNode) relayInquiry(q *ompb.OriginalInquiry) *ompb.OriginalInquiry {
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

// recoverMissingBlocks arranges for lost blocks to be fetched from the backup. It is called while om answers a
// gateway's periodic request for the state of the backup.
//
// om can read the backup only through a gateway, so the recovery takes two rounds. First, om sets response.Lacking to
// ask the gateway to serve the backup. The gateway's later requests then carry a gatewayAddress, and the fetching can
// begin.
func (t *leaderState) recoverMissingBlocks(response *ompb.BackupState, gatewayAddress string) error {
	// Find out whether containers are still being checked for lost blocks, and whether those checks need the backup.
	mayFindMoreLosses, repairReadsBackup, err := t.repair.Checking()
	if err != nil {
		return err
	}
	// After a restore, tell the caller if it is too early to say that every block has come back.
	wasRestored := response.Restore != nil
	response.Checking = wasRestored && mayFindMoreLosses

	hasMissingBlocks := t.repair.LacksBlocks()
	response.Lacking = hasMissingBlocks || repairReadsBackup // the gateway must keep serving until such a repair ends
	if !hasMissingBlocks || gatewayAddress == "" {
		return nil
	}
	return t.fetchMissingFromBackup(gatewayAddress)
}

// fetchMissingFromBackup schedules repairs that fetch the missing blocks from the backup. It is called whenever a
// gateway offers to serve the backup at gatewayAddress, which is about once a second.
//
// A newly lost block is tried at once. Blocks that were tried before are retried with exponential backoff, because
// somebody may have replaced a damaged file of the backup with a good copy.
func (t *leaderState) fetchMissingFromBackup(gatewayAddress string) error {
	backup := &t.backup
	if time.Since(backup.lastOfferAt) > backupSilence {
		backup.retryDelay = 0 // the backup has only just become available again, so start the backoff over
	}
	backup.lastOfferAt = time.Now()

	if isRetryDue := time.Since(backup.lastRetryAt) >= backup.retryDelay; isRetryDue {
		backup.lastRetryAt = time.Now()
		backup.retryDelay = min(2*backup.retryDelay+15*time.Second, time.Hour) // 15 s, 45 s, 105 s and so on
		// FetchMissing skips the blocks in this set, so emptying the set retries them all.
		backup.alreadyTried = repair.TriedBlocks{}
	}

	backupAsDatanode := &commonpb.Node{Id: ompb.BackupNode, Host: ompb.BackupNode, Address: gatewayAddress}
	return t.repair.FetchMissing(backupAsDatanode, &backup.alreadyTried)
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

// simulateBackupHeartbeat processes a heartbeat on behalf of the backup, which om treats as a datanode during a
// restore.
func (s *Server) simulateBackupHeartbeat(ctx context.Context, leader *leaderState) error {
	hb := &dnpb.Heartbeat{
		Node:         &commonpb.Node{Id: ompb.BackupNode, Host: ompb.BackupNode, Address: leader.backup.address},
		ClusterId:    leader.identity.Cluster,
		Recovery:     leader.identity.Recovery,
		FullReport:   true,
		Containers:   leader.backup.onlyInBackup,
		ReportedTerm: leader.term,
	}

	// The backup is read-only, so it cannot carry out orders. Deletions are confirmed anyway, because om keeps track of
	// a freed block until every replica has confirmed its deletion.
	const ordersPerHeartbeat = 1000
	for _, order := range leader.orders.Pending(ompb.BackupNode, time.Now(), ordersPerHeartbeat) {
		if order.GetDeleteBlocks() != nil {
			hb.DoneOrders = append(hb.DoneOrders, order.Id)
		} else {
			hb.FailedOrders = append(hb.FailedOrders,
				&dnpb.OrderFailure{Id: order.Id, Code: string(ozerr.NotSupported), Reason: "a backup is only read"})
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
