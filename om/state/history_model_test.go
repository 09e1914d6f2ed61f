package state

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TestModelOfThePast is TestModel with undo windows, snapshots and forks. The model remembers all its
// states. At random moments, every state that must be kept is read, and its blocks must have a reference. In
// the end everything expires, and the tables must be those of a store without history.
func TestModelOfThePast(t *testing.T) {
	testenv.Medium(t)
	testenv.WithoutRace(t)
	rapid.Check(t, func(rt *rapid.T) {
		dir, remove := tempDir(rt)
		defer remove()
		db := openDB(rt, filepath.Join(dir, "a"))
		defer db.Close()
		p := &pastModel{history: &history{T: rt, m: newMachine(rt, db), truth: newModel()}, floor: map[*mbucket]uint64{},
			closed: map[*mbucket]bool{}, deleted: map[uint64]*mbucket{}, ids: map[*mbucket]uint64{}}
		defer p.m.flush()
		p.m.must(configureHistory(time.Hour))
		p.m.must(createBucket("vol", "second", "alice", true))
		p.m.must(setVersions("second", enabled))
		p.truth.buckets["second"] = &mbucket{versioning: enabled, keys: map[string][]*mversion{}}
		grouped := rapid.Bool().Draw(rt, "several requests in an entry")
		for range rapid.IntRange(10, 80).Draw(rt, "length") {
			p.step(grouped)
		}
		p.checkPast()
		if !grouped {
			second := openDB(rt, filepath.Join(dir, "b"))
			defer second.Close()
			replay(rt, second, p.m.log, len(p.m.log))
			if got, want := (&machine{t: rt, db: second}).hash(), p.m.hash(); got != want {
				rt.Fatalf("hash of the second replica: got %x, want %x", got, want)
			}
		}
		p.expireAll()
		p.check()
	})
}

// pastModel is a history whose model knows the past.
type pastModel struct {
	*history
	began     int64 // the time before the last step
	states    []*mstate
	snapshots []*msnapshot
	floor     map[*mbucket]uint64 // the states from this index on must be kept
	closed    map[*mbucket]bool   // the undo window is off
	ids       map[*mbucket]uint64
	deleted   map[uint64]*mbucket // by id
}

// mstate is the model after an entry.
type mstate struct {
	index   uint64
	second  int64
	buckets map[*mbucket]*mbucket             // copies
	current map[*mbucket]map[string]*mversion // the originals of the current versions
}

type msnapshot struct {
	name   string
	bucket *mbucket
	state  *mstate // nil until the end of the entry
}

// step applies an entry of ordinary requests, or an operation on the history.
func (p *pastModel) step(grouped bool) {
	if rapid.Bool().Draw(p.T, "soon") {
		p.m.now = max(p.m.now-900_000_000, p.began)
	}
	p.began = p.m.now
	second := seconds(p.next())
	switch kind := rapid.IntRange(0, 11).Draw(p.T, "kind"); {
	case kind == 0:
		p.checkPast()
		return
	case kind <= 3:
		ops := []func(string, *mbucket){p.undo, p.undo, p.undo, p.fork, p.fork, p.copyFork, p.expire, p.purge, p.setWindow,
			p.deleteSnapshot, p.undelete, p.empty}
		if name := p.bucket(); p.truth.buckets[name] != nil && len(p.states) > 0 {
			rapid.SampledFrom(ops).Draw(p.T, "operation")(name, p.truth.buckets[name])
		}
		p.m.now += 2e9 // no time is between its requests
	case grouped:
		p.m.group = func() int { return 1000 }
		p.m.must(&ompb.Request{Op: &ompb.Request_ReleaseBlocks{ReleaseBlocks: &ompb.ReleaseBlocks{}}}) // dates the entry
		for range rapid.IntRange(1, 5).Draw(p.T, "requests") {
			p.change()
		}
		p.m.flush()
		p.m.group = nil
	default:
		p.change()
	}
	p.remember(second)
}

