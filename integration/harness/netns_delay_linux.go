package harness

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Delay makes each packet between the existing nodes take d longer, until stop is called. Packets from and to the
// test are not delayed.
//
// Many kernels of virtual machines lack netem. So each node gets a TUN device with routes to the other nodes, and this
// process forwards the packets.
func (n *Network) Delay(d time.Duration) (stop func(), err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	devices := map[netip.Addr]*os.File{}
	var forwarding sync.WaitGroup
	stop = func() {
		for _, device := range devices {
			_ = device.Close()
		}
		forwarding.Wait()
	}
	for name, address := range n.nodes {
		device, err := n.divert(name)
		if err != nil {
			stop()
			return nil, err
		}
		devices[netip.MustParseAddr(address)] = device
	}
	for _, device := range devices {
		l := newDelayLine()
		forwarding.Go(func() { l.receive(device, d) })
		forwarding.Go(func() { l.deliver(devices) })
	}
	return stop, nil
}

// delayedMTU is as large as the segments of network cards with offloading, which keeps the forwarding cheap.
const delayedMTU = 65000

// divert returns a TUN device that receives all packets from a node to the other nodes.
func (n *Network) divert(node string) (*os.File, error) {
	request, err := unix.NewIfreq("delay%d")
	if err != nil {
		return nil, err
	}
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("/dev/net/tun: %w", err)
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	name, ns := request.Name(), n.namespace(node)
	lines := []string{"link set " + name + " netns " + ns,
		fmt.Sprintf("-n %s link set %s mtu %d txqueuelen 10000 up", ns, name, delayedMTU)}
	for other, address := range n.nodes {
		if other != node {
			lines = append(lines, fmt.Sprintf("-n %s route add %s dev %s src %s", ns, address, name, n.nodes[node]))
		}
	}
	if err := ip(lines...); err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), name), nil
}

// delayLine holds the packets that one node has sent, in order.
type delayLine struct{ queued, free chan packet }

type packet struct {
	data []byte
	due  time.Time
}

func newDelayLine() delayLine {
	const capacity = 256
	l := delayLine{make(chan packet, capacity), make(chan packet, capacity)}
	for range capacity {
		l.free <- packet{data: make([]byte, delayedMTU)}
	}
	return l
}

func (l delayLine) receive(device *os.File, delay time.Duration) {
	defer close(l.queued)
	for p := range l.free {
		size, err := device.Read(p.data[:delayedMTU])
		if err != nil {
			return
		}
		l.queued <- packet{p.data[:size], time.Now().Add(delay)}
	}
}

func (l delayLine) deliver(devices map[netip.Addr]*os.File) {
	for p := range l.queued {
		for wait := time.Until(p.due); wait > 0; wait = time.Until(p.due) {
			_ = unix.Nanosleep(new(unix.NsecToTimespec(int64(wait))), nil) // time.Sleep can be a millisecond late
		}
		destination := netip.AddrFrom4([4]byte(p.data[16:20])) // in an IPv4 header
		if device := devices[destination]; device != nil {
			_, _ = device.Write(p.data) // TCP repeats a lost packet
		}
		l.free <- p
	}
}
