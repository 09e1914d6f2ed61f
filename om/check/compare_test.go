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
	p, m := &page{info: &ompb.ContainerInfo{Nodes: []string{"a"}}, nextLocal: 2}, &member{node: &commonpb.Node{Id: "a"}}
	d.list(t.Context(), p, m, false)
	flaws, err := d.compareBlock(t.Context(), p, []*member{m}, block{}, false)
	if len(flaws) != 1 || flaws[0].kind != KindUnchecked || err != nil {
		t.Errorf("%v, %v", flaws, err)
	}
}
