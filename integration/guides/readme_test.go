package guides

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// TestReadme follows the README and the first tutorial after "make run", and the README again after "make up".
func TestReadme(t *testing.T) {
	testenv.Medium(t)
	n := newNewcomer(t)
	stop := n.makeRun()
	n.follow("README.md")
	n.follow("docs/tutorials/quickstart.md", "make run", "cat ~/run.log")
	n.checkLocalPagesAndLog("cat ~/run.log")
	n.shell("test -d ~/.ozone/local")
	n.wantRefusal("make up", `Ctrl-C ends "make run"`)
	stop()

	if out := n.shell("make up"); !strings.Contains(out, n.endpoint()) {
		t.Errorf("make up does not name %s:\n%s", n.endpoint(), out)
	}
	n.follow("README.md")
	n.checkLocalPagesAndLog("cd compose/ozones3 && docker-compose logs s3g")
	n.wantRefusal("make run", `"make down"`)
	n.shell("make down")

	n.makeRun()
	s3raw.New(n.endpoint()).MustGet(t, "/photos/hello.txt", []byte("Hello, world\n"))
}

// TestReadmeWithOnlyDocker lets Compose compile the programs. Only the image with Go is not that of a reader.
func TestReadmeWithOnlyDocker(t *testing.T) {
	testenv.Long(t)
	const start = "cd compose/ozones3 && docker-compose up -d"
	const prefix = "docker-compose exec om ozone"
	t.Cleanup(func() { // the stage that has compiled
		_ = exec.Command("docker", "image", "prune", "--force", "--filter", "label="+goImageLabel).Run()
	})
	n := newNewcomer(t)
	substitute := goImage(t)
	n.shell(`sed -i 's|docker.io/library/golang:[0-9.]*|` + substitute + `|' compose/Dockerfile`)
	n.shell("grep -F " + substitute + " compose/Dockerfile") // or the build would ask a registry
	n.shell(fmt.Sprintf("grep -Fx %q README.md; grep -F %q README.md", start, prefix))
	// Git for Windows checks out a link as a text file, and text with CRLF unless .gitattributes forbids that.
	n.shell(`grep -Fx '* -text' .gitattributes
		find compose/rootfs -type l | while read -r link; do
			target=$(readlink "$link"); rm "$link"; printf %s "$target" > "$link"
		done`)
	n.shell(start)
	n.shell(`cd compose/ozones3 && </dev/null docker-compose exec -T om /usr/bin/env sh -c '/opt/bin/mc ls local'`)
	n.follow("README.md", "bin/ozone", "cd compose/ozones3 && </dev/null "+strings.Replace(prefix, "exec", "exec -T", 1))

	// The open store must be published only on loopback.
	n.shell(`cd compose/ozones3
		[[ $(docker-compose port s3g $MINI_OZONE_S3_PORT) = 127.0.0.1:* ]]
		[[ $(docker-compose port om 9862) = 127.0.0.1:* ]]
		docker-compose stop`)
	n.shell(start)
	s3raw.New(n.endpoint()).MustGet(t, "/bucket1/hello.txt", []byte("Hello, world\n"))
}

// A newcomer has an empty home folder, and a copy of the source code in which nothing has been built. Only the ports
// and Docker's names are not the default ones.
type newcomer struct {
	t           *testing.T
	clone, home string
	s3Port      int
	env         []string
}

func newNewcomer(t *testing.T) *newcomer {
	t.Parallel()
	testenv.Need(t, "docker", "docker-compose", "aws")
	harness.ChangesInterfaces(t)
	n := newNewcomerWithoutDocker(t)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(n.shell("cat ~/run.log || true; cd compose/ozones3 && docker-compose logs --tail 20"))
		}
		n.shell("fusermount3 -uz ~/bucket1 || true")
		n.shell("cd compose/ozones3 && docker-compose down --volumes --timeout 5")
		// The builds of other tests may be using the image's parents, and would fail if these were removed too.
		n.shell("docker rmi --force --no-prune mini-ozone:$MINI_OZONE_TAG")
	})
	return n
}

func newNewcomerWithoutDocker(t *testing.T) *newcomer {
	ports := harness.Ports(t, 2)
	name := "readme-" + strings.ToLower(rand.Text()[:8])
	n := &newcomer{t: t, clone: t.TempDir(), home: t.TempDir(), s3Port: ports[0]}
	n.env = append(os.Environ(), "HOME="+n.home, "COMPOSE_PROJECT_NAME="+name, "MINI_OZONE_TAG="+name,
		"MAKEFLAGS=", "MAKELEVEL=", // make may have started this test
		fmt.Sprintf("RUN=--s3g-port %d --om-port %d", ports[0], ports[1]),
		fmt.Sprint("MINI_OZONE_S3_PORT=", ports[0]), "MINI_OZONE_S3_PAGES_PORT=0",
		fmt.Sprint("MINI_OZONE_OM_PORT=", ports[1]), "MINI_OZONE_OM_PAGES_PORT=0")
	for _, variable := range []string{"GOCACHE", "GOMODCACHE"} { // their defaults depend on HOME
		value, err := harness.GoCommand(t.Context(), "env", variable)
		check(t, err)
		n.env = append(n.env, variable+"="+strings.TrimSpace(value))
	}
	source, err := filepath.Abs("../..")
	check(t, err)
	n.shell("(cd " + source + " && git ls-files -z --cached --others --exclude-standard | tar -c --null -T -) | tar -x")
	return n
}

