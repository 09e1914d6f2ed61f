// The usable space of a store is found by running placement until it fails. A formula would be a second statement of
// the rules for placement, and earlier ones were wrong for unequal disks and machines.

package fleet

import (
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
)

// Filling is the result of filling datanodes, in bytes.
type Filling struct {
	Objects uint64 // without their copies and parity
	OnDisks uint64 // with their copies and parity
	Left    uint64 // free space that placement cannot use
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

// Fill simulates uploads of large objects until one would fail, and returns how much has fitted. Each working datanode
// needs its Capacity, and its Remaining is what uploads may use there. cluster has the datanodes that are expected to
// take blocks, now or after a short outage.
func (p Policy) Fill(cluster, working []Candidate) (f Filling) {
	var capacity uint64
	for _, n := range working {
		f.Left += n.Remaining
		capacity += n.Capacity
	}
	// The disks are filled in steps, as if container by container. One step writes this share of a disk's capacity.
	share := float64(f.Left) / float64(max(capacity, 1)) / float64(stepsPerDisk(len(working)))
	random := rand.New(rand.NewPCG(1, 1)) // the same disks always give the same figure
	d := Datanodes{Cluster: cluster, Working: len(working), Writable: slices.Clone(working)}
	for {
		d.Writable = slices.DeleteFunc(d.Writable, func(n Candidate) bool { return n.Remaining == 0 })
		layout, ok := p.Layout(d)
		if !ok {
			return f
		}
		// The layout stays the same until a datanode is full.
		for hasFilledOne := false; !hasFilledOne; {
			chosen := p.Place(layout, d, random.IntN)
			if chosen == nil {
				return f
			}
			hasChoice := len(chosen) < len(d.Writable)
			bytes := nextShard(chosen, share, hasChoice)
			for _, n := range chosen {
				node := &d.Writable[slices.Index(d.Writable, n)]
				node.Remaining -= bytes
				hasFilledOne = hasFilledOne || node.Remaining == 0
			}
			f.Objects += bytes * uint64(max(layout.Data, 1))
			f.OnDisks += bytes * uint64(len(chosen))
			f.Left -= bytes * uint64(len(chosen))
		}
	}
}

// nextShard returns how many bytes Fill writes to each chosen datanode before it chooses again. That is at most what
// the fullest of them has left. hasChoice says that there are more datanodes than the chosen ones.
func nextShard(chosen []Candidate, share float64, hasChoice bool) uint64 {
	bytes := chosen[0].Remaining
	for _, n := range chosen {
		bytes = min(bytes, n.Remaining)
		// With a choice, only a share of a disk is written, so that the other datanodes get their turn. The +1 ensures
		// progress.
		if hasChoice {
			bytes = min(bytes, uint64(share*float64(n.Capacity))+1)
		}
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

// Usable estimates how many bytes of objects fit on the nodes, by simulating uploads under the policy. cluster has the
// datanodes that are expected to take blocks, now or after a short outage; they decide how safe new blocks must be.
// margin is the space of a disk that new uploads must leave free.
func (e *Estimator) Usable(p Policy, cluster []Candidate, nodes []Status, margin uint64) Usable {
	// The datanodes are filled three times: as if they were empty, as they are now, and only within their margins.
	var empty, now, margins []Candidate
	for _, n := range nodes {
		if n.Capacity == 0 || AllFailed(n.Disks) {
			continue
		}
		sharers := uint64(1 + len(Neighbours(n, nodes))) // datanodes on one file system get equal parts of it
		withSpace := func(bytes int64) Candidate {
			remaining := uint64(max(bytes, 0)) / sharers
			return Candidate{ID: n.ID, Domain: DomainOf(n.Node), Remaining: remaining, Capacity: n.Capacity / sharers}
		}
		available := n.Space(margin).Available(diskspace.Upload)
		empty = append(empty, withSpace(int64(n.Capacity)))
		now = append(now, withSpace(available))
		margins = append(margins, withSpace(int64(n.Remaining)-available))
	}
	free := e.fill(p, cluster, now)
	return Usable{
		Usable:   diskspace.Usable{Capacity: e.fill(p, cluster, empty).Objects, Free: free.Objects},
		OnDisks:  free.OnDisks,
		Stranded: free.Left,
		Margin:   e.fill(p, cluster, margins).Objects,
	}
}

// fill is Policy.Fill, which takes milliseconds for a dozen disks and up to a second for 600. So a result is used again
// until the free space of a disk has changed noticeably.
func (e *Estimator) fill(p Policy, cluster, working []Candidate) Filling {
	e.mu.Lock()
	defer e.mu.Unlock()
	i := slices.IndexFunc(e.recent, func(old estimate) bool {
		isSameStore := old.policy == p && slices.Equal(old.cluster, cluster)
		return isSameStore && slices.EqualFunc(old.working, working, hasNearlySameSpace)
	})
	var found estimate
	if i >= 0 {
		found = e.recent[i]
		e.recent = slices.Delete(e.recent, i, i+1)
	} else {
		found = estimate{p, cluster, working, p.Fill(cluster, working)}
		e.recent = e.recent[:min(len(e.recent), estimatesKept-1)] // a full cache drops its last estimate
	}
	e.recent = slices.Insert(e.recent, 0, found) // the most recently used one comes first
	return found.Filling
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

func shareFileSystem(a, b Status) bool {
	if a.Machine == "" || a.Machine != b.Machine {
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
