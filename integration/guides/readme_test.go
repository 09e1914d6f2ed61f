package guides

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// TestReadme pastes the commands of the README into one shell, in a fresh copy of the source code in which nothing has
// been built, and compares the output that the README shows. Only the ports and the image with Go are not those of a
// reader. The mount is left out if goofys is not in PATH.
func TestReadme(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Need(t, "docker", "docker-compose", "aws")
	harness.ChangesInterfaces(t)
	clone, home, name := t.TempDir(), t.TempDir(), "readme-"+strings.ToLower(rand.Text()[:8])
	env := append(os.Environ(), "HOME="+home, "COMPOSE_PROJECT_NAME="+name, "MINI_OZONE_TAG="+name, "GO_IMAGE="+goImage(t))
	for _, variable := range []string{"GOCACHE", "GOMODCACHE"} { // their defaults depend on HOME
		value, err := harness.GoCommand(t.Context(), "env", variable)
		check(t, err)
		env = append(env, variable+"="+strings.TrimSpace(value))
	}
	shell := func(dir, script string) string {
		t.Helper()
		cmd := exec.Command("bash", "-euxo", "pipefail")
		cmd.Stdin = strings.NewReader(script) // as in a terminal, a command can swallow the following lines
		cmd.Dir, cmd.Env = dir, env
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return string(out)
	}
	shell("../..", "git ls-files -z --cached --others --exclude-standard | tar -c --null -T - | tar -x -C "+clone)
	project := filepath.Join(clone, "compose", "ozones3")
	file, err := os.ReadFile(filepath.Join(project, "docker-compose.yaml"))
	check(t, err)
	check(t, os.WriteFile(filepath.Join(project, "docker-compose.yaml"), harness.WithFreePorts(file), 0o600))
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(shell(project, "docker-compose logs --tail 20"))
		}
		shell(project, "fusermount3 -uz ~/bucket1 || true; docker-compose down --volumes --rmi all --timeout 5")
		shell(project, "docker image prune --force --filter label="+goImageLabel) // the stage that has compiled
	})

	start, rest, _ := strings.Cut(codeBlocks(t, "../../README.md", "sh"), "\n")
	_, err = exec.LookPath("goofys")
	mounts := err == nil
	if !mounts {
		t.Log("goofys is not in PATH, so the bucket is not mounted")
		rest = regexp.MustCompile(`.*~/bucket1.*\n`).ReplaceAllString(rest, "")
	}
	out := shell(clone, strings.Join([]string{
		"trap 'kill $(jobs -p) 2>/dev/null || true' EXIT",
		start,
		"address=$(docker-compose port s3g 9878)",
		"[[ $address = 127.0.0.1:* ]] # the open store must be published only on loopback",
		strings.NewReplacer("localhost:9878", "$address", ":9000", fmt.Sprint(":", harness.Ports(t, 1)[0])).Replace(rest),
	}, "\n"))

	page, err := os.ReadFile("../../README.md")
	check(t, err)
	shown := regexp.MustCompile("(?s)```text\n(.+?)```").FindAllStringSubmatch(string(page), -1)
	if len(shown) < 2 {
		t.Errorf("the README shows %v outputs, want at least 2: of the cluster and of one server", len(shown))
	}
	for _, block := range shown {
		if !strings.Contains(out, block[1]) {
			t.Errorf("the README shows %q, but the output is:\n%s", block[1], out)
		}
	}
	shell(clone, start) // the stopped cluster must have kept its data
	onHost := shell(project, clone+"/bin/ozone sh bucket path bucket1 --om $(docker-compose port om 9862)")
	if !strings.Contains(onHost, "--om 127.0.0.1:") {
		t.Errorf("the command line of the host must reach om on loopback: got %q, want it to contain %q",
			onHost, "--om 127.0.0.1:")
	}
	if !strings.Contains(onHost, "o3fs://bucket1.s3thisisakey") {
		t.Errorf("bucket path on the host: got %q, want it to contain %q", onHost, "o3fs://bucket1.s3thisisakey")
	}
	uploaded, err := os.ReadFile(filepath.Join(project, "docker-config"))
	check(t, err)
	if mounts && !strings.Contains(out, string(uploaded)) {
		t.Errorf("the mounted bucket does not have the uploaded file:\n%s", out)
	}
}

// goImageLabel marks the image that goImage makes, and all that are built from it.
const goImageLabel = "mini-ozone.test=go"

