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
			return &ompb.Response{Result: &ompb.Response_Backup{Backup: &ompb.BackupPart{}}}, err
		}
	}
	part, err := s.backupPart(ctx, req)
	if err != nil {
		return nil, err
	}
	return &ompb.Response{Result: &ompb.Response_Backup{Backup: part}}, nil
}

// backupPart returns a part of a base, or the changes that continue the caller's backup.
func (s *Server) backupPart(ctx context.Context, req *ompb.GetBackup) (*ompb.BackupPart, error) {
	own := s.node.Identity()
	isOfOtherMetadata := own.Cluster != req.Cluster || own.Recovery != req.Recovery
	if req.WithBlocks && isOfOtherMetadata {
		// This log does not continue the caller's backup. Without the caller's position, the request gets a new base.
		req = &ompb.GetBackup{WithBlocks: true, Id: req.Id, Offset: req.Offset, ExcludedBuckets: req.ExcludedBuckets}
	}
	if req.Term == 0 || req.WithBlocks {
		return s.spool.Read(ctx, req, s.node.Stats().Applied)
	}
	changes, index, term, err := s.node.Changes(req.Node, req.Have, req.Term)
	h, headerErr := raftnode.Read(s.node, s.backupHeader) // afterwards, so that no recovery is among the changes
	switch {
	case headerErr != nil:
		return nil, headerErr
	case errors.Is(err, raftnode.ErrNoChanges), h.Cluster != req.Cluster, h.Recovery != req.Recovery:
		return &ompb.BackupPart{Id: "none"}, nil // the caller needs a new base
	case err != nil || len(changes) == 0: // Wrap returns nil for nil
		return &ompb.BackupPart{Index: index}, ozerr.Wrap(ozerr.Unavailable, err, "read the log")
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

// backupKeepers returns the ids of the datanodes that should keep copies of the metadata: the first backupHolders that
// are in service, not dead, and have space, in the order of their ids. Datanodes on different machines come first.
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

// makeBackup writes a backup of the current state. It does not block new changes.
func (s *Server) makeBackup(req *ompb.GetBackup, write func(ombackup.Header, func(io.Writer) error) error) error {
	return s.node.View(func(tx *table.Txn) error {
		h := s.backupHeader(tx)
		if h.Cluster == "" {
			return ozerr.New(ozerr.Unavailable, "%s has no metadata yet", s.cfg.ID)
		}
		if !req.WithBlocks {
			return write(h, tx.Export)
		}
		// If the log still reaches back to the caller's last backup, the changes since then replace a full export.
		metadata := tx.Export
		if _, _, _, err := s.node.ChangesUpTo(storeBackup, req.Have, req.Term, h.Index, h.Term); err == nil {
			h.After = req.Have
			metadata = func(w io.Writer) error { return s.writeChanges(w, req, h) }
		}
		// This empty read makes om keep its log from here on, for the changes after this backup.
		_, _, _, _ = s.node.ChangesUpTo(storeBackup+" next", h.Index, h.Term, h.Index, h.Term)
		excluded := state.ExcludedBuckets(tx, req.ExcludedBuckets)
		h.WithBlocks = true
		h.Excluded = excluded.Hash()
		h.Churn = largestChurn(tx, excluded)
		return write(h, func(w io.Writer) error {
			if err := cmp.Or(ombackup.WriteBlocks(w, excluded.OtherBlocksSince(tx, h.After)), tx.Err()); err != nil {
				return err
			}
			return metadata(w)
		})
	})
}

// largestChurn finds the included bucket with the largest history.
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

// writeChanges writes the entries of the log between the caller's backup and a new one.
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
