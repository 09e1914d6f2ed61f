package revert

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketsetting"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	maxUsers     = 100 // in a response
	usersOfAStep = 5
)

// settingsPlan is what an undo does to the settings of a bucket.
type settingsPlan struct {
	*ompb.SettingsUndo
	request   *ompb.UndoSettings
	bucket    *ompb.BucketInfo
	at, until uint64 // raft indexes
	steps     []step
}

// step gives one setting an earlier value.
type step struct {
	*ompb.SettingsUndo_Step
	from, to *ompb.Setting
}

func (s step) suspendsVersioning() bool {
	return s.Setting == bucketsetting.Versioning && s.to.GetProperty().GetVersioning() != "Enabled"
}

// returnsToDefaultOfOneCopy reports whether the step would revert the redundancy that a bucket got when its store
// grew. A single copy that somebody has chosen has the scheme "none".
func (s step) returnsToDefaultOfOneCopy() bool {
	from := s.from.GetProperty().GetReplicationConfig()
	to := s.to.GetProperty().GetReplicationConfig()
	toDefaultOfOne := to.GetReplication() == ompb.ReplicationOne && to.GetScheme() != ompb.SchemeNone
	return toDefaultOfOne && from.GetReplication() != ompb.ReplicationOne
}

// withoutUnblocking restricts the step that reverts a public access block, so that it only turns switches on. Those
// that are on now stay, because they may be all that keeps the objects private. If the step would have turned one off,
// the result has a step that only explains this to the user.
func (s step) withoutUnblocking() []step {
	present := s.from.GetProperty().GetPublicAccessBlock()
	earlier := s.to.GetProperty().GetPublicAccessBlock()
	union := blockingAll(present, earlier)
	if proto.Equal(union, blockingAll(earlier)) { // the step turns nothing off
		return []step{s}
	}
	notice := step{SettingsUndo_Step: proto.CloneOf(s.SettingsUndo_Step)}
	notice.Stays = `an undo turns none of its switches off; "aws s3api put-public-access-block" does that`
	if proto.Equal(union, present) { // the step turns nothing on
		return []step{notice}
	}
	property := &ompb.SetBucket{Change: &ompb.SetBucket_PublicAccessBlock{PublicAccessBlock: union}}
	s.to = &ompb.Setting{Value: &ompb.Setting_Property{Property: property}}
	return []step{s, notice}
}

// blockingAll returns a block with every switch that is on in one of the blocks, which may be nil.
func blockingAll(blocks ...*ompb.PublicAccessBlock) *ompb.PublicAccessBlock {
	all := &ompb.PublicAccessBlock{}
	for _, block := range blocks {
		proto.Merge(all, block)
	}
	return all
}

// UndoSettings gives the settings of a bucket their earlier values. With DeletedId, it only compares them with those of
// a deleted bucket; without a setting or a point in time, it only lists who has changed them.
// If one setting cannot be undone, its step has the error, and the others follow.
func (s *Service) UndoSettings(ctx context.Context, req *ompb.Request) (*ompb.SettingsUndo, error) {
	r := req.GetUndoSettings()
	p := &settingsPlan{SettingsUndo: &ompb.SettingsUndo{}, request: r}
	var err error
	switch {
	case r.DeletedId != 0:
		err = s.inBucket(r.Ref, p.addDifferences)
		return p.SettingsUndo, err
	case r.Setting != "":
		err = s.inBucket(r.Ref, p.addNamedStep)
	case r.At != nil:
		err = s.inBucket(r.Ref, p.addSteps)
	default:
		err = s.inBucket(r.Ref, p.addUsers)
		return p.SettingsUndo, err
	}
	if err != nil {
		return nil, err
	}
	for _, step := range p.steps {
		p.Steps = append(p.Steps, step.SettingsUndo_Step)
		// Stays has the reason why this setting is only reported, and not reverted.
		if step.Stays != "" {
			continue
		}
		err := checkPolicyName(p.bucket, step.to)
		if err == nil && !r.DryRun {
			err = s.carryOut(ctx, req, step)
			auditRecord(s.Log, req, "UndoSettings", r.Ref).Str("setting", step.Setting).Err(err).Msg("audit")
		}
		step.Error = ozerr.ToProto(err)
	}
	err = s.View(func(tx *table.Txn) error {
		p.AfterIndex = tx.Index()
		return nil
	})
	return p.SettingsUndo, err
}

// addNamedStep plans to give one setting exactly the value that it had before a change.
func (p *settingsPlan) addNamedStep(tx *table.Txn, b *ompb.BucketInfo) error {
	name := p.request.Setting
	to := state.SettingBefore(tx, b, name, p.request.ChangeIndex)
	if to == nil || !slices.Contains(bucketsetting.Names(), name) {
		return ozerr.New(ozerr.InvalidArgument, "the history has no such change of the setting %.40q", name)
	}
	p.bucket = b
	p.steps = []step{{&ompb.SettingsUndo_Step{Setting: name}, state.Setting(tx, b, name), to}}
	return nil
}

