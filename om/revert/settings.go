package revert

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketsetting"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	maxUsers        = 100 // in a response
	maxUsersPerStep = 5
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
	current, toRestore *ompb.Setting
}

// isSkipped reports whether the step is not carried out, and only tells the user why the setting stays as it is.
func (s step) isSkipped() bool { return s.Stays != "" }

func (s step) suspendsVersioning() bool {
	return s.Setting == bucketsetting.Versioning && s.toRestore.GetProperty().GetVersioning() != "Enabled"
}

// returnsToDefaultOfOneCopy reports whether the step would take a bucket back to a single copy that nobody had chosen.
// Such a bucket was created while one copy was the default, and got its redundancy when the store grew.
func (s step) returnsToDefaultOfOneCopy() bool {
	current := s.current.GetProperty().GetReplicationConfig()
	earlier := s.toRestore.GetProperty().GetReplicationConfig()
	wasChosen := earlier.GetScheme() == ompb.SchemeNone // how an explicit choice of one copy is stored
	hadOneCopyByDefault := earlier.GetReplication() == ompb.ReplicationOne && !wasChosen
	return hadOneCopyByDefault && current.GetReplication() != ompb.ReplicationOne
}

// stepsThatKeepAccessBlocked restricts the undo of a bucket's public access block, so that it turns none of the block's
// switches off. A switch that is on now may be all that keeps the objects private.
//
// It returns the steps that replace s in the plan.
func (s step) stepsThatKeepAccessBlocked() []step {
	present := s.current.GetProperty().GetPublicAccessBlock()
	earlier := cmp.Or(s.toRestore.GetProperty().GetPublicAccessBlock(), &ompb.PublicAccessBlock{})
	union := unionOfBlocks(present, earlier) // the earlier block, plus every switch that is on now
	if turnsNothingOff := proto.Equal(union, earlier); turnsNothingOff {
		return []step{s}
	}

	// A step with a reason in Stays is not carried out, and only informs the user.
	notice := step{SettingsUndo_Step: proto.CloneOf(s.SettingsUndo_Step)}
	notice.Stays = `an undo turns none of its switches off; "aws s3api put-public-access-block" does that`
	if turnsNothingOn := proto.Equal(union, present); turnsNothingOn {
		return []step{notice}
	}

	// The undo would turn some switches on and others off. Make it restore the union, which only turns switches on.
	property := &ompb.SetBucket{Change: &ompb.SetBucket_PublicAccessBlock{PublicAccessBlock: union}}
	s.toRestore = &ompb.Setting{Value: &ompb.Setting_Property{Property: property}}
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
		if err := s.inBucket(op.Ref, plan.planOneSetting); err != nil {
			return nil, err
		}
		return response, s.carryOutPlan(ctx, req, plan)

	case op.At != nil: // revert all settings to a point in time
		if err := s.inBucket(op.Ref, plan.planAllSettings); err != nil {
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
		if step.isSkipped() { // the plan has a reason to leave this setting alone
			continue
		}

		// An old policy may refer to a former name of the bucket, and would then protect nothing.
		err := checkPolicyName(plan.bucket, step.toRestore)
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

// planOneSetting makes a plan with a single step, which gives the setting that the request names exactly the value that
// it had before a certain change.
func (p *settingsPlan) planOneSetting(tx *table.Txn, bucket *ompb.BucketInfo) error {
	name := p.request.Setting
	earlier := state.SettingBefore(tx, bucket, name, p.request.ChangeIndex)
	if earlier == nil || !slices.Contains(bucketsetting.Names(), name) {
		return ozerr.New(ozerr.InvalidArgument, "the history has no such change of the setting %.40q", name)
	}

	p.bucket = bucket
	p.planned = []step{{
		SettingsUndo_Step: &ompb.SettingsUndo_Step{Setting: name},
		current:           state.Setting(tx, bucket, name),
		toRestore:         earlier,
	}}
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
		for _, change := range changesOf(tx, b.Id, name, 0 /* the whole history */) {
			if change.ByUndo {
				continue // an undo has only brought back an old value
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
	// Position is the raft index, refined to order the changes within one raft entry.
	p.Users = slices.SortedFunc(maps.Values(users), func(a, b *ompb.SettingsUndo_User) int {
		return bytes.Compare(a.First.Position, b.First.Position)
	})
	p.Users = p.Users[:min(len(p.Users), maxUsers)]
	return nil
}

// planAllSettings plans the undo of each setting of a bucket that has changed since the requested point in time.
func (p *settingsPlan) planAllSettings(tx *table.Txn, bucket *ompb.BucketInfo) error {
	if err := p.resolvePeriod(tx, bucket); err != nil {
		return err
	}
	p.bucket = bucket
	p.BeforeIndex = tx.Index() // tells the client to which point to return if the undo was a mistake

	var last []step
	for _, name := range bucketsetting.Names() {
		undo := p.stepFor(tx, name)
		if undo.toRestore == nil || proto.Equal(undo.current, undo.toRestore) {
			continue // the setting has not changed, or has changed back
		}
		switch {
		case undo.suspendsVersioning():
			// Versioning cannot be suspended until object lock and the rules of replication have been reverted.
			last = append(last, undo)
		case name == bucketsetting.PublicAccessBlock && !undo.isSkipped():
			// Lifting any part of the block could make private objects public. So split the step into the part that is
			// safe, and a notice about the rest.
			p.planned = append(p.planned, undo.stepsThatKeepAccessBlocked()...)
		default:
			p.planned = append(p.planned, undo)
		}
	}
	p.planned = append(p.planned, last...)
	return nil
}

// resolvePeriod translates the period of the request to the raft indexes p.at and p.until.
func (p *settingsPlan) resolvePeriod(tx *table.Txn, bucket *ompb.BucketInfo) error {
	// A point in time must mean the same for settings as for objects. So borrow the translation from PlanUndo, which
	// plans the undo of objects. Its list of objects is ignored, and may be short and incomplete.
	op := p.request
	resp := state.Read(tx, ompb.New(&ompb.PlanUndo{
		Ref: op.Ref, At: op.At, Until: op.Until, Exact: op.Exact, AcceptIncomplete: true, Limit: 1,
	}))
	if resp.Error != nil {
		return ozerr.FromProto(resp.Error)
	}
	p.at = resp.GetUndoPlan().AtIndex
	p.until = resp.GetUndoPlan().UntilIndex

	p.noteIfHistoryIsTooShort(tx, bucket)
	return nil
}

// noteIfHistoryIsTooShort checks whether the undo may miss changes of settings that are older than the history. If so,
// it puts the start of the history into the response, so that the client can warn the user.
func (p *settingsPlan) noteIfHistoryIsTooShort(tx *table.Txn, bucket *ompb.BucketInfo) {
	historyStartNs := table.ClusterHistory.Get(tx, nil).GetOldestNs()
	bucketPredatesHistory := bucket.CreatedNs < historyStartNs
	if bucketPredatesHistory && p.beginsBefore(tx, historyStartNs) {
		p.KnownFromNs = historyStartNs
	}
}

// beginsBefore reports whether the undo goes back to before the time ns.
func (p *settingsPlan) beginsBefore(tx *table.Txn, ns int64) bool {
	if p.at < state.IndexAt(tx, ns) {
		return true
	}
	requested := p.request.At.GetTimeNs()
	return requested != 0 && requested < ns
}

// stepFor plans the undo of one setting. If the setting has not changed, the step has no earlier value. If the setting
// must be left alone, the step's field Stays tells the user why.
func (p *settingsPlan) stepFor(tx *table.Txn, name string) step {
	undo := step{SettingsUndo_Step: &ompb.SettingsUndo_Step{Setting: name}, current: state.Setting(tx, p.bucket, name)}
	changes := p.changesToUndo(tx, name)
	if changes.first == nil {
		return undo
	}
	undo.toRestore = changes.first.Before
	undo.ChangedNs = changes.first.By.DateNs
	undo.Users = changes.users

	if reason := p.reasonNotToRevert(undo, changes); reason != "" {
		undo.Stays = reason
		return undo
	}
	if !p.request.Exact { // only the flag --exact may turn off object lock or versioning
		return p.keepLockAndVersioningOn(undo)
	}
	return undo
}

// changeSeries summarizes the changes of one setting, from a certain change up to the present.
type changeSeries struct {
	first               *ompb.SettingChange // nil if the series is empty
	users               []string            // the first few authors
	hasSelectedChange   bool                // the flags --by and --until select a change that was added
	hasUnselectedChange bool                // after first, a user has made a change that those flags do not select
}

// add includes one more change in this summary of a setting's consecutive changes. Changes must be added oldest first.
// isSelected says whether the undo request asks to revert the change.
func (s *changeSeries) add(change *ompb.SettingChange, isSelected bool) {
	switch {
	case s.first.GetBefore() == nil:
		// The series is empty, or its first change has recorded no value to return to. Start from this change.
		s.first = change
		s.users = nil
	case !isSelected && !change.ByUndo:
		// An unselected change is somebody's decision, which must not be wiped out. That does not apply to the work of
		// an earlier undo, which has only brought back an old value.
		s.hasUnselectedChange = true
	}

	s.hasSelectedChange = s.hasSelectedChange || isSelected
	s.users = addName(s.users, userOf(change.By), maxUsersPerStep)
}

// changesToUndo returns the changes that reverting a setting would wipe out: the first change that the flags --by and
// --until select, and all later ones.
//
// If the flags select none, it returns all changes since the requested point in time, so that the user at least learns
// of them.
func (p *settingsPlan) changesToUndo(tx *table.Txn, name string) changeSeries {
	var all, fromFirstSelected changeSeries
	anySelected := false
	for _, change := range changesOf(tx, p.bucket.Id, name, p.at) {
		isSelected := p.selects(change)
		anySelected = anySelected || isSelected

		all.add(change, isSelected)
		if anySelected {
			fromFirstSelected.add(change, isSelected)
		}
	}

	if !anySelected {
		return all
	}
	return fromFirstSelected
}

// selects reports whether a change of a setting matches the undo's flags --by and --until.
func (p *settingsPlan) selects(change *ompb.SettingChange) bool {
	matchesUser := p.request.By == "" || p.request.By == userOf(change.By)
	return matchesUser && change.By.Index() <= p.until
}

// keepLockAndVersioningOn restricts the undo of a setting, so that it turns off neither object lock nor versioning. It
// is called unless the user has passed the flag --exact.
func (p *settingsPlan) keepLockAndVersioningOn(undo step) step {
	turnsOffLock := undo.toRestore.GetProperty().GetNoObjectLock()
	hasDefaultRetention := p.bucket.ObjectLock.GetMode() != ""

	switch {
	case turnsOffLock && hasDefaultRetention:
		// Come as close as possible: object lock stays on, but new objects are no longer locked by default.
		undo.toRestore = &ompb.Setting{Value: &ompb.Setting_Property{Property: lockWithoutDefaultRetention()}}
	case turnsOffLock || undo.suspendsVersioning():
		undo.Stays = "only --exact turns it off" // the step is skipped, and the user sees this reason
	}
	return undo
}

// reasonNotToRevert returns why an undo must leave a setting alone, or "" if it may wipe out the given changes. The
// user sees the text next to the setting's name.
func (p *settingsPlan) reasonNotToRevert(undo step, changes changeSeries) string {
	atNs := p.request.At.GetTimeNs() // 0 if the request names a snapshot or a raft index
	// "BucketOwnerEnforced" disables ACLs, so an undo that replaces this value enables them.
	turnsACLsOn := undo.current.GetProperty().GetObjectOwnership() == "BucketOwnerEnforced"
	switch {
	case atNs != 0 && atNs < p.bucket.CreatedNs:
		return "the bucket did not exist at that point in time"
	case undo.suspendsVersioning() && p.bucket.Versioning == "Suspended": // S3 has no way back to "never enabled"
		return "it is suspended, and cannot be turned off entirely"
	case undo.returnsToDefaultOfOneCopy(): // the bucket would lose its redundancy, which nobody has asked for
		return `the earlier default was one copy, which only "ozone sh bucket set-replication-config" brings back`
	case !changes.hasSelectedChange: // all were made by other users than --by, or after --until
		return "only an undo without --by and --until reverts it"
	case changes.hasUnselectedChange: // the first change is to be reverted, but a later one is to be kept
		return "it was changed again, so only an undo without --by and --until reverts it"
	case turnsACLsOn: // old ACLs could make objects public
		return `an undo does not turn ACLs on again; "aws s3api put-bucket-ownership-controls" does that`
	}
	return ""
}

// lockWithoutDefaultRetention returns the change that leaves object lock on, but removes the default retention. It does
// not name a bucket yet.
func lockWithoutDefaultRetention() *ompb.SetBucket {
	return &ompb.SetBucket{Change: &ompb.SetBucket_ObjectLock{ObjectLock: &ompb.ObjectLock{}}}
}
