package state

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// A writer chooses the size of metadata, and must not be able to block listings or an undo with it.
func TestPagesFitIntoAMessage(t *testing.T) {
	const keys = 100
	m := undoMachine(t)
	empty := m.thisState()
	meta := &ompb.KeyMeta{Metadata: map[string]string{"large": strings.Repeat("x", 50_000)}}
	for i := range keys {
		req := commit("bkt", fmt.Sprint(i), nil)
		req.GetCommitKey().Meta = meta
		m.must(req)
		m.must(ompb.New(&ompb.CreateUpload{Ref: ref("bkt"), Key: fmt.Sprint(i), Meta: meta}))
	}
	undo := &ompb.PlanUndo{Ref: ref("bkt"), At: empty, Exact: true}
	for _, req := range []*ompb.Request{
		ompb.New(&ompb.ListKeys{Ref: ref("bkt"), Metadata: true}),
		ompb.New(&ompb.ListKeys{Ref: ref("bkt"), Metadata: true, At: m.thisState()}),
		ompb.New(&ompb.ListVersions{Ref: ref("bkt"), Metadata: true}),
		ompb.New(&ompb.ListUploads{Ref: ref("bkt")}),
		ompb.New(undo),
	} {
		r := m.must(req)
		next := r.GetKeys().GetNext() + r.GetVersions().GetNextKey() + r.GetUploads().GetNextKey() +
			string(r.GetUndoPlan().GetNext())
		size := proto.Size(r)
		if size > rpc.MaxMessage {
			t.Errorf("%v: bytes of the page: got %v, want at most %v", req, size, rpc.MaxMessage)
		}
		if next == "" {
			t.Errorf("%v: marker of the next page: got none, want one", req)
		}
	}
	if steps := m.undo(undo); steps != keys {
		t.Errorf("the undo has %d steps", steps)
	}
}
