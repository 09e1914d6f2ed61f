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
	planned   []step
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

// withoutUnblocking restricts the undo of a bucket's public access block, so that it turns none of the block's switches
// off. A switch that is on now may be all that keeps the objects private.
//
// It returns the steps that replace s in the plan.
func (s step) withoutUnblocking() []step {
	present := s.from.GetProperty().GetPublicAccessBlock()
	earlier := cmp.Or(s.to.GetProperty().GetPublicAccessBlock(), &ompb.PublicAccessBlock{})
	union := unionOfBlocks(present, earlier)
	if turnsNothingOff := proto.Equal(union, earlier); turnsNothingOff {
		return []step{s}
	}

	// A step with a reason in Stays is not carried out, and only informs the user.
	notice := step{SettingsUndo_Step: proto.CloneOf(s.SettingsUndo_Step)}
	notice.Stays = `an undo turns none of its switches off; "aws s3api put-public-access-block" does that`
	if turnsNothingOn := proto.Equal(union, present); turnsNothingOn {
		return []step{notice}
	}

	property := &ompb.SetBucket{Change: &ompb.SetBucket_PublicAccessBlock{PublicAccessBlock: union}}
	s.to = &ompb.Setting{Value: &ompb.Setting_Property{Property: property}}
	return []step{s, notice}
}

// unionOfBlocks returns a block with every switch that is on in one of the blocks, which may be nil.
func unionOfBlocks(blocks ...*ompb.PublicAccessBlock) *ompb.PublicAccessBlock {
	all := &ompb.PublicAccessBlock{}
	for _, block := range blocks {
		proto.Merge(all, block)
	}
	return all
}

// UndoSettings gives the settings of a bucket their earlier values. Two forms of the request change nothing, and only
// provide information for an undo.
func (s *Service) UndoSettings(ctx context.Context, req *ompb.Request) (*ompb.SettingsUndo, error) {
	op := req.GetUndoSettings()
	response := &ompb.SettingsUndo{}
	plan := &settingsPlan{SettingsUndo: response, request: op} // its methods fill in the response

	switch {
	case op.DeletedId != 0: // only compare the settings with those of a deleted bucket
		return response, s.inBucket(op.Ref, plan.addDifferences)

	case op.Setting != "": // revert one setting
		if err := s.inBucket(op.Ref, plan.addNamedStep); err != nil {
			return nil, err
		}
		return response, s.carryOutPlan(ctx, req, plan)

	case op.At != nil: // revert all settings to a point in time
		if err := s.inBucket(op.Ref, plan.addSteps); err != nil {
			return nil, err
		}
		return response, s.carryOutPlan(ctx, req, plan)

	default: // only list who has changed settings
		return response, s.inBucket(op.Ref, plan.addUsers)
	}
}

// carryOutPlan reverts the settings in a plan, and reports each step in the plan's response. A step that fails gets its
// own error there, and does not stop the other steps.
func (s *Service) carryOutPlan(ctx context.Context, req *ompb.Request, plan *settingsPlan) error {
	response := plan.SettingsUndo
	for _, step := range plan.planned {
		report := step.SettingsUndo_Step
		response.Steps = append(response.Steps, report)
		if report.Stays != "" { // the plan has a reason to leave this setting alone
			continue
		}

		// An old policy may refer to a former name of the bucket, and would then protect nothing.
		err := checkPolicyName(plan.bucket, step.to)
		if err == nil && !plan.request.DryRun {
			err = s.carryOut(ctx, req, step)
			auditRecord(s.Log, req, "UndoSettings", plan.request.Ref).Str("setting", step.Setting).Err(err).Msg("audit")
		}
		report.Error = ozerr.ToProto(err)
	}

	// The client needs to know where the undo ends in the raft log, to print a command that reverses it.
	return s.View(func(tx *table.Txn) error {
		response.AfterIndex = tx.Index()
		return nil
	})
}

// addNamedStep plans to give one setting exactly the value that it had before a change.
func (p *settingsPlan) addNamedStep(tx *table.Txn, b *ompb.BucketInfo) error {
	name := p.request.Setting
	to := state.SettingBefore(tx, b, name, p.request.ChangeIndex)
	if to == nil || !slices.Contains(bucketsetting.Names(), name) {
		return ozerr.New(ozerr.InvalidArgument, "the history has no such change of the setting %.40q", name)
	}
	p.bucket = b
	p.planned = []step{{&ompb.SettingsUndo_Step{Setting: name}, state.Setting(tx, b, name), to}}
	return nil
}

