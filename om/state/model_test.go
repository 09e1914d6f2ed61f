package state

import (
	"maps"
	"slices"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"google.golang.org/protobuf/proto"
)

// model is a simple implementation of the state. The tables must have the same content after any
// history.
type model struct {
	buckets   map[string]*mbucket
	uploads   map[string]*mupload // by id
	committed map[uint64]bool     // every block that was ever committed
	forgotten map[uint64]bool
	next      uint64 // fresh block

}

// mbucket has the versions of each key, the newest first. Keys without versions are not in the map.
type mbucket struct {
	versioning    string
	lock          bool
	days          uint32 // of the default retention
	keys          map[string][]*mversion
	snapshots     int
	copying       bool // it is a fork that is not complete
	createdSecond int64
}

type mversion struct {
	id     string // "": the null version
	marker bool
	etag   string
	blocks []*commonpb.Block
	parts  int
	tag    string
	mode   string
	until  int64
	hold   bool

	writtenNs int64    // when om got its bytes
	filledAt  []uint64 // the entries that have overwritten it while it was empty, and less than a minute old

	bodies int // body rows in addition to the first, since something was appended
	tail   int // blocks and parts in the last of them; 0: all are in the first
}

// pieces returns the number of blocks and parts.
func (v *mversion) pieces() int { return len(v.blocks) + v.parts }

// extend appends blocks as a part.
func (v *mversion) extend(blocks []*commonpb.Block) {
	before, tail := v.pieces(), v.tail
	if v.parts == 0 && v.size() > 0 {
		v.parts++
	}
	v.parts++
	v.blocks = slices.Concat(v.blocks, blocks)
	added := v.pieces() - before
	switch {
	case before <= 64:
	case tail == 0 || tail+added > 64:
		v.bodies, v.tail = v.bodies+1, added
	default:
		v.tail += added
	}
}

type mupload struct {
	bucket, key string
	parts       map[uint32]*mversion
	completed   bool
}

func newModel() *model {
	return &model{
		buckets: map[string]*mbucket{"bkt": {keys: map[string][]*mversion{}}}, uploads: map[string]*mupload{},
		committed: map[uint64]bool{}, forgotten: map[uint64]bool{}, next: 1,
	}
}

func (m *model) fresh(size uint64) *commonpb.Block {
	m.next++
	return block(m.next, size)
}

func (m *model) take(bs []*commonpb.Block) {
	for _, b := range bs {
		m.committed[b.Id.Local] = true
	}
}

// references returns how many versions and parts refer to each block.
func (m *model) references() map[uint64]int {
	out := map[uint64]int{}
	add := func(v *mversion) {
		for _, b := range uniqueBlocks(v.blocks) {
			out[b.Id.Local]++
		}
	}
	for _, b := range m.buckets {
		for _, versions := range b.keys {
			for _, v := range versions {
				add(v)
			}
		}
	}
	for _, u := range m.uploads {
		for _, p := range u.parts {
			add(p)
		}
	}
	return out
}

// current returns the current version. It is nil if the bucket or the key does not exist, or if a
// delete marker is the newest version.
func (b *mbucket) current(key string) *mversion {
	if b == nil || len(b.keys[key]) == 0 || b.keys[key][0].marker {
		return nil
	}
	return b.keys[key][0]
}

// find returns the version that a request with this id means, or nil.
func (b *mbucket) find(key, id string) *mversion {
	if id == "" {
		return b.current(key)
	}
	if b == nil {
		return nil
	}
	for _, v := range b.keys[key] {
		if v.id == id || v.id == "" && id == nullVersion {
			return v
		}
	}
	return nil
}

func (b *mbucket) drop(key string, v *mversion) {
	b.keys[key] = slices.DeleteFunc(b.keys[key], func(x *mversion) bool { return x == v })
	if len(b.keys[key]) == 0 {
		delete(b.keys, key)
	}
}

// add makes v the newest version. If it has no id, it replaces the null version.
func (b *mbucket) add(key string, v *mversion) {
	if v.id == "" {
		b.drop(key, b.find(key, nullVersion))
	}
	b.keys[key] = append([]*mversion{v}, b.keys[key]...)
}

func (v *mversion) locked(now int64, bypass bool) bool {
	return v.hold || v.until > now && (v.mode == compliance || v.mode == governance && !bypass)
}

// retain adds the default retention of the bucket to a new version.
func (b *mbucket) retain(v *mversion, now int64) *mversion {
	if b.days > 0 && v.mode == "" {
		v.mode, v.until = governance, now+int64(b.days)*24*3600*1e9
	}
	return v
}

// same reports whether a row has the same content as the model.
func (v *mversion) same(k *ompb.KeyInfo) bool {
	blocks := slices.EqualFunc(k.Blocks, v.blocks, func(x, y *commonpb.Block) bool { return proto.Equal(x, y) })
	return blocks && k.Etag == v.etag && k.VersionId == v.id && k.DeleteMarker == v.marker && len(k.Parts) == v.parts &&
		k.Meta.GetTags()["tag"] == v.tag && k.LegalHold == v.hold && k.Retention.GetMode() == v.mode && k.Retention.GetUntilNs() == v.until
}

// check compares the tables with the model.
func (h *history) check() {
	h.forgetLayouts()
	rows := map[byte]int{}
	for _, name := range bucketNames {
		b := h.truth.buckets[name]
		h.checkListings(name, b)
		for _, k := range keyNames {
			h.checkKey(name, b, k, rows)
		}
	}
	h.checkRows(rows)
	h.checkBlocks()
	h.checkUsage()
}

