package om

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// backupDir is the subdirectory of the metadata directory with the backups that are being read.
const backupDir = "backup"

// backupHolders is how many datanodes keep copies of the metadata.
const backupHolders = 3

// backupLag is how long a backup waits for an om that lags. Then the caller asks another one.
const backupLag = 10 * time.Second

// getBackup returns the next part of a backup of the metadata. Followers serve backups too, to take load off the
// leader.
func (s *Server) getBackup(ctx context.Context, req *ompb.GetBackup) (*ompb.Response, error) {
	// The backup must contain everything that was acknowledged before the call, so a follower may have to catch up.
	waitCtx, cancel := context.WithTimeout(ctx, backupLag)
	defer cancel()
	if err := s.node.WaitApplied(waitCtx, req.AtLeast); err != nil {
		return nil, ozerr.Wrap(ozerr.Unavailable, err, "%s lags behind the leader", s.cfg.ID)
	}

	// Every datanode asks for backups, but om chooses only a few datanodes to store them. The others get an empty part,
	// which means that there is nothing new.
	isFromDatanode := req.Node != ""
	isFirstPart := req.Id == "" // requests for further parts name the backup that they continue
	if isFromDatanode && isFirstPart {
		if isChosen, err := s.keepsBackups(req.Node); err != nil || !isChosen {
			return &ompb.Response{Result: &ompb.Response_Backup{Backup: &ompb.BackupPart{}}}, err
		}
	}

	part, err := s.backupPart(ctx, req)
	if err != nil {
		return nil, err
	}
	return &ompb.Response{Result: &ompb.Response_Backup{Backup: part}}, nil
}

// backupPart returns the next part of whichever kind of backup the request asks for.
func (s *Server) backupPart(ctx context.Context, req *ompb.GetBackup) (*ompb.BackupPart, error) {
	if req.WithBlocks {
		return s.wholeStoreBackupPart(ctx, req)
	}
	hasPreviousBackup := req.Term != 0 // the raft term in which that backup ends
	if hasPreviousBackup {
		return s.incrementalBackup(req)
	}
	// A full backup of the metadata is large, so the spool writes it to a file, and serves that file in parts.
	return s.spool.Read(ctx, req, s.node.Stats().Applied)
}

// wholeStoreBackupPart returns a part of the file that a backup of the whole store needs from om. The file has the list
// of the blocks to copy, followed by the metadata.
func (s *Server) wholeStoreBackupPart(ctx context.Context, req *ompb.GetBackup) (*ompb.BackupPart, error) {
	previous := raftnode.Identity{Cluster: req.Cluster, Recovery: req.Recovery}
	if previous != s.node.Identity() {
		// The caller's previous backup is of another cluster, or from before a disaster recovery, so this om's log does
		// not continue it. Drop the fields that describe that backup, which makes this a request for a full backup.
		req = &ompb.GetBackup{WithBlocks: true, Id: req.Id, Offset: req.Offset, ExcludedBuckets: req.ExcludedBuckets}
	}
	return s.spool.Read(ctx, req, s.node.Stats().Applied)
}

// needsFullBackup is the id of a BackupPart which tells the caller that its backup cannot be continued.
const needsFullBackup = "none"

// incrementalBackup returns the entries of the raft log that follow the caller's previous backup of the metadata. That
// backup ends at the index req.Have, in the term req.Term. If it cannot be continued, the result is an empty part with
// the special id needsFullBackup.
func (s *Server) incrementalBackup(req *ompb.GetBackup) (*ompb.BackupPart, error) {
	// changesErr is handled further down, because it does not matter if a full backup is needed anyway.
	changes, lastIndex, lastTerm, changesErr := s.node.Changes(req.Node, req.Have, req.Term)

	// A disaster recovery gives the metadata a new identity, and a backup cannot be continued across it. Read the
	// identity after the changes, so that a recovery among these very changes is noticed too.
	header, err := s.node.Read(s.backupHeader)
	if err != nil {
		return nil, err
	}
	hasOtherIdentity := header.Cluster != req.Cluster || header.Recovery != req.Recovery
	if hasOtherIdentity || errors.Is(changesErr, raftnode.ErrCannotContinueBackup) {
		return &ompb.BackupPart{Id: needsFullBackup}, nil
	}
	if changesErr != nil {
		return &ompb.BackupPart{Index: lastIndex}, ozerr.Wrap(ozerr.Unavailable, changesErr, "read the log")
	}
	if len(changes) == 0 { // the caller is up to date
		return &ompb.BackupPart{Index: lastIndex}, nil
	}

	header.After = req.Have
	header.Index = lastIndex
	header.Term = lastTerm
	return ombackup.ChangesPart(header, changes)
}

