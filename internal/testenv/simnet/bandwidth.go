package simnet

import "time"

// packetSize is how many bytes a connection sends on a narrow link before other connections have their turn.
const packetSize = 16 << 10

// uplink is the narrow link on which one machine sends.
type uplink struct {
	rate int       // bytes per second
	idle time.Time // when all packets so far will have left
}

// Narrow limits what a machine sends, on all its connections together, to rate bytes per second.
func (n *Network) Narrow(machine string, rate int) {
	n.change(func() { n.uplinks[machine] = &uplink{rate: rate} })
}

// nextPacket returns how many of the waiting bytes a machine sends next, and how long that takes.
func (n *Network) nextPacket(machine string, waiting int) (size int, wait time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	u := n.uplinks[machine]
	if u == nil {
		return waiting, 0
	}
	size = min(waiting, packetSize)
	wait = max(time.Until(u.idle), 0) + time.Duration(size)*time.Second/time.Duration(u.rate)
	u.idle = time.Now().Add(wait)
	return size, wait
}
