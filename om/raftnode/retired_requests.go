package raftnode

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
)

// errRetired means that an entry cannot be applied, see ompb.Request.HasRetiredField. Nothing is damaged.
var errRetired = errors.New(`the log has a step of "ozone admin revoke" that only version rc.2 can apply: ` +
	"start or restore with that version, wait until the server has caught up, stop it normally, and upgrade again")

// journalCheckedFile in the directory says that the table can be built again from the journal by this version.
const journalCheckedFile = "journal-checked"

// keepJournalReplayable makes sure that, after an upgrade, a lost metadata table could still be rebuilt from the
// journal. A rebuild imports the journal's base, which is an export of the table at baseIndex, and replays the log
// entries after it.
func (n *Node) keepJournalReplayable(baseIndex, appliedIndex uint64) error {
	marker := filepath.Join(n.cfg.Dir, journalCheckedFile)
	if _, err := os.Stat(marker); err == nil {
		return nil // an earlier start has done this already
	}

	err := n.checkJournalDecodes(baseIndex, appliedIndex)
	if errors.Is(err, errRetired) {
		// The earlier version has applied a kind of request that this version no longer supports. A new base includes
		// the effect of that request, so it never has to be replayed.
		err = n.fsm.writeBase(n.ctx, n.cfg.Journal)
	}
	if err != nil {
		return err
	}
	return os.WriteFile(marker, nil, 0o600) // not synced: if the marker is lost, the next start just checks again
}

// checkJournalDecodes checks that this version can decode the journal's entries from after+1 to last. It reads whole
// batches, so it may check some later entries too.
func (n *Node) checkJournalDecodes(after, last uint64) error {
	for after < last {
		logs, err := journalEntries(n.cfg.Journal, after+1)
		if err != nil || len(logs) == 0 {
			return errors.Join(ErrCorruptLog, err)
		}
		for _, l := range logs {
			if l.Type != raft.LogCommand {
				continue
			}
			level, bodies, err := splitEntry(n.cfg.Release, l.Data)
			if err != nil {
				return err
			}
			if _, err := decodeRequests(n.cfg.Release, level, bodies); err != nil {
				return err
			}
		}
		after = logs[len(logs)-1].Index
	}
	return nil
}
