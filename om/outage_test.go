package om

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv/advice"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// hasProblem reports whether the leader's status has a problem with this title and item.
func (g *group) hasProblem(title, item string) bool {
	status, err := g.ask(&ompb.Request{Op: &ompb.Request_GetStatus{GetStatus: &ompb.GetStatus{}}})
	return err == nil && slices.ContainsFunc(status.GetStatus().GetProblems(), func(p *ompb.Problem) bool {
		return p.Title == title && strings.Contains(strings.Join(p.Items, "\n"), item)
	})
}

// statusOf returns the status that an om gets from its leader.
func statusOf(t *testing.T, s *Server) advice.Status {
	return advice.Status{Problems: func() ([]*ompb.Problem, error) {
		status, err := s.clusterStatus(testContext(t))
		return status.GetProblems(), err
	}}
}

// TestForgottenMember: om3 is dead and was removed from the settings, but not from the group. The status says
// so, and om3 can be removed. When only one om is left, every answer says what is missing.
func TestForgottenMember(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		g := newGroup(t)
		g.form()
		g.stop("om3")
		if !g.hasProblem("1 metadata server down", "om3") {
			t.Error("the status does not say that om3 is down")
		}
		for _, id := range []string{"om1", "om2"} { // one after the other would be the same, but slower
			g.stop(id)
			cfg := g.configs[id]
			cfg.Peers = cfg.Peers[:2]
			g.configs[id] = cfg
		}
		g.start("om1", "om2")
		if !g.hasProblem("1 metadata server not in the settings", "om3 does not answer: ozone admin om decommission -nodeid om3") {
			t.Error("the status does not say that om3 still counts")
		}
		statusOf(t, g.servers["om1"]).Follow(t, advice.Quotes{"oms-not-configured": "Remove metadata servers"}, func() {
			if _, err := g.ask(ompb.New(&ompb.ChangeGroup{Action: ompb.ChangeGroup_REMOVE, Id: "om3"})); err != nil {
				t.Errorf("om3 cannot be removed: %v", err)
			}
		})
		if g.hasProblem("1 metadata server not in the settings", "") {
			t.Error("om3 is still a member")
		}

		g.stop("om2")
		const why = "2 of 2 metadata servers must run, but om2 does not answer"
		om1 := g.servers["om1"]
		g.until("the reason for the outage", func() bool { return om1.member.Outage() != nil })
		if err := om1.Ready(); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("not ready: got %v, want an error with %q", err, why)
		}
		_, err := om1.Submit(testContext(t), &ompb.Request{Op: &ompb.Request_GetStatus{GetStatus: &ompb.GetStatus{}}})
		if !errors.Is(err, ozerr.NotLeader) {
			t.Errorf("the status: got %v, want %v", err, ozerr.NotLeader)
		} else if !strings.Contains(err.Error(), why) {
			t.Errorf("the status: got %v, want an error with %q", err, why)
		}
		roles := submit(t, om1, &ompb.Request{Op: &ompb.Request_GetRoles{GetRoles: &ompb.GetRoles{}}}).GetRoles()
		if len(roles.Roles) != 2 {
			t.Errorf("the roles are %v, want two", roles.Roles)
		}
		if !strings.Contains(roles.Outage, why) {
			t.Errorf("the outage: got %q, want %q in it", roles.Outage, why)
		}
		for _, r := range roles.Roles {
			if r.Trouble != map[string]string{"om1": "", "om2": "does not answer"}[r.Id] {
				t.Errorf("%s: %q", r.Id, r.Trouble)
			}
			if want := r.Id == "om1"; r.Answers != want {
				t.Errorf("%s answers: got %v, want %v", r.Id, r.Answers, want)
			}
		}
		page := advice.Status{Problems: func() ([]*ompb.Problem, error) {
			return om1.statusOrOutage(testContext(t)).Problems, nil
		}}
		page.Follow(t, advice.Quotes{"status-unknown": "Start the other metadata servers"}, func() { g.start("om2") })
		g.createVolume("late")
		g.until("the end of the outage", func() bool { return om1.member.Outage() == nil })
	})
}

