// The changes that give the settings of a bucket their earlier values, once an undo has been planned.

package revert

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// carryOut gives one setting of a bucket its earlier value. The history stores such a value as the request
// that sets it, so in most cases only the bucket has to be filled in.
func (s *Service) carryOut(ctx context.Context, req *ompb.Request, step step) error {
	ref := req.GetUndoSettings().Ref
	switch to := step.toRestore.Value.(type) {
	case *ompb.Setting_Quota:
		to.Quota.Of = &ompb.UsageScope{Scope: &ompb.UsageScope_Bucket{Bucket: ref}}
		return s.proposeFor(ctx, req, to.Quota)
	case *ompb.Setting_Rules:
		return s.restoreRules(ctx, req, to.Rules)
	case *ompb.Setting_Targets:
		return s.restoreTargets(ctx, req, step.current.GetTargets().Targets, to.Targets.Targets)
	}

	// All other settings are properties of the bucket, and are stored as SetBucket requests.
	setBucket := step.toRestore.GetProperty()
	setBucket.Ref = ref
	if step.suspendsVersioning() { // versioning cannot return to "never enabled"
		setBucket.Change = &ompb.SetBucket_Versioning{Versioning: "Suspended"}
	}
	if setBucket.GetNoObjectLock() { // allowed only after a search has found no locked version
		return s.turnOffObjectLock(ctx, req, setBucket)
	}
	return s.proposeFor(ctx, req, setBucket)
}

// turnOffObjectLock proposes turnOff, the change that disables object lock in a bucket, provided that nothing in the
// bucket is locked.
func (s *Service) turnOffObjectLock(ctx context.Context, req *ompb.Request, turnOff *ompb.SetBucket) error {
	// Remove the default retention before the checks. Even if object lock has to stay on, new objects are then no
	// longer locked by default.
	removeDefault := lockWithoutDefaultRetention()
	removeDefault.Ref = turnOff.Ref
	if err := s.proposeFor(ctx, req, removeDefault); err != nil {
		return err
	}
	// A store that is configured to treat locks as final never turns object lock off.
	if err := s.checkMayRelease(); err != nil {
		return err
	}
	if err := s.checkNothingLocked(turnOff.Ref); err != nil {
		return err
	}
	return s.proposeFor(ctx, req, turnOff)
}

// restoreRules gives a bucket its earlier rules of replication. If those are no longer valid, it leaves the bucket
// without any rules, and returns an error that says so.
func (s *Service) restoreRules(ctx context.Context, req *ompb.Request, earlier *ompb.ChangeTargets_Rules) error {
	setRules := func(rules *ompb.ChangeTargets_Rules) error {
		change := &ompb.ChangeTargets_Rules_{Rules: rules}
		return s.proposeFor(ctx, req, &ompb.ChangeTargets{Ref: req.GetUndoSettings().Ref, Change: change})
	}
	restoreErr := setRules(earlier)
	if !errors.Is(restoreErr, ozerr.InvalidArgument) {
		return restoreErr // nil on success
	}

	// The earlier rules were refused, for example because one of their targets is gone. The present rules must go
	// all the same: they may be an attacker's, and would keep sending objects to another store.
	noRules := &ompb.ChangeTargets_Rules{}
	if err := setRules(noRules); err != nil {
		return restoreErr // the first error says why the undo has failed
	}
	return ozerr.Wrap(ozerr.InvalidArgument, restoreErr, "the bucket has no rules now")
}

// restoreTargets moves from the present targets of replication (from) towards the earlier ones (to). It removes the
// added targets. A removed target cannot come back, because the history has no secrets, so the error asks the user to
// add it.
func (s *Service) restoreTargets(ctx context.Context, req *ompb.Request, from, to []*ompb.ReplicationTarget) error {
	contains := func(all []*ompb.ReplicationTarget, t *ompb.ReplicationTarget) bool {
		return slices.ContainsFunc(all, func(other *ompb.ReplicationTarget) bool {
			return proto.Equal(other.Address, t.Address)
		})
	}
	var problems []string
	for _, t := range from {
		if contains(to, t) {
			continue
		}
		remove := &ompb.ChangeTargets{
			Ref: req.GetUndoSettings().Ref, Target: t.Id, Change: &ompb.ChangeTargets_Remove{Remove: true},
		}
		if err := s.proposeFor(ctx, req, remove); err != nil {
			problems = append(problems, fmt.Sprintf("%s/%s remains: %v", t.Address.Url, t.Address.Bucket, err))
		}
	}
	for _, t := range to {
		if !contains(from, t) {
			problems = append(problems, fmt.Sprintf("add %s/%s again with its secret", t.Address.Url, t.Address.Bucket))
		}
	}
	if len(problems) > 0 {
		return ozerr.New(ozerr.InvalidBucketState, "%s", strings.Join(problems, "; "))
	}
	return nil
}
