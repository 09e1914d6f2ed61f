package standalone

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	// finishWait is how long a stopping machine goes on serving other stopping machines. Their gateways wait equally
	// long for the final restore point.
	finishWait = 25 * time.Second
	// stopCheckInterval is how long an answer of mayStop is reused. Anybody may ask, and om tests all disks to answer.
	stopCheckInterval = time.Second
	stopCheckTimeout  = 15 * time.Second
)

// stopCheck is om's answer whether this machine may stop.
type stopCheck struct {
	mu ticks.Mutex
	at time.Time
	ok bool
}

// mayStop reports whether om confirms that the cluster can do without this machine. A failed request counts as a no.
// The answer is cached for stopCheckInterval.
func (m *clusterMember) mayStop() bool {
	last := &m.lastStopCheck
	last.mu.Lock()
	defer last.mu.Unlock()
	if time.Since(last.at) > stopCheckInterval {
		ctx, cancel := context.WithTimeout(context.Background(), stopCheckTimeout)
		defer cancel()
		resp, err := m.c.om.Submit(ctx, ompb.New(&ompb.CheckStop{Names: []string{m.Self.Host}}))
		last.at = time.Now()
		last.ok = err == nil && resp.GetStopAnswer().GetOk()
	}
	return last.ok
}

// beginFinishing is the first step of a stop. It asks other stopping machines to wait for this machine's gateway.
func (m *clusterMember) beginFinishing() error {
	m.greeter.SetFinishing(true)
	return nil
}

// drainAndStopDatanodes runs after the gateway has stopped, and before om stops.
func (m *clusterMember) drainAndStopDatanodes() error {
	err := m.c.client.Close()
	m.letOthersFinish()
	m.drainDatanodes()
	return errors.Join(err, m.stopDatanodes())
}

// letOthersFinish waits for other stopping machines. If all machines are stopped at once, the other gateways need this
// machine's om and datanodes for their last requests and for the final restore point.
func (m *clusterMember) letOthersFinish() {
	m.greeter.SetFinishing(false)
	ctx, cancel := context.WithTimeout(context.Background(), finishWait)
	defer cancel()
	m.greeter.AwaitFinished(ctx)
}

// drainDatanodes lets the uploads of other machines move away.
func (m *clusterMember) drainDatanodes() {
	var draining sync.WaitGroup
	for _, d := range m.c.nodes.all() {
		draining.Go(d.Drain)
	}
	draining.Wait()
}

func (m *clusterMember) drainTime() time.Duration {
	if nodes := m.c.nodes.all(); len(nodes) > 0 {
		return finishWait + nodes[0].DrainTimeout()
	}
	return finishWait
}
