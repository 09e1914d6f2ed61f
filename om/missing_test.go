package om

import (
	"slices"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// listMissing returns all missing objects. It requests pages of one object.
func listMissing(t *testing.T, s *Server) (out []*ompb.MissingObject) {
	t.Helper()
	for after, more := []byte(nil), true; more; {
		page := submit(t, s, &ompb.Request{Op: &ompb.Request_ListMissingObjects{
			ListMissingObjects: &ompb.ListMissingObjects{After: after, Limit: 1}}}).GetMissingObjects()
		out = append(out, page.Objects...)
		after, more = page.Next, len(page.Next) > 0
	}
	return out
}

func missingKeys(t *testing.T, s *Server) []string {
	t.Helper()
	keys := []string{}
	for _, o := range listMissing(t, s) {
		keys = append(keys, o.Key)
	}
	slices.Sort(keys)
	return keys
}

// TestMissingObjects: a datanode reports an open container as incomplete, and none of the
// others has one of its blocks. Each object with the block is listed until it is deleted,
// or until the block is found.
func TestMissingObjects(t *testing.T) {
	s, all, _, _ := redundantServer(t, 3)
	ref := &ompb.BucketRef{Volume: "s3u", Bucket: "bucket"}
	lease := leaseBlocks(t, s, 1, "THREE")[0]
	commit(t, s, ref, "x", lease, 10)
	for _, key := range []string{"copy 1", "copy 2"} {
		submit(t, s, &ompb.Request{User: "u", Op: &ompb.Request_CopyKey{CopyKey: &ompb.CopyKey{Source: ref, SourceKey: "x", Ref: ref, Key: key}}})
	}
	if got := listMissing(t, s); len(got) > 0 {
		t.Fatalf("missing before anything was lost: %v", got)
	}
	for _, n := range all {
		n.lacks, n.lost = true, map[uint64][]uint64{lease.Id.Container: {lease.Id.Local}}
	}
	report := func() {
		all[0].beat.BadBlocks = []*dnpb.BadBlock{{Block: &commonpb.BlockID{Container: lease.Id.Container}, Reason: "lacks blocks"}}
		all[0].heartbeat()
		all[0].beat.BadBlocks = nil
	}
	report()
	until(t, all, "the objects are listed", func() bool {
		return slices.Equal(missingKeys(t, s), []string{"copy 1", "copy 2", "x"})
	})
	until(t, all, "the objects are counted", func() bool { return s.currentTerm().repair.MissingObjectCount() == 3 })
	first := listMissing(t, s)[0]
	if got := first.Volume + "/" + first.Bucket; got != "s3u/bucket" {
		t.Errorf("the missing object is in %s, want s3u/bucket", got)
	}
	if first.Size != 10 {
		t.Errorf("the missing object has %d bytes, want 10", first.Size)
	}
	if len(first.Nodes) > 0 {
		t.Errorf("the missing object may be on %v, want no datanode", first.Nodes)
	}
	if status, err := s.Status(testContext(t)); err != nil {
		t.Errorf("Status: got %v, want no error", err)
	} else if status.Problems[0].Items[0] != "/s3v/bucket/copy 1" {
		t.Errorf("the first item of the first problem: got %q, want %q", status.Problems[0].Items[0], "/s3v/bucket/copy 1")
	}
	deleteKey(t, s, ref, "copy 1")
	if got := missingKeys(t, s); !slices.Equal(got, []string{"copy 2", "x"}) {
		t.Errorf("after one was deleted: %q", got)
	}
	for _, n := range all {
		n.lacks = false
	}
	report()
	until(t, all, "nothing is missing any more", func() bool { return len(missingKeys(t, s)) == 0 })
}

// TestObjectsOfDeadDatanodes: objects without a replica on a living datanode are listed with
// the datanodes that may bring them back.
func TestObjectsOfDeadDatanodes(t *testing.T) {
	s, all, clk, _ := redundantServer(t, 3)
	clk.advance(121 * time.Second)
	until(t, nil, "all objects are listed", func() bool { return len(missingKeys(t, s)) == 8 })
	if o := listMissing(t, s)[0]; !slices.Equal(o.Nodes, []string{"dn1", "dn2", "dn3"}) {
		t.Errorf("it may be on %v", o.Nodes)
	}
	until(t, all, "they are back", func() bool { return len(missingKeys(t, s)) == 0 })
}

// TestDamagedOnlyReplica: the only replica of a block is damaged. Its datanode confirms that
// before the object is listed, as a reader may be wrong.
func TestDamagedOnlyReplica(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	cfg.Repair.Interval = 5 * time.Millisecond
	s := openServer(t, cfg)
	defer closeServer(t, s)
	all := startNodes(t, s, 1)
	lease := leaseBlocks(t, s, 1, "ONE")[0]
	commit(t, s, makeBucket(t, s), "key", lease, 10)
	all[0].report(lease.Id.Container, dnpb.ContainerState_OPEN, 10)
	all[0].lost = map[uint64][]uint64{lease.Id.Container: {lease.Id.Local}}
	submit(t, s, &ompb.Request{User: "u", Op: &ompb.Request_ReportBadReplica{ReportBadReplica: &ompb.ReportBadReplica{
		Block: lease.Id, NodeId: all[0].beat.Node.Id, Reason: "checksum"}}})
	until(t, all, "the object is listed", func() bool { return slices.Equal(missingKeys(t, s), []string{"key"}) })
	all[0].lost = nil
	submit(t, s, &ompb.Request{User: "u", Op: &ompb.Request_ReportBadReplica{ReportBadReplica: &ompb.ReportBadReplica{
		Block: lease.Id, NodeId: all[0].beat.Node.Id, Reason: "checksum"}}})
	until(t, all, "it can be read again", func() bool { return len(missingKeys(t, s)) == 0 })
}
