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
	testenv.Medium(t)
	t.Parallel()
	testenv.Need(t, "docker", "docker-compose")
	c := startCompose(t, "ozones3")
	content := []byte(strings.Repeat("from open mode", 10_000))
	s3 := c.gateway("s3g")
	s3.Sign = s3raw.SignAs("thisisakey", "any")
	s3.MustPut(t, "/bucket1", nil)
	s3.Sign = s3raw.SignAs("another-key", "any") // whose object passes to the bucket's owner in secure mode
	s3.MustPut(t, "/bucket1/key", content)

	t.Log("the command line works before the admin key exists")
	if out := c.run("exec", "-T", "om", "ozone", "sh", "bucket", "path", "bucket1"); !strings.Contains(out, "s3thisisakey") {
		t.Errorf("the path of the bucket: %s", out)
	}

	keepThreeCopies(t, c, content)

	t.Log("volumes of three datanodes get advice without the variable, and lose nothing")
	c.write(".env", "")
	c.run("up", "-d")
	refused := c.gateway("s3g").Do(t.Context(), "PUT", "/bucket1/refused", content)
	check(t, refused.Expect(http.StatusServiceUnavailable))
	wantCount(t, string(refused.Body), "Datanodes are missing", 1)
	c.awaitStatus("put OZONE_REPLICATION_FACTOR=3 into .env")
	c.write(".env", "OZONE_REPLICATION_FACTOR=3\n")

	t.Log("a line in docker-config is not overridden")
	openSettings := c.read("docker-config")
	c.write("docker-config", openSettings+"OZONE-SITE.XML_ozone.server.default.replication=1\n"+
		"OZONE-SITE.XML_mini.disk.capacity=77GB\n")
	effective := c.run("run", "--rm", "--no-deps", "-T", "om", "ozone", "getconf", "--set-only")
	wantCount(t, effective, "ozone.server.default.replication=1 ", 1)
	wantCount(t, effective, "mini.disk.capacity=77GB ", 1)
	c.write("docker-config", openSettings)

	t.Log("secure mode keeps the data")
	c.shell(codeBelow(t, "compose/README.md", "Turn on secure mode"))
	wantCount(t, c.read("docker-config"), "choose-a-password", 0) // git tracks this file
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

	t.Log("the store stays secure without its settings")
	secureSettings := c.read("docker-config")
	c.write("docker-config", openSettings)
	if out, err := c.makeUp(); err == nil || !strings.Contains(out, "has run in secure mode") {
		t.Errorf("make up: got %v, want the refusal of om:\n%s", err, out)
	}
	c.write("docker-config", secureSettings)
	if out, err := c.makeUp(); err != nil || !strings.Contains(out, ", in secure mode") {
		t.Fatalf("make up with the settings: got %v, want a secure cluster:\n%s", err, out)
	}

	t.Log("a forgotten --scale gets advice")
	c.run("up", "-d", "--scale", "datanode=5")
	c.awaitStatus("5 datanodes")
	c.run("up", "-d")
	c.awaitStatus(`What to do: If you have used --scale, repeat that option with every "up"`)
	c.run("up", "-d", "--scale", "datanode=5")
	testenv.EventuallyWithin(t, 2*time.Minute, "all datanodes are back", func() (any, bool) {
		list := c.run("exec", "-T", "om", "ozone", "admin", "datanode", "list")
		return list, strings.Count(list, "HEALTHY") == 5
	})

	t.Log("the explicit setting opens the store, also for the command line")
	c.write("docker-config", openSettings+"OZONE-SITE.XML_ozone.security.enabled=false\n")
	c.run("up", "-d", "--scale", "datanode=5")
	c.awaitStatus("5 datanodes")
	anonymous := s3raw.New(c.gateway("s3g").Endpoint)
	testenv.Eventually(t, "anybody can read", func() bool {
		code, _, _ := anonymous.Get("/bucket1/key")
		return code == http.StatusOK
	})
}

// keepThreeCopies takes a cluster from one datanode to three, and checks that bucket1 then needs none in particular.
func keepThreeCopies(t *testing.T, c *compose, content []byte) {
	t.Log("an existing bucket gets three copies")
	wantCount(t, c.run("exec", "-T", "om", "ozone", "admin", "datanode", "list"), "HEALTHY", 1)
	for _, heading := range []string{"Keep three copies", "Convert existing buckets", "Wait for the copies"} {
		c.shell(codeBelow(t, "compose/README.md", heading))
	}

	s3 := c.gateway("s3g")
	datanodes := strings.Fields(c.run("ps", "-q", "datanode"))
	if len(datanodes) != 3 {
		t.Fatalf("got the datanodes %v, want three", datanodes)
	}
	for _, id := range datanodes { // any of them may have the folder with the first copy
		c.shell("docker stop " + id)
		s3.MustGet(t, "/bucket1/key", content)
		s3.MustPut(t, "/bucket1/"+id, content)
		c.shell("docker start " + id)
		c.up()
	}
}

// codeBelow returns the first block of code below a heading of a page.
func codeBelow(t *testing.T, path, heading string) string {
	page, err := os.ReadFile(filepath.Join("../..", path))
	check(t, err)
	found := regexp.MustCompile("(?s)# " + heading + "\n.*?```\\w*\n(.*?)```").FindSubmatch(page)
	if found == nil {
		t.Fatalf("the page has no code below %q", heading)
	}
	return string(found[1])
}

// makeUp runs the script of "make up".
func (c *compose) makeUp() (string, error) {
	out, err := exec.CommandContext(c.t.Context(), "../../compose/up", "ozones3", c.project,
		"docker-compose", "--file", c.file, "--project-name", c.project).CombinedOutput()
	return string(out), err
}

func (c *compose) read(name string) string {
	c.t.Helper()
	content, err := os.ReadFile(filepath.Join(filepath.Dir(c.file), name))
	check(c.t, err)
	return string(content)
}

// write creates or replaces a file in the folder of the project.
func (c *compose) write(name, content string) {
	c.t.Helper()
	check(c.t, os.WriteFile(filepath.Join(filepath.Dir(c.file), name), []byte(content), 0o600))
}

func (c *compose) awaitStatus(text string) {
	c.t.Helper()
	testenv.EventuallyWithin(c.t, 2*time.Minute, "the status has "+text, func() (any, bool) {
		status, _ := c.try("exec", "-T", "om", "ozone", "admin", "status") // an error is in the output
		return status, strings.Contains(status, text)
	})
}
