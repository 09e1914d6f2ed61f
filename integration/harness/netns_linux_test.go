package harness

import (
	"net"
	"os"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// TestNetwork cuts links in both directions, in one direction, partly and with resets, and checks which
// nodes still reach each other.
func TestNetwork(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	n := NetworkFor(t)
	names := []string{"a", "b", "c"}
	servers := map[string]string{}
	for _, name := range names {
		addr, err := n.Node(name)
		if err != nil {
			t.Fatal(err)
		}
		servers[name] = echo(t, n, name, addr)
	}
	const all = "ab ac ba bc ca cb"
	reached := func(want string) {
		t.Helper()
		for _, from := range names {
			for _, to := range names {
				if from == to {
					continue
				}
				patience, should := 300*time.Millisecond, strings.Contains(want, from+to)
				if should {
					patience = 30 * time.Second
				}
				if answers(t, n, from, servers[to], patience) != should {
					t.Fatalf("%s reaches %s: %t", from, to, !should)
				}
			}
		}
	}
	reached(all)
	for _, c := range []struct {
		name string
		cut  func() error
		want string
	}{
		{"one from two", func() error { return n.Split(Drop, []string{"a"}, []string{"b", "c"}) }, "bc cb"},
		{"partial", func() error { return n.Split(Drop, []string{"a"}, []string{"b"}) }, "ac bc ca cb"},
		{"one way", func() error { return n.Cut("a", Drop, "b", "c") }, "bc cb"}, // a connection needs both directions
		{"reset", func() error { return n.Split(Reset, []string{"c"}, []string{"a", "b"}) }, "ab ba"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if err := c.cut(); err != nil {
				t.Fatal(err)
			}
			reached(c.want)
			if err := n.Heal(); err != nil {
				t.Fatal(err)
			}
			reached(all)
		})
	}
	if c, err := net.DialTimeout("tcp", servers["a"], 10*time.Second); err != nil {
		t.Errorf("the test does not reach the nodes: %v", err)
	} else {
		_ = c.Close()
	}
}

// TestOneWay checks that a node that receives nothing can still send.
func TestOneWay(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	n := NetworkFor(t)
	addr, err := n.Node("b")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := n.Node("a"); err != nil {
		t.Fatal(err)
	}
	var l net.PacketConn
	within(t, n, "b", func() { l, err = net.ListenPacket("udp4", addr+":7000") })
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if err := n.Cut("a", Drop, "b"); err != nil {
		t.Fatal(err)
	}
	var c net.Conn
	within(t, n, "a", func() { c, err = net.Dial("udp4", addr+":7000") })
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	// The first packet waits for ARP, which no INPUT rule stops.
	if _, err := c.Write([]byte("heard")); err != nil {
		t.Fatal(err)
	}
	_ = l.SetReadDeadline(time.Now().Add(30 * time.Second))
	buf := make([]byte, 8)
	k, _, err := l.ReadFrom(buf)
	if err != nil {
		t.Fatalf("ReadFrom: got error %v, want none", err)
	}
	if string(buf[:k]) != "heard" {
		t.Fatalf("ReadFrom: got %q, want %q", buf[:k], "heard")
	}
}

// TestStaleNetworksGo checks that a new network removes those of dead processes.
func TestStaleNetworksGo(t *testing.T) {
	testenv.Long(t)
	NetworkFor(t)
	dead := 1<<22 + 1 // above the kernel's largest process id
	if err := syscall.Kill(dead, 0); err != syscall.ESRCH {
		t.Fatalf("process %d: %v", dead, err)
	}
	stale := netnsMark + "4194305-1-om1"
	if err := ip("netns add " + stale); err != nil {
		t.Fatal(err)
	}
	second, err := NewNetwork()
	if err != nil {
		t.Fatal(err)
	}
	if err := second.Close(); err != nil {
		t.Error(err)
	}
	for _, ns := range namespaces() {
		if ns == stale {
			t.Errorf("%s is still there", ns)
		}
	}
}

// within runs f on a thread in the namespace of node. Sockets that f creates stay there. Afterwards the
// thread returns to its own namespace. It must not end, because the kernel would kill the processes
// that it has started (see childAttributes).
func within(t *testing.T, n *Network, node string, f func()) {
	t.Helper()
	done := make(chan error)
	go func() {
		runtime.LockOSThread()
		done <- inNamespace("/run/netns/"+n.namespace(node), f)
	}()
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}

// inNamespace runs f in a network namespace. It unlocks the thread when it has left the namespace.
func inNamespace(path string, f func()) error {
	own, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return err
	}
	defer own.Close()
	ns, err := os.Open(path)
	if err != nil {
		return err
	}
	defer ns.Close()
	if err := unix.Setns(int(ns.Fd()), unix.CLONE_NEWNET); err != nil {
		return err
	}
	f()
	if err := unix.Setns(int(own.Fd()), unix.CLONE_NEWNET); err != nil {
		return err
	}
	runtime.UnlockOSThread()
	return nil
}

// echo serves connections at node with one byte each and returns its address.
func echo(t *testing.T, n *Network, node, addr string) string {
	t.Helper()
	var l net.Listener
	var err error
	within(t, n, node, func() { l, err = net.Listen("tcp4", addr+":0") })
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan struct{})
	go func() {
		defer close(served)
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			_, _ = c.Write([]byte{1})
			_ = c.Close()
		}
	}()
	t.Cleanup(func() {
		_ = l.Close()
		<-served
	})
	return l.Addr().String()
}

// answers reports whether the server at addr answers node.
func answers(t *testing.T, n *Network, node, addr string, patience time.Duration) (yes bool) {
	t.Helper()
	within(t, n, node, func() {
		c, err := net.DialTimeout("tcp4", addr, patience)
		if err != nil {
			return
		}
		defer c.Close()
		_ = c.SetReadDeadline(time.Now().Add(patience))
		k, err := c.Read(make([]byte, 1))
		yes = err == nil && k == 1
	})
	return yes
}
