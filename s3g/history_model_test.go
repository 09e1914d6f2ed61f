package s3g_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// The model follows docs/guides/undo.md. It knows nothing of om's tables: a bucket is a map, and a snapshot a copy
// of it.

// modelObject is what a key has. stay identifies the time for which it is there, and write the PUT that it comes from.
type modelObject struct {
	content     string
	write, stay int
	since       int // the step in which the key got it
}

// modelChange is a write or a deletion of a key, but not an append.
type modelChange struct {
	step   int
	user   string
	before *modelObject // nil: the key was missing
	undo   bool
}

type modelState map[string]modelObject

type modelBucket struct {
	name      string
	versioned bool
	now       modelState
	changes   map[string][]modelChange
	snapshots []*modelSnapshot
}

type modelSnapshot struct {
	name    string
	step    int
	state   modelState
	deleted modelState // the last version of each key that was deleted since
	purged  bool       // it lacks objects, so an exact undo deletes none
}

type historyModel struct {
	*town
	*rand.Rand
	step    int
	suspect string // whose changes are undone separately
	actor   string // of this step
	undoing bool   // this step is an undo
	buckets []*modelBucket
	trace   []string
}

var modelKeys = []string{"a", "b", "dir/c", "dir/d", "dir/e/f", "z"}

// TestHistoryAgainstAModel compares undo, exact undo, the undo of one user and of an undo, forks and purges with the model.
func TestHistoryAgainstAModel(t *testing.T) {
	testenv.Medium(t)
	steps := 10_000
	if testenv.Quick() || testenv.Race {
		steps = 500
	}
	m := &historyModel{town: newTown(t), Rand: testenv.Rand(t)}
	m.suspect = m.clerk("s3:*")
	m.ok("root", "PUT /plain", "")
	m.ok("root", "PUT /versioned", "")
	m.ok("root", "PUT /versioned?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	m.buckets = []*modelBucket{{name: "plain", now: modelState{}}, {name: "versioned", versioned: true, now: modelState{}}}
	operations := []func(*modelBucket){
		m.put, m.put, m.put, m.put, m.put, m.remove, m.remove, m.remove, m.appendTo, m.appendTo, m.appendTo, m.takeSnapshot,
		m.undoChanges, m.undoChanges, m.undoSuspect, m.undoSuspect, m.forkBucket, m.purge, m.readSnapshot,
	}
	for m.step = 1; m.step <= steps && !t.Failed(); m.step++ {
		m.actor, m.undoing = "root", false
		pick(m, operations)(pick(m, m.buckets))
	}
	if t.Failed() {
		t.Logf("the last requests:\n%s", strings.Join(m.trace[max(len(m.trace)-40, 0):], "\n"))
	}
}

func pick[T any](m *historyModel, all []T) T { return all[m.IntN(len(all))] }

func (m *historyModel) send(op, body string, header ...string) string {
	m.trace = append(m.trace, fmt.Sprint(m.step, " ", m.actor, " ", op, " ", header))
	return m.ok(m.actor, op, body, header...)
}

// pickKey chooses who changes which key.
func (m *historyModel) pickKey() string {
	m.actor = pick(m, []string{"root", m.suspect})
	return pick(m, modelKeys)
}

// set gives a key an object, or with nil deletes it.
func (m *historyModel) set(b *modelBucket, key string, o *modelObject) {
	if b.changes == nil {
		b.changes = map[string][]modelChange{}
	}
	if old, ok := b.now[key]; ok {
		b.changes[key] = append(b.changes[key], modelChange{m.step, m.actor, &old, m.undoing})
	} else if o != nil {
		b.changes[key] = append(b.changes[key], modelChange{m.step, m.actor, nil, m.undoing})
	}
	if o != nil {
		b.now[key] = modelObject{content: o.content, write: o.write, stay: m.Int(), since: m.step}
		return
	}
	if old, ok := b.now[key]; ok {
		delete(b.now, key)
		for _, s := range b.snapshots {
			s.deleted[key] = old
		}
	}
}

func (m *historyModel) put(b *modelBucket) {
	key, content := m.pickKey(), fmt.Sprint("written in step ", m.step)
	m.send("PUT /"+b.name+"/"+key, content)
	m.set(b, key, &modelObject{content: content, write: m.step})
}

func (m *historyModel) appendTo(b *modelBucket) {
	key := m.pickKey()
	if o, ok := b.now[key]; ok && !b.versioned {
		more := fmt.Sprint("+", m.actor, " ", m.step)
		m.send("PUT /"+b.name+"/"+key, more, "x-amz-write-offset-bytes", fmt.Sprint(len(o.content)))
		o.content += more
		b.now[key] = o
	}
}

func (m *historyModel) remove(b *modelBucket) {
	key := m.pickKey()
	m.send("DELETE /"+b.name+"/"+key, "")
	m.set(b, key, nil)
}

func (m *historyModel) takeSnapshot(b *modelBucket) {
	s := &modelSnapshot{fmt.Sprint("s", m.step), m.step, maps.Clone(b.now), modelState{}, false}
	m.send("PUT /"+b.name+"?ozone-snapshot="+s.name, "")
	if b.snapshots = append(b.snapshots, s); len(b.snapshots) > 4 {
		if err := standalone.ClientOf(m.cluster).DeleteSnapshot(m.Context(), client.S3Bucket(b.name), b.snapshots[0].name); err != nil {
			m.Fatal(err)
		}
		b.snapshots = b.snapshots[1:]
	}
}

// undoChanges makes an undo, and sometimes takes it back.
func (m *historyModel) undoChanges(b *modelBucket) {
	if len(b.snapshots) == 0 {
		return
	}
	s, prefix, was := pick(m, b.snapshots), pick(m, []string{"", "", "dir/"}), maps.Clone(b.now)
	mode := pick(m, []string{"", "&exact", "&all"})
	var page struct{ Before, After, By string }
	answer := m.send("POST /"+b.name+"?ozone-undo="+s.name+"&prefix="+prefix+mode, "")
	if err := json.Unmarshal([]byte(answer), &page); err != nil {
		m.Errorf("%v: %s", err, answer)
	} else if strings.Contains(answer, `"Error"`) {
		m.Errorf("answer = %q, want it not to contain %q", answer, `"Error"`)
	}
	m.undoing = true
	m.undoInModel(b, s, prefix, mode)
	m.compare(b.name, "", b.now)
	if page.Before != "" && m.IntN(3) == 0 {
		m.send("POST /"+b.name+"?exact&by="+page.By+"&ozone-undo="+url.QueryEscape(page.Before)+"&until="+url.QueryEscape(page.After), "")
		m.undoInModel(b, &modelSnapshot{state: was}, "", "&exact")
		m.compare(b.name, "", was)
	}
}

func (m *historyModel) undoInModel(b *modelBucket, s *modelSnapshot, prefix, mode string) {
	for _, key := range modelKeys {
		then, existed := s.state[key]
		now, exists := b.now[key]
		last, wasDeleted := s.deleted[key]
		switch {
		case !strings.HasPrefix(key, prefix):
		case existed && exists && then.write == now.write && then.content == now.content:
		case existed && exists && then.stay == now.stay && mode != "&exact": // only an exact undo cuts off appends
		case existed:
			m.set(b, key, &then)
		case mode == "&exact" && !s.purged:
			m.set(b, key, nil)
		case mode != "&exact" && !exists && wasDeleted:
			m.set(b, key, &last)
		}
	}
}

// undoSuspect undoes what one user has done to a key whose past is never purged.
func (m *historyModel) undoSuspect(b *modelBucket) {
	if len(b.snapshots) == 0 {
		return
	}
	s, key, mode := pick(m, b.snapshots), pick(m, []string{"b", "dir/c", "dir/d"}), pick(m, []string{"", "&exact"})
	m.send("POST /"+b.name+"?ozone-undo="+s.name+"&prefix="+key+"&by="+m.suspect+mode, "")
	now, exists := b.now[key]
	log, last := b.changes[key], s.deleted[key]
	m.undoing = true
	switch found, removal, changed := m.foundBySuspect(b, key, s.step); {
	case !changed:
	case found == nil && exists && mode == "&exact" && s.purged && now.write < removal.step: // not the suspect's upload
		if o := m.withoutSuspectsAppends(now, s.step); o != now {
			m.set(b, key, &o)
		}
	case found == nil && exists && mode == "&exact":
		m.set(b, key, nil)
	case found == nil && !exists && mode == "" && last.write != 0 && log[len(log)-1].user == m.suspect:
		m.set(b, key, &last)
	case found == nil, exists && found.content == now.content:
	case mode == "" && exists && found.stay == now.stay: // only an exact undo cuts off appends
	default:
		m.set(b, key, found)
	}
	m.compare(b.name, "", b.now)
}

// foundBySuspect returns what a key had before the suspect's last series of changes after a step, the removal of that
// object, and whether there is such a series. Undos do not end the series.
func (m *historyModel) foundBySuspect(b *modelBucket, key string, since int) (found *modelObject, removal modelChange, changed bool) {
	log, o, next := b.changes[key], new(b.now[key]), modelChange{}
	for i := len(log) - 1; ; i-- {
		if o != nil {
			if cut := m.withoutSuspectsAppends(*o, max(since, o.since)); cut != *o {
				found, removal, changed = &cut, next, true
			}
		}
		if i < 0 || log[i].step <= since || (log[i].user != m.suspect && !log[i].undo) {
			return found, removal, changed
		}
		o, next = log[i].before, log[i]
		if next.user == m.suspect {
			found, removal, changed = o, next, true
		}
	}
}

// withoutSuspectsAppends ends an object before the suspect's first append after a step.
func (m *historyModel) withoutSuspectsAppends(o modelObject, since int) modelObject {
	parts := strings.Split(o.content, "+")
	for i, part := range parts {
		user, number, _ := strings.Cut(part, " ")
		if step, _ := strconv.Atoi(number); user == m.suspect && step > since {
			o.content = strings.Join(parts[:i], "+")
			break
		}
	}
	return o
}

// forkBucket replaces the model's third bucket with a fork of one of the first two.
func (m *historyModel) forkBucket(*modelBucket) {
	from := pick(m, m.buckets[:2])
	source, state := from.name, from.now
	if len(from.snapshots) > 0 && m.IntN(2) == 0 {
		s := pick(m, from.snapshots)
		source, state = source+"@"+s.name, s.state
	}
	if m.IntN(5) == 0 {
		fork := &modelBucket{name: fmt.Sprint("fork", m.step), now: maps.Clone(state)}
		m.send("PUT /"+fork.name, "", "x-amz-fork-source", source)
		m.buckets = append(m.buckets[:2], fork)
		m.compare(fork.name, "", state)
	}
}

// purge erases the past of some keys, also in the snapshots.
func (m *historyModel) purge(b *modelBucket) {
	prefix := pick(m, []string{"a", "dir/e/", "z"})
	m.trace = append(m.trace, fmt.Sprint(m.step, " purge ", b.name, "/", prefix))
	_, err := standalone.ClientOf(m.cluster).PurgeHistory(m.Context(), client.S3Bucket(b.name), client.PurgeOptions{Prefix: prefix, Snapshots: true})
	if errors.Is(err, ozerr.InvalidBucketState) { // a fork is being copied
		return
	} else if err != nil {
		m.Fatal(err)
	}
	for _, s := range b.snapshots {
		maps.DeleteFunc(s.state, func(key string, o modelObject) bool {
			erased := strings.HasPrefix(key, prefix) && b.now[key].stay != o.stay
			s.purged = s.purged || erased
			return erased
		})
		maps.DeleteFunc(s.deleted, func(key string, _ modelObject) bool { return strings.HasPrefix(key, prefix) })
	}
}

func (m *historyModel) readSnapshot(b *modelBucket) {
	if len(b.snapshots) > 0 {
		s := pick(m, b.snapshots)
		m.compare(b.name, ".snapshot/"+s.name+"/", s.state)
	}
}

// compare compares the listing and the bytes of a folder with a state.
func (m *historyModel) compare(bucket, folder string, want modelState) {
	var listed []string
	for _, part := range strings.Split(m.ok("root", "GET /"+bucket+"?prefix="+folder, ""), "<Key>")[1:] {
		listed = append(listed, between("<"+part, "<"+folder, "</Key>"))
	}
	if keys := slices.Sorted(maps.Keys(want)); !slices.Equal(listed, keys) {
		m.Errorf("step %d: %s/%s has %q, want %q", m.step, bucket, folder, listed, keys)
	}
	for key, o := range want {
		m.reads("root", "/"+bucket+"/"+folder+key, o.content)
	}
}

// After a purge, an exact undo of one user keeps an object that an undo has brought back. It cuts off only what that
// user has appended.
func TestUndoOfOneUserKeepsTheAppendsOfOthers(t *testing.T) {
	w := newTown(t)
	suspect := w.clerk("s3:*")
	w.ok("root", "PUT /bucket", "")
	w.ok("root", "PUT /bucket/purged", "x")
	w.snapshot("first")
	w.ok("root", "DELETE /bucket/purged", "")
	purge := client.PurgeOptions{Prefix: "purged", Snapshots: true}
	if _, err := standalone.ClientOf(w.cluster).PurgeHistory(t.Context(), client.S3Bucket("bucket"), purge); err != nil {
		t.Fatal(err)
	}
	w.ok("root", "PUT /bucket/log", "a")
	w.snapshot("second")
	w.ok("root", "DELETE /bucket/log", "")
	w.ok(suspect, "PUT /bucket/log", "forged")
	w.ok("root", "POST /bucket?ozone-undo=second", "")
	w.ok("root", "PUT /bucket/log", "b", "x-amz-write-offset-bytes", "1")
	w.ok(suspect, "PUT /bucket/log", "c", "x-amz-write-offset-bytes", "2")
	w.ok("root", "POST /bucket?ozone-undo=first&exact&by="+suspect, "")
	w.reads("root", "/bucket/log", "ab")
}
