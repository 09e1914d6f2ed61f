package om

import (
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/om/revert"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// answerRevert answers UndoSettings and ReleaseLocks.
func (s *Server) answerRevert(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	if err := s.node.ReadIndex(ctx); err != nil {
		return nil, err
	}
	service := &revert.Service{
		MayRelease: s.cfg.ReleaseLocks, Log: s.log, Now: s.member.Clocks.Now, View: s.node.View, Write: s.write,
	}
	if req.GetUndoSettings() != nil {
		undone, err := service.UndoSettings(ctx, req)
		return &ompb.Response{Result: &ompb.Response_SettingsUndo{SettingsUndo: undone}}, err
	}
	released, err := service.ReleaseLocks(ctx, req)
	return &ompb.Response{Result: &ompb.Response_ReleasedLocks{ReleasedLocks: released}}, err
}

// countsAgainstSettingsBudget reports whether a request counts against the limit on how often a user may change bucket
// settings and IAM.
func countsAgainstSettingsBudget(req *ompb.Request) bool {
	switch {
	case req.GetSetBucket() != nil, req.GetChangeTargets() != nil, req.GetSetQuota() != nil:
		return true
	case req.GetChangeIam() != nil:
		// The user who has signed the request at a gateway is charged. Without a signer, nobody is.
		return req.HasSigner()
	}
	return false
}

// chargeSettings counts a change of a setting against its user's budget, and returns an error if the user floods the
// history of settings. Undos are exempt, and requests that take rights away are never refused.
func (s *Server) chargeSettings(req *ompb.Request) error {
	if req.UndoesSetting || !countsAgainstSettingsBudget(req) {
		return nil
	}
	if _, leads := s.node.Leading(); !leads {
		return nil // the proposal will fail with NotLeader and the leader's address
	}
	// The history of settings takes space on om's disk, so a change costs more while that space is scarce.
	isLowOnSpace := s.space.isLow()
	err := s.settings.Charge(req, time.Now(), isLowOnSpace)
	if err != nil && s.takesRightsAway(req) {
		return nil
	}
	return err
}