// keepsBackups reports whether a datanode should keep copies of the metadata.
func (s *Server) keepsBackups(node string) (keeps bool, err error) {
	err = s.node.View(func(tx *table.Txn) error {
		keeps = slices.Contains(s.backupKeepers(tx), node)
		return nil
	})
	return keeps, err
}

// backupKeepers returns the ids of up to backupHolders datanodes that should keep copies of the metadata. They are in
// service, not dead, and have space, and are taken in the order of their ids. A machine gets a second keeper only if
// there are too few machines.
func (s *Server) backupKeepers(tx *table.Txn) (ids []string) {
	var neighbours []string // on a machine that has a keeper already
	machines := map[fleet.FailureDomain]bool{}
	for _, n := range table.Nodes.Scan(tx, nil, nil) {
		st := s.view.Status(n.GetNode().GetId())
		machine := fleet.DomainOf(n.GetNode())
		isAway := n.State() != ompb.InService || st.Health == fleet.Dead
		switch {
		case isAway || !st.HasDisk(ombackup.MinFree):
			continue
		case machines[machine]:
			neighbours = append(neighbours, st.ID)
		default:
			ids = append(ids, st.ID)
			machines[machine] = true
		}
		if len(ids) == backupHolders {
			break
		}
	}
	return append(ids, neighbours[:min(len(neighbours), backupHolders-len(ids))]...)
}

// makeBackup takes a backup of the current state, without blocking new changes. It passes the backup's header, and a
// function that writes the body, to save.
func (s *Server) makeBackup(req *ompb.GetBackup, save saveBackupFunc) error {
	return s.node.View(func(tx *table.Txn) error {
		header := s.backupHeader(tx)
		if header.Cluster == "" {
			return ozerr.New(ozerr.Unavailable, "%s has no metadata yet", s.cfg.ID)
		}
		if req.WithBlocks {
			return s.makeWholeStoreBackup(tx, req, header, save)
		}
		return save(header, tx.Export) // the metadata alone
	})
}

// saveBackupFunc stores a backup with the given header. It calls writeBody to get the content.
type saveBackupFunc = func(header ombackup.Header, writeBody func(io.Writer) error) error

// makeWholeStoreBackup saves om's part of a backup of the whole store: the list of the blocks that the client has to
// copy, followed by the metadata. If possible, both cover only what is new since the client's previous backup.
func (s *Server) makeWholeStoreBackup(tx *table.Txn, req *ompb.GetBackup, header ombackup.Header,
	save saveBackupFunc) error {
	isIncremental := s.logContinuesBackup(req, header)
	if isIncremental {
		header.After = req.Have // the raft index at which the previous backup ends
	}
	s.retainLogAfter(header) // so that the next backup can be incremental

	excluded := state.ExcludedBuckets(tx, req.ExcludedBuckets)
	header.WithBlocks = true
	header.Excluded = excluded.Hash()
	header.Churn = largestChurn(tx, excluded) // names the bucket whose past versions take the most space

	writeBody := func(w io.Writer) error {
		blocksToCopy := excluded.OtherBlocksSince(tx, header.After) // the new blocks of all buckets but the excluded
		if err := cmp.Or(ombackup.WriteBlocks(w, blocksToCopy), tx.Err()); err != nil {
			return err
		}
		if isIncremental {
			return s.writeChanges(w, req, header)
		}
		return tx.Export(w)
	}
	return save(header, writeBody)
}

