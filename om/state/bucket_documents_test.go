package state

import (
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// A bucket can be created with documents. If one of them is invalid, the bucket is not created.
func TestCreateBucketWithDocuments(t *testing.T) {
	m := testMachine(t)
	create := func(docs ...*ompb.BucketDocument) *ompb.Request {
		req := createBucket("vol", "tagged", "alice", true)
		req.GetCreateBucket().Documents = docs
		return req
	}
	tags := &ompb.BucketDocument{Kind: "tagging", Content: []byte("<Tagging/>")}
	document := &ompb.Request{Op: &ompb.Request_GetBucketDocument{GetBucketDocument: &ompb.GetBucketDocument{Ref: ref("tagged"), Kind: "tagging"}}}
	m.wants(create(tags, &ompb.BucketDocument{Kind: "colour", Content: []byte("blue")}), ozerr.InvalidArgument)
	m.wants(create(&ompb.BucketDocument{Kind: "tagging", Content: []byte(strings.Repeat("x", maxDocument+1))}), ozerr.InvalidArgument)
	m.wants(document, ozerr.BucketNotFound)
	b := m.must(create(tags)).GetBucket()
	got := m.must(document).GetDocument()
	wantEqual(t, "content", string(got.Content), "<Tagging/>")
	if got.Index == 0 {
		t.Errorf("the document has no index: %v", got)
	}
	wantEqual(t, "index in the bucket's row", b.Documents["tagging"], got.Index)
}
