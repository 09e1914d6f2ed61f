package containers

import (
	"bytes"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// With its default settings, compose/ozones3 reads large objects without the network.
func TestComposeShortCircuit(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	testenv.Need(t, "docker", "docker-compose")
	c := startCompose(t, "ozones3")
	s3 := c.gateway("s3g")
	content := bytes.Repeat([]byte("8 bytes."), 1<<20)
	s3.MustPut(t, "/bucket1", nil)
	s3.MustPut(t, "/bucket1/key", content)
	wantShortCircuit := func(what string) {
		testenv.EventuallyWithin(t, time.Minute, what, func() (any, bool) {
			before := c.shortCircuitBytes()
			s3.MustGet(t, "/bucket1/key", content)
			got := c.shortCircuitBytes() - before
			return got, got == len(content)
		})
	}
	wantShortCircuit("a whole GET uses the short circuit")

	c.run("kill", "datanode") // leaves its socket behind
	c.up()
	wantShortCircuit("the restarted datanode has a short circuit")

	socket := strings.TrimSpace(c.run("exec", "-T", "datanode", "ls", "/sockets"))
	c.run("exec", "-T", "datanode", "rm", "/sockets/"+socket)
	before := c.shortCircuitBytes()
	s3.MustGet(t, "/bucket1/key", content)
	if got := c.shortCircuitBytes(); got != before {
		t.Errorf("short-circuit bytes without a socket: got %d, want still %d", got, before)
	}
}

// shortCircuitBytes returns what the datanode has served through its socket.
func (c *compose) shortCircuitBytes() int {
	c.t.Helper()
	page := c.run("exec", "-T", "datanode", "curl", "-s", "http://localhost:9882/metrics")
	found := regexp.MustCompile(`(?m)^ozone_datanode_short_circuit_bytes_total (\S+)`).FindStringSubmatch(page)
	if found == nil {
		c.t.Fatalf("the metrics count no short-circuit reads:\n%s", page)
	}
	n, err := strconv.ParseFloat(found[1], 64)
	check(c.t, err)
	return int(n)
}