// TestSurvivorAlone: om1 continues alone after a recovery. The status names the oms that are missing, and nothing
// else: there is no other clock with which om1 could compare its own.
func TestSurvivorAlone(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		g := newGroup(t)
		g.form()
		g.until("om1 is complete", func() bool { return g.servers["om1"].Ready() == nil })
		g.stop("om1", "om2", "om3")
		if err := raftnode.Recover(g.configs["om1"].Dir, time.Now()); err != nil {
			t.Fatal(err)
		}
		g.configure("om1", func(c *Config) { c.AdoptAutomatically = true })
		g.start("om1")
		g.until("the datanode follows om1", g.servers["om1"].hasOwnDatanode.Load)
		if !g.hasProblem("2 metadata servers down", "om2 has not joined the others\nom3 has not joined the others") {
			t.Error("the status does not name the missing oms")
		}
		g.until("the clock is good", func() bool { return g.servers["om1"].member.Clocks.Good() })
		if g.hasProblem("Clocks disagree", "") {
			t.Error("the status says that clocks disagree, although there is no other clock")
		}
	})
}

// TestEmptyVoter: of two oms that vote, one has lost its directory. It waits for a leader, and the other cannot become
// one alone, so an administrator has to decide.
func TestEmptyVoter(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		g := newGroup(t)
		g.form()
		gone, empty := "om3", "om2"
		if _, leads := g.servers[gone].node.Leading(); leads {
			gone, empty = empty, gone
		}
		remove := &ompb.ChangeGroup{Action: ompb.ChangeGroup_REMOVE, Id: gone}
		if _, err := g.ask(&ompb.Request{Op: &ompb.Request_ChangeGroup{ChangeGroup: remove}}); err != nil {
			t.Fatal(err)
		}
		g.stop(gone, empty)
		g.until("om1 no longer leads", func() bool { _, leads := g.servers["om1"].node.Leading(); return !leads })
		cfg := g.configs[empty]
		cfg.Dir = t.TempDir()
		g.configs[empty] = cfg
		g.start(empty)
		g.until("om1 says what is wrong", func() bool {
			err := g.servers["om1"].member.Outage()
			return err != nil && strings.Contains(err.Error(), "2 of 2 metadata servers must have their metadata, but the directory of "+empty+" is empty")
		})
	})
}

// TestWrongSettingsOfOneOM: om3 has no admin key, and om1 is configured to be alone. Both say so, and not that the
// others are lost.
func TestWrongSettingsOfOneOM(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		g, dir := newGroup(t), t.TempDir()
		for id, cfg := range g.configs {
			cfg.Secure, cfg.AdminKeyFile, cfg.SecretKeyFile = true, filepath.Join(dir, "admin.key"), filepath.Join(dir, "secret.key")
			g.configs[id] = cfg
		}
		g.start("om1", "om2", "om3")
		g.createVolume("early")
		g.stop("om3", "om1")
		open, alone := g.configs["om3"], g.configs["om1"]
		open.Secure = false
		open.ModeIsExplicit = true // or om3 would refuse to start
		alone.Peers = nil
		g.configs["om3"] = open
		g.start("om3")
		g.until("om3 says what is wrong", func() bool {
			err := g.servers["om3"].Ready()
			return err != nil && strings.Contains(err.Error(), "the peer is in secure mode and needs the admin key")
		})
		if s, err := Open(alone, zerolog.Nop()); err == nil {
			t.Errorf("opened %v, want an error", s)
		} else if !strings.Contains(err.Error(), "belongs to several metadata servers") {
			t.Errorf("Open: got %v, want an error with %q", err, "belongs to several metadata servers")
		}
	})
}

// A rolling restart stops the next om as soon as this one is ready, and the group would then have lost two.
func TestFollowerThatCannotReadItsFolderIsNotReady(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		g := newGroup(t)
		g.form()
		g.lead("om1")
		g.until("om2 is ready", func() bool { return g.servers["om2"].Ready() == nil })
		if err := os.Remove(filepath.Join(g.configs["om2"].Dir, "om.id")); err != nil {
			t.Fatal(err)
		}
		if err := g.servers["om2"].Ready(); err == nil || !strings.Contains(err.Error(), "lost its folder") {
			t.Errorf("got %v, want an error about the folder", err)
		}
	})
}
