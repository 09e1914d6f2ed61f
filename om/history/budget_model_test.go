package history

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Clients copy, rename, edit and delete objects in a store with plenty of space. The test counts the real bytes of the
// history from its own record of the blocks. Nothing may be lost before these bytes exceed the budget, and afterwards
// they are cut to the budget.
func TestBudgetCountsOnlyRealBytes(t *testing.T) {
	testenv.Medium(t)
	for seed := range testenv.Seeds(t, testenv.Cases(40)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := newBudgetModel(t, seed)
			for m.changeAtRandom(); m.realBytes() <= modelBudget; m.changeAtRandom() {
				m.measure()
				m.work()
				m.wantAllRestorable()
			}
			for range 40 {
				// Blocks that the histories of several buckets share are freed by one bucket after the other.
				for range m.buckets {
					m.measure()
					m.work()
				}
				m.wantWithinBudget()
				m.changeAtRandom()
				m.overwrite(m.anyName())
			}
		})
	}
}

const modelBudget = 5000

type objectName struct{ bucket, key string }

// removedObject is the content that an object had at a raft index, just before it was deleted or overwritten.
type removedObject struct {
	objectName
	index  uint64
	blocks []*commonpb.Block
}

// budgetModel sends changes to a rig, and records which blocks each object has.
type budgetModel struct {
	*rig
	random  *rand.Rand
	buckets []string
	lengths map[uint64]uint64 // of all blocks that were ever written, by local id
	live    map[objectName][]*commonpb.Block
	removed []removedObject
}

func newBudgetModel(t *testing.T, seed uint64) *budgetModel {
	m := &budgetModel{
		rig: newRig(t), random: rand.New(rand.NewPCG(seed, 0)), buckets: []string{"one", "two"}[:1+seed%2],
		lengths: map[uint64]uint64{}, live: map[objectName][]*commonpb.Block{},
	}
	m.space.Capacity = 4 * modelBudget
	m.space.Free = m.space.Capacity
	for _, bucket := range m.buckets { // what is written after the day's first deletion has no protection
		m.send(ompb.New(&ompb.CommitKey{Ref: ref(bucket), Key: "empty"}))
		m.remove(bucket, "empty")
	}
	return m
}

// send sends each request as another user, because the history does not keep what a user overwrites within a second.
func (m *budgetModel) send(req *ompb.Request) *ompb.Response {
	m.t.Helper()
	req.User = fmt.Sprint("user", m.node.Applied())
	resp, err := m.node.Change(m.t.Context(), req)
	if err != nil {
		m.t.Fatal(err)
	}
	return resp
}

func (m *budgetModel) anyName() objectName {
	return objectName{m.buckets[m.random.IntN(len(m.buckets))], fmt.Sprint(m.random.IntN(6 / len(m.buckets)))}
}

func (m *budgetModel) newBlocks(count int) (blocks []*commonpb.Block) {
	for range count {
		m.blocks++
		length := 10 + m.random.Uint64N(200)
		m.lengths[m.blocks] = length
		id := &commonpb.BlockID{Container: 1, Local: m.blocks}
		blocks = append(blocks, &commonpb.Block{Id: id, BlockLength: length, Length: length})
	}
	return blocks
}

func sizeOf(blocks []*commonpb.Block) (size uint64) {
	for _, block := range blocks {
		size += block.Length
	}
	return size
}

// willReplace records that the next change gives an object these blocks, or deletes the object if there are none.
func (m *budgetModel) willReplace(name objectName, blocks []*commonpb.Block) {
	if old := m.live[name]; old != nil {
		m.removed = append(m.removed, removedObject{name, m.node.Applied(), old})
	}
	m.live[name] = blocks
}

func (m *budgetModel) overwrite(name objectName) {
	blocks := m.newBlocks(1 + m.random.IntN(6))
	m.willReplace(name, blocks)
	m.send(ompb.New(&ompb.CommitKey{Ref: ref(name.bucket), Key: name.key, Size: sizeOf(blocks), Blocks: blocks}))
}

