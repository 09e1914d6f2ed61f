// Package safety computes how many disks, machines and racks may fail, and whether some servers may be stopped. Both
// answers are pure functions of a Census. DESIGN.md says how om takes one.
package safety

import "slices"

// Census lists the servers of a store, and what they have.
type Census struct {
	Servers  []Server
	Data     []Group // one for each container with blocks in use
	Metadata Group   // the oms, or the disks with the journal
	Services []Service
}

// Kind is the kind of a server, as messages name it.
type Kind string

const (
	OM       Kind = "om"
	Datanode Kind = "datanode"
	Gateway  Kind = "gateway"
	Backup   Kind = "backup" // holds containers during a restore
)

// Server is a process of the store.
type Server struct {
	ID        string // unique among all kinds
	Kind      Kind
	Title     string   // for messages
	Names     []string // its ids, addresses and host names
	Condition Condition

	// Each of these is empty if it is not known.
	Disks         []Disk
	BootID        string // the same for all processes on one kernel
	Machine, Rack string // as configured
}

// Disk is a directory of a server.
type Disk struct {
	Path   string
	Device uint64 // of its file system; 0: unknown
}

// Condition says how far a server or a copy can be relied on.
type Condition uint8

// From worst to best.
const (
	Gone        Condition = iota
	Damaged               // parts may be readable
	Unconfirmed           // it may be good
	Good
)

// Copy is a replica, a shard or a vote on a server.
type Copy struct {
	Server    string
	Condition Condition
}

// Group is something that survives as long as Need of its copies do.
type Group struct {
	Copies []Copy
	Need   int
	Wanted int // how many copies it should have
}

// Service is a group of servers without which requests fail, although nothing is lost.
type Service struct {
	Group
	Outage string // the sentence that says what would happen

	// Full holds the servers that work, but have no room. Only failures lower the need from Wanted to Need.
	Full []Copy
}

// GoodCopies returns a good copy on each of the servers.
func GoodCopies(servers []string) []Copy {
	copies := make([]Copy, len(servers))
	for i, id := range servers {
		copies[i] = Copy{id, Good}
	}
	return copies
}

// index is a census in which servers can be looked up. A server is represented by its position in Servers.
type index struct {
	*Census
	positions              map[string]int
	disks, machines, racks domains
}

func newIndex(c *Census) *index {
	nameMachines(c.Servers)
	x := &index{Census: c, positions: map[string]int{}, disks: newDomains(c.Servers, diskKeys),
		machines: newDomains(c.Servers, machineKeys), racks: newRacks(c.Servers)}
	for i, s := range c.Servers {
		x.positions[s.ID] = i
	}
	return x
}

// holders returns the servers whose copies are in the condition least or better. A copy's condition is
// capped by that of its server.
func (x *index) holders(g Group, least Condition) []int {
	servers := make([]int, 0, len(g.Copies))
	for _, c := range g.Copies {
		i, known := x.positions[c.Server]
		if known && min(c.Condition, x.Servers[i].Condition) >= least && !slices.Contains(servers, i) {
			servers = append(servers, i)
		}
	}
	return servers
}
