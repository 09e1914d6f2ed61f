package truetime

import (
	"slices"
	"time"
)

// Check compares the clocks of all servers, publishes the result for Clock.Now, and returns what is wrong with them. It
// must be called about once a second.
func (c *Clock) Check() Status {
	own, elapsed := c.ownClock() // elapsed is the monotonic time since the start
	c.mu.Lock()
	defer c.mu.Unlock()

	c.forgetSilentClocks(elapsed)
	updated := *c.lastComparison.Load() // a copy, because readers take no lock
	updated.others = c.sortedOtherClocks()
	updated.awaitsSomeClocks = elapsed < c.startupEnd // some servers may not have reported yet
	updated.awaitsPeer = c.cfg.Peers && !c.peerWaitEnded

	// The best estimate is this machine's clock, corrected just enough to agree with the majority.
	majority := majorityRange(updated.others, own)
	estimate := majority.clamp(own)

	// Even the majority can be wrong. If all clocks jump at once, updated.lastAgreed moves to the new time only after a
	// wait. Until then, the jump is pending.
	pendingJump := c.followMajority(&updated, majority, elapsed)

	// The date may also have been wrong ever since the boot, which could make objects expire early. Until the date is
	// trusted, they expire by the "log clock", which runs on from the last timestamp in the raft log.
	updated.logClock = c.advanceLogClock(updated.logClock, estimate, elapsed)
	c.lastComparison.Store(&updated)

	return c.statusOf(&updated, own, estimate, pendingJump)
}

// statusOf summarizes a comparison of the clocks for the operator. own is this machine's clock, estimate is the best
// guess of the true time, and pendingJump is the size of a jump of all clocks that is not believed yet.
func (c *Clock) statusOf(clocks *comparison, own, estimate wallClock, pendingJump time.Duration) Status {
	status := Status{Others: len(clocks.others), AwaitsPeer: clocks.awaitsPeer, Jump: pendingJump}
	if clocks.logClock != noLogClock {
		// The machine has booted with a date well past the end of the raft log. It may have been off for that long, but
		// this part of the gap could still be an error of its clock.
		status.UnconfirmedDowntime = estimate.aheadOf(clocks.logClock)
	}
	if c.differ(own, estimate) {
		status.Offset = own.aheadOf(estimate)
	}
	return status
}

// forgetSilentClocks drops the clocks of servers that have stopped reporting. elapsed is the monotonic time. The caller
// holds c.mu.
func (c *Clock) forgetSilentClocks(elapsed time.Duration) {
	for id, clock := range c.others {
		if elapsed-clock.heard > expiry {
			delete(c.others, id)
		}
	}
}

// sortedOtherClocks returns the clocks of the other servers, the earliest first. The caller holds c.mu.
func (c *Clock) sortedOtherClocks() []wallClock {
	var clocks []wallClock
	for _, remote := range c.others {
		clocks = append(clocks, remote.bestSample())
	}
	slices.Sort(clocks)
	return clocks
}

// followMajority keeps the reference clock, clocks.lastAgreed, in step with the majority of the servers' clocks.
// elapsed is the monotonic time. The caller holds c.mu.
//
// If the majority suddenly moves away from the reference, the clocks have jumped together, perhaps to a wrong time. The
// reference then follows only after a wait. During that wait the result is the size of the jump, and otherwise 0.
func (c *Clock) followMajority(clocks *comparison, majority clockRange, elapsed time.Duration) time.Duration {
	// Find the smallest move that brings the reference into the range that the majority supports. Usually it is zero.
	agreedNow := majority.clamp(clocks.lastAgreed)
	jump := agreedNow.aheadOf(clocks.lastAgreed)

	// During startup, the majority also moves because more and more servers report their clocks. But if none has
	// reported yet, a move can only be a jump of our own clock.
	isCollectingClocks := clocks.awaitsSomeClocks && len(clocks.others) > 0
	isRealJump := !isCollectingClocks && jump.Abs() > c.cfg.MaxOffset
	if isRealJump {
		if c.jumpSeenAt == noJump {
			c.jumpSeenAt = elapsed
		}
		if waited := elapsed - c.jumpSeenAt; waited < waitAfterJump(jump) {
			return jump
		}
	}

	c.jumpSeenAt = noJump
	clocks.lastAgreed = agreedNow
	return 0
}

// advanceLogClock moves logClock towards estimate, our best guess of the true time. It returns the new log clock, or
// noLogClock if none is needed any more. elapsed is the monotonic time since the start. The caller holds c.mu.
//
// Suppose the raft log ends on May 1, and the machine boots with the date June 10. Either it was off for 40 days, or
// its clock is wrong. To be safe, expiration follows the log clock, which runs on from May 1.
func (c *Clock) advanceLogClock(logClock, estimate wallClock, elapsed time.Duration) wallClock {
	previousCheck := c.checkedAt
	c.checkedAt = elapsed
	if logClock == noLogClock {
		return noLogClock
	}

	confirmed, contradicted := c.compareWithOtherMachines(estimate)
	if confirmed {
		return noLogClock
	}

	// If other machines contradict the estimate, do not move towards it. If there are none to ask, wait for
	// quietPeriod, so that a time server or an administrator can correct the date. Then gain catchUpRate hours per
	// hour.
	catchUpFrom := max(previousCheck, quietPeriod)
	if !contradicted && elapsed > catchUpFrom {
		logClock = logClock.add(catchUpRate * (elapsed - catchUpFrom))
	}

	if hasCaughtUp := logClock >= estimate; hasCaughtUp {
		return noLogClock
	}
	return logClock
}

// compareWithOtherMachines checks that our estimate is not ahead of the true time. The estimate is confirmed if the
// clock of any other machine has reached it, and contradicted if all their clocks are behind it. Both results are false
// if no other machine is known. The caller holds c.mu.
func (c *Clock) compareWithOtherMachines(estimate wallClock) (confirmed, contradicted bool) {
	closeEnough := estimate.add(-c.cfg.MaxOffset)
	for _, remote := range c.others {
		if !remote.onOtherMachine { // a server on this machine reads the same clock as we do
			continue
		}
		if remote.bestSample() >= closeEnough {
			return true, false
		}
		contradicted = true
	}
	return false, contradicted
}

// waitAfterJump returns how long a jump of all clocks must persist before the new time is believed.
func waitAfterJump(jump time.Duration) time.Duration {
	// A wrong jump forward would make objects expire early. So a jump by a day must persist for a day.
	if jump >= 0 {
		return jump
	}
	// A jump back only delays expiration, so its wait is capped.
	return min(jump.Abs(), backwardWait)
}
