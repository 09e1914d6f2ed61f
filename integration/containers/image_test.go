package containers

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/testcontainers/testcontainers-go"
	tcminio "github.com/testcontainers/testcontainers-go/modules/minio"
	"go.yaml.in/yaml/v3"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// docker runs a docker command and returns its output.
func docker(t *testing.T, args ...string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "docker", args...).Output()
	if err != nil {
		if exit, ok := errors.AsType[*exec.ExitError](err); ok {
			out = append(out, exit.Stderr...)
		}
		t.Fatalf("docker %v: %v\n%s", args, err, out)
	}
	return strings.TrimSpace(string(out))
}

// runImage starts a container and removes it after the test.
func runImage(t *testing.T, args ...string) string {
	t.Helper()
	id := docker(t, append([]string{"run", "-d", "-p", "127.0.0.1::9000"}, args...)...)
	t.Cleanup(func() {
		if t.Failed() {
			out, _ := exec.Command("docker", "logs", id).CombinedOutput()
			t.Logf("log of the container:\n%s", out)
		}
		if out, err := exec.Command("docker", "rm", "-f", "-v", id).CombinedOutput(); err != nil {
			t.Errorf("%v: %s", err, out)
		}
	})
	return id
}

// runServer is runImage with the administrator minioadmin.
func runServer(t *testing.T, args ...string) string {
	t.Helper()
	keys := []string{"-e", "MINIO_ROOT_USER=minioadmin", "-e", "MINIO_ROOT_PASSWORD=minioadmin"}
	return runImage(t, append(keys, args...)...)
}

// published returns the address of a container's S3 port on this machine.
func published(t *testing.T, id string) string {
	t.Helper()
	return strings.Split(docker(t, "port", id, "9000"), "\n")[0]
}

func awaitHealthy(t *testing.T, id string) {
	t.Helper()
	testenv.Eventually(t, "a healthy container", func() bool {
		return docker(t, "inspect", "-f", "{{.State.Health.Status}}", id) == "healthy"
	})
}

