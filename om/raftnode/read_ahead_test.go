package raftnode

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/table/tabletest"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func openTable(t *testing.T) *table.DB {
	db, err := table.Open(t.TempDir(), table.Options{Log: zerolog.Nop(), MemTableSize: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	})
	return db
}

func entryOf(t *testing.T, second int, reqs []*ompb.Request) []byte {
	entry := newEntry(ompb.FeatureLevel, len(reqs), 0)
	for _, req := range reqs {
		body, err := proto.Marshal(req)
		if err != nil {
			t.Fatal(err)
		}
		entry = appendRequest(entry, body, stamp{time: int64(second) * int64(time.Second)}, make([]byte, entropyBytes))
	}
	return entry
}

// collidingRequest returns a request whose key, block or sequence others of its entry are likely to use too.
func collidingRequest(r *rand.Rand, entry int) *ompb.Request {
	key, bucket := fmt.Sprint("key", r.IntN(20)), []string{"bucket", "bucket", "bucket", "late"}[r.IntN(4)]
	req := commitKey("vol", bucket, key)
	switch op := req.GetCommitKey(); r.IntN(20) {
	case 0:
		req = createBucket("vol", bucket)
	case 1:
		op.Ref, op.Blocks = nil, []*commonpb.Block{{}}
	case 2, 3, 4:
		req = ompb.New(&ompb.DeleteKeys{Ref: op.Ref, Keys: []*ompb.KeyToDelete{{Key: key}}})
	default:
		id := &commonpb.BlockID{Container: 1, Local: uint64(100*entry + r.IntN(300))}
		op.Size, op.Blocks = 1, []*commonpb.Block{{Id: id, BlockLength: 1, Length: 1}}
	}
	req.ClientId, req.Sequence, req.AckedBelow = "client", uint64(200*entry+r.IntN(400)), uint64(200*entry)
	return req
}

// Rows that were read ahead are older than what earlier requests of the transaction have written.
func TestReadAheadChangesNothing(t *testing.T) {
	ahead, plain, r := openTable(t), openTable(t), rand.New(rand.NewPCG(testenv.Seed(t), 2))
	a, p, stored := ahead.Update(), plain.Update(), 0
	defer func() { a.Discard(); p.Discard() }()
	reqs := []*ompb.Request{
		setLevel(ompb.FeatureLevel), createVolume("vol"), createBucket("vol", "bucket"),
		ompb.New(&ompb.RegisterNode{Node: &commonpb.Node{Id: "dn"}}),
		ompb.New(&ompb.CreateContainer{Replication: "ONE", Nodes: []string{"dn"}}),
	}
	for index := uint64(1); index <= 30; index++ {
		entry := entryOf(t, int(index), reqs)
		want, _ := decodeEntry(entry) // eachRequest has the same error
		err := eachRequest(a, ompb.Release{}, entry, func(req *ompb.Request) {
			got, want1 := state.Apply(a, index, req), state.Apply(p, index, want[0])
			want = want[1:]
			if !proto.Equal(got, want1) {
				t.Fatalf("entry %d: %v, want %v", index, got, want1)
			}
			if got.GetKey() != nil {
				stored++
			}
		})
		if err != nil {
			t.Fatalf("entry %v: %v", index, err)
		}
		if len(want) > 0 {
			t.Fatalf("entry %v: requests left: got %v, want 0", index, len(want))
		}
		if index%2 == 0 {
			if err := errors.Join(a.Commit(index, 1), p.Commit(index, 1)); err != nil {
				t.Fatal(err)
			}
			if a, p = ahead.Update(), plain.Update(); tabletest.Hash(a) != tabletest.Hash(p) {
				t.Fatalf("the rows differ after entry %d", index)
			}
		}
		reqs = nil
		for range r.IntN(maxEntryRequests + 1) {
			reqs = append(reqs, collidingRequest(r, int(index)))
		}
	}
	if stored < 500 {
		t.Errorf("only %d commits have succeeded", stored)
	}
}

func TestMalformedRequestThatIsDecodedAhead(t *testing.T) {
	tx := openTable(t).Update()
	defer tx.Discard()
	entry := newEntry(ompb.FeatureLevel, maxEntryRequests, 0)
	for i := range maxEntryRequests {
		var body []byte
		if i == 2*aheadRequests {
			body = []byte{0} // no field has this number
		}
		entry = appendRequest(entry, body, stamp{}, nil)
	}
	applied := 0
	err := eachRequest(tx, ompb.Release{}, entry, func(*ompb.Request) { applied++ })
	if !errors.Is(err, errEntry) {
		t.Errorf("error: got %v, want %v", err, errEntry)
	}
	if applied > 2*aheadRequests {
		t.Errorf("applied requests: got %v, want at most %v", applied, 2*aheadRequests)
	}
}
