// Package machines turns the command line of "ozone server" for several machines into the settings of a cluster. It
// parses the line, lets the machines greet each other, and decides whether a machine founds a cluster, joins one or
// waits. The package writes nothing. docs/decisions/2026-12-30-cluster-in-one-line.md gives the reasons.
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

// Machine is one machine of a Line.
type Machine struct {
	Host    string   // its name or IP address, which identifies the machine
	Port    int      // of S3
	Folders []string // absolute and sorted, one on each disk
}

// Line lists the machines of a cluster, in the order of their names.
type Line []Machine

// OMs is the number of machines that run an om, and so the least number of machines.
const OMs = 3

// Parse returns the machines of URLs such as http://node1:9000/mnt/disk1. A URL without a port has defaultPort.
func Parse(urls []string, defaultPort string) (line Line, _ error) {
	for _, text := range urls {
		m, err := parseURL(text, defaultPort)
		if err != nil {
			return nil, err
		}
		switch known := line.Find(m.Host); {
		case known == nil:
			line = append(line, m)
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
	if len(line) < OMs {
		return nil, fmt.Errorf("a cluster needs at least %d machines, so that a majority is left when one fails, "+
			"and the line has %d: add machines, or name only the folders of one server", OMs, len(line))
	}
	slices.SortFunc(line, func(a, b Machine) int { // node2 comes before node10
		return cmp.Or(len(a.Host)-len(b.Host), strings.Compare(a.Host, b.Host))
	})
	return line, nil
}

func parseURL(text, defaultPort string) (Machine, error) {
	u, err := url.Parse(text)
	if err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Hostname() == "" || u.User != nil ||
		path.Clean("/"+u.Path) == "/" || strings.ContainsAny(text, "{}?#") {
		return Machine{}, fmt.Errorf("%s is not the URL of a disk; write all of them like "+
			"http://node{1...4}/mnt/disk{1...6}, with three dots", text)
	}
	port, err := strconv.Atoi(cmp.Or(u.Port(), defaultPort))
	if err != nil || port < 1 || port > highestPort {
		return Machine{}, fmt.Errorf("%s: in a cluster, the port of S3 must be from 1 to %d", text, highestPort)
	}
	return Machine{Host: strings.ToLower(u.Hostname()), Port: port, Folders: []string{path.Clean(u.Path)}}, nil
}

// Find returns the machine with a name, or nil.
func (l Line) Find(host string) *Machine {
	if i := slices.IndexFunc(l, func(m Machine) bool { return m.Host == host }); i >= 0 {
		return &l[i]
	}
	return nil
}

// MostShards returns how many shards a stripe with this parity can have if it must survive the loss of any machine.
func (l Line) MostShards(parity int) (shards int) {
	for _, m := range l {
		shards += min(len(m.Folders), parity)
	}
	return shards
}

// machineBeyond returns the address of a machine that the other line lacks, or "".
func (l Line) machineBeyond(other Line) string {
	for _, m := range l {
		if same := other.Find(m.Host); same == nil || same.Port != m.Port {
			return m.Address(0)
		}
	}
	return ""
}

// diskBeyond returns a machine or a folder that the other line lacks, or "".
func (l Line) diskBeyond(other Line) string {
	if machine := l.machineBeyond(other); machine != "" {
		return machine
	}
	for _, m := range l {
		for _, folder := range m.Folders {
			if !slices.Contains(other.Find(m.Host).Folders, folder) {
				return m.Host + folder
			}
		}
	}
	return ""
}