func (p *pastModel) change() {
	ops := []func(){p.commitKey, p.commitKey, p.deleteKeys, p.appendKey, p.commitKey, p.deleteKeys, p.createSnapshot,
		p.setVersioning, func() { p.run(1) }, func() { p.run(1) }}
	rapid.SampledFrom(ops).Draw(p.T, "change")()
}

// remember records the state of the model.
func (p *pastModel) remember(second int64) {
	s := &mstate{p.m.index, second, map[*mbucket]*mbucket{}, map[*mbucket]map[string]*mversion{}}
	for name, b := range p.truth.buckets {
		if p.ids[b] == 0 {
			p.ids[b], p.floor[b] = p.m.bucketInfo(name).Id, s.index   // earlier times are refused
			b.createdSecond = seconds(p.m.bucketInfo(name).CreatedNs) // it can be later than the date of its entry
		}
		s.buckets[b], s.current[b] = &mbucket{keys: map[string][]*mversion{}}, map[string]*mversion{}
		for key, versions := range b.keys {
			s.current[b][key] = b.current(key)
			for _, v := range versions {
				copied := *v
				s.buckets[b].keys[key] = append(s.buckets[b].keys[key], &copied)
			}
		}
	}
	for b, id := range p.ids {
		if p.closed[b] {
			p.floor[b] = s.index
		}
		if s.buckets[b] == nil {
			p.deleted[id] = b
		}
	}
	for _, snapshot := range p.snapshots {
		if snapshot.state == nil {
			snapshot.state = s
		}
	}
	p.states = append(p.states, s)
}

// point is a way to name a state. kept is false if it may have expired.
type point struct {
	at    *ompb.At
	state *mstate
	kept  bool
}

// points returns the snapshots of a bucket and all seconds with changes.
func (p *pastModel) points(b *mbucket) (points []point) {
	for _, s := range p.snapshots {
		if s.bucket == b {
			points = append(points, point{atSnapshot(s.name), s.state, true})
		}
	}
	for i, s := range p.states {
		if i+1 < len(p.states) && p.states[i+1].second > s.second {
			points = append(points, point{atTime(p.states[i+1].second*1e9 + 5), s,
				s.index >= p.floor[b] && p.states[i+1].second > b.createdSecond})
		}
	}
	return append(points, point{&ompb.At{}, p.states[len(p.states)-1], true})
}

// keptPoint returns a random state that the bucket must have.
func (p *pastModel) keptPoint(b *mbucket) point {
	points := slices.DeleteFunc(p.points(b), func(p point) bool { return !p.kept })
	return points[rapid.IntRange(0, len(points)-1).Draw(p.T, "point")]
}

func (p *pastModel) checkPast() {
	for _, name := range bucketNames {
		b := p.truth.buckets[name]
		if b == nil || len(p.states) == 0 {
			continue
		}
		p.checkListings(name, b)
		for _, key := range keyNames {
			p.checkKey(name, b, key, map[byte]int{})
		}
		for _, at := range p.points(b) {
			p.checkPoint(name, at.state.buckets[b], at)
		}
		p.checkDiff(name, b, p.keptPoint(b), p.keptPoint(b))
	}
}

// checkPoint compares the reads and listings of a state with the model's copy of the bucket.
func (p *pastModel) checkPoint(name string, then *mbucket, at point) {
	if code := p.m.do(getAt(name, "a", at.at)).GetError().GetCode(); code == string(ozerr.HistoryExpired) && !at.kept {
		return
	}
	var flat, folded []string
	for _, key := range slices.Sorted(slices.Values(keyNames)) {
		v := then.current(key)
		if v == nil {
			p.m.wants(getAt(name, key, at.at), ozerr.KeyNotFound)
			continue
		}
		got := p.m.must(getAt(name, key, at.at)).GetKey().Key
		if !v.sameData(got) {
			p.Fatalf("%v/%q at %v: got %v, want the data of %v", name, key, at.at, got, v)
		}
		if got.VersionId != v.id {
			p.Fatalf("%v/%q at %v: version: got %q, want %q", name, key, at.at, got.VersionId, v.id)
		}
		for _, b := range v.blocks {
			if !p.m.referenced(b.Id.Local) {
				p.Fatalf("block %d of %s/%q at %v is freed", b.Id.Local, name, key, at.at)
			}
		}
		flat = append(flat, fmt.Sprint(key, " ", v.size()))
		if folder, _, ok := strings.Cut(key, "/"); ok {
			folded = append(folded, folder+"/")
		} else {
			folded = append(folded, flat[len(flat)-1])
		}
	}
	for delimiter, want := range map[string][]string{"": flat, "/": slices.Compact(folded)} {
		if got := p.m.listAt(name, delimiter, at.at, 1); !slices.Equal(got, want) {
			p.Fatalf("%s at %v lists %q, want %q", name, at.at, got, want)
		}
	}
}

