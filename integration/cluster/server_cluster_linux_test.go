package cluster

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// serverCluster has the machines of a cluster from one command line, and the objects that they must keep.
type serverCluster struct {
	t       *testing.T
	net     *harness.Network
	dir     string
	all     []*serverMachine
	objects map[[2]string][]byte // by key and version

	diskBytes int64 // of the disks that addMachine makes
	isKeyless bool  // the servers get no master key, and objects are not encrypted
}

type serverMachine struct {
	*serverCluster
	*harness.Machine
}

// quickRepairs shortens the minutes for which repairs wait.
const quickRepairs = "-D hdds.heartbeat.interval=1s -D ozone.scm.stale.node.interval=8s -D ozone.scm.dead.node.interval=10s " +
	"-D hdds.scm.replication.thread.interval=1s -D mini.om.replication.settle=1s -D mini.om.encoding.after=1s "

// newServerCluster returns machines with these numbers of disks. The test must be in its own mount namespace.
func newServerCluster(t *testing.T, disks ...int) *serverCluster {
	network := harness.NetworkFor(t)
	c := &serverCluster{t: t, net: network, dir: t.TempDir(), objects: map[[2]string][]byte{}, diskBytes: 2 << 30}
	for _, count := range disks {
		c.addMachine(count)
	}
	return c
}

func (c *serverCluster) addMachine(disks int) *serverMachine {
	home := filepath.Join(c.dir, fmt.Sprint("node", len(c.all)+1))
	m := &serverMachine{c, harness.NewMachine(c.t, c.net, home, disks, c.diskBytes)}
	m.Env = []string{"MINIO_ROOT_USER=admin", "MINIO_ROOT_PASSWORD=admin-password",
		"OZONE_ADMIN_KEY=" + strings.Repeat("a", 64), "OZONE_BACKUP_PASSWORD=a-long-backup-password",
		"MC_HOST_store=http://admin:admin-password@localhost:9000"}
	if !c.isKeyless {
		m.Env = append(m.Env, "OZONE_SSE_KEYS=k1:"+strings.Repeat("E", 43)+"=")
	}
	c.all = append(c.all, m)
	return m
}

func (c *serverCluster) line() (line string) {
	if len(c.all) == 1 {
		return c.all[0].Folders()
	}
	for _, m := range c.all {
		line += " http://" + m.Host + m.Folders()
	}
	return line
}

// start runs "ozone server" with the words as its arguments. The variables apply only to this start.
func (m *serverMachine) start(words string, variables ...string) {
	if m.hasExited() {
		m.Kill() // forgets the result
	}
	usual := m.Env
	m.Args, m.Env = strings.Fields("server "+words), slices.Concat(usual, variables)
	check(m.t, m.Start())
	m.Env = usual
}

func (m *serverMachine) hasExited() bool {
	_, ended := m.Ended()
	return ended || !m.Running()
}

// serves waits until the server has started or exited, and reports which.
func (m *serverMachine) serves() bool {
	m.t.Helper()
	testenv.EventuallyWithin(m.t, 2*time.Minute, m.Name+" starts or exits", func() (any, bool) {
		return nil, m.hasExited() || m.Probe(m.t.Context()) == nil
	})
	return !m.hasExited()
}

func (c *serverCluster) wantServing(machines ...*serverMachine) {
	c.t.Helper()
	for _, m := range machines {
		if !m.serves() {
			c.t.Fatalf("%s has exited", m.Name)
		}
	}
}

// refuses checks that a start fails with one line, which has the text.
func (m *serverMachine) refuses(text, args string, variables ...string) {
	m.t.Helper()
	m.start(args, variables...)
	m.awaitExit(text)
}

// awaitExit waits until the server has failed with the text, without having served S3.
func (m *serverMachine) awaitExit(text string) {
	m.t.Helper()
	if m.serves() {
		m.t.Fatalf("%s serves S3, want it to fail with %q", m.Name, text)
	}
	if m.Wait() == nil {
		m.t.Fatalf("%s has ended without an error, want it to fail with %q", m.Name, text)
	}
	if log := m.Log(); !strings.Contains(log, text) {
		m.t.Fatalf("want %q in the log of %s:\n%s", text, m.Name, log)
	}
}

