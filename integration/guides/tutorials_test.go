package guides

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// TestProductionTutorial sets up a server, which then suffers an attack, gets a new disk, and is restored elsewhere.
func TestProductionTutorial(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	testenv.Need(t, "openssl")
	repository := strings.Replace(ozonetest.Start(t).Endpoint(), "//", "//key:secret@", 1)
	r := newTutorialReader(t)
	r.do("MC_HOST_other=" + repository + " ozone mc mb --with-lock other/backups")
	r.follow("tutorials/production.md")

	r.do("ozone sh snapshot create /s3v/photos before-the-attack")
	r.do("compromise=$(date +%FT%T.%NZ)")
	r.do("echo encrypted | ozone mc pipe app/photos/hello.txt")
	r.do("echo pay | ozone mc pipe app/photos/ransom.txt")
	r.follow("guides/ransomware.md")
	r.do("ozone mc admin user enable store app")

	r.follow("guides/disks.md")
	r.do("ozone admin disk list | grep 'disk5 .* ok'")

	r.do("systemctl stop ozone; on_machine 2; unset OZONE_BACKUP_TO OZONE_BACKUP_PASSWORD")
	r.followText(chapters(t, "guides/backup.md", "Restore after a total loss", ""))
	r.run("https://KEY:SECRET@backup.example.com", repository, "127.0.0.1:9100", r.address(),
		"--at 10:05", "--at before-the-attack", "--since 10:05", "--since $compromise",
		"ozone backup resume", "until ozone backup resume; do sleep 1; done") // as the page says
}

func TestBackupAndUndoGuides(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	r := newTutorialReader(t)
	r.do(`export MINIO_ROOT_USER=minioadmin MINIO_ROOT_PASSWORD=minioadmin
		in_background ozone ozone server ~/data --address 127.0.0.1:9000
		export MC_HOST_s3=http://minioadmin:minioadmin@127.0.0.1:9000 OZONE_BACKUP_PASSWORD=a-long-backup-password
		mkdir /mnt/usb
		ozone mc mb s3/photos s3/cache s3/customers
		echo 'Hello, world' | ozone mc pipe s3/photos/holiday/hello.txt`)
	r.followText(chapters(t, "guides/backup.md", "Back up to a disk", "Restore single files"))

	r.do(`ozone mc admin user add s3 alice alice-password
		ozone mc admin policy attach s3 readwrite --user alice
		before=$(date +%FT%T.%NZ)
		MC_HOST_s3=http://alice:alice-password@127.0.0.1:9000 ozone mc rm s3/photos/holiday/hello.txt`)
	r.follow("guides/undo.md")
	r.do("ozone mc cat s3/photos/holiday/hello.txt | grep Hello")

	r.do(`echo old | ozone mc pipe s3/photos/2026/cat.jpg
		ozone backup run /mnt/usb/store1
		echo new | ozone mc pipe s3/photos/2026/cat.jpg
		export AWS_ACCESS_KEY_ID=minioadmin AWS_SECRET_ACCESS_KEY=minioadmin
		restore="ozone backup restore /mnt/usb/store1 --bucket photos --prefix 2026/cat.jpg -e http://127.0.0.1:9000"
		$restore || $restore --into rescued
		ozone mc cat s3/rescued/2026/cat.jpg | grep old`)
	r.followText(chapters(t, "guides/backup.md", "Restore single files", "Restore after a total loss"))
	r.run(`"15m ago"`, "$before", "10:05", "$before --yes", "purge-history", "purge-history --yes",
		"ozone sh bucket list", "ozone mc stat s3/photos/holiday/hello.txt; ozone mc rb --force s3/photos; ozone sh bucket list")
}

// TestClusterTutorial gives each machine its own loopback address and home folder.
func TestClusterTutorial(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	testenv.Need(t, "openssl")
	r := newTutorialReader(t)
	port, line := 10_000+rand.IntN(9000), "" // below those of harness.TakePorts
	for n := 1; n <= 3; n++ {
		r.do(fmt.Sprintf("on_machine %d; rm /var/lib/ozone/.ozone", n))
		r.do(fmt.Sprintf("echo MINIO_ADDRESS=127.0.57.%d:%d >> /etc/ozone/ozone.env", n, port))
		line += fmt.Sprintf("http://127.0.57.%d$HOME/node%[1]d/mnt/disk{1...4} ", n)
	}
	r.do(`ozone() { HOME=/var/lib/ozone command ozone "$@"; }`)
	r.follow("tutorials/cluster.md")
	r.run("'MINIO_VOLUMES=http://node{1...3}/mnt/disk{1...4}'", `"MINIO_VOLUMES=`+line+`"`,
		"node1:9000", fmt.Sprint("127.0.57.1:", port), "--wait node3", "--wait 127.0.57.3")
}

