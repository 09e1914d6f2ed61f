package state

import (
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// check compares the store after a step with the expectation.
func (t *trial) check(after *storeView) {
	for _, b := range after.buckets {
		if t.want.buckets[b.info.Id] == nil {
			t.Fatalf("nobody has created the bucket %v", b.info)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(t.want.buckets)) {
		want, before, got := t.want.buckets[id], t.seen.withID(id), after.withID(id)
		if got == nil { // a deleted bucket goes with its last past version
			got = &bucketView{info: &ompb.BucketInfo{Id: id, History: &ompb.HistoryInfo{DeletedNs: 1}}}
		}
		if before == nil {
			before = &bucketView{info: got.info}
		}
		if got.isDeleted() != (want.name == "") {
			t.Fatalf("the bucket with the name %q is %v", want.name, got.info)
		}
		if want.fork != nil {
			want.inherit(after.named(want.fork.Source.Bucket).currentObjects(), want.fork.Filter)
		}
		t.acceptUndo(want, before, got)
		for _, key := range trialKeys() {
			t.checkVersions(want, got, key)
			t.checkOrder(want, got, key)
		}
		t.checkStates(want, before, got)
		t.checkHistory(want, before, got)
		if !want.addressed {
			t.checkUntouched(before, got)
		}
		t.checkQuota(want, before, got)
	}
	t.checkUsage(after)
	t.checkReferences(after)
}

func sameBlock(a, b *commonpb.Block) bool {
	return idOf(a) == idOf(b) && a.Offset == b.Offset && a.Length == b.Length
}

// beginsWith reports whether whole has the bytes of v, and perhaps more that were appended.
func beginsWith(whole, v *ompb.KeyInfo) bool {
	return whole.Key == v.Key && !whole.DeleteMarker && len(whole.Blocks) >= len(v.Blocks) &&
		slices.EqualFunc(whole.Blocks[:len(v.Blocks)], v.Blocks, sameBlock) &&
		maps.Equal(whole.Meta.GetMetadata(), v.Meta.GetMetadata())
}

// sameContent compares what never changes in an object, except by an append.
func sameContent(a, b *ompb.KeyInfo) bool {
	return beginsWith(a, b) && beginsWith(b, a) && a.Size == b.Size && a.Etag == b.Etag && a.ModifiedNs == b.ModifiedNs
}

func sameForClients(a, b *ompb.KeyInfo) bool {
	if a.DeleteMarker || b.DeleteMarker {
		return a.DeleteMarker == b.DeleteMarker
	}
	return sameContent(a, b) && maps.Equal(a.Meta.GetTags(), b.Meta.GetTags()) && proto.Equal(a.Acl, b.Acl) &&
		a.LegalHold == b.LegalHold && a.Retention.GetMode() == b.Retention.GetMode() &&
		a.Retention.GetUntilNs() == b.Retention.GetUntilNs()
}

// checkVersions checks that a key has exactly the expected versions, and passes on what is known about their order.
func (t *trial) checkVersions(want *expectedBucket, got *bucketView, key string) {
	expected := map[string]*seenVersion{}
	for _, v := range want.versions[key] {
		expected[v.id] = v
	}
	for _, v := range got.versions[key] {
		w := expected[v.id]
		if w == nil {
			t.Fatalf("%s has a version that nobody has written, that was removed, or twice: %v", want.name, v.KeyInfo)
		}
		if !sameForClients(v.KeyInfo, w.KeyInfo) {
			t.Fatalf("a version of %s is\n%v, want\n%v", want.name, v.KeyInfo, w.KeyInfo)
		}
		v.placement = w.placement
		delete(expected, v.id)
	}
	for _, v := range expected {
		t.Fatalf("%d acknowledged versions of bucket %d are lost, such as %v", len(expected), got.info.Id, v.KeyInfo)
	}
}

// checkOrder checks that versions keep their order, that a client's write is newer than all that came before it, and
// that a copy from another store is where its date and then its arrival put it.
func (t *trial) checkOrder(want *expectedBucket, got *bucketView, key string) {
	isNew := func(v *seenVersion) bool { return v.arrival > t.want.earlier || v.restored }
	sameID := func(a, b *seenVersion) bool { return a.id == b.id }
	versions := got.versions[key]
	if !slices.EqualFunc(slices.DeleteFunc(slices.Clone(versions), isNew), slices.DeleteFunc(want.versions[key], isNew), sameID) {
		t.Fatalf("the versions of %s/%q have changed their order", want.name, key)
	}
	for i, older := range versions {
		for _, newer := range versions[max(i-20, 0):i] {
			switch {
			case newer.arrival == 0 || older.arrival == 0:
			case !older.byDate && older.arrival > newer.arrival:
				t.Fatalf("in %s, the write of %v is behind the earlier %v", want.name, older.KeyInfo, newer.KeyInfo)
			case newer.byDate && (older.date > newer.date || (older.date == newer.date && older.arrival > newer.arrival)):
				t.Fatalf("in %s, the copy %v is in front of the later %v", want.name, newer.KeyInfo, older.KeyInfo)
			}
		}
	}
	for _, v := range versions {
		v.restored = false
	}
}

// acceptUndo adds to the expectation what an undo has done to the keys that it names. It may add only what these keys
// have had, and must bring back what it has acknowledged. With versioning, it may remove nothing but delete markers,
// and the unlocked copies from another store that its steps name. A version may get its former id back.
func (t *trial) acceptUndo(want *expectedBucket, before, got *bucketView) {
	sources := map[string][]*ompb.KeyInfo{}
	for _, step := range want.restores {
		sources[step.Key] = append(sources[step.Key], t.restoredVersion(before, step))
	}
	for key, named := range sources {
		kept := slices.DeleteFunc(want.versions[key], func(v *seenVersion) bool {
			hasFormerID := func(now *seenVersion) bool {
				return v.FormerId != "" && now.VersionId == v.FormerId && now.KeyInfo.SameVersion(v.KeyInfo) && sameForClients(now.KeyInfo, v.KeyInfo)
			}
			return v.DeleteMarker || got.info.Versioning == "" || slices.ContainsFunc(got.versions[key], hasFormerID)
		})
		want.versions[key] = kept
		sources := append(slices.Clone(named), before.currentObjects()[key]) // it may be repeated above a returning version
		for _, v := range got.versions[key] {
			if indexOfVersion(kept, v.id) >= 0 {
				continue
			}
			isSource := func(source *ompb.KeyInfo) bool { return source != nil && beginsWith(source, v.KeyInfo) }
			if size := sizeOfBlocks(v.Blocks); v.Size != size {
				t.Fatalf("the undo has given %v the version %v of %v bytes, want the %v of its blocks",
					want.name, v.KeyInfo, v.Size, size)
			}
			if !v.DeleteMarker && !slices.ContainsFunc(sources, isSource) {
				t.Fatalf("the undo has given %v the version %v, which it does not name", want.name, v.KeyInfo)
			}
			v.restored = true
			want.versions[key] = append(want.versions[key], v)
		}
		for _, source := range named {
			isCopy := func(v *seenVersion) bool {
				return !v.DeleteMarker && (beginsWith(source, v.KeyInfo) || beginsWith(v.KeyInfo, source))
			}
			if source != nil && !source.DeleteMarker && !slices.ContainsFunc(got.versions[key], isCopy) {
				t.Fatalf("the undo of %s has not brought back %v", want.name, source)
			}
		}
	}
}

// restoredVersion returns the version that an acknowledged step of an undo names, or nil if the step deletes its key.
func (t *trial) restoredVersion(b *bucketView, step *ompb.KeyToRestore) *ompb.KeyInfo {
	if step.Delete {
		return nil
	}
	from := b
	if step.DeletedId != 0 {
		from = t.seen.withID(step.DeletedId)
		if !from.isDeleted() {
			t.Fatalf("an undo of %v has taken a version of %v, want a deleted bucket", b.info, from.info)
		}
		if from.info.Owner != b.info.Owner {
			t.Fatalf("an undo of %v has taken a version of %v, want a bucket of the same owner", b.info, from.info)
		}
	}
	if v := b.currentObjects()[step.Key]; v != nil && step.RemovedIndex == 0 {
		return v
	}
	for _, p := range from.past {
		if p.Key == step.Key && p.removal == (seenRemoval{step.RemovedIndex, step.RemovedOrdinal}) {
			return p.KeyInfo
		}
	}
	t.Fatalf("om has restored %v, which names no past version", step)
	return nil
}

// checkStates checks that snapshots and times show what they have always shown.
func (t *trial) checkStates(want *expectedBucket, before, got *bucketView) {
	for name, s := range got.states {
		if want.states[name] == nil && s.snapshot != nil {
			t.Fatalf("nobody has taken the snapshot %s of %s", name, want.name)
		} else if want.states[name] == nil { // nothing is known about that time
			delete(got.states, name)
		}
	}
	mayExpire := want.erodes || want.name == "" || t.want.pointsInTimeExpire || (want.addressed && before.info.History.WindowNs == 0)
	for name, w := range want.states {
		s := got.states[name]
		if s == nil && (w.snapshot != nil || (!mayExpire && !w.mayExpire && slices.Contains(t.pointsInTime, w.at.GetTimeNs()))) {
			t.Fatalf("the state %s of bucket %d is lost", name, got.info.Id)
		}
		if s == nil {
			continue
		}
		s.mayExpire = mayExpire || w.mayExpire
		objects := w.objects
		if objects == nil {
			objects = got.currentObjects()
		}
		for _, key := range trialKeys() {
			v, wanted := s.objects[key], objects[key]
			if v == nil && (wanted == nil || t.mayBePurged(want.purge, s, key)) {
				continue
			}
			if v == nil {
				t.Fatalf("the state %v of %v shows nothing, want\n%v", name, want.name, wanted)
			}
			if wanted == nil {
				t.Fatalf("the state %v of %v shows\n%v, want nothing", name, want.name, v)
			}
			if !sameContent(v, wanted) {
				t.Fatalf("the state %s of %s has other content:\n%v, want\n%v", name, want.name, v, wanted)
			}
			if s.snapshot != nil && !maps.Equal(v.Meta.GetTags(), wanted.Meta.GetTags()) {
				t.Fatalf("the snapshot %s of %s has other tags:\n%v, want\n%v", name, want.name, v, wanted)
			}
		}
	}
}

// mayBePurged reports whether a purge, which is the only request of its step, may erase a key from a state.
func (t *trial) mayBePurged(r *ompb.PurgeHistory, s *stateView, key string) bool {
	if r == nil || !strings.HasPrefix(key, r.Prefix) {
		return false
	}
	now := earliestTime(t.sent[len(t.sent)-1].request)
	return s.snapshot == nil || (r.Snapshots && s.snapshot.Incomplete && s.snapshot.LockedUntilNs <= now)
}

// checkHistory checks that past versions stay until they are expired or purged, and that an object becomes one if an
// undo replaces it, or if it is removed from a bucket with versioning and an undo window.
func (t *trial) checkHistory(want *expectedBucket, before, got *bucketView) {
	past, bytes := map[seenRemoval]*ompb.KeyInfo{}, uint64(0)
	for _, p := range got.past {
		past[p.removal], bytes = p.KeyInfo, bytes+p.Size
	}
	h := got.info.History
	if h.Objects != uint64(len(past)) {
		t.Fatalf("%v: count of past versions: got %v, want %v", got.info, h.Objects, uint64(len(past)))
	}
	if h.Bytes != bytes {
		t.Fatalf("%v: bytes of past versions: got %v, want %v", got.info, h.Bytes, bytes)
	}
	if want.erodes {
		return
	}
	for _, p := range before.past {
		if v := past[p.removal]; v == nil {
			t.Fatalf("the past version %v of bucket %v is lost", p.KeyInfo, got.info.Id)
		} else if !p.DeleteMarker && !sameContent(v, p.KeyInfo) {
			t.Fatalf("the past version %v of bucket %v has become %v", p.KeyInfo, got.info.Id, v)
		}
	}
	if len(want.restores) == 0 && (before.info.Versioning == "" || before.info.History.WindowNs == 0) {
		return
	}
	for key, versions := range before.versions {
		for _, v := range versions {
			hasBytes := func(other *seenVersion) bool { return beginsWith(other.KeyInfo, v.KeyInfo) }
			hadBytes := func(p seenPast) bool { return beginsWith(p.KeyInfo, v.KeyInfo) }
			if !v.DeleteMarker && !slices.ContainsFunc(got.versions[key], hasBytes) && !slices.ContainsFunc(got.past, hadBytes) {
				t.Fatalf("the history of bucket %d lacks the removed version %v", got.info.Id, v.KeyInfo)
			}
		}
	}
}

// checkUntouched checks the rest of a bucket for which om has acknowledged nothing, even the fields that belong to om.
// A fork that is being copied shows rows of its source, and a refused request may copy one of them.
func (t *trial) checkUntouched(before, got *bucketView) {
	a, b := proto.CloneOf(before.info), proto.CloneOf(got.info)
	a.History, b.History = nil, nil // it has settings of the cluster
	if a.Fork != nil {
		a.Usage, b.Usage = nil, nil
	}
	samePast := func(a, b seenPast) bool { return a.removal == b.removal && proto.Equal(a.KeyInfo, b.KeyInfo) }
	if !proto.Equal(a, b) {
		t.Fatalf("no request has addressed\n%v, which has become\n%v", a, b)
	}
	if !slices.EqualFunc(before.past, got.past, samePast) {
		t.Fatalf("no request has addressed %v, but its past versions are\n%v, want\n%v", a, got.past, before.past)
	}
	for key, versions := range before.versions {
		for i, v := range versions {
			if now := got.versions[key][i].KeyInfo; a.Fork == nil && !proto.Equal(v.KeyInfo, now) {
				t.Fatalf("no request has addressed %s, but\n%v has become\n%v", a.Name, v.KeyInfo, now)
			}
		}
	}
}
