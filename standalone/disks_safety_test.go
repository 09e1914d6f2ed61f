package standalone

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// The folders of a test share one file system. So a disk is named by its id, because its path stands for all of them.
func TestOKToPullADisk(t *testing.T) {
	testenv.Medium(t)
	m := newMachine(t, 3, nil)
	m.await("disk1:ok disk2:ok disk3:ok")
	allowed := func(names ...string) bool {
		answer, err := m.client.OKToStop(t.Context(), names...)
		m.must(err)
		return answer.OK
	}
	others := m.disks().memberDisks()
	others = slices.DeleteFunc(others, func(d disks.Info) bool { return d.Path == filepath.Dir(m.tables()) })
	testenv.Eventually(t, "one disk may be pulled", func() bool { return allowed(others[0].ID) })
	if allowed(others[0].Path) {
		t.Error("the file system with all folders may be pulled")
	}
	testenv.Eventually(t, "the status knows of the shared disk", func() bool {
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

// mayPull reports whether ok-to-stop allows a disk to be pulled.
func (m *machine) mayPull(n int) bool {
	members := m.disks().memberDisks()
	at := slices.IndexFunc(members, func(d disks.Info) bool { return d.Path == m.disk(n) })
	answer, err := m.client.OKToStop(m.t.Context(), members[at].ID)
	return err == nil && answer.OK
}

// As soon as the second disk may be pulled, the first one must have a good copy again.
func TestLastGoodCopyMayNotBePulled(t *testing.T) {
	testenv.Long(t)
	for name, damage := range map[string]func(m *machine, path string, payload int64){
		"deleted":   func(m *machine, path string, _ int64) { m.must(os.Remove(path)) },
		"truncated": func(m *machine, path string, payload int64) { m.must(os.Truncate(path, payload)) },
		"found before a restart": func(m *machine, path string, payload int64) {
			m.must(flipBit(path, payload))
			runCheck(m.t, m.Cluster, client.CheckOptions{ReadData: true})
			m.must(m.Close())
			m.Cluster = start(m.t, m.o)
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t, 2, nil)
			testenv.Eventually(t, "a disk may be pulled", func() bool { return m.mayPull(2) })
			path, payload := logWith(t, m.disk(1), content(0))
			awaitMark(t, path)
			damage(m, path, payload)
			testenv.Eventually(t, "the copy is repaired", func() bool { return m.mayPull(2) })
			logWith(t, m.disk(1), content(0))
		})
	}
}
