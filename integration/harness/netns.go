package harness

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// Network gives each process of a cluster its own network namespace and address. All are connected to
// one switch, so that tests can cut the links between them. The test itself is connected too, and
// always reaches all of them. The switch is in another namespace, where the firewall rules of this
// machine do not apply.
//
// Network needs root, iproute2 and iptables. NewNetwork removes the namespaces of tests that have died.
// The methods are safe for concurrent use.
type Network struct {
	prefix string // of its namespaces, with the process id
	uplink string // this process's interface on the switch
	subnet int    // third byte of its addresses

	mu    sync.Mutex
	nodes map[string]string // name → address
}

// Fault is what happens to packets on a cut link.
type Fault int

const (
	Drop  Fault = iota // packets are lost
	Reset              // TCP connections are reset
)

const (
	netnsMark = "mozone-"                    // prefix of the names of all our namespaces
	netnsLock = "/tmp/mini-ozone-netns.lock" // locked while networks are created and removed
)

var networks atomic.Int64 // the number of networks of this process, for unique names

// NewNetwork creates a network without nodes. The error names what the machine lacks.
func NewNetwork() (*Network, error) {
	if os.Geteuid() != 0 {
		return nil, errors.New("network namespaces need root")
	}
	for _, tool := range []string{"ip", "iptables"} {
		if _, err := exec.LookPath(tool); err != nil {
			return nil, err
		}
	}
	unlock, err := lockFile(netnsLock, syscall.LOCK_EX)
	if err != nil {
		return nil, err
	}
	defer unlock()
	removeStaleNetworks()
	n := &Network{nodes: map[string]string{}}
	serial := networks.Add(1)
	n.prefix = fmt.Sprintf("%s%d-%d-", netnsMark, os.Getpid(), serial)
	n.uplink = fmt.Sprintf("mo%x-%d", os.Getpid(), serial)
	if n.subnet, err = freeSubnet(); err != nil {
		return nil, err
	}
	if err := n.wire(); err != nil {
		return nil, errors.Join(err, n.remove())
	}
	return n, nil
}

// NetworkFor returns a network that is removed at the end of the test. It skips the test if there can be none.
func NetworkFor(t *testing.T) *Network {
	t.Helper()
	ChangesInterfaces(t)
	n, err := NewNetwork()
	if err != nil {
		testenv.Unavailable(t, "cannot make network namespaces: "+err.Error())
	}
	t.Cleanup(func() { check(t, n.Close()) })
	return n
}

// wire creates the switch and connects the test to it.
func (n *Network) wire() error {
	sw := n.namespace("switch")
	return ip(
		"netns add "+sw,
		"-n "+sw+" link add br0 type bridge forward_delay 0",
		"-n "+sw+" link set br0 up",
		"link add "+n.uplink+" type veth peer name test netns "+sw,
		"-n "+sw+" link set test master br0 up",
		"addr add "+n.address(1)+"/24 dev "+n.uplink,
		"link set "+n.uplink+" up",
	)
}

// Node returns the address of a node, and creates the node if it is new.
func (n *Network) Node(name string) (string, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if addr, ok := n.nodes[name]; ok {
		return addr, nil
	}
	id := len(n.nodes) + 2
	ns, port, addr := n.namespace(name), "port"+strconv.Itoa(id), n.address(id)
	err := ip(
		"netns add "+ns,
		"link add eth0 netns "+ns+" type veth peer name "+port+" netns "+n.namespace("switch"),
		"-n "+n.namespace("switch")+" link set "+port+" master br0 up",
		"-n "+ns+" addr add "+addr+"/24 dev eth0",
		"-n "+ns+" link set eth0 up",
		"-n "+ns+" link set lo up",
	)
	if err != nil {
		return "", err
	}
	n.nodes[name] = addr
	return addr, nil
}

// Command returns the command line that runs args on a node.
func (n *Network) Command(node string, args ...string) []string {
	return append([]string{"ip", "netns", "exec", n.namespace(node)}, args...)
}

