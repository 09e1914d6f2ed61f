package state

import (
	"fmt"
	"maps"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"
)

var (
	bucketNames = []string{"bkt", "second", "third"}
	keyNames    = []string{"a", "a/b", "a/c", "b", "d//", "\x00", "é"}
)

// history sends the same random requests to the machine and the model, and compares the responses.
type history struct {
	*rapid.T
	m     *machine
	truth *model
	sent  []*ompb.Request
	first []*ompb.Response
	seq   uint64

	sentNs    int64  // the time of the last request that was no repetition
	sentIndex uint64 // its entry
}

// send sends a request with the next sequence of the client. Sometimes it repeats an earlier request.
func (h *history) send(req *ompb.Request, want ozerr.Code) *ompb.Response {
	h.seq++
	req.ClientId, req.Sequence = "client", h.seq
	if h.seq > 20 {
		req.AckedBelow = h.seq - 20
	}
	resp := h.m.wants(req, want)
	h.sentNs = h.m.now
	h.sentIndex = h.m.index
	h.sent, h.first = append(h.sent, req), append(h.first, resp)
	if rapid.IntRange(0, 3).Draw(h.T, "repeat") == 0 {
		i := rapid.IntRange(max(0, len(h.sent)-15), len(h.sent)-1).Draw(h.T, "which")
		again := h.m.do(proto.Clone(h.sent[i]).(*ompb.Request))
		if !proto.Equal(again, h.first[i]) {
			h.Fatalf("repetition of %T answered %v, first %v", h.sent[i].Op, again, h.first[i])
		}
	}
	return resp
}

func (h *history) bucket() string { return rapid.SampledFrom(bucketNames).Draw(h.T, "bucket") }
func (h *history) key() string    { return rapid.SampledFrom(keyNames).Draw(h.T, "key") }

// expect returns BUCKET_NOT_FOUND if the bucket does not exist, and the other code if it does.
func (h *history) expect(bucket string, otherwise ozerr.Code) ozerr.Code {
	if h.truth.buckets[bucket] == nil {
		return ozerr.BucketNotFound
	}
	return otherwise
}

func (h *history) createBucket() {
	b := h.bucket()
	if h.truth.buckets[b] != nil {
		h.send(createBucket("vol", b, "alice", true), ozerr.BucketAlreadyOwned)
		return
	}
	req, made := createBucket("vol", b, "alice", rapid.Bool().Draw(h.T, "s3")), &mbucket{keys: map[string][]*mversion{}}
	if made.lock = rapid.IntRange(0, 3).Draw(h.T, "lock") == 0; made.lock {
		req.GetCreateBucket().ObjectLock, made.versioning = true, enabled
	}
	h.send(req, "")
	h.truth.buckets[b] = made
}

func (h *history) deleteBucket() {
	b := h.bucket()
	want := h.expect(b, "")
	if want == "" && h.truth.buckets[b].copying {
		return
	}
	busy := want == "" && len(h.truth.buckets[b].keys)+h.truth.buckets[b].snapshots > 0
	for _, u := range h.truth.uploads {
		busy = busy || u.bucket == b && !u.completed
	}
	if busy {
		want = ozerr.BucketNotEmpty
	}
	h.send(deleteBucket(ref(b)), want)
	if want == "" {
		delete(h.truth.buckets, b)
		maps.DeleteFunc(h.truth.uploads, func(_ string, u *mupload) bool { return u.bucket == b })
	}
}

