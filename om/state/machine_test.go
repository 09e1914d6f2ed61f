package state

import (
	"cmp"
	"crypto/md5"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/table/tabletest"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// tester has the common methods of testing.T, testing.B and rapid.T.
type tester interface {
	Helper()
	Fatalf(format string, args ...any)
}

// tempDir works like TempDir, but also for rapid.T. The caller must remove the directory. It is in
// memory if possible, because there are hundreds of histories. The tests simulate the loss of
// unsynced data.
func tempDir(t tester) (string, func()) {
	parent := "/dev/shm"
	if _, err := os.Stat(parent); err != nil {
		parent = ""
	}
	dir, err := os.MkdirTemp(parent, "om-state-")
	if err != nil {
		t.Fatalf("%v", err)
	}
	return dir, func() { os.RemoveAll(dir) }
}

func openDB(t tester, dir string) *table.DB {
	t.Helper()
	db, err := table.Open(dir, table.Options{Log: zerolog.Nop(), MemTableSize: 1 << 20})
	if err != nil {
		t.Fatalf("open: %v", err)
	}
	return db
}

const (
	machineStart = 1_700_000_000_000_000_000 // Unix nanoseconds
	tick         = 1_000_000_007             // nanoseconds between two changes
)

// machine is a state machine without raft. By default, each request is one entry and one transaction.
type machine struct {
	t     tester
	db    *table.DB
	index uint64
	now   int64
	log   []*ompb.Request

	group func() int // how many requests the next entry has; nil: one
	entry *table.Txn // the unfinished entry; nil: none
	left  int        // how many more requests it gets
}

// view returns a transaction that sees all requests, including those of the unfinished entry.
func (m *machine) view() (tx *table.Txn, end func()) {
	if m.entry != nil {
		return m.entry, func() {}
	}
	tx = m.db.View()
	return tx, tx.Discard
}

// join applies a request as the next one of its entry.
func (m *machine) join(req *ompb.Request) *ompb.Response {
	if m.entry == nil {
		m.index++
		m.entry, m.left = m.db.Update(), m.group()
	}
	resp := Apply(m.entry, m.index, proto.CloneOf(req))
	if m.left--; m.left <= 0 {
		m.flush()
	}
	return resp
}

// flush commits the unfinished entry.
func (m *machine) flush() {
	if m.entry == nil {
		return
	}
	tx := m.entry
	m.entry = nil
	if err := tx.Commit(m.index, 1); err != nil {
		m.t.Fatalf("commit: %v", err)
	}
}

// newMachine returns a machine with the feature level of a new store, a registered node, a container, the volume vol
// and the bucket bkt.
func newMachine(t tester, db *table.DB) *machine { return newMachineAtLevel(t, db, ompb.FeatureLevel) }

func newMachineAtLevel(t tester, db *table.DB, level uint32) *machine {
	m := &machine{t: t, db: db, now: machineStart}
	m.must(ompb.New(&ompb.SetFeatureLevel{Level: level}))
	m.must(&ompb.Request{Op: &ompb.Request_RegisterNode{RegisterNode: &ompb.RegisterNode{Node: &commonpb.Node{Id: "n1", Address: "h:1"}}}})
	m.must(&ompb.Request{Op: &ompb.Request_CreateContainer{CreateContainer: &ompb.CreateContainer{Replication: "ONE", Nodes: []string{"n1"}}}})
	m.must(createVolume("vol"))
	m.must(createBucket("vol", "bkt", "alice", false))
	return m
}

// testMachine returns a newMachine with a new database.
func testMachine(t testing.TB) *machine { return testMachineAtLevel(t, ompb.FeatureLevel) }

// testMachineAtLevel is testMachine for a store whose upgrade from an older feature level is not finalized.
func testMachineAtLevel(t testing.TB, level uint32) *machine {
	db := openDB(t, t.TempDir())
	t.Cleanup(func() {
		if err := db.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	return newMachineAtLevel(t, db, level)
}

// allocations returns how often read allocates memory. Go also counts the allocations of badger's background work, so
// the result is the lowest of several measurements.
func allocations(read func()) float64 {
	lowest := testing.AllocsPerRun(1, read)
	for range 9 {
		lowest = min(lowest, testing.AllocsPerRun(1, read))
	}
	return lowest
}

// stamp adds time and entropy to a request, like the leader.
func (m *machine) stamp(req *ompb.Request) {
	m.now += tick
	req.TimeNs = m.now
	req.Entropy = binary.BigEndian.AppendUint64(make([]byte, 8), m.index+1)
	if req.User == "" {
		req.User = "alice"
	}
	if req.Actor == "anonymous" { // as a gateway sends an unsigned request
		req.User, req.Actor = "", ""
	}
}

// shareRows returns a function that fails the test if one of the rows that are shared now has been changed in place.
// Other requests may be reading them at the same time.
func (m *machine) shareRows() (check func()) {
	tx := m.db.View()
	defer tx.Discard()
	copies := map[proto.Message]proto.Message{}
	for key, row := range table.Buckets.Scan(tx, nil, nil) {
		copies[table.Buckets.Shared(tx, key)] = row
	}
	for key, row := range table.Containers.Scan(tx, nil, nil) {
		copies[table.Containers.Shared(tx, key)] = row
	}
	for key, row := range table.Nodes.Scan(tx, nil, nil) {
		copies[table.Nodes.Shared(tx, key)] = row
	}
	return func() {
		for shared, row := range copies {
			if !proto.Equal(shared, row) {
				m.t.Fatalf("the shared row %v was changed to %v", row, shared)
			}
		}
	}
}

func (m *machine) do(req *ompb.Request) *ompb.Response {
	m.t.Helper()
	defer m.shareRows()()
	if req.Operation().GetKind() == ompb.Operation_READ {
		tx, end := m.view()
		defer end()
		return Read(tx, req)
	}
	m.stamp(req)
	if m.group != nil {
		return m.join(req)
	}
	m.index++
	m.log = append(m.log, proto.Clone(req).(*ompb.Request))
	return applyAll(m.t, m.db, m.log[len(m.log)-1:], m.index-1, 1)[0]
}

// applyAll applies log entries after `from` in one transaction.
func applyAll(t tester, db *table.DB, entries []*ompb.Request, from uint64, term uint64) []*ompb.Response {
	t.Helper()
	tx := db.Update()
	defer tx.Discard()
	var out []*ompb.Response
	for i, req := range entries {
		out = append(out, Apply(tx, from+uint64(i)+1, req))
	}
	if err := tx.Commit(from+uint64(len(entries)), term); err != nil {
		t.Fatalf("commit: %v", err)
	}
	return out
}

func (m *machine) must(req *ompb.Request) *ompb.Response {
	m.t.Helper()
	resp := m.do(req)
	if resp.Error != nil {
		m.t.Fatalf("%T: %v", req.Op, resp.Error)
	}
	return resp
}

func (m *machine) wants(req *ompb.Request, code ozerr.Code) *ompb.Response {
	m.t.Helper()
	resp := m.do(req)
	if got := ozerr.Code(resp.GetError().GetCode()); got != code {
		m.t.Fatalf("%T: code %q (%s), want %q", req.Op, got, resp.GetError().GetMessage(), code)
	}
	return resp
}

// try is like do, but ends the test if the request is refused as a whole and has changed a row all the same.
func (m *machine) try(req *ompb.Request) *ompb.Response {
	m.t.Helper()
	before := m.db.View()
	defer before.Discard()
	resp := m.do(req)
	if codes := refusals(resp); len(codes) == 0 || slices.Contains(codes, "ok") {
		return resp
	}
	after := m.db.View()
	defer after.Discard()
	if got, want := rowsWithoutTimes(after), rowsWithoutTimes(before); !maps.Equal(got, want) {
		m.t.Fatalf("%v is refused, but has changed the rows\n got: %q\nwant: %q", req, got, want)
	}
	return resp
}

// refuses checks that a request gets an error, and changes nothing. With the code "", the request must succeed.
func (m *machine) refuses(req *ompb.Request, want ozerr.Code) {
	m.t.Helper()
	if got := strings.Join(refusals(m.try(req)), " "); got != string(want) {
		m.t.Fatalf("%v: got %q, want %q", req, got, want)
	}
}

// refusals returns the code of the error in a response. If a batch fails in part, each item has a code or "ok".
func refusals(resp *ompb.Response) (codes []string) {
	if resp.Error != nil {
		return []string{resp.Error.Code}
	}
	outcomes := resp.GetRestores().GetErrors()
	for _, result := range resp.GetDeletes().GetResults() {
		outcomes = append(outcomes, result.Error)
	}
	if !slices.ContainsFunc(outcomes, func(e *commonpb.Error) bool { return e.GetCode() != "" }) {
		return nil
	}
	for _, outcome := range outcomes {
		codes = append(codes, cmp.Or(outcome.GetCode(), "ok"))
	}
	return codes
}

// rowsWithoutTimes returns all rows but those that map times to raft indexes, which even a refused request writes.
func rowsWithoutTimes(tx *table.Txn) map[string]string {
	const pointsInTime, clusterHistory = 'm', 'Z' // the first bytes of their rows
	rows := map[string]string{}
	for key, value := range tx.All() {
		if key[0] != pointsInTime && key[0] != clusterHistory {
			rows[string(key)] = string(value)
		}
	}
	return rows
}

func (m *machine) hash() [32]byte {
	tx, end := m.view()
	defer end()
	h := tabletest.Hash(tx)
	if err := tx.Err(); err != nil {
		m.t.Fatalf("hash: %v", err)
	}
	return h
}

// deleted returns the local ids of the freed blocks.
func (m *machine) deleted() map[uint64]bool {
	tx, end := m.view()
	defer end()
	out := map[uint64]bool{}
	last := table.PositionKey(0, 0)
	for _, d := range table.Deleted.Scan(tx, nil, nil) {
		key := table.PositionKey(d.Index, d.Ordinal)
		if string(key) < string(last) {
			m.t.Fatalf("the deleted row %v is out of order: got the key %x, want at least %x", d, key, last)
		}
		if out[d.Id.Local] {
			m.t.Fatalf("the deleted row %v repeats a block, want each block once", d)
		}
		last, out[d.Id.Local] = key, true
	}
	return out
}

func (m *machine) referenced(local uint64) bool {
	tx, end := m.view()
	defer end()
	return BlockReferenced(tx, &commonpb.BlockID{Container: 1, Local: local})
}

func ref(bucket string) *ompb.BucketRef { return &ompb.BucketRef{Volume: "vol", Bucket: bucket} }

func createVolume(name string) *ompb.Request {
	return &ompb.Request{Op: &ompb.Request_CreateVolume{CreateVolume: &ompb.CreateVolume{Volume: name}}}
}

func createBucket(volume, bucket, owner string, s3 bool) *ompb.Request {
	return &ompb.Request{Op: &ompb.Request_CreateBucket{CreateBucket: &ompb.CreateBucket{Volume: volume, Bucket: bucket, Owner: owner, S3: s3}}}
}

func deleteBucket(r *ompb.BucketRef) *ompb.Request {
	return &ompb.Request{Op: &ompb.Request_DeleteBucket{DeleteBucket: &ompb.DeleteBucket{Ref: r}}}
}

func block(local, length uint64) *commonpb.Block {
	return &commonpb.Block{Id: &commonpb.BlockID{Container: 1, Local: local}, BlockLength: length, Length: length, Crc32C: uint32(local)}
}

func commit(bucket, key string, cond *ompb.Condition, blocks ...*commonpb.Block) *ompb.Request {
	op := &ompb.CommitKey{Ref: ref(bucket), Key: key, Blocks: blocks, Condition: cond, Etag: md5Hex(key, fmt.Sprint(blocks))}
	for _, b := range blocks {
		op.Size += b.Length
		op.Etag = md5Hex(fmt.Sprint(b.Id.Local))
	}
	return &ompb.Request{Op: &ompb.Request_CommitKey{CommitKey: op}}
}

func get(bucket, key string) *ompb.Request {
	return &ompb.Request{Op: &ompb.Request_GetKey{GetKey: &ompb.GetKey{Ref: ref(bucket), Key: key}}}
}

func remove(bucket string, keys ...string) *ompb.Request {
	op := &ompb.DeleteKeys{Ref: ref(bucket)}
	for _, k := range keys {
		op.Keys = append(op.Keys, &ompb.KeyToDelete{Key: k})
	}
	return &ompb.Request{Op: &ompb.Request_DeleteKeys{DeleteKeys: op}}
}

func copyOf(fromBucket, from, toBucket, to string) *ompb.Request {
	return &ompb.Request{Op: &ompb.Request_CopyKey{CopyKey: &ompb.CopyKey{Source: ref(fromBucket), SourceKey: from, Ref: ref(toBucket), Key: to}}}
}

func rename(bucket, key, to string) *ompb.Request {
	return &ompb.Request{Op: &ompb.Request_RenameKey{RenameKey: &ompb.RenameKey{Ref: ref(bucket), Key: key, To: to}}}
}

func createUpload(bucket, key string) *ompb.Request {
	return &ompb.Request{Op: &ompb.Request_CreateUpload{CreateUpload: &ompb.CreateUpload{Ref: ref(bucket), Key: key}}}
}

func part(bucket, key, id string, number uint32, etag string, blocks ...*commonpb.Block) *ompb.Request {
	op := &ompb.CommitPart{Ref: ref(bucket), Key: key, UploadId: id, Number: number, Etag: etag, Blocks: blocks}
	for _, b := range blocks {
		op.Size += b.Length
	}
	return &ompb.Request{Op: &ompb.Request_CommitPart{CommitPart: op}}
}

func complete(bucket, key, id string, parts ...*ompb.Part) *ompb.Request {
	return &ompb.Request{Op: &ompb.Request_CompleteUpload{CompleteUpload: &ompb.CompleteUpload{Ref: ref(bucket), Key: key, UploadId: id, Parts: parts}}}
}

func abort(bucket, key, id string) *ompb.Request {
	return &ompb.Request{Op: &ompb.Request_AbortUpload{AbortUpload: &ompb.AbortUpload{Ref: ref(bucket), Key: key, UploadId: id}}}
}

func md5Hex(parts ...string) string {
	h := md5.New()
	for _, p := range parts {
		h.Write([]byte(p))
	}
	return hex.EncodeToString(h.Sum(nil))
}

func wantEqual[T comparable](t testing.TB, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

// mustHaveLen ends the test unless a list has n elements, so that the caller can index the list.
func mustHaveLen[T any](t testing.TB, what string, list []T, n int) {
	t.Helper()
	if len(list) != n {
		t.Fatalf("got %d %s, want %d: %v", len(list), what, n, list)
	}
}
