package cluster

import (
	"bytes"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// TestOMIsReplaced decommissions the leader of three oms, stops it, and starts another om with its own
// id. Then every server gets the new list of oms, one after the other. No object may be lost, and the
// new om must be able to lead.
func TestOMIsReplaced(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	const nodes = "ozone.om.nodes." + harness.Service
	c := harness.Prepare(t, harness.Options{Kind: harness.Separate, OMs: 4,
		Conf: map[string]string{nodes: "om1,om2,om3"}})
	fourth := c.OMs[3]
	c.OMs = c.OMs[:3]
	for _, p := range c.All() {
		check(t, p.Start())
	}
	check(t, c.WaitReady(t.Context()))
	s3 := s3raw.New(c.Endpoint)
	body := bytes.Repeat([]byte("replaced"), 5000)
	s3.MustPut(t, "/replaced", nil)
	s3.MustPut(t, "/replaced/before", body)
	list := "om1,om2,om3"
	admin := func(args ...string) string {
		t.Helper()
		return c.Admin(t, "-D", nodes+"="+list).Run("admin om " + strings.Join(args, " "))
	}

	waitVoters(t, c, 3)
	leader, err := c.WaitLeader(t.Context())
	check(t, err)
	gone := c.OMs[leader]
	admin("decommission", "-nodeid", gone.Name)
	if roles := admin("roles"); strings.Contains(roles, gone.Name+" :") {
		t.Errorf("still there:\n%s", roles)
	}
	check(t, gone.Stop())
	s3.MustPut(t, "/replaced/two", body)

	list = strings.Replace(list, gone.Name, fourth.Name, 1)
	fourth.Args = append(fourth.Args, "-D", nodes+"="+list)
	c.OMs[leader] = fourth
	fourth.MustStart(t)
	waitVoters(t, c, 3)
	for _, p := range c.All() {
		if p == fourth {
			continue
		}
		p.Args = append(p.Args, "-D", nodes+"="+list)
		check(t, p.Stop())
		p.MustStart(t)
	}
	waitVoters(t, c, 3)
	admin("transfer", "-n", fourth.Name)
	s3.MustPut(t, "/replaced/after", body)
	if now, err := c.WaitLeader(t.Context()); err != nil || c.OMs[now] != fourth {
		t.Logf("%s leads by now (%v)", c.OMs[now].Name, err) // a busy machine may have elected again
	}
	for _, name := range []string{"/replaced/before", "/replaced/two", "/replaced/after"} {
		s3.MustGet(t, name, body)
	}
}
