package fleet

import (
	"errors"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

func TestCloneDoesNotReplaceARebootingDatanode(t *testing.T) {
	now, connection := time.Now(), make(chan struct{})
	processes := NewProcesses(time.Minute, func() time.Time { return now })
	beat := func(address string, process uint64) error {
		hb := &dnpb.Heartbeat{Node: &commonpb.Node{Id: "id", Address: address}, Process: process}
		return processes.Admit(hb, connection)
	}
	for range 1 + ProvenBeats {
		if err := beat("original", 1); err != nil {
			t.Fatalf("the original gets %v, want it admitted", err)
		}
		if beat("clone", 2) == nil {
			t.Fatal("the clone is admitted beside the original, want it refused")
		}
	}
	close(connection)
	if err := beat("clone", 3); !errors.Is(err, ozerr.Unavailable) {
		t.Errorf("during the reboot: %v", err)
	}
	now = now.Add(cloneBan)
	if err := beat("clone", 4); err != nil {
		t.Errorf("after the original has gone for good: %v", err)
	}
}
