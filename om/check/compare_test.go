package check

import (
	"context"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

type failedIndex struct{ Store }

func (failedIndex) Replicas(*ompb.ContainerInfo) int { return 1 }

func (failedIndex) ListBlocks(context.Context, *commonpb.Node, *dnpb.ListBlocksRequest) (*dnpb.ListBlocksResponse, error) {
	return nil, ozerr.New(ozerr.DiskFailed, "reading the index")
}

func TestUnreadableIndexIsNoLostBlock(t *testing.T) {
	d := &data{metadata: &metadata{}, store: failedIndex{}}
	p, m := &page{info: &ompb.ContainerInfo{Nodes: []string{"a"}}, firstUnissuedID: 2}, &replicaListing{node: &commonpb.Node{Id: "a"}}
	d.listBlocks(t.Context(), p, m, false)
	flaws, err := d.compareBlock(t.Context(), p, []*replicaListing{m}, block{}, false)
	if err != nil {
		t.Fatal(err)
	}
	if len(flaws) != 1 {
		t.Errorf("got the flaws %v, want one", flaws)
	} else if flaws[0].kind != KindUnchecked {
		t.Errorf("the kind of the flaw: got %v, want %v", flaws[0].kind, KindUnchecked)
	}
}
