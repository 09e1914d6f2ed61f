// Package integration tests the real programs. It builds them, runs clusters of processes on loopback
// ports, kills, stops and freezes processes, and waits until they are ready. Benchmarks use it too.
package integration

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/internal/daemon"
)

// readyTimeout is how long a process may take until it is ready (/readyz). It is generous, because the
// machine may be busy with other tests.
const readyTimeout = 60 * time.Second

// modulePath is the import path of this module. The programs are in folders below cmd.
const modulePath = "github.com/mini-ozone/mini-ozone"

// servers are the programs of a cluster.
var servers = []string{"om", "datanode", "s3g"}

// Build compiles om, datanode and s3g into dir as `make build` does, with further flags for the go
// command such as "-tags=failpoints".
func Build(ctx context.Context, dir string, flags ...string) error {
	return compile(ctx, dir, servers, flags...)
}

// BuildAll is like Build, and also compiles ozone.
func BuildAll(ctx context.Context, dir string) error {
	return compile(ctx, dir, append([]string{"ozone"}, servers...))
}

// compile builds programs without symbol tables, which links faster.
func compile(ctx context.Context, dir string, programs []string, flags ...string) error {
	args := append([]string{"build", "-ldflags", "-s -w", "-o", dir + string(filepath.Separator)}, flags...)
	for _, program := range programs {
		args = append(args, modulePath+"/cmd/"+program)
	}
	_, err := goCommand(ctx, args...)
	return err
}

// Options describe a Cluster.
type Options struct {
	Bin       string // directory with the programs
	Dir       string // data and logs; Start makes a temporary directory if it is empty
	Datanodes int    // 0: three
	OMs       int    // 0: one, without a service; else the oms of service "omservice"
	Gateways  int    // 0: one
	// Conf has configuration keys for all processes. They override those that Start sets.
	Conf map[string]string
	// Env returns additional environment variables for a process. It may be nil.
	Env func(process string) []string
	// Network gives each process its own node and address. If it is nil, all processes use loopback.
	Network *Network
	// Nodes names the node of each process that shares one with other processes.
	Nodes map[string]string
}

// Service is the name of the service that several oms of a Cluster form.
const Service = "omservice"

// Cluster has the processes of the oms, datanodes and gateways. Ports are chosen once, so a restarted
// process has the same addresses.
type Cluster struct {
	OMs       []*Process // named om1, om2, … where there are several, as their node ids
	Datanodes []*Process
	S3Gs      []*Process
	// OM and S3G are the first of each.
	OM, S3G *Process
	// OMAddress is the RPC address of the first om, Endpoint the URL of the first gateway.
	OMAddress, Endpoint string
	// OMAddresses and Endpoints are those of all, in order.
	OMAddresses, Endpoints []string
	// Settings are the -D settings of every process, for clients of the cluster.
	Settings []string

	releasePorts func()
}

// Start starts a cluster for a test, and kills its processes at the end. If the test has failed, it
// shows the end of their logs.
func Start(tb testing.TB, o Options) *Cluster {
	tb.Helper()
	if o.Dir == "" {
		o.Dir = tb.TempDir()
	}
	c, err := Launch(tb.Context(), o)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		c.Kill()
		for _, p := range c.All() {
			if tb.Failed() {
				tb.Logf("%s: end of the log:\n%s", p.Name, p.Tail(4<<10))
			}
		}
	})
	return c
}

// Launch starts a cluster and waits until every process is ready. If one does not become ready, Launch
// kills all of them. Options.Dir is required.
func Launch(ctx context.Context, o Options) (*Cluster, error) {
	c, err := NewCluster(o)
	if err != nil {
		return nil, err
	}
	for _, p := range c.All() {
		if err := p.Start(); err != nil {
			c.Kill()
			return nil, err
		}
	}
	if err := c.WaitReady(ctx); err != nil {
		c.Kill()
		return nil, err
	}
	return c, nil
}