func (n *newcomer) endpoint() string { return fmt.Sprint("http://localhost:", n.s3Port) }

func (n *newcomer) command(script string) *exec.Cmd {
	cmd := exec.Command("bash", "-euo", "pipefail")
	cmd.Stdin = strings.NewReader(script) // as in a terminal, a command can swallow the following lines
	cmd.Dir = n.clone
	cmd.Env = n.env
	return cmd
}

func (n *newcomer) shell(script string) string {
	n.t.Helper()
	out, err := n.command(script).CombinedOutput()
	if err != nil {
		n.t.Fatalf("%s\n%v\n%s", script, err, out)
	}
	return string(out)
}

// makeRun types "make run" in another terminal, whose output goes to ~/run.log. stop presses Ctrl-C there.
func (n *newcomer) makeRun() (stop func()) {
	n.shell(": > ~/run.log")
	cmd := n.command("exec make run > ~/run.log 2>&1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	check(n.t, cmd.Start())
	stop = sync.OnceFunc(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) // make may have ended
		_ = cmd.Wait()                                     // make reports the signal as a failure
	})
	n.t.Cleanup(stop)
	testenv.EventuallyWithin(n.t, 15*time.Minute, "make run is ready", func() (any, bool) {
		log, err := os.ReadFile(filepath.Join(n.home, "run.log"))
		check(n.t, err)
		if strings.Contains(string(log), "make: ***") {
			n.t.Fatal("make run has failed")
		}
		return string(log), strings.Contains(string(log), "bin/ozone sh bucket path")
	})
	return stop
}

// follow pastes the commands of a page into a shell, with these pairs of old and new text, and looks for the output
// that the page shows. The mount is left out if goofys is not in PATH.
func (n *newcomer) follow(page string, replacements ...string) {
	text, err := os.ReadFile(filepath.Join(n.clone, page))
	check(n.t, err)
	if _, err := exec.LookPath("goofys"); err != nil {
		n.t.Log("goofys is not in PATH, so no bucket is mounted")
		text, _, _ = bytes.Cut(text, []byte("With [goofys]"))
	}
	r := &tutorialReader{t: n.t}
	r.followText(string(text))
	if len(r.shown) == 0 {
		n.t.Fatalf("%s shows no output", page)
	}
	replacements = append(replacements,
		"http://localhost:9878", n.endpoint(), "bin/ozone", "bin/ozone --om 127.0.0.1:$MINI_OZONE_OM_PORT")
	r.findShown([]byte(n.shell(strings.NewReplacer(replacements...).Replace(r.script.String()))))
}

// checkLocalPagesAndLog checks that only a local page may upload, and that showLog prints a failed request.
func (n *newcomer) checkLocalPagesAndLog(showLog string) {
	s3 := s3raw.New(n.endpoint())
	for origin, status := range map[string]int{"http://localhost:5173": 200, "http://example.com": 403} {
		preflight := s3.Do(n.t.Context(), "OPTIONS", "/bucket1/page", nil,
			"Origin", origin, "Access-Control-Request-Method", "PUT")
		check(n.t, preflight.Expect(status))
	}
	check(n.t, s3.Do(n.t.Context(), "PUT", "/misspelt/key", nil).Expect(404))
	testenv.Eventually(n.t, "the log shows the failure", func() bool {
		return strings.Contains(n.shell(showLog), "/misspelt/key")
	})
}

// wantRefusal checks that a start fails with one line of advice, apart from the line that make adds.
func (n *newcomer) wantRefusal(start, advice string) {
	var stderr strings.Builder
	cmd := n.command(start)
	cmd.Stderr = &stderr
	if err := cmd.Run(); err == nil {
		n.t.Fatalf("%s succeeded, although the ports are taken", start)
	}
	oneLine := regexp.MustCompile(`in use.*` + regexp.QuoteMeta(advice) + `.*\nmake: .*\n$`)
	if !oneLine.MatchString(stderr.String()) {
		n.t.Errorf("%s: got %q, want it to end with a line that has %s", start, stderr.String(), advice)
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
	for _, program := range []string{"sh", "make", "mkdir", "cp", "chmod", "ln", "mv", "rm", "git"} {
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