// assemble writes an object with a multipart upload, whose part may have blocks of other objects.
func (m *budgetModel) assemble(name objectName, blocks []*commonpb.Block) {
	const etag = "0123456789abcdef0123456789abcdef"
	bucket := ref(name.bucket)
	m.willReplace(name, blocks)
	id := m.send(ompb.New(&ompb.CreateUpload{Ref: bucket, Key: name.key})).GetUpload().UploadId
	m.send(ompb.New(&ompb.CommitPart{
		Ref: bucket, Key: name.key, UploadId: id, Number: 1, Etag: etag, Size: sizeOf(blocks), Blocks: blocks,
	}))
	parts := []*ompb.Part{{Number: 1, Etag: etag}}
	m.send(ompb.New(&ompb.CompleteUpload{Ref: bucket, Key: name.key, UploadId: id, Parts: parts}))
}

// anyRange returns a range of an object, which may begin within a block.
func (m *budgetModel) anyRange(blocks []*commonpb.Block) []*commonpb.Block {
	first := m.random.IntN(len(blocks))
	last := first + m.random.IntN(len(blocks)-first)
	cut := proto.CloneOf(blocks[first])
	skipped := m.random.Uint64N(cut.Length)
	cut.Offset += skipped
	cut.Length -= skipped
	return append([]*commonpb.Block{cut}, blocks[first+1:last+1]...)
}

func (m *budgetModel) changeAtRandom() {
	from := m.anyName()
	to := m.anyName()
	blocks := m.live[from]
	if blocks == nil {
		m.overwrite(from)
		return
	}
	switch choice := m.random.IntN(10); {
	case choice == 0:
		m.willReplace(from, nil)
		m.remove(from.bucket, from.key)
	case choice == 1:
		added := m.newBlocks(1)
		m.live[from] = slices.Concat(blocks, added)
		m.send(ompb.New(&ompb.CommitKey{
			Ref: ref(from.bucket), Key: from.key, WriteOffset: new(sizeOf(blocks)), Size: sizeOf(added), Blocks: added,
			Etag: "0123456789abcdef0123456789abcdef",
		}))
	case choice == 2:
		m.assemble(to, m.anyRange(blocks))
	case choice <= 5 || from == to: // an append as geesefs sends it
		m.assemble(from, slices.Concat(blocks, m.newBlocks(1)))
	case from.bucket == to.bucket && m.live[to] == nil:
		m.willReplace(to, blocks)
		m.willReplace(from, nil)
		m.send(ompb.New(&ompb.RenameKey{Ref: ref(from.bucket), Key: from.key, To: to.key}))
	default:
		m.willReplace(to, blocks)
		m.send(ompb.New(&ompb.CopyKey{Source: ref(from.bucket), SourceKey: from.key, Ref: ref(to.bucket), Key: to.key}))
		if choice <= 7 { // a rename as S3 clients send it
			m.willReplace(from, nil)
			m.remove(from.bucket, from.key)
		}
	}
}

// realBytes returns the length of the blocks that were written, and that no live object has.
func (m *budgetModel) realBytes() (sum uint64) {
	unused := maps.Clone(m.lengths)
	for _, blocks := range m.live {
		for _, block := range blocks {
			delete(unused, block.Id.Local)
		}
	}
	for _, length := range unused {
		sum += length
	}
	return sum
}

func (m *budgetModel) wantAllRestorable() {
	m.t.Helper()
	sameBlock := func(a, b *commonpb.Block) bool { return proto.Equal(a, b) }
	for _, want := range m.removed {
		at := &ompb.At{Point: &ompb.At_Index{Index: want.index}}
		got := m.read(ompb.New(&ompb.GetKey{Ref: ref(want.bucket), Key: want.key, At: at}))
		if !slices.EqualFunc(got.GetKey().GetKey().GetBlocks(), want.blocks, sameBlock) {
			m.t.Fatalf("%v at index %d, with %d real bytes in a budget of %d: got %v, want the blocks %v",
				want.objectName, want.index, m.realBytes(), modelBudget, got, want.blocks)
		}
	}
}

func (m *budgetModel) wantWithinBudget() {
	m.t.Helper()
	err := m.node.View(func(tx *table.Txn) error {
		for _, freed := range table.Deleted.Scan(tx, nil, nil) {
			delete(m.lengths, freed.Id.Local)
		}
		return tx.Err()
	})
	if err != nil {
		m.t.Fatal(err)
	}
	if got := m.realBytes(); got > modelBudget {
		m.t.Fatalf("real bytes of the history: got %d, want at most %d", got, modelBudget)
	}
}
