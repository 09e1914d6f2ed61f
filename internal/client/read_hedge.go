package client

import (
	"time"

	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

// maxHedges is how many late reads of a client may try other datanodes at the same time.
const maxHedges = 2

// hedgeRetries is how often within Config.HedgeAfter a late read asks again for a permit.
const hedgeRetries = 10

// hedgePermit decides whether a late read is also sent to other datanodes.
//
// If one datanode stalls, the first hedged reads end quickly and mark that datanode, which lets all other reads
// leave it. If the network or all disks are overloaded, hedged reads take long too. Then the limit keeps them from
// multiplying the load. No read waits longer than Config.ReadTimeout for a permit.
type hedgePermit struct {
	c     *Client
	begun time.Time // of the read
	held  bool      // a place in c.hedges
}

// allows reports whether the read may ask another datanode now. late is the datanode that has not answered.
func (p *hedgePermit) allows(late *commonpb.Node) bool {
	if p.held || p.c.health.isStalled(late.GetId()) || time.Since(p.begun) >= p.c.cfg.ReadTimeout {
		return true
	}
	p.held = p.c.hedges.TryAcquire(1)
	return p.held
}

// release must be called when the read has ended.
func (p *hedgePermit) release() {
	if p.held {
		p.c.hedges.Release(1)
	}
}
