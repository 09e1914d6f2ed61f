package state

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/versionid"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// There are few names, so that requests meet. One key is a prefix of the others.
func trialKeys() []string      { return []string{"k", "k\x00", "k/l"} }
func trialBuckets() []string   { return []string{"red", "green", "blue", "white"} }
func trialSnapshots() []string { return []string{"s1", "s2"} }

// oneOf returns a random element, or the zero value if there is none.
func oneOf[T any](t *trial, from ...T) (chosen T) {
	if len(from) > 0 {
		chosen = from[t.IntN(len(from))]
	}
	return chosen
}

func (t *trial) chance(percent int) bool { return t.IntN(100) < percent }
func (t *trial) hostile() bool           { return t.chance(t.hostility) }

// habit is what the callers tend to repeat. Independent choices would hardly ever build a deep history of one key.
type habit struct {
	bucket, key string
	write       func(*trial, target)
	dates       func() int64      // of the copies from another store; nil: the callers write originals
	shared      []*commonpb.Block // the source of part copies; nil: not chosen yet
}

func (t *trial) newHabit() habit {
	h := habit{
		bucket: t.anyBucket().info.Name, key: oneOf(t, trialKeys()...),
		write: oneOf(t, (*trial).putObject, (*trial).putObject, (*trial).uploadParts, (*trial).copyParts, (*trial).copyParts),
	}
	if t.chance(60) {
		h.dates = t.dateSeries()
	}
	return h
}

func (t *trial) changeHabit() {
	switch h := t.newHabit(); t.IntN(5) {
	case 0:
		t.habit.bucket = h.bucket
	case 1:
		t.habit.key = h.key
	case 2:
		t.habit.write, t.habit.shared = h.write, nil
	default:
		t.habit.dates = h.dates
	}
}

// target is a key that a request addresses.
type target struct {
	*bucketView
	key string
}

func (at target) ref() *ompb.BucketRef { return ref(at.info.Name) }

func (t *trial) anyBucket() *bucketView { return oneOf(t, t.seen.existing()...) }
func (t *trial) anyTarget() target      { return target{t.anyBucket(), oneOf(t, trialKeys()...)} }

// target returns mostly the key of the habit.
func (t *trial) target() target {
	at := t.anyTarget()
	if b := t.seen.named(t.habit.bucket); b != nil && t.chance(80) {
		at.bucketView = b
	}
	if t.chance(70) {
		at.key = t.habit.key
	}
	return at
}

// freeBucketName returns a name that no bucket has, if there is one and the caller is not hostile.
func (t *trial) freeBucketName() string {
	free := slices.DeleteFunc(trialBuckets(), func(name string) bool { return t.seen.named(name) != nil })
	if len(free) == 0 || (t.hostile() && len(t.seen.existing()) > 0) {
		return oneOf(t, trialBuckets()...)
	}
	return oneOf(t, free...)
}

// date returns a date for a copy from another store.
func (t *trial) date() int64 {
	if t.hostile() {
		return oneOf[int64](t, 1, 2, -1, 1<<62, 1<<62+1, math.MaxInt64, math.MinInt64, t.Int64())
	}
	known := cmp.Or(oneOf(t, t.dates...), t.m.now)
	return oneOf(t, known, known-1, known+1, t.m.now, t.m.now+int64(time.Hour), 1+t.Int64N(t.m.now), 1+t.Int64N(1000))
}

// dateSeries returns a source of dates that are random, equal, rise, fall, or close in on another date, which may be
// the first or the last possible one.
func (t *trial) dateSeries() func() int64 {
	date, limit := t.date(), oneOf(t, 1, 1<<62, t.date())
	stride, divisor := oneOf[int64](t, 1, int64(time.Second), int64(time.Hour)), oneOf[int64](t, 2, 10, 1000)
	next := oneOf(t,
		t.date,
		func() int64 { return date },
		func() int64 { return date + stride },
		func() int64 { return date - stride },
		func() int64 { return limit + (date-limit)/divisor },
		func() int64 { return limit + (date-limit)/divisor },
	)
	return func() int64 {
		date = next()
		return date
	}
}

// datesTowardsAnEnd returns a source of dates that close in on the first or the last possible date, and never repeat.
func (t *trial) datesTowardsAnEnd() func() int64 {
	date, end, divisor := t.m.now, oneOf[int64](t, 1, 1<<62), 2+t.Int64N(30)
	return func() int64 {
		if rest := (date - end) / divisor; max(rest, -rest) > 1000 {
			date = end + rest
		} else {
			date += int64(cmp.Compare(end, date))
		}
		return date
	}
}

// original returns the id and the date that a write claims to have had in another store. Each may be missing.
func (t *trial) original(at target) (id string, date int64) {
	if t.habit.dates != nil {
		date = t.habit.dates()
	}
	switch {
	case t.hostile():
		id = t.anyVersionID(at)
	case date != 0 && at.info.Versioning == enabled && t.chance(70):
		id = versionid.Dashed(fmt.Sprintf("%016x%016x", t.Uint64(), t.Uint64()))
	}
	return id, date
}