// goImage makes a substitute for the image golang from this machine's Go and other programs, so that no registry is
// needed. It downloads nothing: it has the modules that the programs use. To save minutes, it also has their compiled
// packages. Go uses one only if its source files are the same, so a file that the Dockerfile omits is still noticed.
func goImage(t *testing.T) string {
	t.Helper()
	flags := goFlagsOfMake(t) // make in the image finds only packages compiled with these
	lines := func(args ...string) []string {
		out, err := harness.GoCommand(t.Context(), args...)
		check(t, err)
		return strings.Split(strings.TrimSpace(out), "\n")
	}
	env := lines("env", "GOROOT", "GOTOOLDIR", "GOMODCACHE", "GOCACHE")
	root, tools, modules, cache := env[0], env[1], env[2], env[3]
	files := []string{root + "/bin/go", root + "/VERSION", root + "/go.env", root + "/pkg/include",
		tools + "/compile", tools + "/asm", tools + "/link", "/bin/sh"}
	glob := func(pattern string) {
		found, err := filepath.Glob(pattern)
		check(t, err)
		files = append(files, found...)
	}
	for _, program := range []string{"sh", "make", "mkdir", "cp", "chmod", "mv", "rm", "git"} {
		path, err := exec.LookPath(program)
		check(t, err)
		libraries, _ := exec.Command("ldd", path).Output() // a static program has none
		files = append(append(files, path), regexp.MustCompile(`/\S+`).FindAllString(string(libraries), -1)...)
	}
	const format = `{{if .Export}}{{.Export}}
id {{.BuildID}}{{end}}{{if or .Standard (not (or .Module.Main .Module.Replace))}}{{range .GoFiles}}
{{$.Dir}}/{{.}}{{end}}{{range .SFiles}}
{{$.Dir}}/{{.}}{{end}}{{range .HFiles}}
{{$.Dir}}/{{.}}{{end}}{{range .EmbedFiles}}
{{$.Dir}}/{{.}}{{end}}{{with .Module}}
module {{.GoMod}}{{end}}{{end}}`
	list := strings.Fields("list -export -deps " + flags)
	for _, line := range lines(append(list, "-f", format, "../../cmd/...")...) {
		if id, ok := strings.CutPrefix(line, "id "); ok { // it begins like the name of the package's entry in the cache
			action, err := base64.RawURLEncoding.DecodeString(id[:strings.Index(id, "/")])
			check(t, err)
			glob(fmt.Sprintf("%s/%x/%x*-a", cache, action[:1], action))
		} else if goMod, ok := strings.CutPrefix(line, "module "); ok {
			files = append(files, goMod, strings.TrimSuffix(goMod, ".mod")+".ziphash")
		} else if line != "" {
			files = append(files, line)
		}
	}
	files = append(files, filesForThePatch(t, modules)...)
	name := "mini-ozone-test-go:" + strings.ToLower(rand.Text()[:8])
	cmd := exec.CommandContext(t.Context(), "bash", "-o", "pipefail", "-c",
		`sort -u | tar -c --dereference --hard-dereference -T - --no-recursion /tmp | docker import -c "$1" -c "$2" - "$0"`,
		name, "LABEL "+goImageLabel,
		fmt.Sprintf("ENV PATH=%s/bin:%s GOMODCACHE=%s GOCACHE=%s GOPROXY=off GOSUMDB=off",
			root, os.Getenv("PATH"), modules, cache))
	cmd.Stdin = strings.NewReader(strings.Join(files, "\n"))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	t.Cleanup(func() { _ = exec.Command("docker", "rmi", "--force", name).Run() })
	return name
}

// goFlagsOfMake returns the flags that make passes to every go command.
func goFlagsOfMake(t *testing.T) string {
	t.Helper()
	// Without --old-file, make could switch to the patched badger while go test is still compiling.
	cmd := exec.CommandContext(t.Context(), "make", "--silent", "--old-file=go.work", "print-GOFLAGS")
	cmd.Dir, cmd.Env = "../..", []string{"PATH=" + os.Getenv("PATH")}
	flags, err := cmd.Output()
	check(t, err)
	return string(flags)
}

// filesForThePatch returns the files in Go's module cache that only the build with the patch of badger needs: the
// original badger, and what Go reads in a workspace, which is the go.mod of every module and those in go.work.sum.
func filesForThePatch(t *testing.T, modules string) (files []string) {
	t.Helper()
	add := func(root, suffix string) {
		check(t, filepath.WalkDir(root, func(path string, entry os.DirEntry, err error) error {
			if err == nil && !entry.IsDir() && strings.HasSuffix(path, suffix) { // Docker refuses a file that comes twice
				files = append(files, path)
			}
			return err
		}))
	}
	add(modules+"/cache/download", ".mod")
	add(modules+"/cache/download", ".ziphash")
	add(modules+"/github.com/dgraph-io", "")
	sums, err := os.ReadFile("../../go.work.sum")
	if !os.IsNotExist(err) {
		check(t, err)
	}
	for line := range strings.Lines(string(sums)) {
		fields := strings.Fields(line)
		found, _ := filepath.Glob(modules + "/" + fields[0] + "@" + fields[1]) // the pattern is valid
		for _, module := range found {
			add(module, "")
		}
	}
	return files
}
