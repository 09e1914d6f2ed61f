// Package release has the files of a release besides the programs. Its tests need neither a Kubernetes
// cluster nor systemd. The script .ci/kubernetes tests the chart in a cluster.
package release

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// TestUnits checks that the services of systemd start programs that the package has, with files that
// it has.
func TestUnits(t *testing.T) {
	testenv.Medium(t)
	packaged, err := os.ReadFile("deb")
	if err != nil {
		t.Fatal(err)
	}
	installation, err := os.ReadFile("systemd/postinstall") // creates a file with the administrator
	if err != nil {
		t.Fatal(err)
	}
	packaged = append(packaged, installation...)
	units, err := filepath.Glob("systemd/*.service")
	if err != nil {
		t.Fatal(err)
	}
	if len(units) != 4 {
		t.Fatalf("got the units %v, want 4", units)
	}
	for _, unit := range units {
		text, err := os.ReadFile(unit)
		if err != nil {
			t.Fatal(err)
		}
		start := regexp.MustCompile(`(?m)^ExecStart=/usr/lib/ozone/(ozone|om|datanode|s3g) `).FindSubmatch(text)
		if start == nil {
			t.Errorf("%s starts no program of the package", unit)
			continue
		}
		if _, err := os.Stat(filepath.Join("..", "cmd", string(start[1]))); err != nil {
			t.Error(err)
		}
		for _, file := range regexp.MustCompile(`(?m)^EnvironmentFile=-?(.*)$`).FindAllSubmatch(text, -1) {
			if !bytes.Contains(packaged, bytes.TrimPrefix(file[1], []byte("/"))) {
				t.Errorf("%s: %s is not in the package", unit, file[1])
			}
		}
	}
	c, err := conf.Load(conf.Options{File: "systemd/ozone-site.xml"})
	if err != nil {
		t.Error(err)
	} else if warnings := c.Warnings(); len(warnings) > 0 {
		t.Errorf("got the warnings %q, want none", warnings)
	}
}

// packAndUnpack runs release/dist on a copy of the repository in $1, and unpacks the archive and the package. Empty
// files take the place of the programs, which would take minutes to compile.
const packAndUnpack = `set -e
cp -r LICENSE CHANGELOG.md compose docs release "$1"
cd "$1"
git init -q . && git -c user.name=a -c user.email=a@example.com commit -q --allow-empty -m a
mkdir programs archive
echo '#!/bin/sh' >release/tool
cat >programs/go <<'END'
#!/bin/sh
case $5 in # the file or folder after -o
*/cli) printf '#!/bin/sh\n[ $1 != man ] || touch $2/ozone.1\n' >$5 && chmod +x $5 ;;
*/bin/) cd $5 && touch om datanode s3g ozone ;;
esac
END
chmod +x programs/go
PATH=$PWD/programs:$PATH VERSION=v1.0.0 LDFLAGS=-s PLATFORMS=linux/amd64 release/dist
tar -xf dist/*.tar.gz --directory archive --strip-components=1
dpkg-deb --extract dist/*.deb package`

// TestCitedPagesAreShipped checks that the archive and the package have each page that a message, a script or a comment
// cites, and the pages and images to which the documentation links.
func TestCitedPagesAreShipped(t *testing.T) {
	testenv.Medium(t)
	testenv.Need(t, "dpkg-deb")
	run := func(name string, args ...string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), name, args...)
		cmd.Dir = ".."
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", name, err, out)
		}
		return string(out)
	}
	root := t.TempDir()
	run("sh", "-c", packAndUnpack, "sh", root)

	wanted := strings.Fields(run("git", "grep", "-IhoE", `docs/[A-Za-z0-9/_-]+\.md`))
	if len(wanted) < 100 {
		t.Fatalf("got %d citations, want at least 100", len(wanted))
	}
	wanted = append(wanted, strings.Fields(run("git", "ls-files", "docs", "compose/monitoring"))...)
	wanted = append(wanted, "CHANGELOG.md", "compose/README.md")
	slices.Sort(wanted)
	for _, name := range slices.Compact(wanted) {
		for _, folder := range []string{"archive", "package/usr/share/doc/mini-ozone"} {
			if _, err := os.Stat(filepath.Join(root, folder, name)); err != nil {
				t.Errorf("%s lacks %s", folder, name)
			}
		}
	}
}

// A server is not ready while it converts MinIO's folder, and Swarm stops a container that counts as unhealthy.
func TestHealthCheckOutlastsAConversion(t *testing.T) {
	testenv.Medium(t)
	dockerfile, err := os.ReadFile("../compose/Dockerfile")
	if err != nil {
		t.Fatal(err)
	}
	match := regexp.MustCompile(`HEALTHCHECK .*--start-period=(\S+)`).FindSubmatch(dockerfile)
	if match == nil {
		t.Fatal("the image's health check has no start period")
	}
	const week = 7 * 24 * time.Hour // 20 TB at 35 MB/s
	if period, _ := time.ParseDuration(string(match[1])); period < week {
		t.Errorf("the start period is %s, want at least %s", match[1], week)
	}
}
