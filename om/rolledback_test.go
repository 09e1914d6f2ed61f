package om

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// copyDir replaces the content of to with that of from.
func copyDir(t *testing.T, to, from string) {
	t.Helper()
	if err := errors.Join(os.RemoveAll(to), os.CopyFS(to, os.DirFS(from))); err != nil {
		t.Fatal(err)
	}
}

// knows reports whether the tables of an om have a volume.
func (g *group) knows(id, volume string) bool {
	g.t.Helper()
	s := g.servers[id]
	if !s.isOpen() {
		return false
	}
	found, err := s.node.Read(func(tx *table.Txn) bool { return table.Volumes.Has(tx, []byte(volume)) })
	return err == nil && found
}

// TestMajorityGoesBack: om1 and om2 were put back to older copies while om3 was off, and no other server knew what
// they had acknowledged. They go on, and om3 returns with changes that they lack. It must not go on with them.
func TestMajorityGoesBack(t *testing.T) {
	testenv.Medium(t)
	simnet.Run(t, func(t *testing.T) {
		g := newGroup(t)
		g.form()
		g.stop("om1", "om2", "om3")
		older := map[string]string{"om1": t.TempDir(), "om2": t.TempDir()}
		for id, dir := range older {
			copyDir(t, dir, g.configs[id].Dir)
		}
		known := g.beat.Acknowledged
		g.start("om1", "om2", "om3")
		for i := range 5 {
			g.createVolume(fmt.Sprint("undone-", i))
		}
		g.until("om3 has everything", func() bool { return g.knows("om3", "undone-4") })
		g.stop("om1", "om2", "om3")

		for id, dir := range older {
			copyDir(t, g.configs[id].Dir, dir)
		}
		g.beat.Acknowledged = known // the datanode was put back too
		g.start("om1", "om2")
		for i := range 10 {
			g.createVolume(fmt.Sprint("later-", i))
		}

		g.until("om1 has everything", func() bool { return g.knows("om1", "later-9") })
		next, err := g.servers["om1"].node.Read(func(tx *table.Txn) uint64 { return state.NextID(tx, "container") })
		if err != nil {
			t.Error(err)
		} else if next < raftnode.FirstTimedTerm {
			t.Errorf("the next container gets id %v, which a datanode may know from the lost changes, want at least %v",
				next, uint64(raftnode.FirstTimedTerm))
		}

		g.start("om3")
		g.until("om3 ends", func() bool {
			select {
			case err := <-g.servers["om3"].Failed():
				if !errors.Is(err, raftnode.ErrDiverged) {
					t.Errorf("om3 ends with %q", err)
				}
				return true
			default:
				return false
			}
		})
		g.stop("om3")
		g.start("om3")
		g.until("om3 has the metadata of the others", func() bool {
			return g.servers["om3"].Ready() == nil && g.knows("om3", "later-9")
		})
		if g.knows("om3", "undone-0") {
			t.Error("om3 still has changes that the others lack")
		}
		var problems string
		g.until("the status says where the old state of om3 is", func() bool {
			for _, s := range g.servers {
				if status, err := s.Status(t.Context()); err == nil {
					problems = status.String()
				}
			}
			return strings.Contains(problems, filepath.Join(g.configs["om3"].Dir, "damaged-"))
		})
		if !strings.Contains(problems, "went back to older metadata") {
			t.Errorf("the status does not say why: %s", problems)
		}
	})
}

// TestAllOMsGoBack: all oms are older copies, and agree with each other before the first datanode reports to them.
func TestAllOMsGoBack(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		g := newGroup(t)
		g.form()
		g.stop("om1", "om2", "om3")
		newer := g.beat
		newer.Acknowledged += 1000
		g.beat = &dnpb.Heartbeat{} // the datanode is still starting
		g.start("om1", "om2", "om3")
		g.until("an om would lead", func() bool {
			return slices.ContainsFunc(slices.Collect(maps.Values(g.servers)),
				func(s *Server) bool { return s.isOpen() && s.member.CheckUpToDate() == nil })
		})
		g.beat = newer
		for id, s := range g.servers {
			g.until(id+" finds what it lacks", func() bool { return s.isOpen() && s.lacks() })
		}
	})
}
