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
	// backupReports is how often the containers that are only in the backup are looked up.
	backupReports = 3 * time.Second
)

const noGateway = "no gateway serves the backup yet: one must run with the password, and with OZONE_BACKUP_TO or " +
	"OZONE_BACKUP_FROM"

// backupNode is what the leader knows of the backup during a restore.
type backupNode struct {
	offer atomic.Pointer[ompb.GetBackupState] // the last one that was accepted

	mu      ticks.Mutex
	address string
	heard   time.Time // from the gateway at that address
	trouble string    // of the last gateway that could not serve it

	inquiry *ompb.OriginalInquiry // the last one

	counted      time.Time
	onlyInBackup []*dnpb.ContainerReport

	retried    time.Time // when all missing blocks were last looked for
	retryDelay time.Duration
	sought     repair.Sought // since then
}

// answerBackupState returns the state of the backup, with the optional parts that the request asks for.
func (s *Server) answerBackupState(ctx context.Context, t *leaderState,
	req *ompb.GetBackupState) (*ompb.BackupState, error) {
	state, err := s.backupState(ctx, t, req)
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

// backupState returns the state of the backup and of a restore. It ends a restore that is complete. A gateway that sets
// req.Address offers to serve the blocks of the backup there.
func (s *Server) backupState(ctx context.Context, t *leaderState, req *ompb.GetBackupState) (*ompb.BackupState, error) {
	b := &t.backup
	if err := b.mu.LockContext(ctx); err != nil {
		return nil, ozerr.Ended(ctx, "waiting for the state of the restore")
	}
	defer b.mu.Unlock()
	// During a restore, the backup is registered as if it were a datanode. In a trial that node is in maintenance, so
	// that its containers are not copied to the disks.
	node := t.nodes.Get(ompb.BackupNode)
	out := &ompb.BackupState{Cluster: t.identity.Cluster, Recovery: t.identity.Recovery, Restoring: node != nil,
		Trial: node.State() == ompb.InMaintenance, KeptNs: int64(s.cfg.Blocks.DeleteGrace)}
	out.Inquiry = b.noteInquiry(req.Inquiry)
	if req.WantSecretKey {
		out.SecretKey = s.secret
	}
	// The list b.onlyInBackup is renewed every few seconds.
	recount := out.Restoring && time.Since(b.counted) > backupReports
	err := s.node.View(func(tx *table.Txn) error {
		out.PurgedNs = table.Backup.Get(tx, nil).GetPurgedNs()
		out.Restore = table.Restore.Get(tx, nil)
		if recount {
			b.onlyInBackup = containersInBackup(tx)
			b.counted = time.Now()
		}
		return tx.Err()
	})
	if err != nil {
		return out, err
	}
	if out.Restoring && len(b.onlyInBackup) == 0 { // every container has been copied to the disks
		if err := s.endRestore(ctx, t); err != nil {
			return nil, err
		}
		out.Restoring = false
	}
	if out.Restoring {
		err = s.continueRestore(ctx, t, req, out)
	} else {
		err = t.describeMissing(out, req.Address)
	}
	return out, err
}

// continueRestore takes a gateway's offer to serve the backup, and adds the progress of the restore to out. The caller
// holds t.backup.mu.
func (s *Server) continueRestore(ctx context.Context, t *leaderState, req *ompb.GetBackupState,
	out *ompb.BackupState) (err error) {
	b := &t.backup
	// One gateway serves the backup at a time. Another takes over only when that one has fallen silent.
	wasUnserved := time.Since(b.heard) > backupSilence
	mayServe := req.Address == b.address || wasUnserved
	isOffer := req.Address != ""
	if isOffer && mayServe {
		b.address = req.Address
		b.heard = time.Now()
		b.offer.Store(req)
		err = s.backupHeartbeat(ctx, t)
		if wasUnserved {
			t.repair.RunSoon()
		}
	}
	// An offer clears the last error, and a gateway that cannot serve sets it. A mere query leaves it as it is.
	if isOffer || req.Error != "" {
		b.trouble = req.Error
	}
	out.Trouble = b.trouble
	if time.Since(b.heard) > backupSilence {
		out.Trouble = cmp.Or(b.trouble, noGateway)
	}
	for _, r := range b.onlyInBackup {
		out.BytesLeft += r.UsedBytes
	}
	return err
}

// describeBackup returns the backup as a server of a census.
func (s *Server) describeBackup(t *leaderState) safety.Server {
	backup := safety.Server{ID: ompb.BackupNode, Kind: safety.Backup, Title: "the backup"}
	offer := t.backup.offer.Load()
	if offer != nil && s.view.Status(ompb.BackupNode).Health == fleet.Healthy {
		backup.Condition = safety.Good
	}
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

// describeMissing tells a gateway whether blocks are missing, so that it serves the backup. If the gateway does so
// already, at address, the blocks are looked for there.
func (t *leaderState) describeMissing(out *ompb.BackupState, address string) error {
	// checking: further missing blocks may yet be found. fetching: a running check still reads from the backup.
	checking, fetching, err := t.repair.Checking()
	out.Checking = checking && out.Restore != nil // of interest only after a restore
	out.Lacking = fetching
	if err != nil {
		return err
	}
	if !t.repair.LacksBlocks() {
		return nil
	}
	out.Lacking = true
	if address != "" {
		return t.retryBackup(address)
	}
	return nil
}

// retryBackup looks for missing blocks in the backup. It repeats that, since somebody may put back a good copy of a
// damaged file. The delay between attempts grows to an hour, and is reset when a gateway starts serving the backup.
// Newly lost blocks do not wait.
func (t *leaderState) retryBackup(address string) error {
	b := &t.backup
	if time.Since(b.heard) > backupSilence {
		b.retryDelay = 0
	}
	b.heard = time.Now()
	if time.Since(b.retried) >= b.retryDelay {
		b.retried = time.Now()
		b.retryDelay = min(2*b.retryDelay+15*time.Second, time.Hour) // 15 s, 45 s, 105 s and so on
		b.sought = repair.Sought{}                                   // so that all missing blocks count as new
	}
	backup := &commonpb.Node{Id: ompb.BackupNode, Host: ompb.BackupNode, Address: address}
	return t.repair.FetchMissing(backup, &b.sought)
}

// containersInBackup returns what the backup would report. The restore has written the sizes into the rows.
func containersInBackup(tx *table.Txn) (reports []*dnpb.ContainerReport) {
	for _, c := range table.Containers.Scan(tx, nil, nil) {
		if c.InBackup() {
			reports = append(reports, &dnpb.ContainerReport{Id: c.Id, State: dnpb.ContainerState_CLOSED,
				UsedBytes: c.UsedBytes, Blocks: c.Blocks})
		}
	}
	return reports
}

// backupHeartbeat simulates a heartbeat from the backup's datanode. It reports orders to delete blocks as
// done, and all other orders as failed, because a backup is read-only.
func (s *Server) backupHeartbeat(ctx context.Context, t *leaderState) error {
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
