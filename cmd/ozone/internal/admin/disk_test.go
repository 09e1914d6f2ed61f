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
