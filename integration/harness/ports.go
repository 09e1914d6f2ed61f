package harness

import (
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"testing"
)

// TakePorts returns n unused ports and reserves them until release is called, so that a process finds
// its port free after a restart. To reserve a block of ports, it listens on the first one. The blocks
// are below the range that outgoing connections use.
func TakePorts(n int) (ports []int, release func(), err error) {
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

// Ports is TakePorts for a test, which keeps the ports until its end.
func Ports(t *testing.T, n int) []int {
	t.Helper()
	ports, release, err := TakePorts(n)
	check(t, err)
	t.Cleanup(release)
	return ports
}
