package lifecycle

import (
	"errors"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"
	"go.uber.org/goleak"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/expiration"
	"github.com/mini-ozone/mini-ozone/om/raftnode/nodetest"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/truetime"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

type goodClock struct{}

func (goodClock) Now() truetime.Reading { return truetime.Certain(time.Now()) }
func (goodClock) Good() bool            { return true }

// A version that changed after its evaluation is not deleted: it has a successor, it became
// current again, or it is a delete marker that is no longer the only version.
func TestChangedVersionsStay(t *testing.T) {
	node := nodetest.Open(t)
	submit := func(req *ompb.Request) *ompb.Response {
		t.Helper()
		resp, err := node.Change(t.Context(), req)
		if err != nil {
			t.Fatalf("%T: %v", req.Op, err)
		}
		return resp
	}
	cfg := DefaultConfig()
	cfg.Day = time.Nanosecond
	var noSpace error
	service := New(cfg, zerolog.Nop(), goodClock{}, func(*ompb.Request) error { return noSpace }, prometheus.NewRegistry())
	ref := &ompb.BucketRef{Volume: "s3u", Bucket: "bucket"}
	submit(&ompb.Request{User: "u", Op: &ompb.Request_CreateBucket{CreateBucket: &ompb.CreateBucket{
		Volume: ref.Volume, Bucket: ref.Bucket, S3: true, Replication: "ONE"}}})
	put := func(key string) string {
		return submit(&ompb.Request{User: "u", Op: &ompb.Request_CommitKey{CommitKey: &ompb.CommitKey{Ref: ref, Key: key}}}).GetKey().GetKey().GetVersionId()
	}
	remove := func(key, version string) {
		submit(&ompb.Request{User: "u", Op: &ompb.Request_DeleteKeys{DeleteKeys: &ompb.DeleteKeys{Ref: ref,
			Keys: []*ompb.KeyToDelete{{Key: key, VersionId: version}}}}})
	}
	yes := true
	rules := &expiration.Config{Rules: []*expiration.Rule{
		{Id: "1", Enabled: true, ExpireDays: 1, Prefix: "current"},
		{Id: "2", Enabled: true, NoncurrentDays: 1}, {Id: "3", Enabled: true, ExpireDeleteMarker: &yes}}}
	content, err := expiration.Encode(rules)
	if err != nil {
		t.Fatal(err)
	}
	for _, change := range []*ompb.SetBucket{
		{Ref: ref, Change: &ompb.SetBucket_Document{Document: &ompb.BucketDocument{Kind: lifecycleDocument, Content: content}}},
		{Ref: ref, Change: &ompb.SetBucket_Versioning{Versioning: "Enabled"}},
	} {
		submit(&ompb.Request{User: "u", Op: &ompb.Request_SetBucket{SetBucket: change}})
	}
	put("current")
	put("noncurrent")
	newest := put("noncurrent")
	remove("marker", "")

	read := func(req *ompb.Request) (resp *ompb.Response) {
		_ = node.View(func(tx *table.Txn) error { resp = state.Read(tx, req); return nil })
		return resp
	}
	b := read(&ompb.Request{Op: &ompb.Request_GetBucket{GetBucket: &ompb.GetBucket{Ref: ref}}}).GetBucket()
	x := service.expirer(node, b)
	err = node.View(func(tx *table.Txn) error {
		if err := x.reloadBucket(tx); err != nil {
			return err
		}
		x.findVersions(tx, &ompb.ListVersions{Ref: ref}, time.Now())
		return tx.Err()
	})
	if err != nil {
		t.Fatalf("finding the versions: got %v, want no error", err)
	}
	if len(x.deletions) != 3 {
		t.Fatalf("%v is due, want 3 deletions", x.deletions)
	}
	noSpace = ozerr.DiskFull
	if err := x.deleteCollected(t.Context()); !errors.Is(err, noSpace) {
		t.Fatalf("with a full disk: got %v, want %v", err, noSpace)
	}
	if len(x.deletions) != 3 {
		t.Fatalf("with a full disk, %v is still due, want 3 deletions", x.deletions)
	}
	noSpace = nil
	put("current")
	remove("noncurrent", newest)
	put("marker")
	if err := x.deleteCollected(t.Context()); err != nil {
		t.Errorf("deleteCollected: got %v, want no error", err)
	}
	if x.removed != 0 {
		t.Errorf("%d were removed, want none", x.removed)
	}
	list := read(&ompb.Request{Op: &ompb.Request_ListVersions{ListVersions: &ompb.ListVersions{Ref: ref}}}).GetVersions().GetVersions()
	if len(list) != 5 {
		t.Errorf("left are %v", list)
	}

	// New rules end a run, and so does a new bucket with the same name.
	submit(&ompb.Request{User: "u", Op: &ompb.Request_SetBucket{SetBucket: &ompb.SetBucket{Ref: ref,
		Change: &ompb.SetBucket_Document{Document: &ompb.BucketDocument{Kind: lifecycleDocument, Content: content}}}}})
	other := service.expirer(node, b)
	other.id++
	for _, x := range []*expirer{x, other} {
		err := node.View(func(tx *table.Txn) error { return x.reloadBucket(tx) })
		if !errors.Is(err, errChanged) {
			t.Errorf("%v", err)
		}
	}
}

// While om has no space for deletions, rules still abort uploads, and the round says that it has to be repeated.
func TestUploadsAreAbortedWithoutSpace(t *testing.T) {
	node, cfg := nodetest.Open(t), DefaultConfig()
	cfg.Day = time.Nanosecond
	service := New(cfg, zerolog.Nop(), goodClock{}, func(*ompb.Request) error { return ozerr.DiskFull }, prometheus.NewRegistry())
	ref := &ompb.BucketRef{Volume: "s3u", Bucket: "bucket"}
	rules, err := expiration.Encode(&expiration.Config{Rules: []*expiration.Rule{{Id: "1", Enabled: true, ExpireDays: 1, AbortUploadDays: 1}}})
	if err != nil {
		t.Fatal(err)
	}
	for _, req := range []*ompb.Request{
		ompb.New(&ompb.CreateBucket{Volume: ref.Volume, Bucket: ref.Bucket, S3: true, Replication: "ONE"}),
		ompb.New(&ompb.SetBucket{Ref: ref, Change: &ompb.SetBucket_Document{Document: &ompb.BucketDocument{Kind: lifecycleDocument, Content: rules}}}),
		ompb.New(&ompb.CommitKey{Ref: ref, Key: "object"}), ompb.New(&ompb.CreateUpload{Ref: ref, Key: "upload"}),
	} {
		if _, err := node.Change(t.Context(), req); err != nil {
			t.Fatal(err)
		}
	}
	if err := service.Round(t.Context(), node); !errors.Is(err, ozerr.DiskFull) {
		t.Errorf("the round: %v", err)
	}
	_ = node.View(func(tx *table.Txn) error {
		if left := state.Read(tx, ompb.New(&ompb.ListUploads{Ref: ref})).GetUploads().GetUploads(); len(left) > 0 {
			t.Errorf("not aborted: %v", left)
		}
		return nil
	})
}
