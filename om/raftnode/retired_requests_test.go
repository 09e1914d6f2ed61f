package raftnode

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// retiredRequests returns a CloseOpenings, and a ChangeIAM with the record of a revocation.
func retiredRequests() []*ompb.Request {
	closing, record := &ompb.Request{}, &ompb.ChangeIAM{}
	closing.ProtoReflect().SetUnknown(protowire.AppendBytes(protowire.AppendTag(nil, 1612, protowire.BytesType), nil))
	record.ProtoReflect().SetUnknown(protowire.AppendBytes(protowire.AppendTag(nil, 3, protowire.BytesType), nil))
	return []*ompb.Request{closing, ompb.New(record)}
}

func retiredEntry(t *testing.T, index uint64, req *ompb.Request) []*raft.Log {
	body, err := proto.Marshal(req)
	if err != nil {
		t.Fatal(err)
	}
	return []*raft.Log{{Index: index, Term: 1, Data: appendRequest(newEntry(2, 1, 0), body, stamp{time: 5}, nil)}}
}

func TestRetiredRequestHaltsWithoutAChange(t *testing.T) {
	for _, req := range retiredRequests() {
		c := oneConfig(t, t.TempDir())
		f, err := openFSM(c.Dir, c.tableOptions(), ompb.Release{})
		if err != nil {
			t.Fatal(err)
		}
		var failure error
		f.failed = func(err error) { failure = err }
		f.ApplyBatch(retiredEntry(t, 1, req))
		if err := f.close(); err != nil {
			t.Fatal(err)
		}
		if !errors.Is(failure, errRetired) {
			t.Errorf("the node ends with %v, want %v", failure, errRetired)
		}
		if applied := f.applied.get(); applied != 0 {
			t.Errorf("the applied index is %d, want 0", applied)
		}
	}
}

func TestJournalLosesARetiredRequestOnceThatIsApplied(t *testing.T) {
	testenv.Medium(t)
	for _, req := range retiredRequests() {
		c, j := withTwoBases(t)
		n := openOne(t, c)
		mustPropose(t, n, createVolume("third"))
		closeNode(t, n)
		// The directory is now as an earlier version leaves it after that request.
		j.records[len(j.records)-1] = encodeRecord(retiredEntry(t, j.last, req))
		if err := os.Remove(filepath.Join(c.Dir, journalCheckedFile)); err != nil {
			t.Fatal(err)
		}
		withoutTable := c
		withoutTable.Dir = t.TempDir()
		if _, err := Open(withoutTable); !errors.Is(err, errRetired) {
			t.Fatalf("building the table from the journal: got %v, want %v", err, errRetired)
		} else if errors.Is(err, ErrDamaged) {
			t.Fatalf("building the table from the journal: got %v, want an error other than %v", err, ErrDamaged)
		}
		closeNode(t, openOne(t, c))
		closeNode(t, openOne(t, withoutTable))
	}
}