func (h *history) commitKey() {
	b, k := h.bucket(), h.key()
	bucket := h.truth.buckets[b]
	cur := bucket.current(k)
	var blocks []*commonpb.Block
	for range rapid.IntRange(0, 3).Draw(h.T, "blocks") {
		blocks = append(blocks, h.truth.fresh(10))
	}
	if rapid.IntRange(0, 9).Draw(h.T, "big") == 0 {
		for range 70 { // beyond InlinePieces
			blocks = append(blocks, h.truth.fresh(10))
		}
	}
	want := h.expect(b, "")
	cond := &ompb.Condition{}
	switch rapid.IntRange(0, 5).Draw(h.T, "condition") {
	case 0:
		cond.IfNoneMatch = []string{"*"}
		if cur != nil {
			want = ozerr.PreconditionFailed
		}
	case 1:
		cond.IfMatch = []string{"*"}
		if cur == nil && want == "" {
			want = ozerr.KeyNotFound
		}
	case 2:
		cond.IfMatch = []string{"other"}
		if want == "" {
			want = ozerr.KeyNotFound
			if cur != nil {
				want = ozerr.PreconditionFailed
			}
		}
	case 3: // use a block of another object
		if len(h.truth.committed) > 0 {
			blocks = append(blocks, block(rapid.SampledFrom(slices.Sorted(maps.Keys(h.truth.committed))).Draw(h.T, "stolen"), 10))
			want = h.expect(b, ozerr.InvalidRequest)
			if h.truth.forgotten[blocks[len(blocks)-1].Id.Local] {
				return // clients do not commit a block so late
			}
		}
	}
	req := commit(b, k, cond, blocks...)
	op, v := req.GetCommitKey(), &mversion{etag: req.GetCommitKey().Etag, blocks: blocks}
	if v.mode, v.until, v.hold = h.protection(); v.mode != "" {
		op.Retention = &ompb.Retention{Mode: v.mode, UntilNs: v.until}
	}
	op.LegalHold = v.hold
	if want != ozerr.InvalidRequest && want != ozerr.BucketNotFound && !bucket.lock && (v.hold || v.mode != "") {
		want = ozerr.NoObjectLock // arguments are checked before conditions
	}
	now := h.next()
	resp := h.send(req, want)
	if want == "" {
		h.placed(bucket, k, bucket.retain(v, now), resp)
		h.truth.take(blocks)
	}
}

// appendKey adds a block to a key, mostly at its end.
func (h *history) appendKey() {
	name, k := h.bucket(), h.key()
	b := h.truth.buckets[name]
	cur, blocks := b.current(k), []*commonpb.Block{h.truth.fresh(10)}
	offset := uint64(0)
	if cur != nil {
		offset = uint64(cur.size())
	}
	want := h.expect(name, "")
	switch {
	case want != "":
	case b.versioning != "":
		want = ozerr.NotSupported
	case rapid.IntRange(0, 3).Draw(h.T, "wrong offset") == 0:
		offset, want = offset+1, ozerr.InvalidWriteOffset
	}
	resp := h.send(appendAt(name, k, offset, blocks...), want)
	if want != "" {
		return
	}
	h.truth.take(blocks)
	if cur == nil {
		h.placed(b, k, &mversion{etag: resp.GetKey().GetKey().GetEtag(), blocks: blocks}, resp)
		return
	}
	cur.extend(blocks)
	cur.etag = resp.GetKey().GetKey().GetEtag()
}

func (h *history) createUpload() {
	b, k := h.bucket(), h.key()
	resp := h.send(createUpload(b, k), h.expect(b, ""))
	if id := resp.GetUpload().GetUploadId(); id != "" {
		h.truth.uploads[id] = &mupload{b, k, map[uint32]*mversion{}, false}
	}
}

// upload returns a random upload, "" if there is none.
func (h *history) upload() (string, *mupload) {
	if len(h.truth.uploads) == 0 {
		return "", nil
	}
	id := rapid.SampledFrom(slices.Sorted(maps.Keys(h.truth.uploads))).Draw(h.T, "upload")
	return id, h.truth.uploads[id]
}

func open(u *mupload) ozerr.Code {
	if u.completed {
		return ozerr.NoSuchUpload
	}
	return ""
}

func (h *history) commitPart() {
	id, u := h.upload()
	if u == nil {
		return
	}
	number := uint32(rapid.IntRange(1, 4).Draw(h.T, "number"))
	blocks := []*commonpb.Block{h.truth.fresh(MinPartSize)}
	want := open(u)
	if referenced := h.truth.references(); len(referenced) > 0 && rapid.IntRange(0, 2).Draw(h.T, "copy") == 0 {
		// UploadPartCopy: two slices of another object's block.
		local := rapid.SampledFrom(slices.Sorted(maps.Keys(referenced))).Draw(h.T, "shared")
		piece := block(local, h.length(local))
		piece.Offset, piece.Length = 1, 2
		blocks = append(blocks, piece, proto.Clone(piece).(*commonpb.Block))
	}
	etag := md5Hex(fmt.Sprint(h.seq))
	h.send(part(u.bucket, u.key, id, number, etag, blocks...), want)
	if want == "" {
		u.parts[number] = &mversion{etag: etag, blocks: blocks}
		h.truth.take(blocks)
	}
}

