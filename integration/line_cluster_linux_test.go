package integration

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// lineCluster is a set of machines for "ozone server". Each has its own network namespace, boot id and file systems.
type lineCluster struct {
	t       *testing.T
	net     *Network
	dir     string
	all     []*lineMachine
	objects map[[2]string][]byte // by key and version

	diskBytes int64 // of the disks that addMachine makes
}

type lineMachine struct {
	*lineCluster
	name, host string
	disks      []*PowerDisk
	wrapper    []string // precedes the server's command
	process    *exec.Cmd
	exited     chan struct{}
}

// quickRepairs shortens the minutes for which repairs wait.
const quickRepairs = "-D hdds.heartbeat.interval=1s -D ozone.scm.stale.node.interval=8s -D ozone.scm.dead.node.interval=10s " +
	"-D hdds.scm.replication.thread.interval=1s -D mini.om.replication.settle=1s -D mini.om.encoding.after=1s "

// newLineCluster returns machines with these numbers of disks. The test must be in its own mount namespace.
func newLineCluster(t *testing.T, disks ...int) *lineCluster {
	network, err := NewNetwork()
	if err != nil {
		testenv.Unavailable(t, "cannot make network namespaces: "+err.Error())
	}
	t.Cleanup(func() { check(t, network.Close()) })
	c := &lineCluster{t: t, net: network, dir: t.TempDir(), objects: map[[2]string][]byte{}, diskBytes: 2 << 30}
	for _, count := range disks {
		c.addMachine(count)
	}
	return c
}

func (c *lineCluster) addMachine(disks int) *lineMachine {
	m := &lineMachine{lineCluster: c, name: fmt.Sprint("node", len(c.all)+1)}
	var err error
	m.host, err = c.net.Node(m.name)
	check(c.t, err)
	check(c.t, os.Mkdir(m.path(""), 0o700))
	check(c.t, os.WriteFile(m.path("boot_id"), []byte(m.name), 0o600))
	for i := range disks {
		m.disks = append(m.disks, powerDiskOfSize(c.t, m.path(fmt.Sprint("disk", i+1)), c.diskBytes))
	}
	c.t.Cleanup(func() {
		m.kill()
		if c.t.Failed() {
			c.t.Logf("the log of %s ends with:\n%s", m.name, m.log()[max(0, len(m.log())-6000):])
		}
	})
	c.all = append(c.all, m)
	return m
}

func (m *lineMachine) path(name string) string { return filepath.Join(m.dir, m.name, name) }

func (m *lineMachine) folders() string { return m.path(fmt.Sprintf("disk{1...%d}", len(m.disks))) }

func (c *lineCluster) line() (line string) {
	for _, m := range c.all {
		line += " http://" + m.host + m.folders()
	}
	return line
}

func (m *lineMachine) log() string {
	text, _ := os.ReadFile(m.path("log")) // empty before the first start
	return string(text)
}

// command returns "ozone" with the words as its arguments, on this machine.
func (m *lineMachine) command(wrapper []string, words string, variables ...string) *exec.Cmd {
	// A file system stays alive while any namespace has it, so the machine drops the disks of the others.
	const ownMounts = `for disk in "${HOME%/*}"/*/disk?; do [ "${disk%/*}" = "$HOME" ] || umount "$disk"; done
		mount --bind "$HOME/boot_id" /proc/sys/kernel/random/boot_id && exec "$@"`
	args := slices.Concat(wrapper, m.net.Command(m.name, "sh", "-c", ownMounts, "-", programs(m.t)+"/ozone"),
		strings.Fields(words))
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH"), "HOME=" + m.path(""),
		"MINIO_ROOT_USER=admin", "MINIO_ROOT_PASSWORD=admin-password", "OZONE_ADMIN_KEY=" + strings.Repeat("a", 64),
		"MC_HOST_store=http://admin:admin-password@localhost:9000", "OZONE_BACKUP_PASSWORD=a-long-backup-password"}, variables...)
	return cmd
}

func (m *lineMachine) start(args string, variables ...string) {
	log, err := os.Create(m.path("log"))
	check(m.t, err)
	defer log.Close()
	process, exited := m.command(m.wrapper, "server "+args, variables...), make(chan struct{})
	process.Stderr, process.SysProcAttr = log, &syscall.SysProcAttr{Setpgid: true}
	check(m.t, process.Start())
	m.process, m.exited = process, exited
	go func() {
		defer close(exited)
		_ = process.Wait() // ProcessState has the result
	}()
}

func (m *lineMachine) hasExited() bool {
	select {
	case <-m.exited:
		return true
	default:
		return false
	}
}

// serves waits until the server has started or exited, and reports which.
func (m *lineMachine) serves() bool {
	m.t.Helper()
	testenv.EventuallyWithin(m.t, 2*time.Minute, m.name+" starts or exits", func() (any, bool) {
		return nil, m.hasExited() || strings.Contains(m.log(), "\nAPI: ")
	})
	return !m.hasExited()
}

func (c *lineCluster) wantServing(machines ...*lineMachine) {
	c.t.Helper()
	for _, m := range machines {
		if !m.serves() {
			c.t.Fatalf("%s has exited", m.name)
		}
	}
}

