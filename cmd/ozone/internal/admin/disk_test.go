package admin

import (
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
)

func TestReplacedDiskIsNotCalledComplete(t *testing.T) {
	status := client.ClusterStatus{Disks: []client.StoreDisk{{State: client.DiskOK}}}
	if text := unfinishedWork(status, true); !strings.Contains(text, "rebuilt in the background") {
		t.Errorf("after a replacement: %q", text)
	}
	if text := unfinishedWork(status, false); text != "" {
		t.Errorf("after an addition: %q", text)
	}
}

func TestADiskOfNearlyTheSameSizeGetsNoWarning(t *testing.T) {
	for _, after := range []uint64{990, 1000, 2000} {
		if text := smallDiskWarning("/disk3", 1000, after); text != "" {
			t.Errorf("from 1000 to %d bytes: %q", after, text)
		}
	}
}
