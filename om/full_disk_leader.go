// A leader whose disk is full lets another om lead.

package om

import (
	"context"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/om/membership"
)

// handOverPause is how long an om whose disk is full waits before it transfers leadership again.
// A transfer that fails holds up all requests.
const handOverPause = 5 * time.Minute

// handOverIfDiskFull measures the free space. A leader whose disk is full hands over to an om with space, if there is
// one.
func (s *Server) handOverIfDiskFull() {
	s.measureSpace()
	isDiskFull := s.space.isLow()
	_, isLeader := s.node.Leading()
	leadsWithFullDisk := isDiskFull && isLeader
	if !leadsWithFullDisk || s.member.Voters() < 2 {
		s.space.noSuccessor.Store(false) // no successor is being sought
		return
	}

	// Look for a successor. The outcome also decides whether refused clients are told to retry.
	ctx, cancel := context.WithTimeout(s.ctx, requestTimeout)
	defer cancel()
	oms := s.member.Standings(ctx)
	successor := slices.IndexFunc(oms, func(m membership.Standing) bool {
		isOtherVoter := m.ID != s.cfg.ID && m.Voter
		isUpToDate := m.Answers && m.Info.GetCaughtUp()
		canLead := isOtherVoter && isUpToDate
		hasSpace := m.DiskTrouble == ""
		return canLead && hasSpace
	})
	s.space.noSuccessor.Store(successor < 0)

	// A handover holds up requests, so claimHandOverAttempt limits how often one is tried.
	if successor < 0 || !s.space.claimHandOverAttempt(time.Now()) {
		return
	}
	if err := s.node.Transfer(ctx, oms[successor].ID); err != nil {
		s.log.Warn().Err(err).Msg("leadership stays here although the disk is full")
	}
}

// claimHandOverAttempt reports whether to transfer leadership now. If so, it records the time.
func (d *space) claimHandOverAttempt(now time.Time) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	triedRecently := !d.handed.IsZero() && now.Sub(d.handed) < handOverPause
	if !d.low || triedRecently {
		return false
	}
	d.handed = now
	return true
}
