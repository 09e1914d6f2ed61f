package integration

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// TestOneOMBecomesThree starts with one om without a service, as in Ozone's quick start. Then all
// servers get the settings of three oms and are restarted, which is all that is needed. The two new oms
// must never form a cluster of their own: they wait while the first om is down or does not know them,
// and then join it.
func TestOneOMBecomesThree(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c, err := NewCluster(Options{Bin: programs(t), Dir: t.TempDir(), OMs: 3})
	check(t, err)
	t.Cleanup(func() {
		c.Kill()
		for _, p := range c.All() {
			if t.Failed() {
				t.Logf("%s: end of the log:\n%s", p.Name, p.Tail(4<<10))
			}
		}
	})
	first := c.OMs[0]
	servers := append([]*Process{first}, append(c.Datanodes, c.S3Gs...)...)
	three := map[*Process][]string{}
	for _, p := range servers {
		three[p], p.args = p.args, withoutService(p.args, c.OMAddress)
		check(t, p.Start())
	}
	for _, p := range servers {
		check(t, p.WaitReady(t.Context()))
	}
	s3 := &plainS3{endpoint: c.Endpoint, http: &http.Client{Timeout: requestTimeout}}
	body := bytes.Repeat([]byte("grown"), 5000)
	mustPut(t, s3, "/grown", nil)
	mustPut(t, s3, "/grown/alone", body)

	for _, om := range c.OMs[1:] {
		check(t, om.Start())
		waitLog(t, om, "is configured to be the only metadata server")
	}
	mustPut(t, s3, "/grown/still-alone", body)
	check(t, first.Stop())
	for _, om := range c.OMs[1:] {
		waitLog(t, om, "no answer from om1")
	}
	for _, p := range servers {
		p.args = three[p]
		check(t, p.Stop())
		start(t, p)
	}
	waitVoters(t, c, 3)

	mustPut(t, s3, "/grown/three", body)
	first.Kill()
	mustPut(t, s3, "/grown/without-the-first", body)
	start(t, first)
	waitVoters(t, c, 3)
	c.OMs[1].Kill()
	mustPut(t, s3, "/grown/without-the-second", body)
	for _, name := range []string{"alone", "still-alone", "three", "without-the-first", "without-the-second"} {
		mustGet(t, s3, "/grown/"+name, body)
	}
}

// withoutService converts the arguments for several oms to those for the single om at address.
func withoutService(args []string, address string) []string {
	var out []string
	for i := 0; i < len(args); i += 2 { // -D name=value
		if !strings.Contains(args[i+1], Service) {
			out = append(out, args[i], args[i+1])
		}
	}
	return append(out, "-D", "ozone.om.address="+address)
}

// waitLog waits until the log of a process contains text. The process must keep running.
func waitLog(t *testing.T, p *Process, text string) {
	t.Helper()
	testenv.EventuallyWithin(t, readyTimeout, fmt.Sprintf("the log of %s has %q", p.Name, text), func() (any, bool) {
		how, ended := p.Ended()
		found := strings.Contains(p.Tail(1<<20), text)
		if ended && !found {
			t.Fatalf("%s ended (%v), its log has no %q", p.Name, how, text)
		}
		return nil, found
	})
}