// sameData is same without what can change in place.
func (v *mversion) sameData(k *ompb.KeyInfo) bool {
	return slices.EqualFunc(k.Blocks, v.blocks, func(x, y *commonpb.Block) bool { return proto.Equal(x, y) }) &&
		k.Etag == v.etag && len(k.Parts) == v.parts && int64(k.Size) == v.size()
}

// checkDiff checks that a diff has all keys with other data, and none with the same version.
func (p *pastModel) checkDiff(name string, b *mbucket, from, to point) {
	changes := map[string]*ompb.KeyChange{}
	for r, more := (&ompb.DiffKeys{Ref: ref(name), From: from.at, To: to.at, Limit: 2}), true; more; more = r.After != "" {
		diff := p.m.must(&ompb.Request{Op: &ompb.Request_DiffKeys{DiffKeys: r}}).GetDiff()
		for _, c := range diff.Changes {
			changes[cmp.Or(c.From, c.To).Key] = c
		}
		r.After = diff.Next
	}
	for _, key := range keyNames {
		x, y, c := from.state.buckets[b].current(key), to.state.buckets[b].current(key), changes[key]
		differs := x.etagOrNone() != y.etagOrNone()
		same := !differs && from.state.current[b][key] == to.state.current[b][key]
		if same && c != nil {
			p.Fatalf("%s/%q is unchanged, but the diff has %v", name, key, c)
		}
		if !differs {
			continue
		}
		if c == nil {
			p.Fatalf("%s/%q changed from %v to %v, but the diff lacks it", name, key, x, y)
		}
		if c.From.GetEtag() != x.etagOrNone() {
			p.Fatalf("%s/%q changed from %v, but the diff has %v", name, key, x, c.From)
		}
		if c.To.GetEtag() != y.etagOrNone() {
			p.Fatalf("%s/%q changed to %v, but the diff has %v", name, key, y, c.To)
		}
	}
}

func (v *mversion) etagOrNone() string {
	if v == nil {
		return ""
	}
	return v.etag
}

func (p *pastModel) createSnapshot() {
	name := p.bucket()
	b := p.truth.buckets[name]
	if b == nil {
		return
	}
	s, req := &msnapshot{name: fmt.Sprint("s", p.seq), bucket: b}, createSnapshot(name, fmt.Sprint("s", p.seq))
	hasPast := p.ids[b] != 0 && !p.closed[b] // a bucket that this entry has created has none
	if hasPast && rapid.Bool().Draw(p.T, "of the past") {
		if at := p.keptPoint(b); at.at.Point != nil {
			s.state, req.GetCreateSnapshot().At = at.state, at.at
		}
	}
	p.send(req, "")
	b.snapshots++
	p.snapshots = append(p.snapshots, s)
}

func (p *pastModel) deleteSnapshot(name string, b *mbucket) {
	if i := slices.IndexFunc(p.snapshots, func(s *msnapshot) bool { return s.bucket == b }); i >= 0 {
		p.send(deleteSnapshot(name, p.snapshots[i].name), "")
		b.snapshots--
		p.snapshots = slices.Delete(p.snapshots, i, i+1)
	}
}

