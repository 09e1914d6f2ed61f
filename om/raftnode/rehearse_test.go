package raftnode

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/om/truetime"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// keysToDelete creates a bucket with keys, and returns the request that deletes them.
func keysToDelete(t *testing.T, n *Node) *ompb.Request {
	mustPropose(t, n, createVolume("vol"))
	mustPropose(t, n, createBucket("vol", "bkt"))
	op := &ompb.DeleteKeys{Ref: &ompb.BucketRef{Volume: "vol", Bucket: "bkt"}}
	for i := range minCostToRehearse {
		mustPropose(t, n, commitKey("vol", "bkt", fmt.Sprint(i)))
		op.Keys = append(op.Keys, &ompb.KeyToDelete{Key: fmt.Sprint(i), MustExist: true})
	}
	return ompb.New(op)
}

func TestARehearsalDoesTheSameAndChangesNothing(t *testing.T) {
	n := openOne(t, oneConfig(t, t.TempDir()))
	defer closeNode(t, n)
	req := keysToDelete(t, n)
	before, sent := stateHash(t, n), proto.CloneOf(req)
	rehearsed := n.rehearse(req)
	if after := stateHash(t, n); after != before {
		t.Errorf("after the rehearsal, the hash of the state is %v, want %v", after, before)
	}
	if !proto.Equal(req, sent) {
		t.Errorf("after the rehearsal, the request is %v, want %v", req, sent)
	}
	if got := mustPropose(t, n, req); !proto.Equal(got, rehearsed) {
		t.Errorf("the response is %v, and was %v in the rehearsal", got, rehearsed)
	}
	if n.rehearse(commitKey("vol", "bkt", "k")) != nil {
		t.Error("a PUT is rehearsed, although it is a small change")
	}
	if n.rehearse(ompb.New(&ompb.PruneResults{})) == nil {
		t.Error("a batch of a background task is not rehearsed")
	}
}

// TestOthersDoNotWaitForARehearsal holds up a request at its first look at the clock. Without a rehearsal, that would
// be in the proposer, for which all changes wait.
func TestOthersDoNotWaitForARehearsal(t *testing.T) {
	var hold atomic.Bool
	held, release, done := make(chan struct{}), make(chan struct{}), make(chan error)
	c := oneConfig(t, t.TempDir())
	c.Clock = func() truetime.Reading {
		if hold.CompareAndSwap(true, false) {
			close(held)
			<-release
		}
		return truetime.Certain(time.Now())
	}
	n := openOne(t, c)
	defer closeNode(t, n)
	req, ctx := keysToDelete(t, n), testContext(t)
	hold.Store(true)
	go func() { _, err := n.Change(ctx, req); done <- err }()
	<-held
	_, err := n.Change(ctx, createVolume("other"))
	close(release)
	deleted := <-done
	if err != nil {
		t.Errorf("the other request: %v", err)
	}
	if deleted != nil {
		t.Errorf("the deletion: %v", deleted)
	}
}
