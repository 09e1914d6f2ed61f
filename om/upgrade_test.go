package om

import (
	"errors"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TestUpgradeToTheNextRelease upgrades a group, one om after the other, to a release whose new feature is the creation
// of volumes. The feature is refused until the upgrade is finalized, and that needs every om and datanode.
func TestUpgradeToTheNextRelease(t *testing.T) {
	testenv.Medium(t)
	simnet.Run(t, func(t *testing.T) {
		g := newGroup(t)
		g.form()
		install := func(id string, fields ...protoreflect.FullName) {
			g.stop(id)
			g.configure(id, func(c *Config) { c.Raft.Release.NextFields = fields })
			g.start(id)
			g.until(id+" is ready", func() bool { return g.servers[id].Ready() == nil })
		}
		const feature = "ozone.om.Request.create_volume"
		use := func() error {
			_, err := g.ask(ompb.New(&ompb.CreateVolume{Volume: "new"}))
			return err
		}
		finalize := func() error {
			_, err := g.ask(ompb.New(&ompb.ChangeGroup{Action: ompb.ChangeGroup_FINALIZE}))
			return err
		}
		install("om1", feature)
		install("om2", feature)
		install("om2") // an om can go back until the upgrade is finalized
		install("om3", feature)
		g.lead("om1")
		g.beat.FeatureLevel = ompb.FeatureLevel
		if err := finalize(); err == nil {
			t.Error("finalize before the datanode is upgraded: got no error, want one")
		} else if !strings.Contains(err.Error(), "(dn1) runs an older version") {
			t.Errorf("finalize before the datanode is upgraded: got %q, want it to contain %q",
				err, "(dn1) runs an older version")
		}
		g.beat.FeatureLevel++
		submit(t, g.servers["om1"], ompb.New(&ompb.AnnounceGateway{Name: "s3g:1", FeatureLevel: ompb.FeatureLevel}))
		if err := finalize(); err == nil {
			t.Error("finalize before the gateway is upgraded: got no error, want one")
		} else if !strings.Contains(err.Error(), "gateway s3g:1 runs an older version") {
			t.Errorf("finalize before the gateway is upgraded: got %q, want it to contain %q",
				err, "gateway s3g:1 runs an older version")
		}
		submit(t, g.servers["om1"], ompb.New(&ompb.AnnounceGateway{Name: "s3g:1", FeatureLevel: ompb.FeatureLevel + 1}))
		if err := finalize(); err == nil {
			t.Error("finalize before the last om is upgraded: got no error, want one")
		} else if !strings.Contains(err.Error(), "om2 runs an older version") {
			t.Errorf("finalize before the last om is upgraded: got %q, want it to contain %q",
				err, "om2 runs an older version")
		}
		install("om2", feature)
		if err := use(); !errors.Is(err, ozerr.NotSupported) {
			t.Errorf("the new feature before the upgrade is finalized: %v", err)
		}
		if err := errors.Join(finalize(), use()); err != nil {
			t.Errorf("after the upgrade: %v", err)
		}
		for id, s := range g.servers {
			g.until(id+" has the new level", func() bool {
				return s.node.FeatureLevel() == ompb.FeatureLevel+1 && g.knows(id, "new")
			})
		}
	})
}

// A group that nobody has finalized may be at a level that ignores premises. No client may be served at that level, and
// the way back to the previous release must stay open.
func TestNewLeaderRaisesAnOldLevelBeforeItServes(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		g := newGroup(t)
		g.withoutDatanode()
		g.start("om1", "om2", "om3")
		for _, s := range g.servers {
			s.building.Lock() // no om prepares itself to lead
		}
		var leader *Server
		testenv.EventuallyWithin(t, patience, "a group at level 3", func() (any, bool) {
			for _, leader = range g.servers {
				old := ompb.New(&ompb.InitCluster{ClusterId: "CID-old", FeatureLevel: 3})
				if !leader.isOpen() {
					continue
				}
				if _, err := leader.node.Change(t.Context(), old); err == nil {
					return nil, true
				}
			}
			return nil, false
		})

		for _, req := range []*ompb.Request{ompb.New(&ompb.ListBuckets{}), ompb.New(&ompb.CreateVolume{Volume: "new"})} {
			req.User = "u"
			if _, err := leader.Submit(t.Context(), req); !errors.Is(err, ozerr.Timeout) {
				t.Errorf("%T at level 3: got %v, want a timeout", req.Op, err)
			}
		}
		for _, s := range g.servers {
			s.building.Unlock()
		}
		resp, err := g.ask(ompb.New(&ompb.ListBuckets{}))
		if err != nil || resp.FeatureLevel != 5 {
			t.Errorf("got level %d and error %v, want level 5", resp.GetFeatureLevel(), err)
		}
	})
}