func (p *pastModel) expire(_ string, b *mbucket) {
	to := rapid.SampledFrom(p.states).Draw(p.T, "to").index
	p.m.must(expireHistory(p.ids[b], to))
	p.floor[b] = max(p.floor[b], to)
}

func (p *pastModel) purge(name string, b *mbucket) {
	p.m.do(purge(name, "", false)) // refused while a fork is copied from it
	p.floor[b] = p.m.index
}

func (p *pastModel) setWindow(name string, b *mbucket) {
	p.closed[b] = !p.closed[b]
	p.send(setWindow(name, -time.Duration(btoi(!p.closed[b]))), "")
}

// empty deletes a bucket like "aws s3 rb --force", if nothing prevents it.
func (p *pastModel) empty(name string, b *mbucket) {
	open := slices.ContainsFunc(slices.Collect(maps.Values(p.truth.uploads)), func(u *mupload) bool { return u.bucket == name })
	if b.versioning == "" && b.snapshots == 0 && !b.copying && !open {
		p.send(remove(name, keyNames...), "")
		p.send(deleteBucket(ref(name)), "")
		clear(b.keys)
		delete(p.truth.buckets, name)
	}
}

// undelete brings back a deleted bucket under a free name.
func (p *pastModel) undelete(string, *mbucket) {
	name := p.bucket()
	list := p.m.must(listDeleted()).GetBuckets().Buckets
	if len(list) == 0 || p.deleted[list[0].Id] == nil {
		return
	}
	if p.truth.buckets[name] != nil {
		p.send(undelete(list[0].Id, name), ozerr.BucketAlreadyExists)
		return
	}
	p.send(undelete(list[0].Id, name), "")
	p.truth.buckets[name] = p.deleted[list[0].Id]
}

func (p *pastModel) fork(source string, from *mbucket) {
	name, at := p.bucket(), p.keptPoint(from)
	if from.copying {
		return
	}
	if p.truth.buckets[name] != nil {
		p.send(fork(source, name, at.at), ozerr.BucketAlreadyExists)
		return
	}
	p.send(fork(source, name, at.at), "")
	b := &mbucket{keys: map[string][]*mversion{}, copying: true}
	for _, key := range keyNames {
		if v := at.state.buckets[from].current(key); v != nil {
			tag := p.m.must(get(name, key)).GetKey().Key.Meta.GetTags()["tag"] // tags have no past
			b.add(key, &mversion{etag: v.etag, blocks: v.blocks, parts: v.parts, tag: tag, writtenNs: v.writtenNs})
		}
	}
	p.truth.buckets[name] = b
}

func (p *pastModel) copyFork(name string, b *mbucket) {
	b.copying = p.m.must(copyFork(name, 2)).GetBucket().Fork != nil
}

// undo checks the result of an undo, and then takes the versions of the bucket from the machine.
func (p *pastModel) undo(name string, b *mbucket) {
	if p.closed[b] {
		return
	}
	at := p.keptPoint(b)
	heads := p.m.must(listVersions(&ompb.ListVersions{Ref: ref(name)})).GetVersions().Versions
	p.m.undo(&ompb.PlanUndo{Ref: ref(name), At: at.at, Limit: uint32(rapid.IntRange(1, 3).Draw(p.T, "page"))})
	before, then := &mbucket{keys: b.keys}, at.state.buckets[b]
	b.keys = p.readVersions(name, before, heads)
	for _, key := range keyNames {
		goal := p.goalOfUndo(b, key, at)
		was, old, now := goal.buckets[b].current(key), before.current(key), b.current(key)
		switch {
		case was != nil && now != nil && now.etag == was.etag && now.size() == was.size():
		case was != nil && now == old && old == goal.current[b][key]: // it has only been appended to
		case was == nil && (old == nil || now == old || b.versioning != ""):
		default:
			p.Fatalf("undo of %s/%q to %v: it was %v, then %v, and is %v", name, key, at.at, was, old, now)
		}
		needed := slices.DeleteFunc(slices.Clone(before.keys[key]), func(v *mversion) bool { return v.marker })
		if then != nil && at.state.index >= p.floor[b] {
			needed = append(needed, slices.DeleteFunc(slices.Clone(then.keys[key]), func(v *mversion) bool { return v.marker })...)
		}
		for _, v := range needed {
			if v.id != "" && b.find(key, v.id) == nil {
				p.Fatalf("after an undo to %v, %s/%q lacks version %s", at.at, name, key, v.id)
			}
		}
	}
	if at.at.Point != nil && b.versioning == "" {
		if n := p.m.undo(&ompb.PlanUndo{Ref: ref(name), At: at.at}); n > 0 {
			p.Fatalf("a repeated undo of %s to %v restores %d keys", name, at.at, n)
		}
	}
}

