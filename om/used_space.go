package om

import (
	"errors"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/system/dirsize"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/status"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/usage"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// measuringRest is how many times as long as a measurement has taken its result is used. So neither polls of the status
// nor refused writers can keep the leader of a large store busy.
const measuringRest = 50

// usedSpace is the last measurement of what the store has on its disks.
type usedSpace struct {
	mu    ticks.Mutex
	last  status.Space
	until time.Time
}

// measureUse returns what the store has on its disks. The other oms are taken to need as much space as this one.
func (s *Server) measureUse(t *leaderState) (status.Space, error) {
	t.used.mu.Lock()
	defer t.used.mu.Unlock()
	if began := time.Now(); !began.Before(t.used.until) {
		buckets, err := raftnode.Read(s.node, func(tx *table.Txn) []*ompb.BucketSpace {
			return usage.BucketSizes(tx, s.history.OwnBytes)
		})
		if err != nil {
			return status.Space{}, err
		}
		versioned, err := raftnode.Read(s.node, usage.AnyVersioned)
		if err != nil {
			return status.Space{}, err
		}
		t.used.last = status.Space{
			Buckets: buckets, Datanodes: s.view.Contents(), OMs: dirsize.Of(s.cfg.Dir) * uint64(s.member.Voters()),
			Versioned: versioned,
		}
		// The longer a measurement takes, the longer its result is used, so that polls cannot keep the leader busy.
		t.used.until = began.Add(measuringRest * time.Since(began))
	}
	return t.used.last, nil
}

// adviseIfFull adds to the error of full datanodes what will free space. It returns other errors as they are.
func (s *Server) adviseIfFull(t *leaderState, err error) error {
	full, ok := errors.AsType[*ozerr.Error](err)
	if !ok || full.Code != ozerr.DiskFull {
		return err
	}
	space, measureErr := s.measureUse(t)
	if measureErr != nil {
		return err
	}
	advice := space.AdviceForWriters(t.lastCheck.Load().GetDeletionsStopped())
	return &ozerr.Error{Code: full.Code, Message: full.Message, Detail: advice, Err: err}
}