// TestSeparateServersTutorial gives each of the three machines its own ports, because they share an IP address.
func TestSeparateServersTutorial(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	testenv.Need(t, "openssl")
	r := newTutorialReader(t)
	var settings strings.Builder
	set := func(name string, value any) {
		fmt.Fprintf(&settings, "<property><name>%s</name><value>%v</value></property>\n", name, value)
	}
	for n := 1; n <= 3; n++ {
		set(fmt.Sprint("ozone.om.ratis.port.store.om", n), r.port())
		r.do(fmt.Sprintf("on_machine %d; gateway[N]=%s datanode[N]=%d", n, r.address(), r.port()))
	}
	set("mini.machine.name", "node$N")
	set("ozone.s3g.http-address", "${gateway[N]}")
	set("hdds.container.ipc.port", "${datanode[N]}")
	for _, server := range []string{"ozone.om", "hdds.datanode", "ozone.s3g.webadmin"} {
		set(server+".http-address", "127.0.0.1:0")
	}
	r.follow("guides/operate.md")
	r.run("</configuration>", settings.String()+"</configuration>", "node$N", "127.0.0.1",
		"node1:9878", "${gateway[1]}", "node1:9862", r.address(), "node2:9862", r.address(), "node3:9862", r.address())
}

// A tutorialReader copies the commands of pages into one shell, on the machines of testdata/machines.sh.
type tutorialReader struct {
	t      *testing.T
	ports  []int // not yet used
	script strings.Builder
	shown  []string // the lines of output that the pages show
}

func newTutorialReader(t *testing.T) *tutorialReader {
	t.Helper()
	ports := harness.Ports(t, 16)
	return &tutorialReader{t: t, ports: ports}
}

func (r *tutorialReader) port() int {
	port := r.ports[0]
	r.ports = r.ports[1:]
	return port
}

func (r *tutorialReader) address() string { return fmt.Sprint("127.0.0.1:", r.port()) }

func (r *tutorialReader) do(commands string) { r.script.WriteString(commands + "\n") }

// follow adds the sh blocks of a page as commands, and its text blocks as their output.
func (r *tutorialReader) follow(page string) {
	text, err := os.ReadFile("../../docs/" + page)
	check(r.t, err)
	r.followText(string(text))
}

func (r *tutorialReader) followText(text string) {
	blocks := regexp.MustCompile("(?ms)^```(sh|text)\n(.*?)\n```").FindAllStringSubmatch(text, -1)
	if len(blocks) == 0 {
		r.t.Fatalf("%.40q has no commands", text)
	}
	for _, block := range blocks {
		switch language, content := block[1], block[2]; {
		case language == "text":
			r.shown = append(r.shown, strings.Split(content, "\n")...)
		case strings.HasPrefix(content, "# on every machine"):
			r.do("for machine in 1 2 3; do on_machine $machine\n" + content + "\ndone")
		default:
			r.do(strings.Replace(content, "# on node", "on_machine ", 1))
		}
	}
}

// run runs the commands with these pairs of old and new text, and looks for the shown lines in their output, in order.
func (r *tutorialReader) run(replacements ...string) {
	t, bin, home, s3Port := r.t, harness.Programs(r.t), r.t.TempDir(), fmt.Sprint(":", r.port())
	machines, err := os.ReadFile("testdata/machines.sh")
	check(t, err)
	packageFiles, err := filepath.Abs("../../release/systemd")
	check(t, err)
	replacements = append(replacements, ":9000", s3Port, "'MINIO_VOLUMES=/mnt/", "MINIO_VOLUMES=$ROOT'/mnt/")
	for _, path := range []string{"/etc/ozone", "/var/lib/ozone", "/mnt/", "/tmp/"} {
		replacements = append(replacements, path, "$ROOT"+path)
	}
	script := string(machines) + strings.NewReplacer(replacements...).Replace(r.script.String())

	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-c", script)
	cmd.Dir = home
	cmd.Env = []string{"PATH=" + bin + ":" + os.Getenv("PATH"), "HOME=" + home, "TZ=UTC",
		"BIN=" + bin, "PACKAGE=" + packageFiles, "S3_ADDRESS=127.0.0.1" + s3Port}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	check(t, err)
	r.findShown(out)
}

// findShown looks for the lines that the pages show in the output of their commands, in order.
func (r *tutorialReader) findShown(out []byte) {
	for _, line := range r.shown {
		found := outputPattern(line).FindIndex(out)
		if found == nil {
			r.t.Fatalf("the output lacks %q:\n%s", line, out)
		}
		out = out[found[1]:]
	}
}

// outputPattern matches a line of output with any dates, times, ports and alignment.
func outputPattern(line string) *regexp.Regexp {
	pattern := strings.Join(strings.Fields(regexp.QuoteMeta(line)), " +")
	return regexp.MustCompile(regexp.MustCompile(`today|\d+([-:]\d+)+`).ReplaceAllLiteralString(pattern, `\S+`))
}
