package machines

import (
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// The offsets of a machine's ports from the port of S3. With S3 on 9000, om has its usual ports.
const (
	BackupPortOffset   = 860
	GreetingPortOffset = 861 // also for the commands that manage the disks
	OMPortOffset       = 862
	RaftPortOffset     = 872
	OMPagesPortOffset  = 874
	DatanodePortOffset = 900 // of the first disk

	highestPort = 64000
)

// Address returns the address that other machines dial, for one of the port offsets.
func (m Machine) Address(offset int) string {
	return net.JoinHostPort(m.Host, strconv.Itoa(m.Port+offset))
}

// Listener returns the address on which to listen. For a host name this is every interface, because the name may stand
// for a loopback address on the machine itself.
func (m Machine) Listener(offset int) string {
	if net.ParseIP(m.Host) == nil {
		m.Host = "0.0.0.0"
	}
	return m.Address(offset)
}

// FindSelf returns the machine on which this process runs: the one that S3's address names, the one with this host
// name, or else the one with a local IP address.
func (t Topology) FindSelf(ctx context.Context, s3Host string) (Machine, error) {
	hostname, _ := os.Hostname() // "" matches nothing
	for _, name := range []string{s3Host, hostname} {
		if m := t.Find(strings.ToLower(name)); m != nil {
			return *m, nil
		}
	}
	local, err := t.withLocalAddress(ctx)
	switch {
	case err != nil:
		return Machine{}, err
	case len(local) == 0:
		return Machine{}, fmt.Errorf("no machine on the command line has the name (%s) or an address of this "+
			"machine: correct the command line, or the name service", hostname)
	case len(local) > 1:
		return Machine{}, fmt.Errorf("both %s and %s are this machine: correct the command line, or choose one "+
			"with --address %s", local[0].Host, local[1].Host, local[0].Address(0))
	}
	return local[0], nil
}

// withLocalAddress returns the machines whose names resolve to an address of this machine.
func (t Topology) withLocalAddress(ctx context.Context) (local Topology, _ error) {
	interfaces, err := net.InterfaceAddrs()
	if err != nil {
		return nil, err
	}
	isLocal := func(ip net.IP) bool {
		return ip.IsLoopback() || slices.ContainsFunc(interfaces, func(address net.Addr) bool {
			network, ok := address.(*net.IPNet)
			return ok && network.IP.Equal(ip)
		})
	}
	addresses := make([][]net.IP, len(t))
	var lookups sync.WaitGroup
	for i, m := range t { // the name of a machine that is off may not resolve
		lookups.Go(func() { addresses[i], _ = net.DefaultResolver.LookupIP(ctx, "ip", m.Host) })
	}
	lookups.Wait()
	for i, m := range t {
		if slices.ContainsFunc(addresses[i], isLocal) {
			local = append(local, m)
		}
	}
	return local, nil
}
