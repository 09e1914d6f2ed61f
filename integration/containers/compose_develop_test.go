package containers

import (
	"bytes"
	"cmp"
	"fmt"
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

const developPage = "docs/guides/develop.md"

// TestComposeDevelop follows developPage with a cluster, whose ports come from .env.
func TestComposeDevelop(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	testenv.Need(t, "docker", "docker-compose")
	c := prepareCompose(t, "ozones3", bytes.Clone)
	port := fmt.Sprint(harness.Ports(t, 1)[0])
	variables := codeBelow(t, developPage, "Start") +
		strings.ReplaceAll(codeBelow(t, developPage, "Run two projects side by side"), "9978", port)
	variables += codeBelow(t, developPage, "Start with your files")
	c.write(".env", variables)
	s3 := s3raw.New("http://127.0.0.1:" + port)
	content := bytes.Repeat([]byte("content "), 10_000)
	c.seed("uploads/first", content)
	c.seed("uploads/deleted", content)

	t.Log("the first request succeeds, without a retry")
	c.run("up", "-d", "--no-build")
	check(t, s3.Do(t.Context(), "GET", "/uploads/first", nil).Expect(http.StatusOK))
	check(t, s3.Do(t.Context(), "PUT", "/uploads/key", content).Expect(http.StatusOK))
	check(t, s3.Do(t.Context(), "DELETE", "/uploads/deleted", nil).Expect(http.StatusNoContent))
	wantCount(t, c.run("exec", "-T", "om", "ozone", "admin", "datanode", "list"), "HEALTHY", 1)
	wantCount(t, c.run("exec", "-T", "om", "mc", "anonymous", "get", "local/assets"), "is `download`", 1)

	t.Log("the log has open mode and failed requests")
	check(t, s3.Do(t.Context(), "GET", "/uploads/missing", nil).Expect(http.StatusNotFound))
	log := c.run("logs")
	wantCount(t, log, "authentication is off", 1)
	wantCount(t, log, "OZONE-SITE.XML", 0)
	wantCount(t, log, `"code":"NoSuchKey"`, 1)
	wantCount(t, log, "PutObject", 0)

	t.Run("pages", func(t *testing.T) { onlyLocalPagesMayUpload(t, s3) })

	t.Log("a link from an application's container works on the host")
	app := &compose{t: t, file: filepath.Join(t.TempDir(), "app.yaml"), project: c.project + "-app"}
	app.write("app.yaml", strings.NewReplacer("your-application", buildImage(t), "ozones3", c.project, "9878", port).
		Replace(codeBelow(t, developPage, "Connect your application's container")))
	t.Cleanup(func() { app.run("down", "--volumes") })
	out := app.run("run", "--rm", "-T", "app", "sh", "-c",
		"mc alias set s $AWS_ENDPOINT_URL thisisakey any-secret && mc share download s/uploads/key")
	link := regexp.MustCompile(`Share: http://(s3g.localhost:` + port + `)(\S+)`).FindStringSubmatch(out)
	if link == nil {
		t.Fatalf("no link to the published port in %s", out)
	}
	check(t, s3.Do(t.Context(), "GET", link[2], nil, "Host", link[1], "Accept-Language", "en").Expect(http.StatusOK))

	t.Log("a reset removes what a test has written")
	snapshot, reset, _ := strings.Cut(codeBelow(t, developPage, "Reset between tests"), "\n")
	c.shell(snapshot)
	s3.MustPut(t, "/uploads/first", nil)
	c.shell(reset)
	s3.MustGet(t, "/uploads/first", content)

	t.Log("a backup brings a file back")
	// The tests may run as root, who can write where other users cannot.
	home := strings.NewReplacer("~", t.TempDir(), "mkdir", "mkdir -m 777", "$(id -u):$(id -g)",
		fmt.Sprint(cmp.Or(os.Getuid(), 1234)))
	backUp := home.Replace(codeBelow(t, "compose/README.md", "Back up"))
	c.shell(backUp)
	c.shell(home.Replace(codeBelow(t, "docs/guides/move-to-a-server.md", "Move from your laptop to a server")))
	check(t, s3.Do(t.Context(), "DELETE", "/uploads/key", nil).Expect(http.StatusNoContent))
	c.shell(strings.NewReplacer("mkdir -m 777", "test -d",
		"run --new /backup", "restore /backup --bucket uploads --prefix key").Replace(backUp))
	s3.MustGet(t, "/uploads/key", content)

	t.Log("up works soon after a pause")
	c.run("pause")
	c.run("unpause")
	testenv.EventuallyWithin(t, 30*time.Second, "up succeeds", func() (any, bool) {
		out, err := c.try("up", "-d")
		return out, err == nil
	})

	t.Log("other settings keep the data, and the seed adds only what is new")
	c.seed("uploads/second", content)
	c.write(".env", variables+"OZONE_REPLICATION_FACTOR=3\nOZONE_LOG_REQUESTS=true\n")
	c.shell("printf 'MINIO_BROWSER=off\\nMINIO_DEFAULT_BUCKETS=third\\n' >> docker-config; docker-compose up -d")
	check(t, s3.Do(t.Context(), "GET", "/uploads/key", nil).Expect(http.StatusOK))
	check(t, s3.Do(t.Context(), "PUT", "/third/key", content).Expect(http.StatusOK))
	s3.MustGet(t, "/uploads/second", content)
	check(t, s3.Do(t.Context(), "GET", "/uploads/deleted", nil).Expect(http.StatusNotFound))
	log = c.run("logs")
	wantCount(t, log, "PutObject", 1)
	wantCount(t, log, "MINIO_", 1)
	wantCount(t, log, "MINIO_BROWSER has no effect", 1)
}

func onlyLocalPagesMayUpload(t *testing.T, s3 *s3raw.Client) {
	const rules = "<CORSConfiguration><CORSRule><AllowedOrigin>https://example.com</AllowedOrigin>" +
		"<AllowedMethod>PUT</AllowedMethod></CORSRule></CORSConfiguration>"
	s3.MustPut(t, "/assets?cors", []byte(rules))
	for origin, allowed := range map[string]bool{
		"http://localhost": true, "https://localhost:5173": true, "http://127.0.0.1:80": true, "http://[::1]:3000": true,
		"null": false, "http://localhost.evil.example": false, "http://127.0.0.1.evil.example:3000": false,
	} {
		page := []string{"Origin", origin, "Sec-Fetch-Site", "cross-site", "Access-Control-Request-Method", "PUT"}
		for _, method := range []string{"OPTIONS", "PUT"} {
			got := s3.Do(t.Context(), method, "/uploads/page", nil, page...)
			if got.OK() != allowed {
				t.Errorf("%s from %s: got %v, want allowed = %t", method, origin, got, allowed)
			}
			if readable := got.Header.Get("Access-Control-Allow-Origin") != ""; readable != allowed {
				t.Errorf("%s from %s: got readable = %t, want %t", method, origin, readable, allowed)
			}
		}
		if got := s3.Do(t.Context(), "OPTIONS", "/assets/page", nil, page...); got.Status != http.StatusForbidden {
			t.Errorf("%s: got %v, want 403 by the bucket's own rules", origin, got)
		}
	}
}

// seed adds a file to the folder "seed" of the project.
func (c *compose) seed(name string, content []byte) {
	file := filepath.Join(filepath.Dir(c.file), "seed", name)
	check(c.t, os.MkdirAll(filepath.Dir(file), 0o755))
	check(c.t, os.WriteFile(file, content, 0o644))
}

// shell runs a script in the folder of the project.
func (c *compose) shell(script string) {
	c.t.Helper()
	cmd := exec.CommandContext(c.t.Context(), "sh", "-ec", script)
	cmd.Dir = filepath.Dir(c.file)
	cmd.Env = append(os.Environ(), "COMPOSE_PROJECT_NAME="+c.project)
	if out, err := cmd.CombinedOutput(); err != nil {
		c.t.Fatalf("%s: %v\n%s", script, err, out)
	}
}

func wantCount(t *testing.T, text, part string, want int) {
	t.Helper()
	if got := strings.Count(text, part); got != want {
		t.Errorf("got %q %d times, want %d:\n%s", part, got, want, text)
	}
}
