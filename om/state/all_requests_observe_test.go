package state

import (
	"encoding/binary"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// storeView is all that a trial reads between two steps. It comes from read requests, apart from what no request shows:
// the rows of past versions, and the queue of deleted blocks.
type storeView struct {
	buckets       []*bucketView // also deleted ones
	deletedBlocks []*ompb.DeletedBlock
}

type bucketView struct {
	info     *ompb.BucketInfo
	versions map[string][]*seenVersion // by key, the newest first
	states   map[string]*stateView     // by the name of a snapshot, or by pointInTimeName
	past     []seenPast
}

// seenVersion is a complete version, with what the trial knows about its order.
type seenVersion struct {
	*ompb.KeyInfo
	placement
	id string // see canonicalID
}

type placement struct {
	arrival  int   // the number of the request that wrote the version; 0: unknown
	date     int64 // its order is not before this date
	byDate   bool  // it is a copy that was placed at exactly that date
	restored bool  // an undo of this step may have put it anywhere
}

func newSeenVersion(v *ompb.KeyInfo) *seenVersion {
	return &seenVersion{KeyInfo: v, id: canonicalID(v.VersionId)}
}

// stateView is a snapshot, or the state at a time.
type stateView struct {
	at       *ompb.At
	snapshot *ompb.SnapshotInfo
	objects  map[string]*ompb.KeyInfo // in an expectation, nil stands for the current objects at the end of the step

	mayExpire bool // perhaps only a snapshot or a fork still keeps the state of this time
}

type seenPast struct {
	*ompb.KeyInfo
	removal seenRemoval
}

type seenRemoval struct {
	index   uint64
	ordinal uint32
}

func pointInTimeName(ns int64) string { return fmt.Sprint("@", ns) }

func (b *bucketView) isDeleted() bool { return b.info.History.GetDeletedNs() != 0 }

func (s *storeView) existing() []*bucketView {
	return slices.DeleteFunc(slices.Clone(s.buckets), (*bucketView).isDeleted)
}

func (s *storeView) deleted() []*bucketView {
	return slices.DeleteFunc(slices.Clone(s.buckets), func(b *bucketView) bool { return !b.isDeleted() })
}

// named returns the existing bucket with a name, or nil.
func (s *storeView) named(name string) *bucketView {
	return firstThat(s.buckets, func(b *bucketView) bool { return !b.isDeleted() && b.info.Name == name })
}

func (s *storeView) withID(id uint64) *bucketView {
	return firstThat(s.buckets, func(b *bucketView) bool { return b.info.Id == id })
}

// firstThat returns the first element that matches, or nil.
func firstThat[T any](all []*T, matches func(*T) bool) *T {
	if i := slices.IndexFunc(all, matches); i >= 0 {
		return all[i]
	}
	return nil
}

// size returns the number of versions and past versions.
func (s *storeView) size() (n int) {
	for _, b := range s.buckets {
		n += len(b.past)
		for _, versions := range b.versions {
			n += len(versions)
		}
	}
	return n
}

func (b *bucketView) currentObjects() map[string]*ompb.KeyInfo {
	objects := map[string]*ompb.KeyInfo{}
	for key, versions := range b.versions {
		if !versions[0].DeleteMarker {
			objects[key] = versions[0].KeyInfo
		}
	}
	return objects
}

// read answers a request from the present state, which includes the unfinished raft entry.
func (t *trial) read(op proto.Message) *ompb.Response {
	tx, end := t.m.view()
	defer end()
	resp := Read(tx, ompb.New(op))
	t.succeeded(resp.Error)
	return resp
}

func (t *trial) mustRead(op proto.Message) *ompb.Response {
	resp := t.read(op)
	if resp.Error != nil {
		t.Fatalf("%T %v: %v", op, op, resp.Error)
	}
	return resp
}

// lookUp returns an object, or nil if it is missing or a delete marker.
func (t *trial) lookUp(bucket, key, id string, at *ompb.At) *ompb.KeyInfo {
	v := t.read(&ompb.GetKey{Ref: ref(bucket), Key: key, VersionId: id, At: at}).GetKey().GetKey()
	if v.GetDeleteMarker() {
		return nil
	}
	return v
}

// objectsAt returns the objects of a state. With nil, these are the current ones.
func (t *trial) objectsAt(bucket string, at *ompb.At) map[string]*ompb.KeyInfo {
	objects := map[string]*ompb.KeyInfo{}
	for _, key := range trialKeys() {
		if v := t.lookUp(bucket, key, "", at); v != nil {
			objects[key] = v
		}
	}
	return objects
}

func (t *trial) observe() *storeView {
	s := &storeView{}
	for _, info := range t.mustRead(&ompb.ListBuckets{Volume: "vol"}).GetBuckets().Buckets {
		s.buckets = append(s.buckets, &bucketView{info: info, versions: t.observeVersions(info.Name), states: t.observeStates(info.Name)})
	}
	for _, info := range t.mustRead(&ompb.ListDeletedBuckets{}).GetBuckets().Buckets {
		s.buckets = append(s.buckets, &bucketView{info: info})
	}
	tx, end := t.m.view()
	defer end()
	s.deletedBlocks = allRows(table.Deleted.Scan(tx, nil, nil))
	it := table.Past.Iter(tx, nil)
	defer it.Close()
	for ok := it.Seek(nil); ok; ok = it.Next() {
		b, position := s.withID(binary.BigEndian.Uint64(it.Key())), it.Key()[len(it.Key())-positionSize:]
		if b == nil {
			t.Fatalf("the past version %v belongs to no bucket", table.Past.Decode(it))
		}
		removal := seenRemoval{binary.BigEndian.Uint64(position), binary.BigEndian.Uint32(position[8:])}
		b.past = append(b.past, seenPast{table.Past.Decode(it), removal})
	}
	return s
}

// observeVersions lists the versions of a bucket in pages, and reads each by its id.
func (t *trial) observeVersions(bucket string) map[string][]*seenVersion {
	versions := map[string][]*seenVersion{}
	r := &ompb.ListVersions{Ref: ref(bucket), Limit: oneOf[uint32](t, 7, 1000)}
	for more := true; more; {
		list := t.mustRead(r).GetVersions()
		for _, listed := range list.Versions {
			v := t.mustRead(&ompb.GetKey{Ref: r.Ref, Key: listed.Key, VersionId: versionName(listed)}).GetKey().Key
			if v.VersionId != listed.VersionId {
				t.Fatalf("%s lists %v, but GetKey returns the id %q", bucket, listed, v.VersionId)
			}
			if v.Etag != listed.Etag {
				t.Fatalf("%s lists %v, but GetKey returns the ETag %q", bucket, listed, v.Etag)
			}
			if v.ModifiedNs != listed.ModifiedNs {
				t.Fatalf("%s lists %v, but GetKey returns the date %d", bucket, listed, v.ModifiedNs)
			}
			if newer := len(versions[v.Key]); listed.Latest != (newer == 0) {
				t.Fatalf("%s lists %v after %d newer versions; only the first is the latest", bucket, listed, newer)
			}
			versions[v.Key] = append(versions[v.Key], newSeenVersion(v))
		}
		r.AfterKey, r.AfterVersion, more = list.NextKey, list.NextVersion, list.Truncated
	}
	for _, key := range trialKeys() {
		got := t.read(&ompb.GetKey{Ref: r.Ref, Key: key}).GetKey().GetKey()
		all := versions[key]
		if (got == nil) != (len(all) == 0) {
			t.Fatalf("%v/%q: got %v with %v listed versions, want an object exactly if versions are listed",
				bucket, key, got, len(all))
		}
		if got != nil && got.VersionId != all[0].VersionId {
			t.Fatalf("%v/%q: got the version %q, want the first listed one, %q",
				bucket, key, got.VersionId, all[0].VersionId)
		}
	}
	return versions
}

// observeStates reads the snapshots of a bucket, and the watched points in time that have not expired.
func (t *trial) observeStates(bucket string) map[string]*stateView {
	states := map[string]*stateView{}
	for _, s := range t.mustRead(&ompb.ListSnapshots{Ref: ref(bucket)}).GetSnapshots().Snapshots {
		states[s.Name] = &stateView{at: atSnapshot(s.Name), snapshot: s}
	}
	for _, ns := range t.pointsInTime {
		states[pointInTimeName(ns)] = &stateView{at: atTime(ns)}
	}
	for name, s := range states {
		list := t.read(&ompb.ListKeys{Ref: ref(bucket), At: s.at})
		if s.snapshot == nil && ozerr.Code(list.Error.GetCode()) == ozerr.HistoryExpired {
			delete(states, name)
			continue
		}
		s.objects = t.objectsAt(bucket, s.at)
		differs := func(v *ompb.KeyInfo) bool { return v.Etag != s.objects[v.Key].GetEtag() }
		if list.Error != nil {
			t.Fatalf("list the state %s of %s: %v", name, bucket, list.Error)
		}
		keys := list.GetKeys().GetKeys()
		if len(keys) != len(s.objects) {
			t.Fatalf("the state %s of %s lists %v, want %v", name, bucket, keys, s.objects)
		}
		if slices.ContainsFunc(keys, differs) {
			t.Fatalf("the state %s of %s lists other ETags: %v, want %v", name, bucket, keys, s.objects)
		}
	}
	return states
}
