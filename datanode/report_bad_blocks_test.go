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
