package planner

import (
	"maps"
	"slices"

	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// Step is one thing to do: an order to a datanode, or a change of the metadata.
type Step struct {
	evaluation.Action // with Node filled in; for Adopt, Node takes the place of Replaces

	Container uint64
	Sources   []Source // Copy, Repair, Rebuild: to read from, the best first
	Bytes     uint64   // Copy, Rebuild: estimated
	Locals    []uint64 // Repair: of these blocks only
	Check     *Check   // Repair: the check that the step belongs to, or nil
	Balances  bool     // the balancer has planned the step
	Converts  bool     // Copy, Rebuild: the step is part of a conversion to another scheme
	Fences    bool     // Copy, Rebuild: the container has to be fenced first
	Before    []string // Switch: the members of the replica set until now
}

// Source is a replica or a shard to read from.
type Source struct {
	*commonpb.Node
	Shard dnpb.Shard
}

// FirstSource returns the id of the first source, or "".
func (s *Step) FirstSource() string {
	if len(s.Sources) == 0 {
		return ""
	}
	return s.Sources[0].Id
}

// CopiesData reports whether the step moves many bytes and counts towards the limits.
func (s *Step) CopiesData() bool { return s.Adds() || s.Kind == evaluation.Repair }

// Adds reports whether the step writes a new replica or shard.
func (s *Step) Adds() bool { return addsCopy(s.Action) }

// replica identifies a container on a datanode. A datanode has one order for a container at a time.
type replica struct {
	container uint64
	node      string
}

// Load holds the running and the planned orders.
type Load struct {
	Busy map[uint64]bool // containers with an order, or with a failure that is remembered

	taken                      map[replica]bool  // replicas with an order, or that have to wait after a failure
	transfersTo, transfersFrom map[string]int    // copies, rebuilds and repairs, by datanode
	transfers                  int               // in the whole cluster
	incoming                   map[string]uint64 // bytes that orders are going to write, by datanode

	copies        map[uint64][]*Step // by container
	rebuilds      map[uint64][]*Step // by container, without those of conversions
	balancerMoves []*Step            // of the balancer
	converting    map[string]bool    // datanodes that carry out a conversion
	conversions   map[uint64]bool    // containers that are being converted
}

// NewLoad returns a load without orders.
func NewLoad() *Load {
	return &Load{
		Busy: map[uint64]bool{}, taken: map[replica]bool{},
		transfersTo: map[string]int{}, transfersFrom: map[string]int{}, incoming: map[string]uint64{},
		copies: map[uint64][]*Step{}, rebuilds: map[uint64][]*Step{},
		converting: map[string]bool{}, conversions: map[uint64]bool{},
	}
}

// clone returns a load to which steps can be added without a change of l.
func (l *Load) clone() *Load {
	return &Load{
		Busy: maps.Clone(l.Busy), taken: maps.Clone(l.taken),
		transfersTo: maps.Clone(l.transfersTo), transfersFrom: maps.Clone(l.transfersFrom), transfers: l.transfers,
		incoming: maps.Clone(l.incoming),
		copies:   maps.Clone(l.copies), rebuilds: maps.Clone(l.rebuilds), balancerMoves: l.balancerMoves,
		converting: maps.Clone(l.converting), conversions: maps.Clone(l.conversions),
	}
}

// appendToCopy is like append, but never writes to the array of steps, which clones share.
func appendToCopy(steps []*Step, s *Step) []*Step { return append(steps[:len(steps):len(steps)], s) }

// Add records a running or planned step, so that the planner neither repeats it nor overloads its datanodes.
func (l *Load) Add(s *Step) {
	l.taken[replica{s.Container, s.Node}] = true
	l.Busy[s.Container] = true
	if s.CopiesData() { // a copy, rebuild or repair, which counts towards the limits on orders
		l.transfers++
		l.transfersTo[s.Node]++
		l.transfersFrom[s.FirstSource()]++
	}
	if s.Adds() { // a new replica or shard, which needs space
		l.incoming[s.Node] += s.Bytes
	}
	if s.Kind == evaluation.Copy {
		l.copies[s.Container] = appendToCopy(l.copies[s.Container], s)
	}
	// A conversion to another scheme uses Rebuild steps too, but those restore no shard of the present scheme.
	if s.Kind == evaluation.Rebuild && !s.Converts {
		l.rebuilds[s.Container] = appendToCopy(l.rebuilds[s.Container], s)
	}
	if s.Converts {
		l.converting[s.Node] = true
		l.conversions[s.Container] = true
	}
	if s.Balances {
		l.balancerMoves = appendToCopy(l.balancerMoves, s)
	}
}

// AddFailure adds a failed order. If mustWait is set, the datanode gets no other order for the container yet.
func (l *Load) AddFailure(container uint64, node string, mustWait bool) {
	l.Busy[container] = true
	if mustWait {
		l.taken[replica{container, node}] = true
	}
}

// IsTaken reports whether a datanode has an order for a container, or has to wait after a failure.
func (l *Load) IsTaken(container uint64, node string) bool { return l.taken[replica{container, node}] }

// Arriving returns how many further replicas of a container are being written.
func (l *Load) Arriving(container uint64) int { return len(l.copies[container]) }

// pendingWrites returns the orders that write a replica of a container, or a shard of its present scheme.
func (l *Load) pendingWrites(container uint64) []*Step {
	return slices.Concat(l.copies[container], l.rebuilds[container])
}

// Rebuilding returns the numbers of a container's shards that are being rebuilt or moved.
func (l *Load) Rebuilding(container uint64) (shards []int) {
	for _, s := range l.rebuilds[container] {
		shards = append(shards, s.Shard)
	}
	return shards
}

// Converts reports whether orders to convert a container are running.
func (l *Load) Converts(container uint64) bool { return l.conversions[container] }
