package om

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/advice"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/table/tabletest"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TestOMsCompareTheirRows: om3 has lost a volume unnoticed, so it alone creates that volume a second time. The status
// reports the difference while two oms run. With the third, om3 is outvoted and gets the metadata of the others.
func TestOMsCompareTheirRows(t *testing.T) {
	testenv.Medium(t)
	testenv.NeedPatch(t, table.Patched())
	simnet.Run(t, func(t *testing.T) {
		g := newGroup(t)
		g.form()
		g.createVolume("twice")
		g.until("om3 has the volume", func() bool { return g.knows("om3", "twice") })
		g.stop("om2", "om3")
		g.configure("om3", func(c *Config) { c.Raft.VerifyLaterAbove = 1 }) // the start does not add up large tables
		if err := tabletest.LoseRow(filepath.Join(g.configs["om3"].Dir, "table"), "vtwice"); err != nil {
			t.Fatal(err)
		}
		g.start("om3")
		again := &ompb.Request{User: "u", Op: &ompb.Request_CreateVolume{CreateVolume: &ompb.CreateVolume{Volume: "twice"}}}
		reports := func(problem string) (found bool) {
			for _, s := range g.servers {
				status, _ := s.clusterStatus(t.Context())
				found = found || strings.Contains(status.String(), problem)
			}
			return found
		}
		if _, err := g.ask(again); !errors.Is(err, ozerr.VolumeAlreadyExists) && err != nil { // nil if om3 leads
			t.Fatal(err)
		}
		g.until("the status reports the difference", func() bool { return reports("The metadata servers have different metadata") })
		time.Sleep(20 * time.Second) // of the simulated clock
		for _, id := range []string{"om1", "om3"} {
			if len(g.servers[id].Failed()) > 0 {
				t.Fatalf("%s ends although no majority contradicts it", id)
			}
		}

		status := statusOf(t, g.servers["om1"])
		status.Follow(t, advice.Quotes{"oms-differ": "Start all metadata servers"}, func() {
			g.start("om2")
			g.until("om3 ends", func() bool { return len(g.servers["om3"].Failed()) > 0 })
			if err := <-g.servers["om3"].Failed(); !errors.Is(err, raftnode.ErrDiverged) {
				t.Errorf("om3 ends with %q", err)
			}
			g.stop("om3")
			g.start("om3")
		})
		g.until("om3 has the metadata of the others", func() bool {
			return g.servers["om3"].Ready() == nil && g.knows("om3", "twice") && reports("Metadata was replaced")
		})
		time.Sleep(20 * time.Second)
		for id, s := range g.servers {
			if len(s.Failed()) > 0 {
				t.Errorf("%s has failed, want it to keep running", id)
			} else if reports("The metadata servers have different metadata") {
				t.Errorf("%s runs, but the status still reports different metadata", id)
			}
		}
		status.Follow(t, advice.Quotes{"metadata-replaced": "delete these directories"}, func() {
			dirs, err := raftnode.DamagedDirs(g.configs["om3"].Dir)
			for _, dir := range dirs {
				err = errors.Join(err, os.RemoveAll(dir))
			}
			if err != nil {
				t.Fatal(err)
			}
		})
	})
}