// Cut cuts the links to node at from the other nodes. What it sends to them still arrives. To cut both
// directions, call Cut for both ends.
func (n *Network) Cut(at string, how Fault, from ...string) error {
	if len(from) == 0 {
		return nil
	}
	n.mu.Lock()
	addrs := make([]string, len(from))
	for i, name := range from {
		addrs[i] = n.nodes[name]
	}
	n.mu.Unlock()
	rule := []string{"-A", "INPUT", "-s", strings.Join(addrs, ","), "-j", "DROP"}
	if how == Reset {
		rule = []string{"-A", "INPUT", "-s", strings.Join(addrs, ","), "-p", "tcp", "-j", "REJECT", "--reject-with", "tcp-reset"}
	}
	return n.iptables(at, rule...)
}

// Split cuts all links between two groups of nodes, in both directions.
func (n *Network) Split(how Fault, one, other []string) error {
	var errs []error
	for _, a := range one {
		errs = append(errs, n.Cut(a, how, other...))
	}
	for _, b := range other {
		errs = append(errs, n.Cut(b, how, one...))
	}
	return errors.Join(errs...)
}

// Heal restores all links.
func (n *Network) Heal() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	var errs []error
	for name := range n.nodes {
		errs = append(errs, n.iptables(name, "-F", "INPUT"))
	}
	return errors.Join(errs...)
}

// Close removes everything. Processes on the network should have ended.
func (n *Network) Close() error {
	unlock, err := lockFile(netnsLock, syscall.LOCK_EX)
	if err != nil {
		return err
	}
	defer unlock()
	return n.remove()
}

func (n *Network) remove() error {
	var errs []error
	for _, ns := range namespaces() {
		if strings.HasPrefix(ns, n.prefix) {
			errs = append(errs, ip("netns del "+ns)) // also removes its end of each link, and with it the other end
		}
	}
	return errors.Join(errs...)
}

func (n *Network) namespace(node string) string { return n.prefix + node }

// address returns the address of a host. 198.18.0.0/15 is reserved for network tests (RFC 2544), so
// nothing else uses it.
func (n *Network) address(host int) string { return fmt.Sprintf("198.18.%d.%d", n.subnet, host) }

func (n *Network) iptables(node string, args ...string) error {
	return execute(append([]string{"ip", "netns", "exec", n.namespace(node), "iptables", "-w"}, args...)...)
}

// freeSubnet returns a subnet that no interface uses. Every network has an interface in this namespace,
// and the caller has the lock.
func freeSubnet() (int, error) {
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return 0, err
	}
	used := map[int]bool{}
	for _, a := range addrs {
		if n, ok := a.(*net.IPNet); ok {
			if v4 := n.IP.To4(); v4 != nil && v4[0] == 198 && v4[1] == 18 {
				used[int(v4[2])] = true
			}
		}
	}
	for i := range 256 {
		if !used[i] {
			return i, nil
		}
	}
	return 0, errors.New("all subnets of 198.18.0.0/16 are in use")
}

// removeStaleNetworks removes the networks of processes that no longer exist.
func removeStaleNetworks() {
	for _, ns := range namespaces() {
		rest, ours := strings.CutPrefix(ns, netnsMark)
		owner, _, _ := strings.Cut(rest, "-")
		pid, err := strconv.Atoi(owner)
		if ours && err == nil && errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) {
			_ = ip("netns del " + ns) // the next NewNetwork tries again
		}
	}
}

func namespaces() []string {
	out, _ := exec.Command("ip", "netns", "list").Output() // if there is no list, there is nothing to remove
	var names []string
	for line := range strings.Lines(string(out)) {
		if f := strings.Fields(line); len(f) > 0 {
			names = append(names, f[0])
		}
	}
	return names
}

// ip runs ip(8) for each line of arguments and stops at the first error.
func ip(lines ...string) error {
	for _, line := range lines {
		if err := execute(append([]string{"ip"}, strings.Fields(line)...)...); err != nil {
			return err
		}
	}
	return nil
}

func execute(args ...string) error {
	cmd := exec.Command(args[0], args[1:]...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", strings.Join(args, " "), err, bytes.TrimSpace(out))
	}
	return nil
}