// length returns the stored length of a referenced block.
func (h *history) length(local uint64) uint64 {
	tx, end := h.m.view()
	defer end()
	for b := range BlocksOf(tx, 1, 0) {
		if b.Local == local {
			return b.Length
		}
	}
	return 0
}

func (h *history) completeUpload() {
	id, u := h.upload()
	if u == nil || u.completed {
		return
	}
	var list []*ompb.Part
	k := &mversion{}
	for _, n := range slices.Sorted(maps.Keys(u.parts)) {
		if rapid.IntRange(0, 3).Draw(h.T, "leave out") > 0 {
			list = append(list, &ompb.Part{Number: n, Etag: u.parts[n].etag})
			k.blocks = append(k.blocks, u.parts[n].blocks...)
		}
	}
	want := ozerr.Code("")
	switch {
	case len(list) == 0:
		want = ozerr.InvalidRequest
	case rapid.IntRange(0, 5).Draw(h.T, "spoil") == 0:
		list[0].Etag, want = "wrong", ozerr.InvalidPart
	}
	req := complete(u.bucket, u.key, id, list...)
	now := h.next()
	resp := h.send(req, want)
	if want == "" {
		b := h.truth.buckets[u.bucket]
		k.etag, k.parts = resp.GetKey().GetKey().GetEtag(), len(list)
		h.placed(b, u.key, b.retain(k, now), resp)
		u.parts, u.completed = nil, true
		other := proto.Clone(req).(*ompb.Request)
		other.ClientId = "another"
		if again := h.m.must(other); !proto.Equal(again.GetKey(), resp.GetKey()) {
			h.Fatalf("repeated Complete: %v, first %v", again, resp)
		}
	}
}

func (h *history) abortUpload() {
	id, u := h.upload()
	if u == nil {
		return
	}
	want := open(u)
	h.send(abort(u.bucket, u.key, id), want)
	if want == "" {
		delete(h.truth.uploads, id)
	}
}

// release releases a new block, and perhaps one that has or had a reference.
func (h *history) release() {
	blocks := []*commonpb.Block{h.truth.fresh(10)}
	if len(h.truth.committed) > 0 {
		local := rapid.SampledFrom(slices.Sorted(maps.Keys(h.truth.committed))).Draw(h.T, "had")
		if !h.truth.forgotten[local] { // clients do not release a block so late
			blocks = append(blocks, block(local, 10))
		}
	}
	h.send(&ompb.Request{Op: &ompb.Request_ReleaseBlocks{ReleaseBlocks: &ompb.ReleaseBlocks{Blocks: blocks}}}, "")
	h.truth.take(blocks)
}

// forget confirms the deletion of some freed blocks.
func (h *history) forget() {
	op := &ompb.ForgetDeletedBlocks{}
	tx, end := h.m.view()
	for _, d := range table.Deleted.Scan(tx, nil, nil) {
		op.Blocks = append(op.Blocks, &ompb.DeletedBlock{Index: d.Index, Ordinal: d.Ordinal})
		h.truth.forgotten[d.Id.Local] = true
		if len(op.Blocks) == 5 {
			break
		}
	}
	end()
	h.m.must(&ompb.Request{Op: &ompb.Request_ForgetDeletedBlocks{ForgetDeletedBlocks: op}})
}

// run sends n random requests.
func (h *history) run(n int) {
	ops := []func(){
		h.createBucket, h.deleteBucket, h.commitKey, h.commitKey, h.commitKey, h.appendKey, h.appendKey, h.deleteKeys, h.deleteKeys, h.copyKey,
		h.renameKey, h.setVersioning, h.setObjectLock, h.setKeyLock, h.setTags, h.createUpload, h.commitPart, h.commitPart, h.commitPart, h.completeUpload, h.abortUpload, h.release, h.forget,
	}
	for range n {
		ops[rapid.IntRange(0, len(ops)-1).Draw(h.T, "op")]()
	}
}
