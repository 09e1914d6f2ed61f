package datanode

import (
	"errors"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// TestAnyReasonCanBeSent: a text that is not UTF-8 would make this heartbeat fail, and all later ones. Errors name
// directories, and long ones are shortened.
func TestAnyReasonCanBeSent(t *testing.T) {
	for _, reason := range []string{"/" + strings.Repeat("ü", 300), "/d\xe4ten"} {
		var bad badBlocks
		bad.add(&commonpb.BlockID{Container: 1, Local: 1}, errors.New(reason))
		if _, err := proto.Marshal(&dnpb.Heartbeat{BadBlocks: bad.next()}); err != nil {
			t.Errorf("%.10q: %v", reason, err)
		}
	}
}

func TestEachLeaderHearsOfBadBlocks(t *testing.T) {
	var bad badBlocks
	bad.add(&commonpb.BlockID{Container: 1, Local: 1}, errors.New("wrong checksum"))
	bad.add(&commonpb.BlockID{Container: 1, Local: 2}, errors.New("wrong checksum"))
	bad.markDelivered(bad.next(), 7)
	if len(bad.next()) != 0 {
		t.Errorf("the same leader gets %v again", bad.next())
	}
	bad.repaired(1, []uint64{1})
	bad.markDelivered(nil, 8)
	if got := bad.next(); len(got) != 1 {
		t.Errorf("the next leader gets %v, want one block", got)
	} else if local := bad.next()[0].Block.Local; local != 2 {
		t.Errorf("the next leader gets block %v, want 2", local)
	}
}
