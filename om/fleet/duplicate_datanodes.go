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
	number     uint64
	address    string
	seen       time.Time
	connClosed <-chan struct{} // closed when its connection ends; nil without one

	rival           uint64 // another process that asks to be admitted; 0: none
	beatsSinceRival int    // heartbeats of the admitted process since the rival first asked
	cloneAddress    string // another address at which a second process was proven to run; "": none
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

// Admit decides whether om accepts a heartbeat. If a data directory was copied, two processes can claim the same
// datanode id, and only one of them may be admitted. A new process takes over once the admitted one has ended.
// connClosed signals the end of the connection on which the heartbeat arrived.
//
// The error is Unavailable if the sender should try again later, and DuplicateNode if both processes are known to run.
func (i *Processes) Admit(heartbeat *dnpb.Heartbeat, connClosed <-chan struct{}) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	id := heartbeat.Node.Id
	now := i.now()
	admitted := i.nodes[id]

	// While the admitted process is running, any other process is refused.
	isOtherProcess := admitted != nil && admitted.number != heartbeat.Process
	if isOtherProcess && admitted.running(now, i.stale) {
		return admitted.refuseRival(heartbeat)
	}
	// The admitted process may also be down for a mere reboot. So a sender that was once caught running beside it stays
	// banned for a while longer.
	if admitted != nil && admitted.bansClone(heartbeat.Node.Address, now) {
		return ozerr.New(ozerr.Unavailable, "datanode %s at %s has run beside its twin at %s, "+
			"and takes over only if that twin stays away for %s", id, admitted.cloneAddress, admitted.address, cloneBan)
	}

	if admitted == nil || isOtherProcess {
		admitted = &process{number: heartbeat.Process}
		i.nodes[id] = admitted
	}
	admitted.address = heartbeat.Node.Address
	admitted.seen = now
	admitted.connClosed = connClosed
	admitted.beatsSinceRival++ // shows refuseRival that the admitted process is still alive
	return nil
}

// bansClone reports whether an address is that of a known clone of the process, and is still refused.
func (n *process) bansClone(address string, now time.Time) bool {
	isClone := n.cloneAddress != "" && n.cloneAddress == address
	return isClone && now.Sub(n.seen) < cloneBan
}

// running reports whether the process has an open connection, and has sent a heartbeat recently.
func (n *process) running(now time.Time, stale time.Duration) bool {
	select {
	case <-n.connClosed:
		return false
	default:
		return n.connClosed != nil && now.Sub(n.seen) < stale
	}
}

// refuseRival returns the error for a heartbeat from a rival: a second process with the same datanode id as the
// admitted process n.
//
// The datanode may simply have restarted before om noticed the end of n. So the rival is first told to wait. If n keeps
// sending heartbeats, both processes are really running, and the rival is refused for good.
func (n *process) refuseRival(heartbeat *dnpb.Heartbeat) error {
	rivalNode := heartbeat.Node
	if n.rival != heartbeat.Process {
		n.rival = heartbeat.Process
		n.beatsSinceRival = 0 // Admit increments this with each heartbeat of n
	}
	if n.beatsSinceRival < ProvenBeats {
		return ozerr.New(ozerr.Unavailable, "datanode %s at %s waits until its earlier process at %s has ended",
			rivalNode.Id, rivalNode.Address, n.address)
	}

	if rivalNode.Address != n.address {
		n.cloneAddress = rivalNode.Address // this address stays banned for a while, even if n stops
	}
	return ozerr.New(ozerr.DuplicateNode, "datanode %s runs twice, at %s and at %s: the second is refused; "+
		"if its data directory is a copy, start it with an empty one", rivalNode.Id, n.address, rivalNode.Address)
}
