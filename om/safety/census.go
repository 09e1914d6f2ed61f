// Package safety computes how many disks, machines and racks may fail, and whether some servers may be stopped. Both
// answers are pure functions of a Census. DESIGN.md says how om takes one.
package safety

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Census lists the servers of a store, and what they have.
type Census struct {
	Servers  []Server
	Data     []Group // one for each container with blocks in use
	Metadata Group   // the oms, or the disks with the journal
	Services []Service

	// UsableWithout returns how many bytes of objects fit on the store without some datanodes. Only MayStop needs it.
	UsableWithout func(ids ...string) uint64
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

	Announced *ompb.AnnounceGateway // of a gateway; the first of its encryption keys encrypts new objects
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

// Complete reports whether the group has all the copies that it should have, in the condition least or better. It
// counts as MayFail does, but takes the condition of each server from the caller instead of a census.
func (g Group) Complete(least Condition, conditionOf func(server string) Condition) bool {
	find := func(id string) (string, Condition, bool) { return id, conditionOf(id), true }
	return len(holdersOf(g, least, find)) >= g.Wanted
}

// Service is a group of servers without which requests fail, although nothing is lost.
type Service struct {
	Group
	Outage string // the sentence that says what would happen

	// Full holds the servers that work, but have no space. Only failures lower the need from Wanted to Need.
	Full []Copy
	// AcrossMachines says that the servers of one machine are not enough, however many they are.
	AcrossMachines bool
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
	inferMachines(c.Servers)
	x := &index{Census: c, positions: map[string]int{}, disks: newDomains(c.Servers, allFileSystemKeys),
		machines: newDomains(c.Servers, machineKeys), racks: newRacks(c.Servers)}
	for i, s := range c.Servers {
		x.positions[s.ID] = i
	}
	return x
}

// holdersAtLeast returns the servers that hold one of a group's copies, as indexes into x.Servers. A copy counts only
// if both the copy and its server are in minCondition or better.
func (x *index) holdersAtLeast(group Group, minCondition Condition) []int {
	findServer := func(id string) (server int, condition Condition, known bool) {
		server, known = x.positions[id]
		if !known {
			return 0, Gone, false
		}
		return server, x.Servers[server].Condition, true
	}
	return holdersOf(group, minCondition, findServer)
}

// holdersOf returns the known servers whose copies are in the condition least or better, each once. A copy's condition
// is capped by that of its server.
func holdersOf[S comparable](g Group, least Condition, find func(id string) (_ S, _ Condition, known bool)) []S {
	servers := make([]S, 0, len(g.Copies))
	for _, c := range g.Copies {
		server, condition, known := find(c.Server)
		isGoodEnough := known && min(c.Condition, condition) >= least
		if isGoodEnough && !slices.Contains(servers, server) {
			servers = append(servers, server)
		}
	}
	return servers
}
