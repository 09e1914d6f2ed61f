package om

import (
	"context"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// While the network is split, an operator can recover an om on the smaller side although the others go on. When
// the sides meet again, both have acknowledged changes, and only those of one can stay. Servers obey the latest
// recovery, so the leader of the majority logs one of its own. It also makes sure that no id is used twice. The
// om on the smaller side keeps its state in a damaged-… directory and joins the others.

// maxSilence is the time without heartbeats after which a leader may have been suspended.
const maxSilence = 30 * time.Second

// presence records since when a leader has answered heartbeats without a long pause.
type presence struct {
	mu          sync.Mutex
	since, last time.Time // by the clock of the machine, which goes on while it is suspended
}

func (p *presence) note(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now = now.Round(0)
	if now.Sub(p.last).Abs() > maxSilence {
		p.since = now
	}
	p.last = now
}

// begun reports whether this leader has answered a heartbeat.
func (p *presence) begun() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.since.IsZero()
}

// outlasted reports whether this leader went on during the recovery, so that it was needless. Oms that were lost
// or suspended, and return later, did not.
func (p *presence) outlasted(recovery time.Time, maxOffset time.Duration) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.since.IsZero() && p.since.Add(maxOffset).Before(recovery) && p.last.After(recovery)
}

// overrule logs a recovery that is later than the needless one that a datanode reports.
func (s *Server) overrule(ctx context.Context, t *leaderState, hb *dnpb.Heartbeat) error {
	needless := time.UnixMicro(int64(hb.Recovery))
	_, err := s.node.Change(ctx, ompb.New(&ompb.ResumeFromCopy{Id: max(uint64(time.Now().UnixMicro()), hb.Recovery+1)}))
	if err != nil {
		return err
	}
	s.log.Error().Str("datanode", hb.Node.Id).Time("recovered", needless).
		Msg("another om was recovered while it was cut off, although this one went on: " +
			"what it has changed since then is not used")
	s.current.CompareAndSwap(t, nil) // the next heartbeat finds the new recovery
	return ozerr.New(ozerr.Unavailable, "the recovery of %s was needless and has been overruled",
		needless.Format(time.RFC3339))
}