// NewCluster chooses the ports and arguments of the processes, and starts none.
func NewCluster(o Options) (*Cluster, error) {
	if o.Datanodes == 0 {
		o.Datanodes = 3
	}
	replication := 1
	if o.Datanodes >= 3 {
		replication = 3
	}
	ports, release, err := takePorts(3*max(o.OMs, 1) + 2*max(o.Gateways, 1) + 2*o.Datanodes)
	if err != nil {
		return nil, err
	}
	c := &Cluster{releasePorts: release}
	l := layout{o: o, ports: ports, shared: []string{
		"ozone.server.default.replication=" + strconv.Itoa(replication),
		"hdds.heartbeat.interval=500ms",
	}}
	if err := l.findHosts(); err != nil {
		release()
		return nil, err
	}
	l.placeOMs(c)
	for k, v := range o.Conf {
		l.shared = append(l.shared, k+"="+v)
	}
	c.Settings = l.shared
	l.addOMs(c)
	for i := range max(o.Gateways, 1) {
		name := numbered("s3g", i, o.Gateways)
		s3, web := l.port(name), l.port(name)
		c.Endpoints = append(c.Endpoints, "http://"+s3)
		c.S3Gs = append(c.S3Gs, l.process(name, "s3g", web,
			"ozone.s3g.http-address="+s3, "ozone.s3g.webadmin.http-address="+web))
	}
	for i := range o.Datanodes {
		name := datanodeName(i)
		data, web := l.port(name), l.port(name)
		host, port, _ := net.SplitHostPort(data) // made by port
		c.Datanodes = append(c.Datanodes, l.process(name, "datanode", web, "hdds.datanode.dir="+filepath.Join(o.Dir, name),
			"hdds.datanode.hostname="+host, "hdds.container.ipc.port="+port, "hdds.datanode.http-address="+web))
	}
	c.OM, c.S3G = c.OMs[0], c.S3Gs[0]
	c.OMAddress, c.Endpoint = c.OMAddresses[0], c.Endpoints[0]
	return c, nil
}

// NewOneMachine is like NewCluster for `ozone local run` with the given data folders. Its only process is Cluster.OM.
func NewOneMachine(o Options, folders string) (*Cluster, error) {
	ports, release, err := takePorts(2)
	if err != nil {
		return nil, err
	}
	p := &Process{Name: "ozone", log: filepath.Join(o.Dir, "ozone.log"), path: filepath.Join(o.Bin, "ozone")}
	p.args = []string{"local", "run", "--data-dir", folders,
		"--s3g-port", strconv.Itoa(ports[0]), "--om-port", strconv.Itoa(ports[1])}
	for key, value := range o.Conf {
		p.args = append(p.args, "-D", key+"="+value)
	}
	c := &Cluster{OMs: []*Process{p}, OM: p, releasePorts: release}
	c.Endpoint, c.OMAddress = fmt.Sprintf("http://127.0.0.1:%d", ports[0]), fmt.Sprintf("127.0.0.1:%d", ports[1])
	c.Endpoints, c.OMAddresses = []string{c.Endpoint}, []string{c.OMAddress}
	c.Settings = []string{"ozone.om.address=" + c.OMAddress}
	return c, nil
}

// numbered returns name if the number of such processes is not set (of is 0), else name with a number
// from 1.
func numbered(name string, i, of int) string {
	if of == 0 {
		return name
	}
	return name + strconv.Itoa(i+1)
}

func datanodeName(i int) string { return fmt.Sprintf("datanode%d", i) }

// layout assigns addresses and creates processes.
type layout struct {
	o      Options
	ports  []int
	hosts  map[string]string // of processes, on Options.Network
	shared []string          // settings of every process
}

