// The usable space of a store is found by running placement until it fails. A formula would be a second statement of
// the rules for placement, and earlier ones were wrong for unequal disks and machines.

package fleet

import (
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Filling is the result of filling datanodes, in bytes.
type Filling struct {
	ObjectBytes uint64 // without their copies and parity
	OnDisks     uint64 // with their copies and parity
	UnusedBytes uint64 // free space that placement cannot use
}

// stepsPerDisk returns in how many steps Fill fills the average disk. Among many disks the rounding errors cancel out,
// so fewer steps are enough: 192 for 8 disks, but 15 for 100.
func stepsPerDisk(disks int) int {
	const (
		stepsOfAllDisks = 1536
		fewestSteps     = 2
		mostSteps       = 192
	)
	return min(max(stepsOfAllDisks/max(disks, 1), fewestSteps), mostSteps)
}

// Fill simulates uploads of large objects until one would fail, and returns how many bytes have fitted.
//
// working are the datanodes to fill. The caller must set their Capacity, and set Remaining to the space that uploads
// may use. cluster also includes the datanodes that are briefly down, and only determines how many failures new blocks
// must survive.
func (p Policy) Fill(cluster, working []Candidate) Filling {
	var free, capacity uint64
	for _, datanode := range working {
		free += datanode.Remaining
		capacity += datanode.Capacity
	}
	// The simulation advances in steps: it chooses datanodes, and writes stepFraction of a disk's capacity to each. If
	// freeFraction is 0.4 and each disk is to be filled in 20 steps, stepFraction is 0.02.
	freeFraction := float64(free) / float64(max(capacity, 1))
	stepFraction := freeFraction / float64(stepsPerDisk(len(working)))

	simulation := fillSimulation{
		policy:       p,
		nodes:        Datanodes{Cluster: cluster, Working: len(working), Writable: slices.Clone(working)},
		stepFraction: stepFraction,
		random:       rand.New(rand.NewPCG(1, 1)), // a fixed seed, so that the same disks always give the same result
		result:       Filling{UnusedBytes: free},
	}
	simulation.run()
	return simulation.result
}

// fillSimulation is the state of one call of Policy.Fill.
type fillSimulation struct {
	policy       Policy
	nodes        Datanodes
	stepFraction float64 // how much of a disk's capacity one step writes
	random       *rand.Rand
	result       Filling
}

// run writes simulated containers until no more fit. Whenever a datanode becomes full, it chooses the layout
// (replication or an erasure coding scheme) anew for the remaining datanodes.
func (s *fillSimulation) run() {
	isFull := func(datanode Candidate) bool { return datanode.Remaining == 0 }
	for {
		s.nodes.Writable = slices.DeleteFunc(s.nodes.Writable, isFull)
		layout, ok := s.policy.Layout(s.nodes)
		if !ok || !s.writeUntilNodeIsFull(layout) {
			return
		}
	}
}

// writeUntilNodeIsFull writes simulated containers with one layout, and adds their sizes to s.result. It returns true
// once a datanode has become full, and false if a container cannot be placed.
func (s *fillSimulation) writeUntilNodeIsFull(layout ompb.Scheme) bool {
	dataShards := uint64(max(layout.Data, 1)) // replication counts as one data shard
	for {
		chosen := s.policy.Place(layout, s.nodes, s.random.IntN)
		if chosen == nil {
			return false
		}

		bytesPerNode := s.bytesPerStep(chosen)
		s.result.ObjectBytes += bytesPerNode * dataShards
		s.result.OnDisks += bytesPerNode * uint64(len(chosen))
		s.result.UnusedBytes -= bytesPerNode * uint64(len(chosen))

		anyIsFull := false
		for _, datanode := range chosen {
			// chosen holds copies, so update the original. bytesPerStep never exceeds a datanode's free space.
			i := slices.Index(s.nodes.Writable, datanode)
			s.nodes.Writable[i].Remaining -= bytesPerNode
			anyIsFull = anyIsFull || s.nodes.Writable[i].Remaining == 0
		}
		if anyIsFull {
			return true
		}
	}
}

// bytesPerStep returns how many bytes the simulation writes to each of the chosen datanodes before it chooses again.
func (s *fillSimulation) bytesPerStep(chosen []Candidate) uint64 {
	bytes := chosen[0].Remaining
	for _, datanode := range chosen {
		bytes = min(bytes, datanode.Remaining)
	}
	if len(chosen) >= len(s.nodes.Writable) {
		return bytes // each further step would choose the same datanodes, so write all that fits at once
	}

	// Write only a small part of a disk, so that the other datanodes get their turn.
	for _, datanode := range chosen {
		// If a disk has shrunk, the space that other programs may give back can be far more than its capacity.
		size := max(datanode.Capacity, datanode.Remaining)
		step := uint64(s.stepFraction*float64(size)) + 1 // never 0, so that the simulation ends
		bytes = min(bytes, step)
	}
	return bytes
}

// Usable is the one figure for the space of a store. The status and its forecast, the alerts, the console, Veeam,
// ok-to-stop and the eviction of history all use it.
type Usable struct {
	diskspace.Usable
	OnDisks  uint64 // what the objects of Free take with their copies and parity
	Stranded uint64 // free bytes of the disks that placement cannot use, because the disks or machines are unequal
	Margin   uint64 // objects that fit between the levels Full and Reserve; full disks must get that much back
}

// Estimator computes the usable space, and remembers its last results. The zero value is ready, and is safe for
// concurrent use.
type Estimator struct {
	mu     sync.Mutex
	recent []estimate // the last one used comes first
}

type estimate struct {
	policy           Policy
	cluster, working []Candidate
	Filling
}

// estimatesKept is enough for the three figures of Usable, for each of the status, the history and two other callers.
const estimatesKept = 12

// Usable estimates how many bytes of objects fit on the disks of nodes, by simulating uploads under the policy. margin
// is the space that uploads must leave free on each disk.
//
// topology lists the datanodes that are expected to take blocks, even if they are briefly down. Like real uploads, the
// simulation derives from it how many lost machines and racks a block must survive.
func (e *Estimator) Usable(policy Policy, topology []Candidate, nodes []Status, margin uint64) Usable {
	wholeDisks, freeSpace, marginSpace := spaceToSimulate(nodes, margin)
	fitsNow := e.cachedFill(policy, topology, freeSpace)
	fitsIfEmpty := e.cachedFill(policy, topology, wholeDisks)
	fitsInMargins := e.cachedFill(policy, topology, marginSpace)

	var result Usable
	result.Capacity = fitsIfEmpty.ObjectBytes
	result.Free = fitsNow.ObjectBytes
	result.OnDisks = fitsNow.OnDisks      // the same objects, with their replicas and parity
	result.Stranded = fitsNow.UnusedBytes // free, but unusable because the disks or machines are unequal
	// Completely full disks must regain their margins before uploads resume. Express that in bytes of objects too.
	result.Margin = fitsInMargins.ObjectBytes
	return result
}

// spaceToSimulate returns the input for three simulations of uploads, each of which converts raw disk space into bytes
// of objects. Every list has all datanodes with a working disk, but they offer different amounts of space:
//   - wholeDisks: their capacity, to find the size of the store.
//   - freeSpace: what uploads may still use.
//   - marginSpace: what uploads must leave free, to find how much must be deleted from completely full disks.
func spaceToSimulate(nodes []Status, margin uint64) (wholeDisks, freeSpace, marginSpace []Candidate) {
	for _, datanode := range nodes {
		if datanode.Capacity == 0 || AllFailed(datanode.Disks) {
			continue
		}
		sharers := uint64(1 + len(Neighbours(datanode, nodes))) // datanodes on one file system get equal parts of it
		offering := func(bytes int64) Candidate {
			return Candidate{
				ID:        datanode.ID,
				Domain:    DomainOf(datanode.Node),
				Remaining: uint64(max(bytes, 0)) / sharers,
				Capacity:  datanode.Capacity / sharers,
			}
		}
		// With 3 GB remaining and 5 GB to be kept free, openToUploads is -2 GB, and keptFree is still 5 GB.
		openToUploads := datanode.Space(margin).Available(diskspace.Upload)
		keptFree := int64(datanode.Remaining) - openToUploads
		wholeDisks = append(wholeDisks, offering(int64(datanode.Capacity)))
		freeSpace = append(freeSpace, offering(openToUploads))
		marginSpace = append(marginSpace, offering(keptFree))
	}
	return wholeDisks, freeSpace, marginSpace
}

// cachedFill returns how much data fits on the working datanodes of a cluster. It is an LRU cache in front of
// Policy.Fill, whose simulation of uploads takes milliseconds for a dozen disks, and up to a second for 600. A result
// is reused until the policy or the datanodes change, or the free space of a disk changes noticeably.
func (e *Estimator) cachedFill(policy Policy, cluster, working []Candidate) Filling {
	e.mu.Lock()
	defer e.mu.Unlock()

	for i, cached := range e.recent {
		isSameStore := cached.policy == policy && slices.Equal(cached.cluster, cluster)
		if isSameStore && slices.EqualFunc(cached.working, working, hasNearlySameSpace) {
			// Move the hit to the front.
			e.recent = slices.Delete(e.recent, i, i+1)
			e.recent = slices.Insert(e.recent, 0, cached)
			return cached.Filling
		}
	}

	result := policy.Fill(cluster, working)
	if len(e.recent) >= estimatesKept {
		e.recent = e.recent[:estimatesKept-1]
	}
	e.recent = slices.Insert(e.recent, 0, estimate{policy: policy, cluster: cluster, working: working, Filling: result})
	return result
}

// hasNearlySameSpace accepts a difference that is far below the error of the estimate.
func hasNearlySameSpace(a, b Candidate) bool {
	difference := max(a.Remaining, b.Remaining) - min(a.Remaining, b.Remaining)
	isSameNode := a.ID == b.ID && a.Domain == b.Domain
	return isSameNode && difference <= a.Remaining/512
}

// Neighbours returns the other nodes that have a file system in common with n.
func Neighbours(n Status, nodes []Status) (others []Status) {
	for _, other := range nodes {
		if other.ID != n.ID && shareFileSystem(n, other) {
			others = append(others, other)
		}
	}
	return others
}

// shareFileSystem reports whether two datanodes have working disks on the same file system.
func shareFileSystem(a, b Status) bool {
	// Device numbers are comparable only under the same running kernel, which the boot id identifies.
	if a.BootID == "" || a.BootID != b.BootID {
		return false
	}
	for _, x := range a.Disks {
		for _, y := range b.Disks {
			isSameDevice := x.Device != 0 && x.Device == y.Device // 0: unknown
			bothWork := !x.Failed && !y.Failed
			if isSameDevice && bothWork {
				return true
			}
		}
	}
	return false
}