func (m *serverMachine) awaitLog(text string) {
	m.t.Helper()
	testenv.EventuallyWithin(m.t, time.Minute, text, func() (any, bool) { return nil, strings.Contains(m.Log(), text) })
}

func (m *serverMachine) stop() {
	m.t.Helper()
	m.stopTogether(m)
}

func (c *serverCluster) stopTogether(machines ...*serverMachine) {
	c.t.Helper()
	for _, m := range machines {
		check(c.t, m.Signal(syscall.SIGTERM))
	}
	for _, m := range machines {
		if err := m.Wait(); err != nil {
			c.t.Fatalf("%s has stopped with %v", m.Name, err)
		}
	}
}

// await repeats a command until it succeeds and prints the texts, and returns its output.
func (m *serverMachine) await(words string, texts ...string) (output string) {
	m.t.Helper()
	testenv.EventuallyWithin(m.t, 3*time.Minute, fmt.Sprintf("%q from %s", texts, words), func() (any, bool) {
		out, err := m.Command(strings.Fields(words)...).CombinedOutput()
		output = string(out)
		return output, err == nil && harness.ContainsAll(output, texts)
	})
	return output
}

// createUserAndBucket prepares the store for write.
func (m *serverMachine) createUserAndBucket() {
	m.await("mc mb --with-versioning store/bucket")
	m.await("mc admin user add store alice alice-password")
	m.await("mc admin policy attach store readwrite --user alice")
}

// s3 returns a client that repeats no request.
func (m *serverMachine) s3() *minio.Client {
	s3, err := minio.New(m.Host+":9000", &minio.Options{Region: "us-east-1", MaxRetries: 1, Transport: &http.Transport{},
		Creds: credentials.NewStaticV4("alice", "alice-password", "")})
	check(m.t, err)
	return s3
}

// write adds versions to a small and a large object. They are encrypted if the cluster has a key.
func (m *serverMachine) write() {
	m.t.Helper()
	check(m.t, m.tryWrite())
}

func (m *serverMachine) tryWrite() error {
	var options minio.PutObjectOptions
	if !m.isKeyless {
		options.ServerSideEncryption = encrypt.NewSSE()
	}
	for key, size := range map[string]int{"small": 100, "large": 3 << 20} {
		body := bytes.Repeat([]byte(fmt.Sprintf("%08x", rand.Uint32())), size/8)
		info, err := m.s3().PutObject(m.t.Context(), "bucket", key, bytes.NewReader(body), int64(len(body)), options)
		if err != nil {
			return err
		}
		m.objects[[2]string{key, info.VersionID}] = body
	}
	return nil
}

// readAll reads every version that was written through any machine.
func (m *serverMachine) readAll() {
	m.t.Helper()
	for name, want := range m.objects {
		object, err := m.s3().GetObject(m.t.Context(), "bucket", name[0], minio.GetObjectOptions{VersionID: name[1]})
		check(m.t, err)
		got, err := io.ReadAll(object)
		if err != nil {
			m.t.Fatalf("%v on %v: got error %v, want none", name, m.Name, err)
		}
		if !bytes.Equal(got, want) {
			m.t.Fatalf("%v on %v: got %d bytes that differ from the %d wanted", name, m.Name, len(got), len(want))
		}
	}
}

// awaitProtection waits until the status claims that a machine may fail.
func (m *serverMachine) awaitProtection() {
	m.t.Helper()
	m.await("admin status", "Survives the loss of any 1 disk or 1 machine")
}

// awaitMaintenanceStatus waits for an answer to MinIO's question whether this machine may be taken down.
func (m *serverMachine) awaitMaintenanceStatus(want int) {
	m.t.Helper()
	direct := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	testenv.EventuallyWithin(m.t, time.Minute, fmt.Sprint("the status ", want), func() (any, bool) {
		resp, err := direct.Head("http://" + m.Host + ":9000/minio/health/cluster?maintenance=true")
		check(m.t, err)
		check(m.t, resp.Body.Close())
		return resp.Status, resp.StatusCode == want
	})
}
