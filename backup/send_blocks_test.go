package backup

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// flakyDatanode is the datanode of a fixture, on which the first block of each container is unavailable.
type flakyDatanode struct{ *fixture }

func (d flakyDatanode) Node(*commonpb.Node) client.Blocks { return d }

func (d flakyDatanode) Read(ctx context.Context, req *dnpb.ReadRequest, buf []byte) (*dnpb.ReadResponse, []byte, error) {
	if req.Block.Local == 1 {
		return nil, nil, ozerr.New(ozerr.Unavailable, "the connection broke")
	}
	return d.fixture.Read(ctx, req, buf)
}

func TestUnavailableReadsCountOnlyAgainstTheirContainer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		must(t, f.store.Client.Close())
		f.store.Client = client.New(f, flakyDatanode{f}, client.DefaultConfig())
		f.restart()
		var plan []wanted
		var slots [][]byte
		for container := uint64(1); container <= maxUnavailable; container++ {
			for _, local := range []uint64{1, 2} {
				p := piece{container: container, local: local, blockLength: madeUpBlock}
				plan = append(plan, wanted{p, crc32c.Sum(contentOf(local))})
				slots = append(slots, make([]byte, p.storedSize()))
			}
		}
		upload := &sending{Writer: f.w}
		upload.readPieces(t.Context(), plan, slots, new(atomic.Int64))
		if upload.unreadable != maxUnavailable {
			t.Errorf("%d pieces are unreadable, want %d, one in each container", upload.unreadable, maxUnavailable)
		}
	})
}