// addDifferences compares b with a deleted bucket. Earlier values count too, because an attacker can give the old
// bucket the settings of the new one before deleting it.
func (p *settingsPlan) addDifferences(tx *table.Txn, b *ompb.BucketInfo) error {
	deleted, err := deletedBucket(tx, p.request.DeletedId)
	if err != nil {
		return err
	}
	p.CreatedBy = b.CreatedBy
	for _, name := range bucketsetting.Names() {
		same := proto.Equal(state.Setting(tx, b, name), state.Setting(tx, deleted, name))
		if !same || hasChanged(tx, deleted.Id, name) {
			p.Differing = append(p.Differing, name)
		}
	}
	return nil
}

// addUsers lists who has changed which settings, the earliest first.
func (p *settingsPlan) addUsers(tx *table.Txn, b *ompb.BucketInfo) error {
	users := map[string]*ompb.SettingsUndo_User{}
	for _, name := range bucketsetting.Names() {
		for _, change := range changesOf(tx, b.Id, name, 0) {
			if change.ByUndo {
				continue
			}
			change.By.User = userOf(change.By) // gives an anonymous author a name
			u := users[change.By.User]
			if u == nil {
				u = &ompb.SettingsUndo_User{First: change.By}
				users[change.By.User] = u
			}
			if change.By.Index() < u.First.Index() {
				u.First = change.By
			}
			// The changes of a setting come in a row, so Compact lists each name once.
			u.Settings = slices.Compact(append(u.Settings, name))
		}
	}
	p.Users = slices.SortedFunc(maps.Values(users), func(a, b *ompb.SettingsUndo_User) int {
		return bytes.Compare(a.First.Position, b.First.Position)
	})
	p.Users = p.Users[:min(len(p.Users), maxUsers)]
	return nil
}

// addSteps plans the undo. It accepts the same points in time as the undo of the objects.
func (p *settingsPlan) addSteps(tx *table.Txn, b *ompb.BucketInfo) error {
	r := p.request
	// The plan for the objects is needed only to translate the points in time to raft indexes.
	resp := state.Read(tx, ompb.New(&ompb.PlanUndo{
		Ref: r.Ref, At: r.At, Until: r.Until, Exact: r.Exact, AcceptIncomplete: true, Limit: 1,
	}))
	if resp.Error != nil {
		return ozerr.FromProto(resp.Error)
	}
	p.bucket = b
	p.BeforeIndex = tx.Index()
	p.at = resp.GetUndoPlan().AtIndex
	p.until = resp.GetUndoPlan().UntilIndex
	oldest := table.ClusterHistory.Get(tx, nil).GetOldestNs()
	mayHaveExpired := oldest > b.CreatedNs // some changes of the bucket's settings
	// If the undo goes back further than the history of settings, tell the user from when on changes are known.
	if mayHaveExpired && p.beginsBefore(tx, oldest) {
		p.KnownFromNs = oldest
	}
	// Versioning is suspended last, because object lock and rules of replication prevent that until they are reverted.
	var last []step
	for _, name := range bucketsetting.Names() {
		switch s := p.stepFor(tx, name); {
		case s.to == nil || proto.Equal(s.from, s.to): // nothing to revert
		case s.suspendsVersioning():
			last = append(last, s)
		case name == bucketsetting.PublicAccessBlock && s.Stays == "":
			p.steps = append(p.steps, s.withoutUnblocking()...)
		default:
			p.steps = append(p.steps, s)
		}
	}
	p.steps = append(p.steps, last...)
	return nil
}

// beginsBefore reports whether the undo goes back to before the time ns.
func (p *settingsPlan) beginsBefore(tx *table.Txn, ns int64) bool {
	if p.at < state.IndexAt(tx, ns) {
		return true
	}
	requested := p.request.At.GetTimeNs()
	return requested != 0 && requested < ns
}

// stepFor plans the undo of one setting. The flags --by and --until select changes, and the setting returns to its
// value from before the first of them. If the setting has not changed at all, step.to is nil. If it must not be
// reverted, Stays has the reason.
func (p *settingsPlan) stepFor(tx *table.Txn, name string) step {
	s := step{SettingsUndo_Step: &ompb.SettingsUndo_Step{Setting: name}, from: state.Setting(tx, p.bucket, name)}
	// Has the loop seen a selected change, and after it one that is neither selected nor an undo?
	hasSelected := false
	changedAgain := false

	for _, change := range changesOf(tx, p.bucket.Id, name, p.at) {
		user := userOf(change.By)
		ofUser := p.request.By == "" || p.request.By == user
		selected := ofUser && change.By.Index() <= p.until
		isFirstSelected := selected && !hasSelected
		// The step begins at the first change, so that others' changes can be reported. It begins anew at the first
		// selected one.
		if s.to == nil || isFirstSelected {
			s.to = change.Before
			s.ChangedNs = change.By.DateNs
			s.Users = nil
			hasSelected = selected
		}
		s.Users = addName(s.Users, user, usersOfAStep)
		mustStay := !selected && !change.ByUndo
		if hasSelected && mustStay {
			changedAgain = true
		}
	}
	return p.restrictStep(s, hasSelected, changedAgain)
}