// goalOfUndo returns the state to which an undo takes a key. That is the state at the point in time, unless the key
// was an empty file then, which its writer was about to fill (testdata/undo/period.txt). A snapshot is taken as it is.
func (p *pastModel) goalOfUndo(b *mbucket, key string, at point) *mstate {
	original := at.state.current[b][key]
	if original == nil || at.at.GetSnapshot() != "" {
		return at.state
	}
	for _, s := range p.states[slices.Index(p.states, at.state)+1:] {
		fillsIt := func(index uint64) bool { return at.state.index < index && index <= s.index }
		if slices.ContainsFunc(original.filledAt, fillsIt) {
			return s
		}
		if s.current[b][key] != original {
			break
		}
	}
	return at.state
}

// readVersions returns the versions of a bucket. Those that an earlier listing had are the ones of known.
func (p *pastModel) readVersions(name string, known *mbucket, listed []*ompb.KeyInfo) map[string][]*mversion {
	keys := map[string][]*mversion{}
	for _, head := range p.m.must(listVersions(&ompb.ListVersions{Ref: ref(name)})).GetVersions().Versions {
		k := p.m.must(getVersion(name, head.Key, versionName(head))).GetKey().Key
		v := known.find(k.Key, versionName(k))
		if !slices.ContainsFunc(listed, func(l *ompb.KeyInfo) bool { return l.SameVersion(k) }) {
			v = &mversion{id: k.VersionId, marker: k.DeleteMarker, etag: k.Etag, blocks: k.Blocks, parts: len(k.Parts),
				tag: k.Meta.GetTags()["tag"], mode: k.Retention.GetMode(), until: k.Retention.GetUntilNs(),
				hold: k.LegalHold, writtenNs: k.WrittenNs}
		}
		keys[k.Key] = append(keys[k.Key], v)
	}
	return keys
}

// expireAll completes the forks, deletes the snapshots and lets everything expire. Nothing may be left.
func (p *pastModel) expireAll() {
	for _, name := range bucketNames {
		for b := p.truth.buckets[name]; b != nil && (b.copying || b.snapshots > 0); {
			p.copyFork(name, b)
			p.deleteSnapshot(name, b)
		}
	}
	tx := p.m.db.View()
	ids := NextID(tx, "bucket")
	tx.Discard()
	for id := range ids {
		for len(p.m.must(expireHistory(id, p.m.index)).GetDropped().Next) > 0 {
		}
	}
	tx = p.m.db.View()
	defer tx.Discard()
	for row := range tx.All() {
		if strings.IndexByte("hHcf", row[0]) >= 0 {
			p.Fatalf("row %q is left", row)
		}
	}
	for _, h := range table.Histories.Scan(tx, nil, nil) {
		if h.Objects != 0 {
			p.Fatalf("past versions that a history still counts: got %v, want 0", h.Objects)
		}
		if h.Bytes != 0 {
			p.Fatalf("bytes that a history still counts: got %v, want 0", h.Bytes)
		}
		if len(h.Pins) > 0 {
			p.Fatalf("a history still has pins: %v", h)
		}
		if h.Deleted != nil {
			p.Fatalf("a deleted bucket is left: %v", h)
		}
	}
}
