package state

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/partsums"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"google.golang.org/protobuf/proto"
)

// keeps checks that `stored` has each field of a request, if it has one of that name. The request must
// set all of them, also new ones.
func keeps(t *testing.T, request, stored proto.Message) {
	t.Helper()
	from, to := request.ProtoReflect(), stored.ProtoReflect()
	for i := range from.Descriptor().Fields().Len() {
		f := from.Descriptor().Fields().Get(i)
		same := to.Descriptor().Fields().ByName(f.Name())
		switch {
		case same == nil, f.Name() == "metadata_bytes": // om computes that field for each row
		case !from.Has(f):
			t.Errorf("%s: the test does not set %s", from.Descriptor().Name(), f.Name())
		case !from.Get(f).Equal(to.Get(same)):
			t.Errorf("%s: %s is lost: %v", from.Descriptor().Name(), f.Name(), to.Get(same))
		}
	}
}

// TestStoredVersionsHaveAllFields: what a client says about an object is stored with it, whichever
// request creates it.
func TestStoredVersionsHaveAllFields(t *testing.T) {
	m := lockedMachine(t)
	const foreign = "3f0c7a0e-6f0e-4d3c-9a53-2f1f4a1b8c77"
	var (
		meta = &ompb.KeyMeta{
			Metadata:     map[string]string{"a": "b"},
			Headers:      map[string]string{"Content-Type": "text/plain"},
			Tags:         map[string]string{"c": "d"},
			StorageClass: "GLACIER",
		}
		acl        = &ompb.ACL{Owner: "alice", Grants: []*ompb.Grant{{Uri: "u", Permission: "READ"}}}
		retention  = &ompb.Retention{Mode: "COMPLIANCE", UntilNs: m.now * 2}
		encryption = &ompb.Encryption{Kind: "SSE-S3", Algorithm: "AES256", Chunk: 4096, Overhead: 16}
		sums       = []*ompb.Checksum{{Algorithm: "CRC32", Value: "AAAAAA==", Type: partsums.FullObject}}
	)
	commit := &ompb.CommitKey{
		Ref:         ref("locked"),
		Key:         "k",
		Size:        10,
		Etag:        md5Hex("k"),
		Meta:        meta,
		Checksums:   sums,
		Blocks:      []*commonpb.Block{block(1, 26)},
		Replication: "ONE",
		Acl:         acl,
		Retention:   retention,
		LegalHold:   true,
		Encryption:  encryption,
		ModifiedNs:  m.now - 5,
		VersionId:   foreign,
	}
	m.must(&ompb.Request{Op: &ompb.Request_CommitKey{CommitKey: commit}})
	keeps(t, commit, m.must(get("locked", "k")).GetKey().Key)

	create := &ompb.CreateUpload{
		Ref:               ref("locked"),
		Key:               "u",
		Meta:              meta,
		ChecksumAlgorithm: "CRC32",
		ChecksumType:      partsums.FullObject,
		Acl:               acl,
		Retention:         retention,
		LegalHold:         true,
		Encryption:        encryption,
		GatewayChecksum:   "MD5",
		VersionId:         foreign,
		Initiator:         "carol",
	}
	upload := m.must(&ompb.Request{Op: &ompb.Request_CreateUpload{CreateUpload: create}}).GetUpload()
	keeps(t, create, upload)
	commitPart := &ompb.CommitPart{
		Ref:       ref("locked"),
		Key:       "u",
		UploadId:  upload.UploadId,
		Number:    1,
		Size:      10,
		Etag:      md5Hex("p"),
		Checksums: sums,
		Blocks:    []*commonpb.Block{block(2, 26)},
		Salt:      []byte("salt"),
	}
	m.must(&ompb.Request{Op: &ompb.Request_CommitPart{CommitPart: commitPart}})
	tx := m.db.View()
	defer tx.Discard()
	for _, stored := range table.Parts.Scan(tx, nil, nil) {
		keeps(t, commitPart, stored)
	}

	complete := complete("locked", "u", upload.UploadId, &ompb.Part{Number: 1, Etag: commitPart.Etag})
	complete.GetCompleteUpload().ModifiedNs = m.now - 5
	m.must(complete)
	keeps(t, upload, m.must(get("locked", "u")).GetKey().Key)
}
