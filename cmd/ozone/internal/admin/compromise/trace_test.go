package compromise

import (
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
)

func TestMarkMustKnowThePasswordOfEachGateway(t *testing.T) {
	mark := iam.Mark{FirstUses: map[string]time.Time{"first": {}, "second": time.Unix(0, 2)}}
	recorded := &ompb.AnnounceGateway{RootName: "admin", RootPasswordNs: 2}
	justStarted := &ompb.AnnounceGateway{RootName: "admin", RootPasswordNs: 3}
	withoutRoot := &ompb.AnnounceGateway{}
	if !recordIsUpToDate(mark, []*ompb.AnnounceGateway{recorded, withoutRoot}) {
		t.Error("the mark is not trusted, although it has every password")
	}
	if recordIsUpToDate(mark, []*ompb.AnnounceGateway{recorded, justStarted}) {
		t.Error("the mark is trusted before a gateway has recorded its password")
	}
}
