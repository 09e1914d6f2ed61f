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

// getBackup answers GetBackup. Followers answer it too, to take load off the leader. They wait for
// the changes up to GetBackup.at_least, so a backup contains everything acknowledged before the call.
func (s *Server) getBackup(ctx context.Context, req *ompb.GetBackup) (*ompb.Response, error) {
	waiting, cancel := context.WithTimeout(ctx, backupLag)
	defer cancel()
	if err := s.node.WaitApplied(waiting, req.AtLeast); err != nil {
		return nil, ozerr.Wrap(ozerr.Unavailable, err, "%s lags behind the leader", s.cfg.ID)
	}
	if req.Id == "" && req.Node != "" { // a datanode asks for a new backup, but only a few are to keep one
		if keeps, err := s.keepsBackups(req.Node); err != nil || !keeps {
			// An empty part tells the datanode that there is nothing new.
			return &ompb.Response{Result: &ompb.Response_Backup{Backup: &ompb.BackupPart{}}}, err
		}
	}
	part, err := s.backupPart(ctx, req)
	if err != nil {
		return nil, err
	}
	return &ompb.Response{Result: &ompb.Response_Backup{Backup: part}}, nil
}

// backupPart returns a part of a full backup (a base), or the changes that continue the caller's backup. req.Have and
// req.Term identify the last log entry in that backup.
func (s *Server) backupPart(ctx context.Context, req *ompb.GetBackup) (*ompb.BackupPart, error) {
	own := s.node.Identity()
	isOfOtherMetadata := own.Cluster != req.Cluster || own.Recovery != req.Recovery
	if req.WithBlocks && isOfOtherMetadata {
		// This log does not continue the caller's backup. Without the caller's position, the request gets a new base.
		req = &ompb.GetBackup{WithBlocks: true, Id: req.Id, Offset: req.Offset, ExcludedBuckets: req.ExcludedBuckets}
	}
	// A base (no term), and anything for a backup of the whole store (WithBlocks), is served in parts from a file.
	if req.Term == 0 || req.WithBlocks {
		return s.spool.Read(ctx, req, s.node.Stats().Applied)
	}
	changes, index, term, changesErr := s.node.Changes(req.Node, req.Have, req.Term)
	// The header is read after the changes, so that a recovery among them shows as a mismatch below.
	h, headerErr := raftnode.Read(s.node, s.backupHeader)
	switch {
	case headerErr != nil:
		return nil, headerErr
	case errors.Is(changesErr, raftnode.ErrNoChanges), h.Cluster != req.Cluster, h.Recovery != req.Recovery:
		return &ompb.BackupPart{Id: "none"}, nil // the caller needs a new base
	case changesErr != nil:
		return &ompb.BackupPart{Index: index}, ozerr.Wrap(ozerr.Unavailable, changesErr, "read the log")
	case len(changes) == 0:
		return &ompb.BackupPart{Index: index}, nil
	}
	h.After = req.Have
	h.Index = index
	h.Term = term
	return ombackup.ChangesPart(h, changes)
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

// makeBackup writes a backup of the current state. It does not block new changes. write stores the backup, given its
// header and a function that writes its body.
func (s *Server) makeBackup(req *ompb.GetBackup, write func(ombackup.Header, func(io.Writer) error) error) error {
	return s.node.View(func(tx *table.Txn) error {
		h := s.backupHeader(tx)
		if h.Cluster == "" {
			return ozerr.New(ozerr.Unavailable, "%s has no metadata yet", s.cfg.ID)
		}
		if !req.WithBlocks { // a backup of the metadata alone
			return write(h, tx.Export)
		}
		// If the log still reaches back to the caller's last backup, the changes since then replace a full export.
		writeMetadata := tx.Export
		if _, _, _, err := s.node.ChangesUpTo(storeBackup, req.Have, req.Term, h.Index, h.Term); err == nil {
			h.After = req.Have
			writeMetadata = func(w io.Writer) error { return s.writeChanges(w, req, h) }
		}
		// This empty read makes om keep its log from here on, for the changes after this backup.
		_, _, _, _ = s.node.ChangesUpTo(storeBackup+" next", h.Index, h.Term, h.Index, h.Term)
		excluded := state.ExcludedBuckets(tx, req.ExcludedBuckets)
		h.WithBlocks = true
		h.Excluded = excluded.Hash()
		h.Churn = largestChurn(tx, excluded)
		// A backup of the whole store begins with the list of the new blocks that the caller has to copy.
		return write(h, func(w io.Writer) error {
			if err := cmp.Or(ombackup.WriteBlocks(w, excluded.OtherBlocksSince(tx, h.After)), tx.Err()); err != nil {
				return err
			}
			return writeMetadata(w)
		})
	})
}

// largestChurn finds the bucket with the most bytes of past versions, among those that the backup includes. LiveBytes
// is the size of all included buckets together.
func largestChurn(tx *table.Txn, excluded state.Excluded) (churn ombackup.Churn) {
	for _, b := range table.Buckets.Scan(tx, nil, nil) {
		if excluded[b.Id] != nil {
			continue
		}
		churn.LiveBytes += state.BucketUsage(tx, b).Bytes
		if h := table.Histories.Get(tx, table.U64(b.Id)); h.GetBytes() > churn.Bytes {
			churn.Bucket = state.NameInBackup(b)
			churn.Bytes = h.Bytes
			churn.Window = state.Window(table.ClusterHistory.Get(tx, nil), h)
		}
	}
	return churn
}

// storeBackup names the backup of the whole store as a reader of the log.
const storeBackup = "the store"

// writeChanges writes the entries of the raft log from the backup that the caller has (req.Have) up to the new backup
// with the header h, batch by batch.
func (s *Server) writeChanges(w io.Writer, req *ompb.GetBackup, h ombackup.Header) (err error) {
	var changes []byte
	index := req.Have
	term := req.Term
	for index < h.Index {
		changes, index, term, err = s.node.ChangesUpTo(storeBackup, index, term, h.Index, h.Term)
		if err != nil {
			return err
		}
		if _, err := w.Write(changes); err != nil {
			return err
		}
	}
	return nil
}

func (s *Server) backupHeader(tx *table.Txn) ombackup.Header {
	return ombackup.Header{Cluster: state.ClusterID(tx), OM: s.cfg.ID, Index: tx.Index(), Term: tx.Term(),
		Time: time.Now().UTC(), Recovery: state.Recovery(tx), Secure: s.cfg.Secure}
}

// spaceForBackups returns how many bytes backups may use. Like compactions, backups leave what om needs. Uploads leave
// more than that, so a full store can still be backed up if its compressed metadata fit into the difference.
func (s *Server) spaceForBackups() (uint64, error) {
	capacity, free, err := s.diskSpace()
	if err != nil {
		return 0, err
	}
	reserve := levelsOf(s.space.min, capacity).MetadataResumesAt()
	return free - min(reserve, free), nil
}
