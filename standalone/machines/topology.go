// Package machines turns the command line of "ozone server" for several machines into the settings of a cluster. It
// parses the URLs, lets the machines greet each other, and decides whether a machine founds a cluster, joins one or
// waits. The package writes nothing. docs/decisions/2026-12-30-cluster-from-one-command.md gives the reasons.
package machines

import (
	"cmp"
	"fmt"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
)

// Machine is one machine of a Topology.
type Machine struct {
	Host    string   // its name or IP address, which identifies the machine
	Port    int      // of S3
	Folders []string // absolute and sorted, one on each disk
}

// Topology lists the machines of a cluster, in the order of their names.
type Topology []Machine

// OMs is the number of machines that run an om, and so the least number of machines.
const OMs = 3

// Parse returns the machines of URLs such as http://node1:9000/mnt/disk1. A URL without a port has defaultPort.
func Parse(urls []string, defaultPort string) (topology Topology, _ error) {
	for _, text := range urls {
		m, err := parseURL(text, defaultPort)
		if err != nil {
			return nil, err
		}
		switch known := topology.Find(m.Host); {
		case known == nil:
			topology = append(topology, m)
		case known.Port != m.Port:
			return nil, fmt.Errorf("%s is named with two ports, but a machine runs one server; for a trial on one "+
				"machine, use 127.0.0.{1...3}, and give each server its own with --address", m.Host)
		case slices.Contains(known.Folders, m.Folders[0]):
			return nil, fmt.Errorf("%s is named twice", text)
		default:
			known.Folders = append(known.Folders, m.Folders[0])
			slices.Sort(known.Folders)
		}
	}
	if len(topology) < OMs {
		return nil, fmt.Errorf("a cluster needs at least %d machines, so that a majority is left when one fails, "+
			"and the command line has %d: add machines, or name only the folders of one server", OMs, len(topology))
	}
	slices.SortFunc(topology, func(a, b Machine) int { // node2 comes before node10
		return cmp.Or(len(a.Host)-len(b.Host), strings.Compare(a.Host, b.Host))
	})
	return topology, nil
}

func parseURL(text, defaultPort string) (Machine, error) {
	u, err := url.Parse(text)
	isDisk := err == nil && isURLOfDisk(u)
	if !isDisk || strings.ContainsAny(text, "{}?#") { // braces are left over from a mistyped range such as {1..4}
		return Machine{}, fmt.Errorf("%s is not the URL of a disk; write all of them like "+
			"http://node{1...4}/mnt/disk{1...6}, with three dots", text)
	}
	port, err := strconv.Atoi(cmp.Or(u.Port(), defaultPort))
	isInRange := 1 <= port && port <= highestPort // the machine's other ports lie above that of S3
	if err != nil || !isInRange {
		return Machine{}, fmt.Errorf("%s: in a cluster, the port of S3 must be from 1 to %d", text, highestPort)
	}
	return Machine{Host: strings.ToLower(u.Hostname()), Port: port, Folders: []string{path.Clean(u.Path)}}, nil
}

func isURLOfDisk(u *url.URL) bool {
	if u.Scheme != "http" && u.Scheme != "https" {
		return false
	}
	hasPlainHost := u.Hostname() != "" && u.User == nil
	hasFolder := path.Clean("/"+u.Path) != "/"
	return hasPlainHost && hasFolder
}

// Find returns the machine with a name, or nil.
func (t Topology) Find(host string) *Machine {
	if i := slices.IndexFunc(t, func(m Machine) bool { return m.Host == host }); i >= 0 {
		return &t[i]
	}
	return nil
}

// MostShards returns how many shards a stripe with this parity can have if it must survive the loss of any machine.
func (t Topology) MostShards(parity int) (shards int) {
	for _, m := range t {
		shards += min(len(m.Folders), parity)
	}
	return shards
}

// machineMissingFrom returns the address of a machine that the other topology lacks, or "".
func (t Topology) machineMissingFrom(other Topology) string {
	for _, m := range t {
		if same := other.Find(m.Host); same == nil || same.Port != m.Port {
			return m.Address(0)
		}
	}
	return ""
}

// diskMissingFrom returns a machine or a folder that the other topology lacks, or "".
func (t Topology) diskMissingFrom(other Topology) string {
	if machine := t.machineMissingFrom(other); machine != "" {
		return machine
	}
	for _, m := range t {
		for _, folder := range m.Folders {
			if !slices.Contains(other.Find(m.Host).Folders, folder) {
				return m.Host + folder
			}
		}
	}
	return ""
}
