package cluster

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// TestOneOMBecomesThree starts with one om without a service, as in Ozone's quick start. Then all
// servers get the settings of three oms and are restarted, which is all that is needed. The two new oms
// must never form a cluster of their own: they wait while the first om is down or does not know them,
// and then join it.
func TestOneOMBecomesThree(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := harness.Prepare(t, harness.Options{Kind: harness.Separate, OMs: 3})
	first := c.OMs[0]
	servers := append([]*harness.Process{first}, append(c.Datanodes, c.S3Gs...)...)
	three := map[*harness.Process][]string{}
	for _, p := range servers {
		three[p], p.Args = p.Args, withoutService(p.Args, c.OMAddress)
		check(t, p.Start())
	}
	for _, p := range servers {
		check(t, p.WaitReady(t.Context()))
	}
	s3 := s3raw.New(c.Endpoint)
	body := bytes.Repeat([]byte("grown"), 5000)
	s3.MustPut(t, "/grown", nil)
	s3.MustPut(t, "/grown/alone", body)

	for _, om := range c.OMs[1:] {
		check(t, om.Start())
		waitLog(t, om, "is configured to be the only metadata server")
	}
	s3.MustPut(t, "/grown/still-alone", body)
	check(t, first.Stop())
	for _, om := range c.OMs[1:] {
		waitLog(t, om, "no answer from om1")
	}
	for _, p := range servers {
		p.Args = three[p]
		check(t, p.Stop())
		p.MustStart(t)
	}
	waitVoters(t, c, 3)

	s3.MustPut(t, "/grown/three", body)
	first.Kill()
	s3.MustPut(t, "/grown/without-the-first", body)
	first.MustStart(t)
	waitVoters(t, c, 3)
	c.OMs[1].Kill()
	s3.MustPut(t, "/grown/without-the-second", body)
	for _, name := range []string{"alone", "still-alone", "three", "without-the-first", "without-the-second"} {
		s3.MustGet(t, "/grown/"+name, body)
	}
}

// withoutService converts the arguments for several oms to those for the single om at address.
func withoutService(args []string, address string) []string {
	var out []string
	for i := 0; i < len(args); i += 2 { // -D name=value
		if !strings.Contains(args[i+1], harness.Service) {
			out = append(out, args[i], args[i+1])
		}
	}
	return append(out, "-D", "ozone.om.address="+address)
}

// waitLog waits until the log of a process contains text. The process must keep running.
func waitLog(t *testing.T, p *harness.Process, text string) {
	t.Helper()
	testenv.EventuallyWithin(t, harness.ReadyTimeout, fmt.Sprintf("the log of %s has %q", p.Name, text),
		func() (any, bool) {
			how, ended := p.Ended()
			found := strings.Contains(p.Tail(1<<20), text)
			if ended && !found {
				t.Fatalf("%s ended (%v), its log has no %q", p.Name, how, text)
			}
			return nil, found
		})
}