// logContinuesBackup reports whether the raft log still has the entries between the caller's previous backup, which req
// describes, and the new backup with the given header. It finds out by trying to read the first of these entries.
func (s *Server) logContinuesBackup(req *ompb.GetBackup, header ombackup.Header) bool {
	_, _, _, err := s.node.ChangesUpTo(backupLogReader, req.Have, req.Term, header.Index, header.Term)
	return err == nil
}

// retainLogAfter keeps the raft log from being trimmed beyond the end of the backup with the given header.
//
// The log is retained from the position at which each named reader has last read. So it is enough to read an empty
// range at that position, which cannot fail.
func (s *Server) retainLogAfter(header ombackup.Header) {
	const reader = backupLogReader + " next" // a second reader, because the current backup may still need older entries
	_, _, _, _ = s.node.ChangesUpTo(reader, header.Index, header.Term, header.Index, header.Term)
}

// largestChurn finds the bucket with the most churn, that is, the most bytes of recently deleted and overwritten
// objects. If a backup is much larger than the live data, its status names this bucket as the cause. Buckets that are
// excluded from the backup do not count.
func largestChurn(tx *table.Txn, excluded state.Excluded) (churn ombackup.Churn) {
	for _, bucket := range table.Buckets.Scan(tx, nil, nil) {
		if excluded[bucket.Id] != nil {
			continue
		}
		churn.LiveBytes += state.BucketUsage(tx, bucket).Bytes // of all buckets together, for comparison

		// A bucket's history has the objects that were deleted or overwritten within its undo window, such as a day.
		history := table.Histories.Get(tx, table.U64(bucket.Id))
		if history.GetBytes() > churn.Bytes {
			clusterDefaults := table.ClusterHistory.Get(tx, nil)
			churn.Bucket = state.NameInBackup(bucket)
			churn.Bytes = history.Bytes
			churn.Window = state.Window(clusterDefaults, history)
		}
	}
	return churn
}

// backupLogReader names the backup of the whole store as a reader of the log.
const backupLogReader = "the store"

// writeChanges writes the metadata of an incremental backup: the entries of the raft log since the previous backup.
func (s *Server) writeChanges(w io.Writer, req *ompb.GetBackup, newBackup ombackup.Header) error {
	// Start at the log position at which the previous backup ends.
	index := req.Have
	term := req.Term
	for index < newBackup.Index {
		// Each reader of the log gives its name, so that the log retains the entries that the reader still needs.
		batch, endIndex, endTerm, err := s.node.ChangesUpTo(backupLogReader, index, term,
			newBackup.Index, newBackup.Term)
		if err != nil {
			return err
		}
		if _, err := w.Write(batch); err != nil {
			return err
		}
		index = endIndex
		term = endTerm
	}
	return nil
}

func (s *Server) backupHeader(tx *table.Txn) ombackup.Header {
	return ombackup.Header{Cluster: state.ClusterID(tx), OM: s.cfg.ID, Index: tx.Index(), Term: tx.Term(),
		Time: time.Now().UTC(), Recovery: state.Recovery(tx), Secure: s.cfg.Secure}
}

// spaceForBackups returns how many bytes the temporary files of backups may take on om's disk. That is all free space
// except what om needs to keep accepting requests.
//
// Uploads stop well before the disk is that full. So even a store that is too full for uploads can be backed up, as
// long as its compressed metadata fits.
func (s *Server) spaceForBackups() (uint64, error) {
	capacity, free, err := s.diskSpace()
	if err != nil {
		return 0, err
	}
	// With this much free space, even an om that has run out of space resumes its normal work.
	neededByOM := levelsOf(s.space.min, capacity).MetadataResumesAt()
	if free < neededByOM {
		return 0, nil
	}
	return free - neededByOM, nil
}
