// The result of an evaluation: the health of a container, and the actions that it needs.

package evaluation

import (
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Health is the replication state of a container. The values have the same names as in Ozone.
type Health string

// From best to worst.
const (
	Healthy         Health = "HEALTHY"
	Empty           Health = "EMPTY" // om lists no blocks of it, and datanodes have none that may still be committed
	OverReplicated  Health = "OVER_REPLICATED"
	MisReplicated   Health = "MIS_REPLICATED" // fewer racks or machines than possible
	UnderReplicated Health = "UNDER_REPLICATED"
	Unhealthy       Health = "UNHEALTHY" // only damaged replicas, or too few shards without damage
	Missing         Health = "MISSING"   // no replica, or too few shards, on living nodes
)

// Healths returns all values of Health, from best to worst.
func Healths() []Health {
	return []Health{Healthy, Empty, OverReplicated, MisReplicated, UnderReplicated, Unhealthy, Missing}
}

// Kind of an action.
type Kind int

// The kinds of action.
const (
	// Copy the container to Node, or to a node of the caller's choice if Node is "". When the copy is
	// complete, its node becomes a member of the replica set in place of Replaces.
	Copy   Kind = iota + 1
	Repair      // reconcile the replica or shard on Node with om's list of blocks
	Close       // order Node to close its replica, or (Node "") close the container
	Remove      // take Node out of the replica set
	Adopt       // an empty container: put any node into its replica set, and take Node out
	Delete      // remove the bytes of a replica that is not a member
	Encode      // write the shards of Encoding; Nodes names the holder of each, or "" for the caller to choose
	// Rebuild the shard with the number Shard on Node, or on a node of the caller's choice, which then becomes
	// a member in place of Replaces. With Safer, the caller chooses the shard too.
	Rebuild
	// Switch makes the shards of Encoding on Nodes the container's members. The caller chooses a node for each "" in
	// Nodes. If Encoding is nil, Nodes hold replicas, and the replication factor becomes three.
	Switch
	Discard // remove the stray shard of Encoding with the number Shard from Node
)

func (k Kind) String() string {
	return [...]string{"none", "copy", "repair", "close", "remove", "adopt", "delete",
		"encode", "rebuild", "switch", "discard"}[k]
}

// Action is one thing to do.
type Action struct {
	Kind     Kind
	Node     string
	Replaces string // Copy: the member to remove, "" if none
	Safer    bool   // Copy: only to a failure domain that makes the container safer

	Shard    int
	Encoding *commonpb.Encoding
	Nodes    []string
}

// Verdict is the result of evaluating a container.
type Verdict struct {
	Health  Health // "" for an open container that is not Missing
	Suspect bool   // something looks wrong, and is repaired once the suspicion has lasted
	Actions []Action
	Spare   int // how many more replicas or shards can be lost

	LostWhileOpen bool // the container has data and is not closed yet, and a member is dead or has lost blocks

	Degraded bool        // the container is encoded, and a shard is lost or damaged
	Wanted   ompb.Scheme // the scheme that the container should have
	Waits    Wait        // what the conversion to Wanted waits for; "" if none is needed
	// NeedsFence says that only the missing fence keeps the container from being converted.
	NeedsFence bool
}
