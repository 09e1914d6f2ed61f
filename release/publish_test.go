package release

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// built makes what `make dist` leaves for the tag v1.0.0, with small files as programs, in a repository with a newer
// candidate.
const built = `set -e
for arch in amd64 arm64; do
  name=mini-ozone-v1.0.0-linux-$arch
  mkdir -p dist $name/bin
  for program in om datanode s3g ozone; do echo $arch >$name/bin/$program; done
  tar -czf dist/$name.tar.gz $name
done
release/tool helm package release/helm --version 1.0.0 --app-version 1.0.0 --destination dist
echo sums >dist/SHA256SUMS
git init -q . && git -c user.name=a -c user.email=a@example.com commit -q --allow-empty -m a
git tag v1.0.0 && git tag v1.1.0-rc.1
mkdir programs
for program in cosign gh; do
  printf '#!/bin/sh\necho '$program' "$*" >>calls\n' >programs/$program
  chmod +x programs/$program
done`

// TestPublish publishes a release to a registry on this machine. cosign and gh, which need GitHub, only record their
// arguments.
func TestPublish(t *testing.T) {
	testenv.Long(t)
	testenv.Need(t, "docker")
	root := t.TempDir()
	registry := serveRegistry(t)
	run := func(name string, args ...string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), name, args...)
		cmd.Dir = root
		cmd.Env = append(os.Environ(), "REGISTRY="+registry, "PATH="+root+"/programs:"+os.Getenv("PATH"))
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", name, err, out)
		}
		return string(out)
	}
	repository, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	run("cp", "-r", repository+"/release", repository+"/compose", repository+"/CHANGELOG.md", root)
	run("ln", "-s", repository+"/bin", "bin")
	run("sh", "-c", built)
	image := registry + "/mini-ozone:"
	t.Cleanup(func() { // t.Context has ended
		_ = exec.CommandContext(context.Background(), "docker", "image", "rm", "--force", image+"1.0.0-amd64",
			image+"1.0.0-arm64", image+"1.0.0-nonroot-amd64", image+"1.0.0-nonroot-arm64").Run()
	})
	run("release/publish", "v1.0.0")

	calls, err := os.ReadFile(filepath.Join(root, "calls"))
	if err != nil {
		t.Fatal(err)
	}
	want := regexp.MustCompile(`^cosign sign --yes \S+/mini-ozone@sha256:\w+
cosign sign --yes \S+/mini-ozone@sha256:\w+
cosign sign --yes \S+/charts/ozone@sha256:\w+
cosign sign-blob --yes --bundle dist/SHA256SUMS.sigstore.json dist/SHA256SUMS
gh release create v1.0.0 dist/\S+.* --verify-tag --title Mini Ozone 1.0.0 --notes ###(?s:.*) --latest
$`)
	if !want.Match(calls) {
		t.Errorf("calls:\n%.1500s", calls)
	}
	for _, arch := range []string{"amd64", "arm64"} {
		for _, tag := range []string{"1.0.0", "1.0.0-nonroot", "latest"} {
			program := run("sh", "-c", "release/tool crane export --platform linux/"+arch+" "+image+tag+" - | tar -xO bin/om")
			if strings.TrimSpace(program) != arch {
				t.Errorf("%s for %s has the program for %s", tag, arch, program)
			}
		}
	}
}

// serveRegistry runs a registry until the test ends, and returns its address.
func serveRegistry(t *testing.T) string {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), "./tool", "crane", "version").CombinedOutput(); err != nil { // builds it
		t.Fatalf("%v\n%s", err, out)
	}
	port := make(ports, 1)
	cmd := exec.CommandContext(t.Context(), "./tool", "crane", "registry", "serve", "--address", "127.0.0.1:0")
	cmd.Stderr = port
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the end of the context kills it
	select {
	case p := <-port:
		return "127.0.0.1:" + p
	case <-time.After(time.Minute):
		t.Fatal("the registry does not start")
		return ""
	}
}

// ports receives the port that the log of a registry names.
type ports chan string

func (p ports) Write(log []byte) (int, error) {
	if m := regexp.MustCompile(`serving on port (\d+)`).FindSubmatch(log); m != nil {
		p <- string(m[1])
	}
	return len(log), nil
}
