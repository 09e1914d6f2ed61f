package fleet

import (
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// Processes admits one process of each datanode. A second one appears when a data directory or
// a whole machine was copied. Both have the same datanode id, so om would look for data at one
// process that was written to the other.
//
// A restarted datanode must not have to wait. So the earlier process counts as running only
// while its connection is open and its last heartbeat is younger than the stale interval. All
// methods are safe for concurrent use.
type Processes struct {
	stale time.Duration
	now   func() time.Time

	mu    sync.Mutex
	nodes map[string]*process
}

// process is the admitted process of a datanode.
type process struct {
	number  uint64
	address string
	seen    time.Time
	closed  <-chan struct{} // closed when its connection ends; nil without one

	rival uint64 // another process that asks to be admitted; 0: none
	beats int    // heartbeats of the admitted process since the rival first asked
	clone string // another address at which a second process was proven to run; "": none
}

// ProvenBeats is how many heartbeats of the admitted process prove that it still runs. A single one may
// have been sent before it ended.
const ProvenBeats = 2

// cloneBan is how long a known clone stays refused after the last heartbeat of its original. A supervisor starts the
// clone again and again, which would otherwise take the place of the original during a reboot.
const cloneBan = 10 * time.Minute

func NewProcesses(stale time.Duration, now func() time.Time) *Processes {
	return &Processes{stale: stale, now: now, nodes: map[string]*process{}}
}

// Admit returns nil if hb comes from the admitted process of its datanode, or if that process has
// ended and the sender replaces it. closed is closed when the connection of hb ends. Errors:
// Unavailable while it is not known whether the admitted process still runs, DuplicateNode if it
// does.
func (i *Processes) Admit(hb *dnpb.Heartbeat, closed <-chan struct{}) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	id := hb.Node.Id
	now := i.now()
	admitted := i.nodes[id]
	isRival := admitted != nil && admitted.number != hb.Process
	if isRival && admitted.running(now, i.stale) {
		return admitted.refuse(hb)
	}
	// A clone was once caught running at the same time, so it must not slip in during a mere restart.
	if admitted != nil && admitted.bansClone(hb.Node.Address, now) {
		return ozerr.New(ozerr.Unavailable, "datanode %s at %s has run beside its twin at %s, "+
			"and takes over only if that twin stays away for %s", id, admitted.clone, admitted.address, cloneBan)
	}
	if admitted == nil || isRival {
		admitted = &process{number: hb.Process}
		i.nodes[id] = admitted
	}
	admitted.address = hb.Node.Address
	admitted.seen = now
	admitted.closed = closed
	admitted.beats++ // proves to a waiting rival that this process still runs
	return nil
}

// bansClone reports whether an address is that of a known clone of the process, and is still refused.
func (n *process) bansClone(address string, now time.Time) bool {
	isClone := n.clone != "" && n.clone == address
	return isClone && now.Sub(n.seen) < cloneBan
}

// running reports whether the process has an open connection, and has sent a heartbeat recently.
func (n *process) running(now time.Time, stale time.Duration) bool {
	select {
	case <-n.closed:
		return false
	default:
		return n.closed != nil && now.Sub(n.seen) < stale
	}
}

// refuse returns the error for a second process of the datanode. That may just be a restart of the admitted process n,
// so at first it is told to wait. It is refused for good once n has proved with ProvenBeats further heartbeats that it
// still runs.
func (n *process) refuse(hb *dnpb.Heartbeat) error {
	if n.rival != hb.Process {
		n.rival = hb.Process
		n.beats = 0
	}
	if n.beats < ProvenBeats {
		return ozerr.New(ozerr.Unavailable, "datanode %s at %s waits until its earlier process at %s has ended",
			hb.Node.Id, hb.Node.Address, n.address)
	}
	if hb.Node.Address != n.address {
		n.clone = hb.Node.Address // this address stays banned for a while, even if n stops
	}
	return ozerr.New(ozerr.DuplicateNode, "datanode %s runs twice, at %s and at %s: the second is refused; "+
		"if its data directory is a copy, start it with an empty one", hb.Node.Id, n.address, hb.Node.Address)
}
