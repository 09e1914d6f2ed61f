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

// Complete reports whether the group has all the copies that it should have. A copy counts only if both the copy and
// its server are in minCondition or better. conditionOf returns the condition of a server.
func (g Group) Complete(minCondition Condition, conditionOf func(server string) Condition) bool {
	holders := make([]string, 0, len(g.Copies))
	for _, held := range g.Copies {
		isGoodEnough := held.conditionOn(conditionOf(held.Server)) >= minCondition
		if isGoodEnough && !slices.Contains(holders, held.Server) { // several copies on one server count as one
			holders = append(holders, held.Server)
		}
	}
	return len(holders) >= g.Wanted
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
	positions                 map[string]int
	diskOf, machineOf, rackOf domains
}

// newIndex prepares a census for two kinds of lookup: finding a server by its id, and finding the disk, machine and
// rack with which a server would fail. As a side effect, it fills in missing machine names in c.Servers.
func newIndex(c *Census) *index {
	inferMachines(c.Servers)

	positions := map[string]int{}
	for i, server := range c.Servers {
		positions[server.ID] = i
	}
	return &index{
		Census:    c,
		positions: positions,
		diskOf:    newDomains(c.Servers, allFileSystemKeys), // groups the servers that share a file system
		machineOf: newDomains(c.Servers, machineKeys),       // groups those that share a kernel or a machine name
		rackOf:    newRacks(c.Servers),
	}
}

// holdersAtLeast returns the servers that hold one of a group's copies, each once, as indexes into x.Servers. A copy
// counts only if both the copy and its server are in minCondition or better.
func (x *index) holdersAtLeast(group Group, minCondition Condition) []int {
	holders := make([]int, 0, len(group.Copies))
	for _, held := range group.Copies {
		server, isKnown := x.positions[held.Server]
		if !isKnown {
			continue
		}
		isGoodEnough := held.conditionOn(x.Servers[server].Condition) >= minCondition
		if isGoodEnough && !slices.Contains(holders, server) {
			holders = append(holders, server)
		}
	}
	return holders
}

// serversOf returns the servers that the copies are on, whatever their condition, as indexes into x.Servers.
func (x *index) serversOf(copies []Copy) []int {
	const worstCondition = Gone
	return x.holdersAtLeast(Group{Copies: copies}, worstCondition)
}

// goodCopyCount returns how many of a group's copies are known to be good.
func (x *index) goodCopyCount(group Group) int { return len(x.holdersAtLeast(group, Good)) }

// conditionOn returns how far the copy can be relied on, given the condition of its server: the worse of the two.
func (c Copy) conditionOn(server Condition) Condition { return min(c.Condition, server) }
