package containers

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// composeTimeout limits one docker-compose command. The machine may be busy.
const composeTimeout = 3 * time.Minute

// compose is a project of compose/ on ports that are free.
type compose struct {
	t             *testing.T
	file, project string
}

// startCompose starts the project in compose/DIR and waits until it is healthy.
func startCompose(t *testing.T, dir string) *compose {
	t.Helper()
	c := prepareCompose(t, dir, harness.WithFreePorts)
	c.up()
	return c
}

// prepareCompose copies the project in compose/DIR, with an edited compose file.
func prepareCompose(t *testing.T, dir string, edit func([]byte) []byte) *compose {
	t.Helper()
	image := buildImage(t)
	c := newCompose(t)
	text, err := os.ReadFile(filepath.Join("../..", "compose", dir, "docker-compose.yaml"))
	check(t, err)
	text = edit(text)
	text = bytes.ReplaceAll(text, []byte("mini-ozone:${MINI_OZONE_TAG:-latest}"), []byte(image))
	check(t, os.WriteFile(c.file, text, 0o600))
	conf, err := os.ReadFile(filepath.Join("../..", "compose", dir, "docker-config"))
	check(t, err)
	c.write("docker-config", string(conf))
	return c
}

// newCompose returns a project without files, which is removed after the test.
func newCompose(t *testing.T) *compose {
	own := t.TempDir()
	c := &compose{t: t, file: filepath.Join(own, "docker-compose.yaml"), project: "mini-ozone-test-" + strings.ToLower(rand.Text()[:8])}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(c.try("logs", "--tail", "20"))
		}
		if out, err := c.try("down", "--volumes", "--timeout", "5"); err != nil {
			t.Errorf("down: %v\n%s", err, out)
		}
	})
	return c
}

// up starts what is not running, and waits until all containers are healthy.
func (c *compose) up() {
	c.t.Helper()
	c.run("up", "-d", "--no-build")
	ctx, cancel := context.WithTimeout(c.t.Context(), composeTimeout)
	defer cancel()
	if out, err := exec.CommandContext(ctx, "../../compose/wait-healthy", c.project, "150").CombinedOutput(); err != nil {
		c.t.Fatalf("not healthy: %v\n%s", err, out)
	}
}

func (c *compose) try(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), composeTimeout)
	defer cancel()
	args = append([]string{"--file", c.file, "--project-name", c.project}, args...)
	out, err := exec.CommandContext(ctx, "docker-compose", args...).CombinedOutput()
	return string(out), err
}

func (c *compose) run(args ...string) string {
	c.t.Helper()
	out, err := c.try(args...)
	if err != nil {
		c.t.Fatalf("docker-compose %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return out
}

// gateway returns an S3 client for the gateway of a service.
func (c *compose) gateway(service string) *s3raw.Client {
	c.t.Helper()
	address := strings.TrimSpace(c.run("port", service, "9878"))
	_, port, ok := strings.Cut(address, ":")
	if !ok {
		c.t.Fatalf("%s is at %q", service, address)
	}
	return s3raw.New("http://127.0.0.1:" + port)
}

// TestComposeHA starts compose/ozones3-ha and kills the container of the leader, which then comes back.
// Both gateways serve PUTs and GETs the whole time.
func TestComposeHA(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	testenv.Need(t, "docker", "docker-compose")
	c := startCompose(t, "ozones3-ha")
	one, two := c.gateway("s3g1"), c.gateway("s3g2")
	body := bytes.Repeat([]byte("compose"), 10_000)
	one.MustPut(t, "/compose", nil)
	one.MustPut(t, "/compose/before", body)
	two.MustGet(t, "/compose/before", body)
	for _, file := range []string{"/tmp/copy", "copy"} {
		c.run("exec", "-T", "om1", "ozone", "sh", "key", "get", "/s3v/compose/before", file)
	}
	status, err := c.try("exec", "-T", "om1", "ozone", "admin", "status")
	if !strings.Contains(status, "Servers") {
		t.Errorf("want Servers in the status (error: %v), got:\n%v", err, status)
	}
	roles := c.run("exec", "-T", "om1", "ozone", "admin", "om", "roles")
	found := regexp.MustCompile(`(?m)^(om\d) : LEADER`).FindStringSubmatch(roles)
	if found == nil {
		t.Fatalf("no om leads:\n%s", roles)
	}
	leader := found[1]
	c.run("kill", leader)
	for i, s3 := range []*s3raw.Client{one, two} {
		name := fmt.Sprintf("/compose/after-%d", i)
		s3.MustPut(t, name, body)
		s3.MustGet(t, name, body)
	}
	c.up() // healthy: it follows, or leads
	roles = c.run("exec", "-T", leader, "ozone", "admin", "om", "roles")
	if got := strings.Count(roles, "FOLLOWER"); got != 2 {
		t.Errorf("after %v came back: followers: got %v, want 2\n%v", leader, got, roles)
	}
	if got := strings.Count(roles, "LEADER"); got != 1 {
		t.Errorf("after %v came back: leaders: got %v, want 1\n%v", leader, got, roles)
	}
	two.MustGet(t, "/compose/before", body)
}