// TestImage checks that the image can replace minio/minio and minio/mc, with the programs that their
// users call.
func TestImage(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	testenv.Need(t, "docker", "docker-compose", "aws", "openssl")
	image := buildImage(t)

	t.Run("without a password", func(t *testing.T) {
		id := runImage(t, image)
		testenv.Eventually(t, "the container has ended", func() bool {
			return docker(t, "inspect", "-f", "{{.State.Status}}", id) == "exited"
		})
		out, err := exec.CommandContext(t.Context(), "docker", "logs", id).CombinedOutput()
		check(t, err)
		if !strings.Contains(string(out), "MINIO_ROOT_PASSWORD") {
			t.Errorf("got the log %q, want the variables in it", out)
		}
	})

	t.Run("without a command", func(t *testing.T) {
		start := time.Now()
		id := runServer(t, image)
		url := "http://" + published(t, id) + "/minio/health/live"
		testenv.Eventually(t, "the first 200", func() bool { return s3raw.StatusOf(url) == http.StatusOK })
		t.Logf("%v from docker run to the first 200", time.Since(start).Round(time.Millisecond))
		docker(t, "exec", id, "curl", "-f", "http://localhost:9000/minio/health/live")
		docker(t, "exec", id, "mc", "ready", "local")
		awaitHealthy(t, id)
		docker(t, "stop", id)
		if code := docker(t, "inspect", "-f", "{{.State.ExitCode}}", id); code != "0" {
			t.Errorf("exit code %s after docker stop", code)
		}
	})

	t.Run("four servers behind nginx", func(t *testing.T) { fourServers(t, image) })

	t.Run("a folder of another user", func(t *testing.T) {
		dir := t.TempDir()
		if err := errors.Join(os.Chmod(dir, 0o700), os.Chown(dir, 4242, 4242)); err != nil {
			t.Skip(err)
		}
		id := runServer(t, "-v", dir+":/data", "--entrypoint", "sh", image, "-c", "mkdir -p /data/photos && minio server --address :9100 /data")
		awaitHealthy(t, id)
		docker(t, "exec", id, "sh", "-c", "mc alias set my http://localhost:9100 minioadmin minioadmin && mc stat my/photos")
	})

	t.Run("HTTPS", func(t *testing.T) {
		dir := t.TempDir()
		request := exec.CommandContext(t.Context(), "openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=localhost", "-keyout", "private.key", "-out", "public.crt")
		request.Dir = dir
		if out, err := request.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		id := runServer(t, "-v", dir+":/root/.minio/certs", image)
		awaitHealthy(t, id)
		docker(t, "exec", id, "mc", "--insecure", "alias", "set", "my", "https://localhost:9000", "minioadmin", "minioadmin")
	})

	t.Run("not as root", func(t *testing.T) {
		id := runServer(t, "--user", "1000:1000", image)
		awaitHealthy(t, id)
		docker(t, "exec", id, "mc", "alias", "set", "my", "http://localhost:9000", "minioadmin", "minioadmin")
	})

	t.Run("scripts", func(t *testing.T) {
		server := runServer(t, "-v", t.TempDir()+":/data", image)
		docker(t, "exec", server, "sh", "-c", `until timeout 5s bash -c ':> /dev/tcp/127.0.0.1/9000'; do sleep 0.1; done; cd /data; mc mb -p uploads
			mc alias set my http://localhost:9000 minioadmin minioadmin && timeout 30 sh -c 'until mc stat my/uploads; do sleep 0.1; done'`)
		client := runImage(t, "--entrypoint", "/usr/bin/env", image, "bash", "-c", "trap 'exit 0' TERM; mc --version; tail -f /dev/null")
		awaitHealthy(t, client)
		docker(t, "stop", client)
		if code := docker(t, "inspect", "-f", "{{.State.ExitCode}}", client); code != "0" {
			t.Errorf("exit code %s after docker stop", code)
		}
	})

	t.Run("programs", func(t *testing.T) {
		for command, want := range map[string]string{
			"ozone version": "Mini Ozone", "om --version": "om ", "mc --version": "mc version", "minio --version": "ozone version", "/usr/bin/curl --help": "--fail",
		} {
			if out := docker(t, append([]string{"run", "--rm", image}, strings.Fields(command)...)...); !strings.Contains(out, want) {
				t.Errorf("%s: %s", command, out)
			}
		}
	})

	t.Run("Testcontainers", func(t *testing.T) { testcontainersModule(t, image) })
	t.Run("compose", func(t *testing.T) { composeExample(t, image) })
	t.Run("service of a CI job", func(t *testing.T) { jobExample(t, image) })
}