// findHosts creates the nodes of the network.
func (l *layout) findHosts() (err error) {
	if l.o.Network == nil {
		return nil
	}
	var names []string
	for i := range max(l.o.OMs, 1) {
		names = append(names, numbered("om", i, l.o.OMs))
	}
	for i := range max(l.o.Gateways, 1) {
		names = append(names, numbered("s3g", i, l.o.Gateways))
	}
	for i := range l.o.Datanodes {
		names = append(names, datanodeName(i))
	}
	l.hosts = map[string]string{}
	for _, name := range names {
		if l.hosts[name], err = l.o.Network.Node(cmp.Or(l.o.Nodes[name], name)); err != nil {
			return err
		}
	}
	return nil
}

// port returns the next free address of a process.
func (l *layout) port(process string) string {
	host := "127.0.0.1"
	if own, ok := l.hosts[process]; ok {
		host = own
	}
	next := l.ports[0]
	l.ports = l.ports[1:]
	return net.JoinHostPort(host, strconv.Itoa(next))
}

func (l *layout) process(name, program, http string, own ...string) *Process {
	p := &Process{Name: name, HTTP: http, log: filepath.Join(l.o.Dir, name+".log")}
	args := []string{filepath.Join(l.o.Bin, program)}
	if node := l.o.Nodes[name]; node != "" {
		args = append(args, "-D", "mini.machine.name="+node)
	}
	for _, d := range append(append([]string{}, own...), l.shared...) {
		args = append(args, "-D", d)
	}
	if l.o.Network != nil {
		args = l.o.Network.Command(cmp.Or(l.o.Nodes[name], name), args...)
	}
	p.path, p.args = args[0], args[1:]
	if l.o.Env != nil {
		p.Env = l.o.Env(name)
	}
	return p
}

// placeOMs chooses the addresses of the oms and configures all servers with them.
func (l *layout) placeOMs(c *Cluster) {
	if l.o.OMs == 0 {
		c.OMAddresses = []string{l.port(numbered("om", 0, 0))}
		l.shared = append(l.shared, "ozone.om.address="+c.OMAddresses[0])
		return
	}
	var ids []string
	for i := range l.o.OMs {
		id := numbered("om", i, l.o.OMs)
		rpc, raft := l.port(id), l.port(id)
		_, port, _ := net.SplitHostPort(raft) // made by port
		ids, c.OMAddresses = append(ids, id), append(c.OMAddresses, rpc)
		l.shared = append(l.shared, "ozone.om.address."+Service+"."+id+"="+rpc, "ozone.om.ratis.port."+Service+"."+id+"="+port)
	}
	l.shared = append(l.shared, "ozone.om.service.ids="+Service, "ozone.om.nodes."+Service+"="+strings.Join(ids, ","))
}

func (l *layout) addOMs(c *Cluster) {
	for i := range max(l.o.OMs, 1) {
		name := numbered("om", i, l.o.OMs)
		web := l.port(name)
		own := []string{"ozone.om.http-address=" + web, "ozone.om.db.dirs=" + filepath.Join(l.o.Dir, name)}
		if l.o.OMs > 0 {
			own = append(own, "ozone.om.node.id="+name)
		}
		c.OMs = append(c.OMs, l.process(name, "om", web, own...))
	}
}

// Kill kills every process and releases the ports.
func (c *Cluster) Kill() {
	for _, p := range c.All() {
		p.Kill()
	}
	c.releasePorts()
}

// All returns the processes in the order in which they start: oms, datanodes, gateways.
func (c *Cluster) All() []*Process {
	return slices.Concat(c.OMs, c.Datanodes, c.S3Gs)
}

// Leader returns the index of the leader in OMs. It asks the running oms for their metrics. A frozen or
// isolated leader may not know that it has been replaced, so of two leaders the one with the higher
// term counts.
func (c *Cluster) Leader(ctx context.Context) (int, error) {
	best, bestTerm := -1, -1.0
	var last error
	for i, p := range c.OMs {
		if !p.Running() {
			continue
		}
		m, err := p.Metrics(ctx, "ozone_om_leader", "ozone_om_raft_term")
		if err != nil {
			last = err
			continue
		}
		if m["ozone_om_leader"] == 1 && m["ozone_om_raft_term"] > bestTerm {
			best, bestTerm = i, m["ozone_om_raft_term"]
		}
	}
	if best < 0 {
		return 0, fmt.Errorf("no om leads (%v)", last)
	}
	return best, nil
}

