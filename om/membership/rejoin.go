package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/table"
)

// rejoinPatience is how long an om with damaged state looks for a leader before it gives up.
const rejoinPatience = 15 * time.Second

// Open opens this om's raft node, and makes the Member ready for use. If the stored state is unusable, openOrRejoin
// replaces it with the state of the group, or fails if the other oms have no leader.
func (m *Member) Open() (*raftnode.Node, error) {
	node, err := m.openOrRejoin()
	if err != nil {
		return nil, err
	}
	m.node = node

	// The machine's clock may be wrong after a start. Until it is confirmed, the om relies on a time that has certainly
	// passed: that of the last applied change.
	m.Clocks.RecordPastTime(node.LastChangeTime())
	return node, nil
}

// openOrRejoin opens the raft node. A state that is damaged, or differs from the group's, is never repaired. If the
// other oms have a leader, which holds all acknowledged changes, the state is moved aside, and the node rejoins the
// group empty. Without a leader, the result is an error.
func (m *Member) openOrRejoin() (*raftnode.Node, error) {
	if err := m.checkKeys(); err != nil {
		return nil, err
	}
	if err := m.checkNoDuplicateOM(); err != nil {
		return nil, err
	}
	node, err := raftnode.Open(m.raftConfig())
	if !errors.Is(err, raftnode.ErrDamaged) && !errors.Is(err, raftnode.ErrDiverged) {
		return node, err
	}
	if m.peers == nil {
		return nil, fmt.Errorf("%w; this metadata server has no peers to get it from: %s", err, m.howToRestore())
	}
	m.setStatus("its state cannot be used; looking for a leader to rejoin the group: " + err.Error())
	m.log.Error().Err(err).Msg("the state cannot be used; looking for a leader to rejoin the group")
	leader, whyNoLeader := m.findLeader()
	if leader == "" {
		return nil, fmt.Errorf(
			"%w; could not rejoin the group: no leader of the other metadata servers was found (%s): "+
				"start them first", err, whyNoLeader)
	}
	aside, moveErr := raftnode.QuarantineState(m.cfg.Dir, err, time.Now())
	if moveErr != nil {
		return nil, errors.Join(err, fmt.Errorf("quarantine the unusable state: %w", moveErr))
	}
	m.log.Error().Err(err).Str("moved_to", aside).Str("leader", leader).
		Msg("moved the unusable state away, rejoining the group; delete it after you have examined it")
	return raftnode.Open(m.raftConfig())
}

// adviseAfterFailure adds the steps of a restore to the error of a corrupt table. An om with peers or a journal needs
// no advice, because it replaces damaged tables by itself at its next start.
func (m *Member) adviseAfterFailure(err error) error {
	hasOtherCopy := m.peers != nil || m.cfg.Raft.Journal != nil
	if hasOtherCopy || !errors.Is(err, table.ErrCorrupt) {
		return err
	}
	return fmt.Errorf("%w; check the disk and start again, which verifies the metadata; if it is damaged, %s",
		err, m.howToRestore())
}

// howToRestore names the commands that replace the metadata of the only om with its newest backup.
func (m *Member) howToRestore() string {
	dir := m.cfg.Dir
	backups := cmp.Or(m.cfg.Backups, "DIRECTORY_OF_A_DATANODE/om-backup")
	return fmt.Sprintf("move %s aside, restore the newest backup with `ozone admin om restore %s --to %s --id %s`, "+
		"and copy back any files *.key; docs/guides/metadata-recovery.md has the details", dir, backups, dir, m.cfg.ID)
}

// findLeader polls the other oms until one of them is the leader, and returns its id. After rejoinPatience, it gives up
// and returns an explanation for the operator instead.
func (m *Member) findLeader() (leader, whyNone string) {
	ctx, cancel := context.WithTimeout(m.ctx, rejoinPatience)
	defer cancel()
	whyNone = "they have no cluster yet" // unless the responses give a more specific reason
	for {
		responses := m.askPeers(ctx)
		for id, response := range responses {
			leads := response.hasState() && response.info.Leader == id
			if leads && !m.hasOtherSecretKey(response.info) {
				return id, ""
			}
		}

		// chooseGroup changes nothing. It is called for its description of what keeps an om from joining these peers.
		if _, obstacle := m.chooseGroup(responses); obstacle != "" {
			whyNone = obstacle
		}
		if !ticks.Sleep(ctx, askPause) {
			return "", whyNone
		}
	}
}