// testcontainersModule starts the image with the module of Testcontainers for MinIO, and uses it as
// the module's own tests do.
func testcontainersModule(t *testing.T, image string) {
	container, err := tcminio.Run(t.Context(), image, tcminio.WithUsername("thisismyuser"), tcminio.WithPassword("thisismypassword"))
	testcontainers.CleanupContainer(t, container)
	if err != nil {
		t.Fatal(err)
	}
	address, err := container.ConnectionString(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	c, err := minio.New(address, &minio.Options{Creds: credentials.NewStaticV4(container.Username, container.Password, ""), MaxRetries: 1})
	if err != nil {
		t.Fatal(err)
	}
	if err := c.MakeBucket(t.Context(), "bucket", minio.MakeBucketOptions{Region: "eu-west-2"}); err != nil {
		t.Fatal(err)
	}
	const content = "this is a small text file"
	if _, err := c.PutObject(t.Context(), "bucket", "test.txt", strings.NewReader(content), int64(len(content)), minio.PutObjectOptions{ContentType: "text/plain"}); err != nil {
		t.Fatal(err)
	}
	info, err := c.StatObject(t.Context(), "bucket", "test.txt", minio.StatObjectOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if info.Size != int64(len(content)) {
		t.Errorf("got the size %d, want %d", info.Size, len(content))
	}
	if info.ContentType != "text/plain" {
		t.Errorf("got the content type %q, want text/plain", info.ContentType)
	}
}

// example returns the example in docs/guides/minio.md that begins with a key, for the image under
// test and with free ports.
func example(t *testing.T, first, image string) string {
	t.Helper()
	page, err := os.ReadFile("../../docs/guides/minio.md")
	if err != nil {
		t.Fatal(err)
	}
	_, text, ok := strings.Cut(string(page), "```yaml\n"+first+":\n")
	text, _, closed := strings.Cut(text, "```")
	if !ok {
		t.Fatalf("docs/guides/minio.md has no example of %v, want one", first)
	}
	if !closed {
		t.Fatalf("the example of %v in docs/guides/minio.md does not end, want a closing fence", first)
	}
	text = strings.ReplaceAll(text, "image: mini-ozone", "image: "+image)
	return first + ":\n" + regexp.MustCompile(`"(900\d):900\d"`).ReplaceAllString(text, `"127.0.0.1::$1"`)
}

// composeExample runs the compose file of docs/guides/minio.md.
func composeExample(t *testing.T, image string) {
	file := filepath.Join(t.TempDir(), "docker-compose.yaml")
	if err := os.WriteFile(file, []byte(example(t, "services", image)), 0o666); err != nil {
		t.Fatal(err)
	}
	compose := func(args ...string) string {
		out, err := exec.Command("docker-compose", append([]string{"-p", "minio-example", "-f", file}, args...)...).CombinedOutput()
		if err != nil {
			t.Fatalf("docker-compose %v: %v\n%s", args, err, out)
		}
		return string(out)
	}
	defer compose("down", "--volumes")
	compose("up", "-d")
	find := func(service string) string {
		return docker(t, "ps", "-aq", "--filter", "label=com.docker.compose.project=minio-example", "--filter", "label=com.docker.compose.service="+service)
	}
	if code := docker(t, "wait", find("create-buckets")); code != "0" {
		t.Errorf("create-buckets ended with %s\n%s", code, compose("logs"))
	}
	server := find("minio")
	if got := s3raw.StatusOf("http://" + published(t, server) + "/photos"); got != http.StatusOK {
		t.Errorf("the public bucket: %d\n%s", got, compose("logs"))
	}
	awaitHealthy(t, server)
}

// jobExample does what a CI runner does with the job in docs/guides/minio.md: it starts the service
// without a command, waits until it is healthy and runs the steps.
func jobExample(t *testing.T, image string) {
	var workflow struct {
		Jobs map[string]struct {
			Services map[string]struct {
				Image string
				Env   map[string]string
			}
			Env   map[string]string
			Steps []struct{ Run string }
		}
	}
	if err := yaml.Unmarshal([]byte(example(t, "jobs", image)), &workflow); err != nil {
		t.Fatal(err)
	}
	job := workflow.Jobs["test"]
	service := job.Services["minio"]
	var args []string
	for name, value := range service.Env {
		args = append(args, "-e", name+"="+value)
	}
	id := runImage(t, append(args, service.Image)...)
	var health struct{ Test []string }
	if err := json.Unmarshal([]byte(docker(t, "inspect", "-f", "{{json .Config.Healthcheck}}", id)), &health); err != nil {
		t.Fatalf("decoding the health check: got error %v, want none", err)
	} else if len(health.Test) == 0 {
		t.Fatal("the image has no health check, want one")
	}
	awaitHealthy(t, id)
	for _, step := range job.Steps {
		cmd := exec.CommandContext(t.Context(), "bash", "-e", "-c", strings.ReplaceAll(step.Run, "localhost:9000", published(t, id)))
		cmd.Env = os.Environ()
		for name, value := range job.Env {
			cmd.Env = append(cmd.Env, fmt.Sprintf("%s=%s", name, value))
		}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", step.Run, err, out)
		}
	}
	if len(job.Steps) == 0 {
		t.Error("the job has no steps")
	}
}
