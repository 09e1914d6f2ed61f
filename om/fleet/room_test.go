package fleet

import (
	"strconv"
	"testing"

	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestRoomOn(t *testing.T) {
	const minFree = 10
	rs42 := ompb.Scheme{Data: 4, Parity: 2}
	for name, c := range map[string]struct {
		scheme           ompb.Scheme
		fileSystems      uint64
		remaining, wants uint64
	}{
		"copies":                 {fileSystems: 6, remaining: 610, wants: 1200},
		"shards":                 {scheme: rs42, fileSystems: 6, remaining: 610, wants: 2400},
		"shards on one disk":     {scheme: rs42, fileSystems: 1, remaining: 610, wants: 400},
		"too full for any block": {scheme: rs42, fileSystems: 6, remaining: 9},
	} {
		var nodes []Status
		for i := range uint64(6) {
			nodes = append(nodes, Status{ID: strconv.FormatUint(i, 10), Machine: "one", Capacity: 1200,
				Remaining: c.remaining, Disks: []*dnpb.Disk{{Device: 1 + i%c.fileSystems}}})
		}
		if got := RoomOn(nodes, c.scheme, 3, minFree).Free; got != c.wants {
			t.Errorf("%s: room for %d bytes, want %d", name, got, c.wants)
		}
	}
}

func TestDiskThatDoesNotRespondIsNotFull(t *testing.T) {
	for reason, want := range map[string]bool{"": false, dnpb.NoInodes: false, "disk /d1 does not answer": true} {
		if got := AllFailed([]*dnpb.Disk{{Failed: true}, {Reason: reason}}); got != want {
			t.Errorf("with the reason %q, AllFailed is %t", reason, got)
		}
	}
}
