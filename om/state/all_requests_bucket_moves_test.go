package state

import (
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// The moves in this file address whole buckets and their history.

func (t *trial) createBucket() {
	r := &ompb.CreateBucket{Volume: "vol", Bucket: t.freeBucketName(), Owner: t.owner(), ObjectLock: t.chance(30)}
	if t.send(ompb.New(r)).Error == nil && t.chance(50) {
		t.send(setVersions(r.Bucket, enabled))
	}
}

func (t *trial) owner() string { return oneOf(t, "alice", "alice", "mallory") }

// deleteBucket mostly empties the bucket first. One bucket always stays.
func (t *trial) deleteBucket() {
	if len(t.seen.existing()) == 1 {
		return
	}
	b := t.anyBucket()
	t.groupRequests()
	for _, key := range trialKeys() {
		if !t.hostile() {
			t.deleteVersions(target{b, key}, b.versions[key])
		}
	}
	for _, u := range t.openUploads() {
		if u.bucket == b.info.Id && !t.hostile() {
			t.send(abort(b.info.Name, u.request.Key, u.id))
		}
	}
	t.send(deleteBucket(ref(b.info.Name)))
}

func (t *trial) undeleteBucket() {
	b := oneOf(t, t.seen.deleted()...)
	if b == nil {
		t.deleteBucket()
		return
	}
	t.send(undelete(b.info.Id, oneOf(t, "", t.freeBucketName())))
}

func (t *trial) setVersioning() {
	t.send(setVersions(t.target().info.Name, oneOf(t, enabled, enabled, suspended)))
}

func (t *trial) configureBucket() {
	b := t.target().info
	lock := oneOf(t, &ompb.ObjectLock{}, &ompb.ObjectLock{Mode: oneOf(t, governance, compliance), Days: 1})
	t.send(oneOf(t,
		setBucket(b.Name, &ompb.SetBucket{Change: &ompb.SetBucket_ObjectLock{ObjectLock: lock}}),
		setBucket(b.Name, &ompb.SetBucket{Change: &ompb.SetBucket_Owner{Owner: t.owner()}}),
		setBucket(b.Name, &ompb.SetBucket{Change: &ompb.SetBucket_NoObjectLock{NoObjectLock: true}}),
		setWindow(b.Name, oneOf(t, 0, -1, time.Hour)),
		setQuota(ofBucket(b.Name), oneOf(t, 0, b.Usage.Bytes+2*MinPartSize), oneOf(t, 0, b.Usage.Objects+1)),
		notify(t, b.Name, everything("queue")),
	))
}

// replicateBucket gives a bucket a target, or reports that the target has got what was waiting.
func (t *trial) replicateBucket() {
	b := t.target().info
	targets := t.read(&ompb.ListTargets{Ref: ref(b.Name)}).GetTargets().GetTargets()
	if len(targets) > 0 {
		r := &ompb.FinishUnsent{BucketId: b.Id, Target: targets[0].Id}
		for _, row := range t.read(&ompb.ListUnsent{BucketId: b.Id, Target: r.Target}).GetUnsent().GetRows() {
			r.Results = append(r.Results, &ompb.FinishUnsent_Result{Position: row.Position})
		}
		t.send(ompb.New(r))
		return
	}
	address := &ompb.TargetAddress{Url: "http://other", Bucket: "b", Versions: b.Versioning == enabled}
	resp := t.send(changeTargets(b.Name, &ompb.ChangeTargets{Change: &ompb.ChangeTargets_Address{Address: address}}))
	for _, added := range resp.GetTargets().GetTargets() {
		rule := &ompb.ReplicationRule{Target: added.Id, DeleteMarkers: true, Deletes: true, Existing: true}
		rules := &ompb.ChangeTargets_Rules{Document: []byte("rules"), Rules: []*ompb.ReplicationRule{rule}}
		t.send(changeTargets(b.Name, &ompb.ChangeTargets{Change: &ompb.ChangeTargets_Rules_{Rules: rules}}))
	}
}

// watchPointInTime waits for the next second. From now on, that time must show the present state of each bucket.
func (t *trial) watchPointInTime() {
	if t.unsteadyClock { // times may name the wrong states then
		return
	}
	t.m.now = nextSecond(t.m.now)
	t.pointsInTime = append(t.pointsInTime[max(len(t.pointsInTime)-1, 0):], t.m.now)
	for _, b := range t.seen.existing() {
		t.want.buckets[b.info.Id].states[pointInTimeName(t.m.now)] = &stateView{at: atTime(t.m.now), objects: b.currentObjects()}
	}
}

// undo plans an undo with any options, and carries out the plan.
func (t *trial) undo() {
	b := t.target().bucketView
	r := &ompb.PlanUndo{
		Ref: ref(b.info.Name), At: t.pastState(b), Prefix: oneOf(t, "", "", "", "k/"), By: oneOf(t, "", "", "mallory"),
		AcceptIncomplete: t.chance(80), Exact: t.chance(50), LockFiles: true,
	}
	if deleted := oneOf(t, t.seen.deleted()...); deleted != nil && t.chance(30) {
		r.DeletedId, r.At, r.Exact = deleted.info.Id, atIndex(deleted.info.History.EmptiedIndex), false
		r.LastVersions = true
	}
	if plan := t.read(r); t.succeeded(plan.Error) {
		req := restoreKeys(r.Ref, plan.GetUndoPlan().Steps)
		req.GetRestoreKeys().ByAdministrator = t.chance(30)
		t.send(req)
	}
}

// forgeUndo sends a step that no plan has: it names any past version of any bucket, in any way.
func (t *trial) forgeUndo() {
	at := t.target()
	from := oneOf(t, at.bucketView, at.bucketView, oneOf(t, t.seen.buckets...))
	step := &ompb.KeyToRestore{Key: at.key, Noncurrent: t.chance(40), Delete: t.chance(10)}
	if p := oneOf(t, from.past...); p.KeyInfo != nil && t.chance(90) {
		step.Key, step.RemovedIndex, step.RemovedOrdinal = p.Key, p.removal.index, p.removal.ordinal
	}
	if from != at.bucketView {
		step.DeletedId = from.info.Id
	}
	step.AtIndex, step.IfGeneration = oneOf(t, 0, t.pastIndex()), at.currentObjects()[step.Key].GetGeneration()
	t.send(ompb.New(&ompb.RestoreKeys{
		Ref: at.ref(), Keys: []*ompb.KeyToRestore{step}, ByAdministrator: t.chance(30), MarksUncovered: true,
	}))
}

// expireHistory drops the oldest past versions of a bucket, or evicts young ones for space.
func (t *trial) expireHistory() {
	r := &ompb.ExpireHistory{BucketId: oneOf(t, t.seen.buckets...).info.Id, ToIndex: t.pastIndex(), MaxObjects: t.Uint64N(3)}
	if t.chance(50) {
		r.WrittenFrom, r.MaxLifeNs, r.KeepUndone = t.pastIndex(), int64(oneOf(t, 0, time.Minute)), t.chance(50)
	}
	t.send(ompb.New(r))
}

func (t *trial) purgeHistory() {
	r := &ompb.PurgeHistory{Ref: t.target().ref(), Prefix: oneOf(t, "", "k/"), Snapshots: t.chance(50)}
	if deleted := oneOf(t, t.seen.deleted()...); deleted != nil && t.chance(30) {
		r.Ref, r.DeletedId = nil, deleted.info.Id
	}
	t.send(ompb.New(r))
}

func (t *trial) configureHistory() {
	t.send(oneOf(t, configureHistory(oneOf(t, 0, time.Hour, time.Hour)),
		ompb.New(&ompb.ExpireMoments{BeforeNs: t.m.now - int64(time.Hour)})))
}

func (t *trial) createSnapshot() {
	at := t.target()
	t.send(ompb.New(&ompb.CreateSnapshot{
		Ref: at.ref(), Name: oneOf(t, trialSnapshots()...), At: oneOf(t, nil, nil, t.pastState(at.bucketView)),
	}))
}

func (t *trial) changeSnapshot() {
	bucket := t.target().ref()
	name := oneOf(t, t.read(&ompb.ListSnapshots{Ref: bucket}).GetSnapshots().GetSnapshots()...).GetName()
	if name == "" {
		t.createSnapshot()
		return
	}
	t.send(oneOf(t,
		ompb.New(&ompb.DeleteSnapshot{Ref: bucket, Name: name, ProtectHistory: t.chance(20)}),
		ompb.New(&ompb.RenameSnapshot{Ref: bucket, Name: name, To: oneOf(t, trialSnapshots()...)}),
		ompb.New(&ompb.LockSnapshot{Ref: bucket, Name: name, UntilNs: t.retention().UntilNs}),
	))
}

func (t *trial) forkBucket() {
	from := t.target()
	req := fork(from.info.Name, t.freeBucketName(), oneOf(t, nil, t.pastState(from.bucketView)))
	r := req.GetForkBucket()
	r.Bucket.Owner = t.owner()
	r.Filter = oneOf(t, nil, nil, &ompb.ForkFilter{NoTags: true}, &ompb.ForkFilter{Owners: []string{"alice"}})
	t.send(req)
}

func (t *trial) copyFork() {
	for _, b := range t.seen.existing() {
		if b.info.Fork != nil && t.chance(70) {
			t.send(copyFork(b.info.Name, t.Uint32N(3)))
		}
	}
}