// forgetLayouts does what the leader does when all downloads have ended. Until then, the long lists of blocks of
// removed versions stay. The checks that follow notice a list that is missing or left over.
func (h *history) forgetLayouts() {
	forget := &ompb.ForgetLayouts{}
	tx, end := h.m.view()
	for _, freed := range table.FreedLayouts.Scan(tx, nil, nil) {
		forget.Layouts = append(forget.Layouts, freed.Layout)
	}
	end()
	h.m.must(ompb.New(forget))
}

func (h *history) checkKey(name string, b *mbucket, key string, rows map[byte]int) {
	if b.current(key) == nil {
		resp := h.m.do(get(name, key))
		deleted := b != nil && len(b.keys[key]) > 0
		if resp.GetKey().GetKey().GetDeleteMarker() != deleted {
			h.Fatalf("%v/%q: delete marker: got %v, want %v",
				name, key, resp.GetKey().GetKey().GetDeleteMarker(), deleted)
		}
		if (resp.Error == nil) != deleted {
			h.Fatalf("%v/%q: got the error %v, want success: %v", name, key, resp.Error, deleted)
		}
	} else {
		rows['k']++
		if got := h.m.must(get(name, key)).GetKey().Key; !b.current(key).same(got) {
			h.Fatalf("%v/%q is %v, want %v", name, key, got, b.current(key))
		} else if !got.Latest {
			h.Fatalf("%v/%q is %v, want it marked as the latest", name, key, got)
		}
	}
	if b == nil {
		return
	}
	for i, v := range b.keys[key] {
		rows['w'] += btoi(i > 0 || v.marker)
		rows['y'] += btoi(v.pieces() > 64) + v.bodies
		id := v.id
		if id == "" {
			id = nullVersion
		}
		if got := h.m.must(getVersion(name, key, id)).GetKey().Key; !v.same(got) {
			h.Fatalf("%s/%q version %s is %v, want %v", name, key, id, got, v)
		}
	}
}

// checkListings compares the listings of keys and versions with the model, page by page.
func (h *history) checkListings(name string, b *mbucket) {
	if b == nil {
		return
	}
	var want, got, current, listed []string
	for _, key := range slices.Sorted(maps.Keys(b.keys)) {
		for i, v := range b.keys[key] {
			want = append(want, listEntry(key, v.id, v.etag, v.marker, i == 0))
		}
		if b.current(key) != nil {
			current = append(current, key)
		}
	}
	r := &ompb.ListVersions{Ref: ref(name), Limit: 3}
	for more := true; more; {
		l := h.m.must(&ompb.Request{Op: &ompb.Request_ListVersions{ListVersions: r}}).GetVersions()
		for _, v := range l.Versions {
			got = append(got, listEntry(v.Key, v.VersionId, v.Etag, v.DeleteMarker, v.Latest))
		}
		more, r.AfterKey, r.AfterVersion = l.Truncated, l.NextKey, l.NextVersion
	}
	for _, k := range h.m.must(&ompb.Request{Op: &ompb.Request_ListKeys{ListKeys: &ompb.ListKeys{Ref: ref(name)}}}).GetKeys().Keys {
		listed = append(listed, k.Key)
	}
	if !slices.Equal(got, want) {
		h.Fatalf("versions of %v: got %q, want %q", name, got, want)
	}
	if !slices.Equal(listed, current) {
		h.Fatalf("keys of %v: got %q, want %q", name, listed, current)
	}
}

func listEntry(key, id, etag string, marker, latest bool) string {
	return key + "|" + id + "|" + etag + "|" + []string{"", "marker"}[btoi(marker)] + []string{"", "latest"}[btoi(latest)]
}

// checkRows checks that no rows of removed keys are left.
func (h *history) checkRows(want map[byte]int) {
	got, keys := map[byte]int{}, 0
	for _, b := range h.truth.buckets {
		keys += len(b.keys)
	}
	tx, end := h.m.view()
	defer end()
	for key := range tx.All() {
		got[key[0]]++
	}
	for _, table := range []byte("kwyF") {
		if got[table] != want[table] {
			h.Fatalf("%d rows of %c, want %d", got[table], table, want[table])
		}
	}
	if got['z'] > keys {
		h.Fatalf("%d rows of z for %d keys", got['z'], keys)
	}
}

// checkBlocks checks that each block has the expected references, or is freed.
func (h *history) checkBlocks() {
	tx, end := h.m.view()
	defer end()
	c := &call{tx: tx}
	references, deleted := h.truth.references(), h.m.deleted()
	for local := range h.truth.committed {
		row, _ := c.blockRow(blockID{1, local})
		if int(row.refs) != references[local] {
			h.Fatalf("block %v: references: got %v, want %v", local, int(row.refs), references[local])
		}
		if got := h.m.referenced(local); got != (references[local] > 0) {
			h.Fatalf("block %v: referenced: got %v, want %v", local, got, references[local] > 0)
		}
		if gone := references[local] == 0 && !h.truth.forgotten[local]; deleted[local] != gone {
			h.Fatalf("block %d: deleted row %v, want %v", local, deleted[local], gone)
		}
		delete(deleted, local)
	}
	if len(deleted) > 0 {
		h.Fatalf("deleted rows of blocks that were never committed: %v", deleted)
	}
}
