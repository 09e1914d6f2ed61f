package repair

import (
	"context"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// maxFenced is how many containers are fenced in one entry of the log.
const maxFenced = 1000

// fenceDue reports whether a container has been closed for Config.FenceAfter. Preserved containers
// are never fenced, so their unknown blocks are kept.
func (s *survey) fenceDue(info *ompb.ContainerInfo) bool {
	return !info.Fenced && !info.Preserved && info.State >= dnpb.ContainerState_CLOSED &&
		s.at.Add(-s.lag).Sub(time.Unix(0, info.ModifiedNs)) >= s.cfg.FenceAfter
}

// fenceOld fences containers. Then each replica is compared with om's list, and blocks that were
// never committed are removed from it.
func (m *Manager) fenceOld(ctx context.Context, containers []uint64) error {
	if len(containers) == 0 {
		return nil
	}
	_, err := m.propose(ctx, ompb.New(&ompb.FenceContainers{Containers: containers}))
	if err != nil {
		return err
	}
	m.log.Info().Uints64("containers", containers).Msg("fenced containers")
	m.damage.begin(containers, false)
	m.RunSoon()
	return nil
}

// unfenced is a closed container that is to be encoded.
type unfenced struct {
	id     uint64
	blocks uint64 // of its replicas
	closed time.Duration
}

// closedBlocks returns how many blocks the replicas have, and whether all members have reported them closed.
func closedBlocks(c *evaluation.Container) (blocks uint64, all bool) {
	for _, r := range c.Replicas {
		if r.Member && r.Report.GetState() != dnpb.ContainerState_CLOSED {
			return 0, false
		}
	}
	_, blocks = c.Size()
	return blocks, true
}

// maxCounted bounds the blocks that one round counts.
const maxCounted = 300_000

// earlyFences finds containers that can be fenced before Config.FenceAfter. That time protects slow writers. If
// the closed replicas have no more blocks than are committed, there is no such writer. All methods are safe for
// concurrent use.
type earlyFences struct {
	mu    sync.Mutex
	retry map[uint64]time.Time // containers that had more blocks; never changed in place
}

// due returns those of the containers that can be fenced. Only one call may run at a time.
func (e *earlyFences) due(from catalog, list []unfenced, now time.Time) (ids []uint64, err error) {
	retry, counted := map[uint64]time.Time{}, uint64(0)
	for _, c := range list {
		if at := e.retryAt(c.id); now.Before(at) || counted >= maxCounted || len(ids) >= maxFenced {
			retry[c.id] = at
			continue
		}
		committed, err := from.committed(c.id)
		if err != nil {
			return nil, err
		}
		if counted += committed; c.blocks <= committed {
			ids = append(ids, c.id)
		} else {
			retry[c.id] = now.Add(c.closed / 10)
		}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.retry = retry
	return ids, nil
}

// retryAt returns when a container is looked at again; zero if it was never found to have too many blocks.
func (e *earlyFences) retryAt(container uint64) time.Time {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.retry[container]
}