// sendCopy sends a request that comes from an import or from replication if it has a date, and sometimes claims to.
func (t *trial) sendCopy(req *ompb.Request, date int64) *ompb.Response {
	req.Replica = (date != 0) != t.hostile()
	req.Replicated = req.Replica && t.chance(50)
	return t.send(req)
}

// versionID returns the id of a version of the key, or "" for the current one.
func (t *trial) versionID(at target) string {
	versions := at.versions[at.key]
	switch {
	case t.hostile():
		return t.anyVersionID(at)
	case len(versions) == 0 || t.chance(30):
		return ""
	}
	return versionName(oneOf(t, versions[0], oneOf(t, versions...)).KeyInfo)
}

// anyVersionID returns an id that this or any other key has, had or may get next, in either spelling.
func (t *trial) anyVersionID(at target) string {
	id := oneOf(t, oneOf(t, t.ids...), nullVersion)
	if v := oneOf(t, at.versions[at.key]...); v != nil && t.chance(60) {
		id = versionName(v.KeyInfo)
	}
	var high, low uint64
	if _, err := fmt.Sscanf(canonicalID(id), "%16x%16x", &high, &low); err == nil && t.chance(25) {
		id = fmt.Sprintf("%016x%016x", high+t.Uint64N(3), low+t.Uint64N(5))
	}
	return oneOf(t, id, versionid.Dashed(id), versionid.Other(id))
}

// newBlocks returns the blocks of an upload. A few objects have so many that they need body rows.
func (t *trial) newBlocks() (blocks []*commonpb.Block) {
	if len(t.blocks) > 0 && t.hostile() && t.chance(20) {
		return []*commonpb.Block{oneOf(t, t.blocks...)}
	}
	n := oneOf(t, 0, 1, 1, 1, 1, 2)
	if t.IntN(300) == 0 {
		n = 70
	}
	for range n {
		t.lastBlock++
		blocks = append(blocks, block(t.lastBlock, MinPartSize+t.lastBlock))
	}
	return blocks
}

// sharedBlocks returns the blocks of some object, or a slice of one, for a part copy. The object may be gone by now.
func (t *trial) sharedBlocks() []*commonpb.Block {
	for tries := 0; len(t.habit.shared) == 0 && tries < 10; tries++ {
		from := t.anyTarget()
		if v := oneOf(t, from.versions[from.key]...); v != nil {
			t.habit.shared = v.Blocks
		}
	}
	if len(t.habit.shared) == 0 || t.chance(80) {
		return t.habit.shared
	}
	whole := oneOf(t, t.habit.shared...)
	slice := block(whole.Id.Local, whole.BlockLength)
	slice.Offset, slice.Length = 1, whole.BlockLength-1
	return []*commonpb.Block{slice}
}

func (t *trial) tags() map[string]string {
	return oneOf(t, nil, map[string]string{"tag": fmt.Sprint(t.IntN(100))})
}

func (t *trial) meta() *ompb.KeyMeta {
	return &ompb.KeyMeta{Metadata: map[string]string{"n": fmt.Sprint(len(t.sent))}, Tags: t.tags()}
}

func (t *trial) acl() *ompb.ACL {
	return &ompb.ACL{Owner: "alice", Grants: []*ompb.Grant{{Id: fmt.Sprint(t.IntN(100)), Permission: "READ"}}}
}

func (t *trial) retention() *ompb.Retention {
	until := t.m.now + int64(oneOf(t, time.Minute, 10*time.Hour, 1000*time.Hour))
	return &ompb.Retention{Mode: oneOf(t, governance, compliance), UntilNs: until}
}

// protection returns the locks of a new version.
func (t *trial) protection(at target) (retention *ompb.Retention, hold bool) {
	if at.info.ObjectLock == nil || t.chance(60) {
		return nil, false
	}
	return oneOf(t, nil, t.retention(), t.retention()), t.chance(25)
}

func (t *trial) condition() *ompb.Condition {
	if t.chance(90) {
		return nil
	}
	return oneOf(t, &ompb.Condition{IfMatch: []string{"*"}}, &ompb.Condition{IfNoneMatch: []string{"*"}},
		&ompb.Condition{KeepVersions: true})
}

// pastIndex returns the raft index of an entry that has ended, mostly of a recent one.
func (t *trial) pastIndex() uint64 {
	return t.m.index - 1 - t.Uint64N(min(t.m.index-1, oneOf[uint64](t, 5, 20, 1000)))
}

// pastState names a state of a bucket, which may have expired.
func (t *trial) pastState(b *bucketView) *ompb.At {
	if name := oneOf(t, slices.Sorted(maps.Keys(b.states))...); name != "" && t.chance(50) {
		return b.states[name].at
	}
	return atIndex(t.pastIndex())
}
