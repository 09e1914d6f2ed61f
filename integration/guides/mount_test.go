package guides

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/system/dirsize"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

const mountGuide = "../../docs/guides/mount.md"

// mountFeatures has a change in a mount for the rows of the guide's table, and a check after a remount.
var mountFeatures = map[string]struct{ change, check string }{
	"symlinks":                    {"ln -s plain link", "test $(readlink link) = plain"},
	"modes of files":              {"echo > mode; chmod 710 mode", "test $(stat -c %a mode) = 710"},
	"modification times of files": {"echo > time; touch -d @1600000000 time", "test $(stat -c %Y time) = 1600000000"},
	"appends":                     {"echo a > log; echo b >> log", `test "$(xargs < log)" = "a b"`},
}

// TestMountGuide mounts a bucket with each line of the guide whose program is in PATH.
func TestMountGuide(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	testenv.Need(t, "fusermount3")
	page, err := os.ReadFile(mountGuide)
	check(t, err)
	for column, program := range []string{"goofys", "geesefs", "s3fs", "rclone"} {
		t.Run(program, func(t *testing.T) {
			m := newMount(t, program)
			m.must("echo content > plain")
			const likeRsync = `for i in $(seq 20); do echo $i > .$i; touch -d 2020-01-02 .$i; mv .$i copied$i; done`
			m.must(likeRsync)
			for _, feature := range mountFeatures {
				if _, err := m.try(feature.change); err != nil && program == "goofys" { // it may have crashed
					check(t, exec.Command("fusermount3", "-uz", m.home+"/bucket1").Run())
					m.must(m.command)
				}
			}
			m.remount()
			m.must("grep content plain; test $(cat copied* | wc -l) = 20")
			for name, feature := range mountFeatures {
				row := regexp.MustCompile(`\| ` + name + ` \|(.*)`).FindSubmatch(page)[1]
				promised := strings.Split(string(row), "|")[column] == " yes "
				if out, err := m.try(feature.check); (err == nil) != promised {
					t.Errorf("%s: got %v (%s), but the table says %v", name, err, out, promised)
				}
			}
			if program == "geesefs" || program == "s3fs" {
				m.checkChangesTakeNoSpace()
				m.checkSecondRsync()
			}
		})
	}
}

// mount is a bucket of a new store at ~/bucket1.
type mount struct {
	*testing.T
	home, data, command string
}

func newMount(t *testing.T, program string) *mount {
	if _, err := exec.LookPath(program); err != nil {
		t.Skipf("SKIPPED VISIBLY: %s is not in PATH", program)
	}
	m := &mount{T: t, home: t.TempDir(), data: t.TempDir()}
	store := ozonetest.Start(t, ozonetest.DataDir(m.data))
	s3raw.New(store.Endpoint()).MustPut(t, "/bucket1", nil)
	lines := regexp.MustCompile(`(?m)^(export|mkdir|.*`+program+`) .*`).FindAllString(codeBlocks(t, mountGuide, "sh"), -1)
	m.command = "cd\n" + strings.ReplaceAll(strings.Join(lines, "\n"), "http://localhost:9878", store.Endpoint())
	check(t, os.Mkdir(m.home+"/bucket1", 0o700))
	t.Cleanup(func() { _, _ = m.try("cd; fusermount3 -uz ~/bucket1") }) // the mount may have failed
	m.must(m.command)
	return m
}

// try runs a script in the mounted folder.
func (m *mount) try(script string) (string, error) {
	cmd := exec.Command("bash", "-ec", "cd ~/bucket1; "+script)
	cmd.Env = []string{"HOME=" + m.home, "PATH=" + os.Getenv("PATH")}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (m *mount) must(script string) string {
	m.Helper()
	out, err := m.try(script)
	if err != nil {
		m.Fatalf("%s: %v: %s", script, err, out)
	}
	return out
}

func (m *mount) remount() {
	testenv.Eventually(m.T, "rclone has uploaded its cache", func() bool {
		return m.must(`grep -rs '"Dirty": true' ~/.cache || true`) == ""
	})
	m.must("cd; sync ~/bucket1; fusermount3 -u ~/bucket1; rm -rf ~/.cache")
	m.must(m.command)
}

func (m *mount) checkChangesTakeNoSpace() {
	m.must("head -c 100M /dev/urandom > ~/large; cp ~/large draft")
	m.remount()
	before := dirsize.Of(m.data)
	m.must("chmod 600 draft; mv draft large")
	m.remount()
	m.must("cmp ~/large large")
	if after := dirsize.Of(m.data); after > before+5<<20 {
		m.Errorf("chmod and mv of 100 MiB took %d MiB, want none", (after-before)>>20)
	}
}

func (m *mount) checkSecondRsync() {
	if _, err := exec.LookPath("rsync"); err != nil {
		m.Skip("SKIPPED VISIBLY: rsync is not in PATH")
	}
	m.must(`mkdir -p ~/tree/bin; cd ~/tree; echo a > bin/tool; chmod 750 bin/tool; ln -s bin/tool link
		touch -h -d 2020-01-02 bin/tool link
		rsync -a ~/tree ~/bucket1`)
	m.remount()
	changes := m.must("ls -lR > /dev/null; rsync -ai ~/tree .")
	if copiesOrChangesFile := regexp.MustCompile(`(?m)^([>c]|.f)`); copiesOrChangesFile.MatchString(changes) {
		m.Errorf("the second rsync must copy nothing:\n%s", changes)
	}
}
