package repair

import (
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/raftnode/nodetest"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TestDeletedBucketKeepsItsScheme: otherwise its past versions would be converted to the scheme of other buckets.
func TestDeletedBucketKeepsItsScheme(t *testing.T) {
	testenv.Medium(t)
	node, ref := nodetest.Open(t), &ompb.BucketRef{Bucket: "archive"}
	for _, req := range []*ompb.Request{
		{Op: &ompb.Request_InitCluster{InitCluster: &ompb.InitCluster{ClusterId: "c", FeatureLevel: ompb.FeatureLevel}}},
		{Op: &ompb.Request_ConfigureHistory{ConfigureHistory: &ompb.ConfigureHistory{DefaultWindowNs: int64(time.Hour)}}},
		{Op: &ompb.Request_CreateBucket{CreateBucket: &ompb.CreateBucket{Volume: "vol", Bucket: "archive", S3: true, Scheme: ompb.SchemeAuto}}},
		{Op: &ompb.Request_CommitKey{CommitKey: &ompb.CommitKey{Ref: ref, Key: "k"}}},
		{Op: &ompb.Request_DeleteKeys{DeleteKeys: &ompb.DeleteKeys{Ref: ref, Keys: []*ompb.KeyToDelete{{Key: "k"}}}}},
		{Op: &ompb.Request_DeleteBucket{DeleteBucket: &ompb.DeleteBucket{Ref: ref}}},
	} {
		if _, err := node.Change(t.Context(), req); err != nil {
			t.Fatal(err)
		}
	}
	if choices, err := (&tables{node: node}).buckets(); err != nil {
		t.Error(err)
	} else if choices[1].scheme != ompb.SchemeAuto {
		t.Errorf("scheme of bucket 1: got %v, want %v", choices[1].scheme, ompb.SchemeAuto)
	}
}
