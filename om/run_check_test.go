package om

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/om/check"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/table/tabletest"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// wantFindings runs a check, whose findings must begin with these texts, in this order.
func (g *group) wantFindings(readData bool, want ...string) {
	g.t.Helper()
	req, report := &ompb.CheckStore{Id: rand.Text(), ReadData: readData}, &ompb.CheckReport{}
	g.until("the check ends", func() bool {
		resp, _ := g.ask(ompb.New(req))
		report = resp.GetCheck()
		return report.GetFinishedNs() != 0
	})
	if !slices.EqualFunc(report.Findings, want, func(f *ompb.Finding, text string) bool {
		return strings.HasPrefix(f.Severity.String()+" "+f.Kind+" "+f.Text, text)
	}) {
		g.t.Errorf("the check finds %v, want %q", report.Findings, want)
	}
}

func TestCheckComparesTheOMs(t *testing.T) {
	testenv.NeedPatch(t, table.Patched())
	simnet.Run(t, func(t *testing.T) {
		g := newGroup(t)
		g.form()
		g.lead("om1")
		g.createVolume("twice")
		g.until("om3 has the volume", func() bool { return g.knows("om3", "twice") })
		g.stop("om2", "om3")
		g.configure("om3", func(c *Config) { c.Raft.VerifyLaterAbove = 1 }) // the start does not add up large tables
		if err := tabletest.LoseRow(filepath.Join(g.configs["om3"].Dir, "table"), "vtwice"); err != nil {
			t.Fatal(err)
		}
		g.start("om3")
		g.lead("om1")
		_, _ = g.ask(&ompb.Request{User: "u", Op: &ompb.Request_CreateVolume{ // only om3 carries it out
			CreateVolume: &ompb.CreateVolume{Volume: "twice"}}})
		g.until("the rows differ", func() bool { return g.hasProblem("The metadata servers have different metadata", "om3") })
		g.wantFindings(false, "ERROR "+check.KindOMs+" the rows of om3 differ", "WARNING unchecked om2 does not answer")
	})
}

func TestCheckReadsTheFilesOfFollowers(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		g := newGroup(t)
		var ended atomic.Bool
		g.configure("om3", func(c *Config) { c.Fatal = func(err error) { ended.Store(errors.Is(err, table.ErrCorrupt)) } })
		g.form()
		g.lead("om1")
		g.wantFindings(true)
		flip := func(om, name string, offset int64) {
			f, err := os.OpenFile(filepath.Join(g.configs[om].Dir, name), os.O_RDWR, 0)
			if err != nil {
				t.Fatal(err)
			}
			b := []byte{0}
			_, errRead := f.ReadAt(b, offset)
			_, errWrite := f.WriteAt([]byte{b[0] ^ 1}, offset)
			if err := errors.Join(errRead, errWrite, f.Close()); err != nil {
				t.Fatal(err)
			}
		}
		if err := os.Remove(filepath.Join(g.configs["om2"].Dir, "log/votes")); err != nil {
			t.Fatal(err)
		}
		flip("om3", "table/MANIFEST", 13)
		g.wantFindings(true, "WARNING unchecked the files of om3", "NOTE damaged-file om2: the file of votes")
		if !ended.Load() {
			t.Error("om3 goes on with tables that it cannot open again")
		}
	})
}

func TestAFindingHoldsBackOnlyUnsafeDeletions(t *testing.T) {
	for last, want := range map[*ompb.CheckReport][]uint64{
		nil: {1, 2, 3, 4}, {DamagedContainers: []uint64{7}}: {2, 3, 4}, {DeletionsStopped: true}: {4},
	} {
		var sent []uint64
		for _, order := range withoutUnsafeDeletions([]*dnpb.Order{
			{Id: 1, What: &dnpb.Order_DeleteContainer{DeleteContainer: &dnpb.DeleteContainer{Container: 7}}},
			{Id: 2, What: &dnpb.Order_DeleteContainer{DeleteContainer: &dnpb.DeleteContainer{Container: 8}}},
			{Id: 3, What: &dnpb.Order_DeleteBlocks{DeleteBlocks: &dnpb.DeleteBlocks{}}},
			{Id: 4, What: &dnpb.Order_CloseContainer{CloseContainer: &dnpb.CloseContainer{Container: 7}}},
		}, last) {
			sent = append(sent, order.Id)
		}
		if !slices.Equal(sent, want) {
			t.Errorf("after %v: orders %v, want %v", last, sent, want)
		}
	}
}
