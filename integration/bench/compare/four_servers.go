package compare

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/security/keyfile"
)

// machines are four network namespaces, on which a cluster of each store runs on equal terms: erasure coding 2+2,
// signed requests, and TLS on every connection. The client uses the first machine, except for store.readEverywhere.
type machines struct {
	// scheme is "https", or "http" for a store without certificates. Mini Ozone encrypts between its servers even then.
	scheme    string
	network   *harness.Network
	addresses []string
	dir       string // has the certificate, and the data of all stores
	stores    int    // how many have been started
}

const machineCount = 4

// machineJobs returns the rows of the comparison on four servers.
func machineJobs() (jobs []job) {
	for _, j := range []job{{size: meter.Small, callers: 1}, {size: meter.Small, callers: 32},
		{size: 1 << 20, callers: 8}, {size: meter.Large, callers: 1}, {size: meter.Large, callers: 4}} {
		jobs = append(jobs, j, job{get: true, size: j.size, callers: j.callers})
	}
	return append(jobs, job{parts: true, size: meter.Large, callers: 1})
}

// runOnMachines compares stores whose machines are connected by links with a delay in each direction.
func runOnMachines(ctx context.Context, paths []string, scheme string, delay time.Duration, rounds int,
	length time.Duration, jobs []job) (err error) {
	m := machines{scheme: scheme}
	if m.network, err = harness.NewNetwork(); err != nil {
		return err
	}
	defer m.network.Close()
	if m.dir, err = os.MkdirTemp("", "compare-*"); err != nil {
		return err
	}
	defer os.RemoveAll(m.dir)
	for i := range machineCount {
		address, err := m.network.Node(strconv.Itoa(i))
		if err != nil {
			return err
		}
		m.addresses = append(m.addresses, address)
	}
	if delay > 0 {
		stop, err := m.network.Delay(delay)
		if err != nil {
			return err
		}
		defer stop()
	}
	if err := m.createKeys(); err != nil {
		return err
	}
	return run(ctx, paths, m.start, rounds, length, jobs)
}

// createKeys writes the keys of secure mode and a certificate, which this process and its children then trust.
func (m *machines) createKeys() error {
	if err := os.Mkdir(m.key(""), 0o700); err != nil {
		return err
	}
	out, err := exec.Command("openssl", "req", "-x509", "-nodes", "-newkey", "rsa:2048", "-subj", "/CN=compare",
		"-addext", "subjectAltName=IP:"+strings.Join(m.addresses, ",IP:"),
		"-keyout", m.key("private.key"), "-out", m.key("public.crt")).CombinedOutput()
	if err != nil {
		return fmt.Errorf("openssl: %w: %s", err, out)
	}
	_, _, adminErr := keyfile.LoadOrCreate(m.key("admin.key"))
	_, _, secretErr := keyfile.LoadOrCreate(m.key("secret.key"))
	return errors.Join(adminErr, secretErr, os.Setenv("SSL_CERT_FILE", m.key("public.crt")))
}

func (m *machines) key(name string) string { return filepath.Join(m.dir, "keys", name) }

// start runs a cluster. path is the program minio or ozone, or a directory with the programs of separate servers.
func (m *machines) start(ctx context.Context, path string) (*store, error) {
	dir, err := os.MkdirTemp(m.dir, "store-*")
	if err != nil {
		return nil, err
	}
	m.stores++
	port := 9000 + 1000*m.stores // "ozone server" also uses ports above that of S3
	if name := filepath.Base(path); name == "minio" || name == "ozone" {
		return m.startFromOneLine(ctx, path, dir, port)
	}
	c, err := harness.Launch(ctx, m.ozoneOptions(path, dir, port))
	if err != nil {
		return nil, err
	}
	return newStore(ctx, path, m.endpoint(port), c.All(), c.Close)
}

func (m *machines) endpoint(port int) string {
	return fmt.Sprintf("%s://%s:%d", m.scheme, m.addresses[0], port)
}

// ozoneOptions puts a datanode on each machine, and the gateway on the first. The three oms are on the other machines,
// so that the result does not depend on which om leads.
func (m *machines) ozoneOptions(programs, dir string, port int) harness.Options {
	bin, settings := splitSettings(programs)
	maps.Copy(settings, map[string]string{
		"mini.om.encoding.default":    "rs-2-2-1024k",
		"ozone.security.enabled":      "true",
		"ozone.admin.key.file":        m.key("admin.key"),
		"ozone.om.s3.secret.key.file": m.key("secret.key"),
		"mini.s3g.root.access.key":    harness.RootUser,
		"mini.s3g.root.secret.key":    harness.RootPassword,
		"mini.s3g.tls.cert.file":      m.key("public.crt"),
		"mini.s3g.tls.key.file":       m.key("private.key"),
		"ozone.s3g.https-address":     fmt.Sprintf("%s:%d", m.addresses[0], port),
	})
	return harness.Options{
		Kind: harness.Separate, Bin: bin, Dir: dir, Conf: settings, OMs: 3, Datanodes: machineCount, Network: m.network,
		Nodes: map[string]string{"s3g": "0", "om1": "1", "om2": "2", "om3": "3",
			"datanode0": "0", "datanode1": "1", "datanode2": "2", "datanode3": "3"},
	}
}

// startFromOneLine gives each machine the same command line, which both MinIO and Mini Ozone understand.
func (m *machines) startFromOneLine(ctx context.Context, program, dir string, port int) (*store, error) {
	certificates := m.key("")
	if m.scheme == "http" {
		certificates = filepath.Join(dir, "no-certificates")
	}
	args := []string{"server", "--quiet", "--certs-dir", certificates, "--address", fmt.Sprint(":", port)}
	for i, address := range m.addresses {
		disk := fmt.Sprintf("%s/machine%d/mnt/disks/disk1", dir, i)
		args = append(args, fmt.Sprintf("%s://%s:%d%s", m.scheme, address, port, disk))
	}
	var servers []*harness.Process
	stop := func() (err error) {
		for _, p := range servers {
			err = errors.Join(err, p.Close())
		}
		return err
	}
	for i := range machineCount {
		p := harness.NewProcess(fmt.Sprint("server", i), dir, program, args...)
		p.Wrapper = m.network.Command(strconv.Itoa(i))
		p.Env = append(meter.ServerEnv(), "HOME="+dir, "MINIO_STORAGE_CLASS_STANDARD=EC:2",
			"OZONE_ADMIN_KEY="+strings.Repeat("a", 64))
		servers = append(servers, p)
		if err := p.Start(); err != nil {
			return nil, errors.Join(err, stop())
		}
	}
	s, err := newStore(ctx, program, m.endpoint(port), servers, stop)
	if err != nil {
		return nil, err
	}
	for _, address := range m.addresses[1:] {
		s.otherEndpoints = append(s.otherEndpoints, fmt.Sprintf("%s://%s:%d", m.scheme, address, port))
	}
	return s, nil
}