// addDifferences lists the settings in which a bucket differs from a deleted bucket. The user is warned of them before
// the deleted bucket's objects are restored into this bucket, whose settings might expose the objects.
func (p *settingsPlan) addDifferences(tx *table.Txn, bucket *ompb.BucketInfo) error {
	deleted, err := deletedBucket(tx, p.request.DeletedId)
	if err != nil {
		return err
	}

	p.CreatedBy = bucket.CreatedBy
	for _, name := range bucketsetting.Names() {
		differs := !proto.Equal(state.Setting(tx, bucket, name), state.Setting(tx, deleted, name))
		// An attacker could avoid the warning by making the settings equal just before the deletion. So a setting is
		// also listed if the deleted bucket's history shows a change of it.
		if differs || hasChanged(tx, deleted.Id, name) {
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

// addSteps plans a step for each setting of a bucket that has changed since the requested point in time.
func (p *settingsPlan) addSteps(tx *table.Txn, bucket *ompb.BucketInfo) error {
	if err := p.resolvePeriod(tx, bucket); err != nil {
		return err
	}
	p.bucket = bucket
	p.BeforeIndex = tx.Index()

	var last []step
	for _, name := range bucketsetting.Names() {
		undo := p.stepFor(tx, name)
		if undo.to == nil || proto.Equal(undo.from, undo.to) {
			continue // nothing to revert
		}
		willRun := undo.Stays == "" // otherwise the step only tells the user why the setting stays as it is
		switch {
		case undo.suspendsVersioning():
			// Versioning cannot be suspended until object lock and the rules of replication have been reverted.
			last = append(last, undo)
		case name == bucketsetting.PublicAccessBlock && willRun:
			// Lifting any part of the block could make private objects public.
			p.planned = append(p.planned, undo.withoutUnblocking()...)
		default:
			p.planned = append(p.planned, undo)
		}
	}
	p.planned = append(p.planned, last...)
	return nil
}

// resolvePeriod translates the period of the request to the raft indexes p.at and p.until. If the history of settings
// does not reach back that far, it tells the user where the history begins.
func (p *settingsPlan) resolvePeriod(tx *table.Txn, bucket *ompb.BucketInfo) error {
	// Ask for a minimal plan of the undo of the objects, so that both undos accept the same points in time.
	op := p.request
	resp := state.Read(tx, ompb.New(&ompb.PlanUndo{
		Ref: op.Ref, At: op.At, Until: op.Until, Exact: op.Exact, AcceptIncomplete: true, Limit: 1,
	}))
	if resp.Error != nil {
		return ozerr.FromProto(resp.Error)
	}
	p.at = resp.GetUndoPlan().AtIndex
	p.until = resp.GetUndoPlan().UntilIndex

	historyStartNs := table.ClusterHistory.Get(tx, nil).GetOldestNs()
	bucketPredatesHistory := bucket.CreatedNs < historyStartNs
	if bucketPredatesHistory && p.beginsBefore(tx, historyStartNs) {
		p.KnownFromNs = historyStartNs
	}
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

// stepFor plans the undo of one setting. The flags --by and --until select the changes to revert, and the setting
// returns to its value from before the first selected change. If the setting has not changed at all, the step has no
// target value.
func (p *settingsPlan) stepFor(tx *table.Txn, name string) step {
	undo := step{SettingsUndo_Step: &ompb.SettingsUndo_Step{Setting: name}, from: state.Setting(tx, p.bucket, name)}
	beginAt := func(change *ompb.SettingChange) {
		undo.to = change.Before
		undo.ChangedNs = change.By.DateNs
		undo.Users = nil
	}

	hasSelected := false
	changedAgain := false
	for _, change := range changesOf(tx, p.bucket.Id, name, p.at) {
		isSelected := p.selects(change)
		switch {
		case isSelected && !hasSelected:
			beginAt(change)
			hasSelected = true
		case undo.to == nil:
			// Until a selected change turns up, describe the other changes, so that the user at least learns of them.
			beginAt(change)
		case hasSelected && !isSelected:
			// Reverting the setting would wipe out this later change too. That is acceptable only if an undo made it.
			changedAgain = changedAgain || !change.ByUndo
		}
		undo.Users = addName(undo.Users, userOf(change.By), usersOfAStep)
	}
	return p.restrictStep(undo, hasSelected, changedAgain)
}

// selects reports whether a change of a setting matches the undo's flags --by and --until.
func (p *settingsPlan) selects(change *ompb.SettingChange) bool {
	matchesUser := p.request.By == "" || p.request.By == userOf(change.By)
	return matchesUser && change.By.Index() <= p.until
}

// restrictStep limits the undo of a setting to what the request may do. If the setting must stay as it is, the returned
// step has the reason in Stays. The two flags are those of reasonNotToRevert.
func (p *settingsPlan) restrictStep(undo step, hasSelected, changedAgain bool) step {
	if reason := p.reasonNotToRevert(undo, hasSelected, changedAgain); reason != "" {
		undo.Stays = reason
		return undo
	}
	if p.request.Exact {
		return undo
	}

	// Without --exact, an undo turns off neither object lock nor versioning.
	turnsOffLock := undo.to.GetProperty().GetNoObjectLock()
	hasDefaultRetention := p.bucket.ObjectLock.GetMode() != ""
	if turnsOffLock && hasDefaultRetention {
		// Remove only the default retention.
		property := lockWithoutDefaultRetention(nil) // carryOut fills in the bucket
		undo.to = &ompb.Setting{Value: &ompb.Setting_Property{Property: property}}
	} else if turnsOffLock || undo.suspendsVersioning() {
		undo.Stays = "only --exact turns it off"
	}
	return undo
}

// reasonNotToRevert returns why an undo must leave a setting alone, or "" if it may revert the setting. The user sees
// the text next to the setting's name.
//
// hasSelected says that a change of the setting matches the flags --by and --until. changedAgain says that a later
// change does not.
func (p *settingsPlan) reasonNotToRevert(undo step, hasSelected, changedAgain bool) string {
	atNs := p.request.At.GetTimeNs() // 0 if the request names a snapshot or a raft index
	switch {
	case atNs != 0 && atNs < p.bucket.CreatedNs:
		return "the bucket did not exist at that point in time"
	case undo.suspendsVersioning() && p.bucket.Versioning == "Suspended":
		return "it is suspended, and cannot be turned off entirely"
	case undo.returnsToDefaultOfOneCopy():
		return `the earlier default was one copy, which only "ozone sh bucket set-replication-config" brings back`
	case !hasSelected:
		return "only an undo without --by and --until reverts it"
	case changedAgain:
		return "it was changed again, so only an undo without --by and --until reverts it"
	case undo.from.GetProperty().GetObjectOwnership() == "BucketOwnerEnforced":
		return `an undo does not turn ACLs on again; "aws s3api put-bucket-ownership-controls" does that`
	}
	return ""
}

func lockWithoutDefaultRetention(ref *ompb.BucketRef) *ompb.SetBucket {
	return &ompb.SetBucket{Ref: ref, Change: &ompb.SetBucket_ObjectLock{ObjectLock: &ompb.ObjectLock{}}}
}

// carryOut gives one setting of a bucket its earlier value, step.to. The history stores such a value as the request
// that sets it, so in most cases only the bucket has to be filled in.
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

	setBucket := step.to.GetProperty()
	setBucket.Ref = ref
	if step.suspendsVersioning() { // versioning cannot return to "never enabled"
		setBucket.Change = &ompb.SetBucket_Versioning{Versioning: "Suspended"}
	}
	if setBucket.GetNoObjectLock() {
		return s.turnOffObjectLock(ctx, req, setBucket)
	}
	return s.change(ctx, req, setBucket)
}

// turnOffObjectLock proposes turnOff, the change that disables object lock in a bucket, provided that nothing in the
// bucket is locked.
func (s *Service) turnOffObjectLock(ctx context.Context, req *ompb.Request, turnOff *ompb.SetBucket) error {
	// Remove the default retention before the checks. Even if object lock has to stay on, new objects are then no
	// longer locked by default.
	if err := s.change(ctx, req, lockWithoutDefaultRetention(turnOff.Ref)); err != nil {
		return err
	}
	// A store that is configured to treat locks as final never turns object lock off.
	if err := s.checkMayRelease(); err != nil {
		return err
	}
	if err := s.checkNothingLocked(turnOff.Ref); err != nil {
		return err
	}
	return s.change(ctx, req, turnOff)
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
