package store

import "github.com/mini-ozone/mini-ozone/proto/dnpb"

// containerState says what may be done with a log. Its two dimensions are independent: for example, a write can fail
// in a log that is being built, and a log in any condition can be stopped.
type containerState struct {
	condition condition
	role      role
}

// condition says which requests a log can take.
type condition uint8

const (
	conditionOpen    condition = iota // takes new blocks
	conditionClosing                  // takes only the rest of unfinished blocks
	conditionClosed                   // takes only deletions and repairs
	conditionDamaged                  // has lost bytes, but still takes deletions and repairs
	conditionFailed                   // takes nothing, but its blocks can be read
	conditionUnread                   // the start could not read it, so its index is unknown rather than empty
)

// role says what a log is to its Set.
type role uint8

const (
	roleServing   role = iota // the replica or shard that clients find
	roleBuilding              // the new log of a repair or a compaction, still named ID.new
	roleRetiring              // still serving, while this datanode replaces or removes the file
	roleStopped               // replaced, removed, or closed with its Set
	roleDiscarded             // stopped while it was being built
)

// stateEvent is something that can change the state of a log.
type stateEvent string

const (
	eventBeginClose  stateEvent = "begin close"
	eventFinishClose stateEvent = "finish close"
	eventDamage      stateEvent = "damage"
	eventFail        stateEvent = "fail"
	eventLeaveUnread stateEvent = "leave unread"
	eventInstall     stateEvent = "install"
	eventBeginRetire stateEvent = "begin retire"
	eventAbortRetire stateEvent = "abort retire"
	eventStop        stateEvent = "stop"
)

// transitions lists for each event which old condition or role becomes which new one. In any other state the event
// changes nothing. That is no error: om repeats its orders, and a read can find damage while the log is being closed.
var transitions = map[stateEvent]struct {
	conditions map[condition]condition
	roles      map[role]role
}{
	eventBeginClose:  {conditions: map[condition]condition{conditionOpen: conditionClosing}},
	eventFinishClose: {conditions: map[condition]condition{conditionClosing: conditionClosed}},
	eventDamage: {conditions: map[condition]condition{
		conditionOpen:    conditionDamaged,
		conditionClosing: conditionDamaged,
		conditionClosed:  conditionDamaged,
	}},
	eventFail: {conditions: map[condition]condition{
		conditionOpen:    conditionFailed,
		conditionClosing: conditionFailed,
		conditionClosed:  conditionFailed,
		conditionDamaged: conditionFailed,
	}},
	eventLeaveUnread: {conditions: map[condition]condition{
		conditionOpen:    conditionUnread,
		conditionClosing: conditionUnread,
		conditionClosed:  conditionUnread,
		conditionDamaged: conditionUnread,
	}},
	eventInstall:     {roles: map[role]role{roleBuilding: roleServing, roleDiscarded: roleStopped}},
	eventBeginRetire: {roles: map[role]role{roleServing: roleRetiring}},
	eventAbortRetire: {roles: map[role]role{roleRetiring: roleServing}},
	eventStop: {roles: map[role]role{
		roleServing:  roleStopped,
		roleRetiring: roleStopped,
		roleBuilding: roleDiscarded,
	}},
}

// apply makes the transition for an event, and reports whether the state has changed.
func (s *containerState) apply(event stateEvent) (changed bool) {
	before := *s
	if next, ok := transitions[event].conditions[s.condition]; ok {
		s.condition = next
	}
	if next, ok := transitions[event].roles[s.role]; ok {
		s.role = next
	}
	return *s != before
}

// conditionFromProto converts the state that is saved in a checkpoint to a condition. UNHEALTHY and unknown states
// count as damaged.
func conditionFromProto(state dnpb.ContainerState) condition {
	switch state {
	case dnpb.ContainerState_OPEN:
		return conditionOpen
	case dnpb.ContainerState_CLOSING:
		return conditionClosing
	case dnpb.ContainerState_CLOSED:
		return conditionClosed
	}
	return conditionDamaged
}

// toProto returns the state as heartbeats and checkpoints name it.
func (s containerState) toProto() dnpb.ContainerState {
	switch s.condition {
	case conditionOpen:
		return dnpb.ContainerState_OPEN
	case conditionClosing:
		return dnpb.ContainerState_CLOSING
	case conditionClosed:
		return dnpb.ContainerState_CLOSED
	}
	return dnpb.ContainerState_UNHEALTHY
}

func (s containerState) isOpen() bool      { return s.condition == conditionOpen }
func (s containerState) isClosing() bool   { return s.condition == conditionClosing }
func (s containerState) isClosed() bool    { return s.condition == conditionClosed }
func (s containerState) isUnhealthy() bool { return s.toProto() == dnpb.ContainerState_UNHEALTHY }
func (s containerState) isStopped() bool   { return s.role == roleStopped || s.role == roleDiscarded }

// isNewLog reports whether the log is that of a repair or a compaction, and has not become the replica.
func (s containerState) isNewLog() bool { return s.role == roleBuilding || s.role == roleDiscarded }

// isWritable reports whether records can be appended, if only deletions. Otherwise container.writeErr says why not.
func (s containerState) isWritable() bool {
	hasFailed := s.condition == conditionFailed || s.condition == conditionUnread
	return !hasFailed && !s.isStopped()
}

// isClosedReplica reports whether the log is closed, healthy, and the one that clients find.
func (s containerState) isClosedReplica() bool {
	isInUse := s.role == roleServing || s.role == roleRetiring
	return isInUse && s.isClosed()
}

// acceptsChunk reports whether the condition lets a client add bytes to a block. A closing container accepts the rest
// of unfinished blocks, because their clients cannot send the first bytes again.
func (s containerState) acceptsChunk(blockHasBegun bool) bool {
	if s.isClosing() {
		return blockHasBegun
	}
	return s.isOpen()
}

// transition is containerState.apply for a caller that does not hold c.mu.
func (c *container) transition(event stateEvent) (changed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state.apply(event)
}

// currentState returns the state to a caller that does not hold c.mu.
func (c *container) currentState() containerState {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.state
}

func (c *container) isNewLog() bool     { return c.currentState().isNewLog() }
func (c *container) isStopped() bool    { return c.currentState().isStopped() }
func (c *container) failedToLoad() bool { return c.currentState().condition == conditionUnread }
