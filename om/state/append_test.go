package state

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/notification"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/partsums"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// appendAt returns a commit that adds blocks to a key.
func appendAt(bucket, key string, offset uint64, blocks ...*commonpb.Block) *ompb.Request {
	req := commit(bucket, key, nil, blocks...)
	req.GetCommitKey().WriteOffset = &offset
	return req
}

// summed gives a commit the MD5 and the CRC32 of its content.
func summed(req *ompb.Request, content string) *ompb.Request {
	op := req.GetCommitKey()
	op.Etag, op.Checksums = md5Hex(content), []*ompb.Checksum{crcOf(content)}
	return req
}

func crcOf(content string) *ompb.Checksum {
	sum := binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE([]byte(content)))
	return &ompb.Checksum{Algorithm: "CRC32", Type: partsums.FullObject, Value: base64.StdEncoding.EncodeToString(sum)}
}

// An append changes the bytes of an object and what depends on them, and nothing else.
func TestAppend(t *testing.T) {
	m := testMachine(t)
	m.must(notify(t, "bkt", everything("t")))
	first := summed(commit("bkt", "k", nil, block(1, 3)), "abc")
	first.GetCommitKey().Meta = &ompb.KeyMeta{Metadata: map[string]string{"colour": "red"}, Tags: map[string]string{"a": "b"}}
	created := m.must(first).GetKey().Key
	m.must(copyOf("bkt", "k", "bkt", "copy"))
	m.wants(summed(appendAt("bkt", "k", 2, block(2, 4)), "defg"), ozerr.InvalidWriteOffset)
	answer := m.must(summed(appendAt("bkt", "k", 3, block(2, 4)), "defg")).GetKey().Key
	got := m.must(get("bkt", "k")).GetKey().Key
	for _, k := range []*ompb.KeyInfo{answer, got} {
		wantEqual(t, "size", k.Size, 7)
		wantEqual(t, "ETag", k.Etag, fmt.Sprintf("%x-2", md5Of(md5Of("abc")+md5Of("defg"))))
		mustHaveLen(t, "checksums", k.Checksums, 1)
		wantEqual(t, "CRC", k.Checksums[0].Value, crcOf("abcdefg").Value)
	}
	mustHaveLen(t, "blocks", got.Blocks, 2)
	mustHaveLen(t, "parts", got.Parts, 2)
	wantEqual(t, "size of the first part", got.Parts[0].Size, 3)
	wantEqual(t, "number of the appended part", got.Parts[1].Number, 2)
	wantEqual(t, "ETag of the appended part", got.Parts[1].Etag, md5Hex("defg"))
	wantEqual(t, "time of creation", got.CreatedNs, created.CreatedNs)
	if got.ModifiedNs <= created.ModifiedNs {
		t.Errorf("modified at %d, want after %d", got.ModifiedNs, created.ModifiedNs)
	}
	if got.Generation <= created.Generation {
		t.Errorf("generation %d, want more than %d", got.Generation, created.Generation)
	}
	wantEqual(t, "metadata", got.Meta.Metadata["colour"], "red")
	wantEqual(t, "tag", got.Meta.Tags["a"], "b")
	events := m.events("t")
	if events[len(events)-1].Event != notification.CreatedPut {
		t.Errorf("last event: got %v, want %v", events[len(events)-1].Event, notification.CreatedPut)
	}
	if events[len(events)-1].Size != 7 {
		t.Errorf("size in the last event: got %v, want 7", events[len(events)-1].Size)
	}
	c := m.must(get("bkt", "copy")).GetKey().Key
	if c.Size != 3 {
		t.Errorf("size of the copy: got %v, want 3", c.Size)
	}
	if len(c.Blocks) != 1 {
		t.Errorf("blocks of the copy: got %v, want 1", len(c.Blocks))
	}
	m.must(remove("bkt", "k"))
	wantEqual(t, "deleted blocks", len(m.deleted()), 1)
	wantEqual(t, "the appended block is deleted", m.deleted()[2], true)
	wantEqual(t, "the block of the copy is referenced", m.referenced(1), true)
}

func md5Of(s string) string {
	var raw []byte
	_, _ = fmt.Sscanf(md5Hex(s), "%x", &raw)
	return string(raw)
}

func TestAppendRefused(t *testing.T) {
	m := testMachine(t)
	m.must(commit("bkt", "k", nil, block(1, 10)))
	change := func(f func(*ompb.CommitKey)) *ompb.Request {
		req := appendAt("bkt", "k", 10, block(2, 10))
		f(req.GetCommitKey())
		return req
	}
	m.wants(appendAt("bkt", "none", 10, block(2, 10)), ozerr.InvalidWriteOffset)
	m.wants(appendAt("bkt", "k", 0, block(2, 10)), ozerr.InvalidWriteOffset)
	m.wants(appendAt("bkt", "k", 10), ozerr.InvalidRequest)
	m.wants(appendAt("bkt", "k", 10, block(1, 10)), ozerr.InvalidRequest) // the block has a reference
	m.wants(change(func(r *ompb.CommitKey) { r.Meta = &ompb.KeyMeta{Metadata: map[string]string{"a": "b"}} }), ozerr.InvalidRequest)
	m.wants(change(func(r *ompb.CommitKey) { r.Acl = &ompb.ACL{} }), ozerr.InvalidRequest)
	m.wants(change(func(r *ompb.CommitKey) { r.ModifiedNs = 5 }), ozerr.InvalidRequest)
	m.wants(change(func(r *ompb.CommitKey) { r.Condition = &ompb.Condition{IfMatch: []string{"other"}} }), ozerr.PreconditionFailed)
	m.wants(change(func(r *ompb.CommitKey) { r.Encryption = sealedBy("SSE-C", "s") }), ozerr.EncryptionRequired)
	m.must(setQuota(ofBucket("bkt"), 15, 0))
	m.wants(appendAt("bkt", "k", 10, block(2, 10)), ozerr.QuotaExceeded)
	m.must(appendAt("bkt", "k", 10, block(2, 5)))
	m.must(setVersions("bkt", enabled))
	m.wants(appendAt("bkt", "k", 15, block(3, 1)), ozerr.NotSupported)
	m.wants(appendAt("bkt", "new", 0, block(3, 1)), ozerr.NotSupported)
	m.must(setVersions("bkt", suspended))
	// The deletion of newer versions could make an old one current. No undo would cut an append off that version.
	m.wants(appendAt("bkt", "k", 15, block(3, 1)), ozerr.NotSupported)
}

