package local

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/local/disks"
)

// The folders of a test share one file system. So a disk is named by its id, because its path stands for all of them.
func TestOKToPullADisk(t *testing.T) {
	m := newMachine(t, 3, nil)
	m.await("disk1:ok disk2:ok disk3:ok")
	allowed := func(names ...string) bool {
		answer, err := m.client.OKToStop(t.Context(), names...)
		m.must(err)
		return answer.OK
	}
	others := m.disks.members()
	others = slices.DeleteFunc(others, func(d disks.Info) bool { return d.Path == filepath.Dir(m.tables()) })
	eventually(t, "one disk may be pulled", func() bool { return allowed(others[0].ID) })
	if allowed(others[0].Path) {
		t.Error("the file system with all folders may be pulled")
	}
	eventually(t, "the status knows of the shared disk", func() bool {
		status, _ := m.client.Status(t.Context())
		return strings.Contains(status.Safety.Summary, "several copies on one disk")
	})
	m.unplug(others[1].Path)
	if status, err := m.client.Status(t.Context()); !strings.Contains(fmt.Sprint(status.Problems), "too few copies") {
		t.Errorf("just after a disk was pulled: %+v, %v", status, err)
	}
	if allowed(others[0].ID) {
		t.Error("a second disk of three may be pulled")
	}
}
