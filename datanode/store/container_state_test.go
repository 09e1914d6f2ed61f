package store

import "testing"

func allContainerStates() (all []containerState) {
	for c := conditionOpen; c <= conditionUnread; c++ {
		for r := roleServing; r <= roleDiscarded; r++ {
			all = append(all, containerState{c, r})
		}
	}
	return all
}

// TestStateTransitions tries every event in every state.
func TestStateTransitions(t *testing.T) {
	type property func(containerState) bool
	permanent := map[string]property{
		"unhealthy":           containerState.isUnhealthy,
		"stopped":             containerState.isStopped,
		"unread":              func(s containerState) bool { return s.condition == conditionUnread },
		"unwritable":          func(s containerState) bool { return !s.isWritable() },
		"installed":           func(s containerState) bool { return !s.isNewLog() },
		"refusing new blocks": func(s containerState) bool { return !s.acceptsChunk(false) },
		"refusing all chunks": func(s containerState) bool { return !s.acceptsChunk(true) },
	}
	goals := map[stateEvent]property{
		eventBeginClose:  permanent["refusing new blocks"],
		eventFinishClose: func(s containerState) bool { return !s.isClosing() },
		eventDamage:      permanent["unhealthy"],
		eventFail:        permanent["unwritable"],
		eventLeaveUnread: permanent["unwritable"],
		eventInstall:     permanent["installed"],
		eventBeginRetire: func(s containerState) bool { return s.role != roleServing },
		eventAbortRetire: func(s containerState) bool { return s.role != roleRetiring },
		eventStop:        permanent["stopped"],
	}
	// The callers of these events set container.writeErr.
	endsWrites := map[stateEvent]bool{eventFail: true, eventLeaveUnread: true, eventStop: true}

	for _, before := range allContainerStates() {
		for event := range transitions {
			after := before
			after.apply(event)
			if !goals[event](after) {
				t.Errorf("%s in %+v: got %+v, want a state that shows the event", event, before, after)
			}
			for name, holds := range permanent {
				if holds(before) && !holds(after) {
					t.Errorf("%s in %+v: got %+v, want a state that is still %s", event, before, after, name)
				}
			}
			if want := before.isWritable() && !endsWrites[event]; after.isWritable() != want {
				t.Errorf("%s in %+v: writable is %v, want %v", event, before, after.isWritable(), want)
			}
			if again := after; again.apply(event) {
				t.Errorf("%s twice in %+v: got %+v, want %+v", event, before, again, after)
			}
		}
	}
}

func TestHealthyConditionsSurviveACheckpoint(t *testing.T) {
	for _, want := range []condition{conditionOpen, conditionClosing, conditionClosed} {
		if got := conditionFromProto(containerState{condition: want}.toProto()); got != want {
			t.Errorf("got condition %d, want %d", got, want)
		}
	}
}