// The bytes of an append are encrypted with the data key of the object.
func TestAppendEncrypted(t *testing.T) {
	m := testMachine(t)
	m.must(commitSealed("k", sealedBy("SSE-S3", "salt"), 1000, block(1, 1016)))
	add := func(e *ompb.Encryption, local uint64) *ompb.Request {
		req := commitSealed("k", e, 1000, block(local, 1016))
		offset := uint64(1000)
		req.GetCommitKey().WriteOffset = &offset
		return req
	}
	m.wants(add(sealedBy("SSE-C", "next"), 2), ozerr.EncryptionRequired)
	m.wants(appendAt("bkt", "k", 1000, block(2, 1000)), ozerr.EncryptionRequired)
	m.must(add(sealedBy("SSE-S3", "next"), 2))
	parts := m.must(get("bkt", "k")).GetKey().Key.Parts
	mustHaveLen(t, "parts", parts, 2)
	wantEqual(t, "salt of part 1", string(parts[0].Salt), "salt")
	wantEqual(t, "salt of part 2", string(parts[1].Salt), "next")
}

// An append to a multipart object adds a part to those of the upload. The CRCs of the parts are
// combined to that of the object. Other checksums cannot be continued.
func TestAppendToAnUpload(t *testing.T) {
	m := testMachine(t)
	big := strings.Repeat("x", MinPartSize)
	for _, last := range []uint32{2, MaxPartNumber} {
		req := createUpload("bkt", "k")
		req.GetCreateUpload().ChecksumAlgorithm = "CRC32"
		id := m.must(req).GetUpload().UploadId
		list := []*ompb.Part{{Number: 1, Etag: md5Hex(big)}, {Number: last, Etag: md5Hex("yz")}}
		for i, content := range []string{big, "yz"} {
			local := uint64(last) + uint64(i)
			req := part("bkt", "k", id, list[i].Number, list[i].Etag, block(local, uint64(len(content))))
			list[i].Checksums = []*ompb.Checksum{crcOf(content)}
			req.GetCommitPart().Checksums = list[i].Checksums
			m.must(req)
		}
		m.must(complete("bkt", "k", id, list...))
		more := summed(appendAt("bkt", "k", MinPartSize+2, block(uint64(last)+2, 1)), "!")
		if last == MaxPartNumber {
			m.wants(more, ozerr.TooManyParts)
			continue
		}
		m.must(more)
		k := m.must(get("bkt", "k")).GetKey().Key
		mustHaveLen(t, "checksums", k.Checksums, 1)
		wantEqual(t, "CRC", k.Checksums[0].Value, crcOf(big+"yz!").Value)
		wantEqual(t, "type of the checksum", k.Checksums[0].Type, partsums.FullObject)
		if !strings.HasSuffix(k.Etag, "-3") {
			t.Errorf("ETag %s, want that of three parts", k.Etag)
		}
	}
	whole := commit("bkt", "sha", nil, block(5, 1))
	whole.GetCommitKey().Checksums = []*ompb.Checksum{{Algorithm: "SHA256", Type: partsums.FullObject, Value: "x"}}
	m.must(whole)
	m.must(appendAt("bkt", "sha", 1, block(6, 1)))
	if k := m.must(get("bkt", "sha")).GetKey().Key; len(k.Checksums) != 0 {
		t.Errorf("checksums of the object: got %v, want 0", len(k.Checksums))
	} else if len(k.Parts[0].Checksums) != 1 {
		t.Errorf("checksums of the first part: got %v, want 1", len(k.Parts[0].Checksums))
	}
}

// An append to a large object reads and writes a few small rows, and the object is complete.
func TestAppendManyTimes(t *testing.T) {
	m := testMachine(t)
	var etags []string
	var want []uint64
	for i := range uint64(300) {
		m.must(summed(appendAt("bkt", "k", i, block(i+1, 1)), fmt.Sprint(i)))
		etags, want = append(etags, md5Of(fmt.Sprint(i))), append(want, i+1)
	}
	k := m.must(get("bkt", "k")).GetKey().Key
	var got []uint64
	for i, b := range k.Blocks {
		got = append(got, b.Id.Local)
		if k.Parts[i].Number != uint32(i+1) {
			t.Fatalf("part %d is %v", i+1, k.Parts[i])
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("blocks %v, want %v", got, want)
	}
	wantEqual(t, "size", k.Size, 300)
	wantEqual(t, "ETag", k.Etag, fmt.Sprintf("%x-300", md5Of(strings.Join(etags, ""))))
	req, tx := appendAt("bkt", "k", 300, block(301, 1)), m.db.Update()
	defer tx.Discard()
	m.stamp(req)
	if resp := Apply(tx, m.index+1, req); resp.Error != nil {
		t.Errorf("error of the append: got %v, want none", resp.Error)
	} else if got := tx.Size(); got > 16<<10 {
		t.Errorf("bytes that one append writes: got %v, want at most %v", got, 16<<10)
	}
}