// WaitLeader waits until there is a leader and returns its index in OMs.
func (c *Cluster) WaitLeader(ctx context.Context) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	retry := time.NewTicker(20 * time.Millisecond) // other processes can only be polled
	defer retry.Stop()
	for {
		i, err := c.Leader(ctx)
		if err == nil {
			return i, nil
		}
		select {
		case <-ctx.Done():
			return 0, err
		case <-retry.C:
		}
	}
}

// WaitReady waits until every process is ready. If a process has ended, it returns an error at once,
// because the others may be waiting for that process.
func (c *Cluster) WaitReady(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	all, ctx := errgroup.WithContext(ctx)
	for _, p := range c.All() {
		all.Go(func() error {
			if err := p.waitReady(ctx); err != nil {
				return fmt.Errorf("%s is not ready: %w\n%s", p.Name, err, p.Tail(2<<10))
			}
			return nil
		})
	}
	return all.Wait()
}

// Process is one program of a cluster. Its methods must not be called concurrently.
type Process struct {
	Name string // "om" or "om1", "datanode0", "s3g" or "s3g1"
	HTTP string // address of /readyz and /metrics
	// Env is added to the environment when the process starts, such as
	// "MINI_OZONE_FAILPOINTS=om/before-apply=kill".
	Env []string

	path string
	args []string
	log  string
	cmd  *exec.Cmd
	done chan error // gets the result when the process has ended

	earlierLog int64 // the size of the log at the last start
}

// RunThrough makes Start run another command, which gets the program and its arguments as further arguments.
func (p *Process) RunThrough(command ...string) {
	p.path, p.args = command[0], slices.Concat(command[1:], []string{p.path}, p.args)
}