// restrictStep limits a step to what this undo may do. If the setting must not be reverted, Stays gets the reason.
// hasSelected says that --by and --until select a change of the setting. changedAgain says that an unselected change
// has followed.
func (p *settingsPlan) restrictStep(s step, hasSelected, changedAgain bool) step {
	at := p.request.At.GetTimeNs()
	unlocks := s.to.GetProperty().GetNoObjectLock()
	switch {
	case at != 0 && at < p.bucket.CreatedNs:
		s.Stays = "the bucket did not exist at that point in time"
	case s.suspendsVersioning() && p.bucket.Versioning == "Suspended":
		s.Stays = "it is suspended, and cannot be turned off entirely"
	case s.returnsToDefaultOfOneCopy():
		s.Stays = `the earlier default was one copy, which only "ozone sh bucket set-replication-config" brings back`
	case !hasSelected:
		s.Stays = "only an undo without --by and --until reverts it"
	case changedAgain:
		s.Stays = "it was changed again, so only an undo without --by and --until reverts it"
	case s.from.GetProperty().GetObjectOwnership() == "BucketOwnerEnforced":
		s.Stays = `an undo does not turn ACLs on again; "aws s3api put-bucket-ownership-controls" does that`
	case p.request.Exact: // may turn off object lock and versioning, so the cases below do not apply
	case unlocks && p.bucket.ObjectLock.GetMode() != "": // object lock stays on, but loses its default retention
		s.to = &ompb.Setting{Value: &ompb.Setting_Property{Property: withoutDefault(nil)}}
	case unlocks, s.suspendsVersioning():
		s.Stays = "only --exact turns it off"
	}
	return s
}

func withoutDefault(ref *ompb.BucketRef) *ompb.SetBucket {
	return &ompb.SetBucket{Ref: ref, Change: &ompb.SetBucket_ObjectLock{ObjectLock: &ompb.ObjectLock{}}}
}

// carryOut proposes the changes that give a setting the value step.to.
func (s *Service) carryOut(ctx context.Context, req *ompb.Request, step step) error {
	ref := req.GetUndoSettings().Ref
	switch to := step.to.Value.(type) {
	case *ompb.Setting_Quota:
		to.Quota.Of = &ompb.UsageScope{Scope: &ompb.UsageScope_Bucket{Bucket: ref}}
		return s.change(ctx, req, to.Quota)
	case *ompb.Setting_Rules:
		return s.restoreRules(ctx, req, to.Rules)
	case *ompb.Setting_Targets:
		return s.restoreTargets(ctx, req, step.from.GetTargets().Targets, to.Targets.Targets)
	}
	property := step.to.GetProperty()
	if step.suspendsVersioning() { // versioning cannot return to "never enabled"
		property.Change = &ompb.SetBucket_Versioning{Versioning: "Suspended"}
	}
	property.Ref = ref
	if property.GetNoObjectLock() {
		// The default retention goes first, and stays away even if object lock cannot be turned off.
		changeErr := s.change(ctx, req, withoutDefault(ref))
		if err := cmp.Or(changeErr, s.checkMayRelease()); err != nil {
			return err
		}
		if err := s.checkNothingLocked(ref); err != nil {
			return err
		}
	}
	return s.change(ctx, req, property)
}

// restoreRules sets the earlier rules of replication. If they are refused, as when one of their targets is gone, it
// still removes the present rules, and returns an error that says so.
func (s *Service) restoreRules(ctx context.Context, req *ompb.Request, rules *ompb.ChangeTargets_Rules) error {
	set := func(rules *ompb.ChangeTargets_Rules) error {
		change := &ompb.ChangeTargets_Rules_{Rules: rules}
		return s.change(ctx, req, &ompb.ChangeTargets{Ref: req.GetUndoSettings().Ref, Change: change})
	}
	err := set(rules)
	if errors.Is(err, ozerr.InvalidArgument) && set(&ompb.ChangeTargets_Rules{}) == nil {
		return ozerr.Wrap(ozerr.InvalidArgument, err, "the bucket has no rules now")
	}
	return err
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
		if err := s.change(ctx, req, remove); err != nil {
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