// refuses checks that a start fails with one line, which has the text.
func (m *lineMachine) refuses(text, args string, variables ...string) {
	m.t.Helper()
	m.start(args, variables...)
	m.awaitExit(text)
}

// awaitExit waits until the server has failed with the text, without having served S3.
func (m *lineMachine) awaitExit(text string) {
	m.t.Helper()
	if m.serves() || m.process.ProcessState.Success() || !strings.Contains(m.log(), text) {
		m.t.Fatalf("%s does not fail with %q", m.name, text)
	}
}

func (m *lineMachine) awaitLog(text string) {
	m.t.Helper()
	testenv.EventuallyWithin(m.t, time.Minute, text, func() (any, bool) { return nil, strings.Contains(m.log(), text) })
}

func (m *lineMachine) stop() {
	m.t.Helper()
	m.stopTogether(m)
}

func (c *lineCluster) stopTogether(machines ...*lineMachine) {
	c.t.Helper()
	for _, m := range machines {
		check(c.t, m.process.Process.Signal(syscall.SIGTERM))
	}
	for _, m := range machines {
		<-m.exited
		if !m.process.ProcessState.Success() {
			c.t.Fatalf("%s has stopped with %v", m.name, m.process.ProcessState)
		}
	}
}

func (m *lineMachine) kill() {
	if m.process != nil {
		_ = syscall.Kill(-m.process.Process.Pid, syscall.SIGKILL) // it may have exited
		<-m.exited
		testenv.EventuallyWithin(m.t, time.Minute, "om ends", func() (any, bool) { return nil, !inUse(m.path("")) })
		m.process = nil
	}
}

func (m *lineMachine) cutPower() {
	m.kill()
	for _, d := range m.disks {
		check(m.t, d.Cut())
		check(m.t, d.Restore(m.t.Context()))
	}
}

// files returns the entries in the roots of the disks.
func (m *lineMachine) files() []string {
	names, err := filepath.Glob(m.path("disk?/*"))
	check(m.t, err)
	return slices.DeleteFunc(names, func(name string) bool { return filepath.Base(name) == "lost+found" })
}

func (m *lineMachine) destroy() {
	m.kill()
	for _, name := range m.files() {
		check(m.t, os.RemoveAll(name))
	}
}

// await repeats a command until it succeeds and prints the texts, and returns its output.
func (m *lineMachine) await(words string, texts ...string) (output string) {
	m.t.Helper()
	testenv.EventuallyWithin(m.t, 3*time.Minute, fmt.Sprintf("%q from %s", texts, words), func() (any, bool) {
		out, err := m.command(nil, words).CombinedOutput()
		output = string(out)
		return output, err == nil && containsAll(output, texts)
	})
	return output
}

// createUserAndBucket prepares the store for write.
func (m *lineMachine) createUserAndBucket() {
	m.await("mc mb --with-versioning store/bucket")
	m.await("mc admin user add store alice alice-password")
	m.await("mc admin policy attach store readwrite --user alice")
}

// s3 returns a client that repeats no request.
func (m *lineMachine) s3() *minio.Client {
	s3, err := minio.New(m.host+":9000", &minio.Options{Region: "us-east-1", MaxRetries: 1, Transport: &http.Transport{},
		Creds: credentials.NewStaticV4("alice", "alice-password", "")})
	check(m.t, err)
	return s3
}

// write adds encrypted versions to a small and a large object.
func (m *lineMachine) write() {
	m.t.Helper()
	for key, size := range map[string]int{"small": 100, "large": 3 << 20} {
		body := bytes.Repeat([]byte(fmt.Sprintf("%08x", rand.Uint32())), size/8)
		info, err := m.s3().PutObject(m.t.Context(), "bucket", key, bytes.NewReader(body), int64(len(body)),
			minio.PutObjectOptions{ServerSideEncryption: encrypt.NewSSE()})
		check(m.t, err)
		m.objects[[2]string{key, info.VersionID}] = body
	}
}

// readAll reads every version that was written through any machine.
func (m *lineMachine) readAll() {
	m.t.Helper()
	for name, want := range m.objects {
		object, err := m.s3().GetObject(m.t.Context(), "bucket", name[0], minio.GetObjectOptions{VersionID: name[1]})
		check(m.t, err)
		if got, err := io.ReadAll(object); err != nil || !bytes.Equal(got, want) {
			m.t.Fatalf("%s has %d other bytes for %s: %v", m.name, len(got), name, err)
		}
	}
}

// awaitProtection waits until the status claims that a machine may fail.
func (m *lineMachine) awaitProtection() {
	m.t.Helper()
	m.await("admin status", "Survives the loss of any 1 disk or 1 machine")
}

// awaitMaintenanceStatus waits for an answer to MinIO's question whether this machine may be taken down.
func (m *lineMachine) awaitMaintenanceStatus(want int) {
	m.t.Helper()
	direct := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	testenv.EventuallyWithin(m.t, time.Minute, fmt.Sprint("the status ", want), func() (any, bool) {
		resp, err := direct.Head("http://" + m.host + ":9000/minio/health/cluster?maintenance=true")
		check(m.t, err)
		check(m.t, resp.Body.Close())
		return resp.Status, resp.StatusCode == want
	})
}
