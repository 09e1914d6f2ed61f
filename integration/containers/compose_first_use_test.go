package containers

import (
	"net/http"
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

// TestComposeFirstUse follows compose/README.md with one cluster and its data.
func TestComposeFirstUse(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Need(t, "docker", "docker-compose")
	c := startCompose(t, "ozones3")
	content := []byte("from open mode")
	s3 := c.gateway("s3g")
	s3.Sign = s3raw.SignAs("thisisakey", "any")
	s3.MustPut(t, "/bucket1", nil)
	s3.MustPut(t, "/bucket1/key", content)

	t.Log("the command line works before the admin key exists")
	if out := c.run("exec", "-T", "om", "ozone", "sh", "bucket", "path", "bucket1"); !strings.Contains(out, "s3thisisakey") {
		t.Errorf("the path of the bucket: %s", out)
	}

	t.Log("an application's container reaches the cluster")
	recipe := strings.NewReplacer("your-application", buildImage(t), "ozones3", c.project).
		Replace(codeBelow(t, "Connect your application's container"))
	app := &compose{t: t, file: filepath.Join(t.TempDir(), "app.yaml"), project: c.project + "-app"}
	check(t, os.WriteFile(app.file, []byte(recipe), 0o600))
	t.Cleanup(func() { app.run("down", "--volumes") })
	out := app.run("run", "--rm", "-T", "app", "sh", "-c", "curl -s $AWS_ENDPOINT_URL/bucket1/key")
	if !strings.Contains(out, string(content)) {
		t.Errorf("the application reads %q, want %q", out, content)
	}

	t.Log("secure mode keeps the data")
	step := exec.CommandContext(t.Context(), "sh", "-ec", codeBelow(t, "Turn on secure mode"))
	step.Dir = filepath.Dir(c.file)
	step.Env = append(os.Environ(), "COMPOSE_PROJECT_NAME="+c.project)
	if out, err := step.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	c.up()
	s3.Endpoint = c.gateway("s3g").Endpoint
	if code, _, err := s3.Get("/bucket1/key"); code != http.StatusForbidden {
		t.Errorf("an invented secret gets %d (%v), want 403", code, err)
	}
	secret := harness.SecretOf(t, c.run("exec", "-T", "om", "ozone", "s3", "getsecret", "-u", "thisisakey"))
	for user, secret := range map[string]string{"thisisakey": secret, "admin": "choose-a-password"} {
		s3.Sign = s3raw.SignAs(user, secret)
		testenv.Eventually(t, user+" is known", func() bool {
			code, _, _ := s3.Get("/bucket1/key")
			return code == http.StatusOK
		})
		s3.MustGet(t, "/bucket1/key", content)
	}

	t.Log("a forgotten --scale gets advice")
	c.run("up", "-d", "--scale", "datanode=5")
	c.awaitStatus("5 datanodes")
	c.run("up", "-d")
	c.awaitStatus(`What to do: Run "docker-compose up -d --scale datanode=5"`)
	c.run("up", "-d", "--scale", "datanode=5")
	testenv.EventuallyWithin(t, 2*time.Minute, "all datanodes are back", func() (any, bool) {
		list := c.run("exec", "-T", "om", "ozone", "admin", "datanode", "list")
		return list, strings.Count(list, "HEALTHY") == 5
	})
}

// codeBelow returns the first block of code below a heading of compose/README.md.
func codeBelow(t *testing.T, heading string) string {
	page, err := os.ReadFile("../../compose/README.md")
	check(t, err)
	found := regexp.MustCompile("(?s)## " + heading + "\n.*?```\\w*\n(.*?)```").FindSubmatch(page)
	if found == nil {
		t.Fatalf("the page has no code below %q", heading)
	}
	return string(found[1])
}

func (c *compose) awaitStatus(text string) {
	c.t.Helper()
	testenv.EventuallyWithin(c.t, 2*time.Minute, "the status has "+text, func() (any, bool) {
		status, _ := c.try("exec", "-T", "om", "ozone", "admin", "status") // an error is in the output
		return status, strings.Contains(status, text)
	})
}
