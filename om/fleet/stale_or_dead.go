package fleet

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Health of a datanode, by the age of its last heartbeat.
type Health string

// The words are Ozone's.
const (
	Healthy Health = "HEALTHY"
	Stale   Health = "STALE" // no new containers or leases; reads go elsewhere first
	Dead    Health = "DEAD"  // its replicas are considered lost
)

func (v *View) health(age time.Duration) Health {
	switch {
	case age < v.cfg.StaleAfter:
		return Healthy
	case age < v.cfg.DeadAfter:
		return Stale
	}
	return Dead
}

// Health returns the health of a node. A node that has never sent a heartbeat to this om is stale, and
// dead when it has had Config.DeadAfter to do so.
func (v *View) Health(id string) Health {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.healthOf(id)
}

// healthOf judges a node by how long it has been silent. A node that has never sent a heartbeat is at best stale. The
// caller holds mu.
func (v *View) healthOf(id string) Health {
	uptime := v.runningTime()
	if n := v.nodes[id]; n != nil {
		return v.health(uptime - n.uptimeAtHeartbeat)
	}
	// The node has been silent for as long as this om has run.
	if v.health(uptime) == Dead {
		return Dead
	}
	return Stale
}

// UntilDead returns how much longer a datanode has to stay silent to count as dead, or 0 if it is dead already.
func (v *View) UntilDead(id string) time.Duration {
	v.mu.Lock()
	defer v.mu.Unlock()
	return max(v.cfg.DeadAfter-v.silentFor(id), 0)
}

// silentFor returns how long this om has been running without a heartbeat from a datanode. The caller holds mu.
func (v *View) silentFor(id string) time.Duration {
	uptime := v.runningTime()
	datanode := v.nodes[id]
	if datanode == nil { // it has never sent a heartbeat
		return uptime
	}
	return uptime - datanode.uptimeAtHeartbeat
}

// addressKept is how long the address of a dead datanode is still tried. Clients may reach a datanode that om does not.
// But containers and leases hand the address on, so later it may be a stranger's.
const addressKept = 10 * time.Minute

// Dialable returns the node, or a copy without an address if the node has been dead for too long. By then, the address
// may belong to another machine.
func (v *View) Dialable(node *commonpb.Node) *commonpb.Node {
	v.mu.Lock()
	defer v.mu.Unlock()
	// BackupNode is not a machine that could have died. It stands for the backup from which a store is being restored.
	if v.silentFor(node.Id) < v.cfg.DeadAfter+addressKept || node.Id == ompb.BackupNode {
		return node
	}
	node = proto.CloneOf(node)
	node.Address = ""
	return node
}

// WatchPauses keeps the time in which this process stands still, as in a paused container, from counting as silence of
// the datanodes. It returns when ctx ends.
func (v *View) WatchPauses(ctx context.Context) {
	v.noteAwake()
	for range ticks.Every(ctx, v.cfg.StaleAfter/3) {
		v.noteAwake()
	}
}

func (v *View) noteAwake() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.runningTime() // records a pause that has just ended
	v.awake = v.now()
}

// runningTime returns for how long this view has been able to take heartbeats. Pauses of the whole process do not
// count, so that they make no datanode look dead. Whichever goroutine runs first after a pause notices that pause here.
// The caller holds mu.
func (v *View) runningTime() time.Duration {
	now := v.now()
	if !v.awake.IsZero() { // zero if WatchPauses is not running
		// WatchPauses wakes up every third of StaleAfter, so a gap of half of it means that the process stood still.
		if gap := now.Sub(v.awake); gap > v.cfg.StaleAfter/2 {
			v.paused += gap
		}
		v.awake = now
	}
	return now.Sub(v.since) - v.paused
}