// Start runs the program, always with the same arguments, and appends its output to the log.
func (p *Process) Start() error {
	if p.cmd != nil {
		return errors.New(p.Name + " is running")
	}
	log, err := os.OpenFile(p.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o640)
	if err != nil {
		return err
	}
	defer log.Close()
	p.earlierLog = p.logSize()
	cmd := exec.Command(p.path, p.args...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.Env = append(os.Environ(), p.Env...)
	cmd.SysProcAttr = childAttributes()
	if err := cmd.Start(); err != nil {
		return err
	}
	p.cmd, p.done = cmd, make(chan error, 1)
	go func() { p.done <- cmd.Wait() }()
	return nil
}

func (p *Process) logSize() int64 {
	info, err := os.Stat(p.log)
	if err != nil {
		return 0
	}
	return info.Size()
}

// WaitMain waits until a running process has logged its first line, has ended, or should have been ready. Until then,
// the program may still be loading, and SIGTERM would kill it.
func (p *Process) WaitMain() {
	for began := time.Now(); p.Running() && p.logSize() == p.earlierLog && time.Since(began) < readyTimeout; {
		if _, ended := p.Ended(); ended {
			return
		}
		time.Sleep(time.Millisecond) // another process can only be polled
	}
}

// Kill kills the process (SIGKILL), as in a crash, and waits until it has ended.
func (p *Process) Kill() {
	if p.cmd != nil {
		_ = p.cmd.Process.Kill() // it may have ended by itself
		<-p.done
		p.cmd = nil
	}
}

// Stop stops the process (SIGTERM), like an operator. It returns an error if the process fails or takes
// longer than a minute.
func (p *Process) Stop() error {
	if p.cmd == nil {
		return nil
	}
	if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	select {
	case err := <-p.done:
		p.cmd = nil
		return err
	case <-time.After(time.Minute):
		p.Kill()
		return fmt.Errorf("%s did not stop", p.Name)
	}
}

// Ended reports whether a process that was started has ended by itself, and with which error.
func (p *Process) Ended() (how error, ended bool) {
	if p.cmd == nil {
		return nil, false
	}
	select {
	case how = <-p.done:
		p.done <- how
		return how, true
	default:
		return nil, false
	}
}

// Running reports whether the process was started and neither killed nor stopped.
func (p *Process) Running() bool { return p.cmd != nil }

// PID returns the process id. The process must be running.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Freeze stops the process (SIGSTOP) until Thaw, like a machine that hangs. It returns when every
// thread has stopped, which takes some time on a busy machine.
func (p *Process) Freeze() error {
	if err := p.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	return waitStopped(p.cmd.Process.Pid)
}

// Thaw continues a frozen process.
func (p *Process) Thaw() error { return p.cmd.Process.Signal(syscall.SIGCONT) }

// WaitReady waits until the process is ready.
func (p *Process) WaitReady(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	return p.waitReady(ctx)
}

func (p *Process) waitReady(ctx context.Context) error {
	retry := time.NewTicker(20 * time.Millisecond) // another process can only be polled
	defer retry.Stop()
	for {
		err := daemon.Probe(ctx, p.HTTP)
		if err == nil {
			return nil
		}
		select {
		case end := <-p.done:
			p.done <- end
			return fmt.Errorf("it ended: %v", end)
		case <-ctx.Done():
			return err
		case <-retry.C:
		}
	}
}

// metricsTimeout limits a request for metrics, because the process may be frozen.
const metricsTimeout = 2 * time.Second

// Metrics returns the values of the given series without labels on /metrics.
func (p *Process) Metrics(ctx context.Context, names ...string) (map[string]float64, error) {
	ctx, cancel := context.WithTimeout(ctx, metricsTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+p.HTTP+"/metrics", nil)
	if err != nil {
		return nil, err
	}
	resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	out := map[string]float64{}
	lines := bufio.NewScanner(resp.Body)
	for lines.Scan() {
		name, value, _ := strings.Cut(lines.Text(), " ")
		if slices.Contains(names, name) {
			if out[name], err = strconv.ParseFloat(value, 64); err != nil {
				return nil, fmt.Errorf("%s: metric %s: %w", p.Name, name, err)
			}
		}
	}
	return out, lines.Err()
}

// Tail returns the last n bytes of the log.
func (p *Process) Tail(n int) string {
	log, err := os.ReadFile(p.log)
	if err != nil {
		return err.Error()
	}
	return string(log[max(0, len(log)-n):])
}

// takePorts returns n unused ports and reserves them until release is called, so that a process finds
// its port free after a restart. To reserve a block of ports, it listens on the first one. The blocks
// are below the range that outgoing connections use.
func takePorts(n int) (ports []int, release func(), err error) {
	const low, blocks, size, tries = 20_000, 180, 64, 1000
	if n >= size {
		return nil, nil, fmt.Errorf("%d ports are more than a block of %d has", n, size)
	}
	for range tries {
		first := low + size*rand.IntN(blocks)
		l, err := listenOn(first)
		if err != nil {
			continue
		}
		if ports, err = freePorts(first+1, n); err == nil {
			return ports, func() { _ = l.Close() }, nil
		}
		_ = l.Close()
	}
	return nil, nil, fmt.Errorf("no %d free ports found in %d tries", n, tries)
}

// freePorts returns n ports, starting with first, or an error if another program listens on one of
// them.
func freePorts(first, n int) ([]int, error) {
	var ports []int
	for port := first; port < first+n; port++ {
		l, err := listenOn(port)
		if err != nil {
			return nil, err
		}
		_ = l.Close()
		ports = append(ports, port)
	}
	return ports, nil
}

func listenOn(port int) (net.Listener, error) { return net.Listen("tcp", ":"+strconv.Itoa(port)) }
