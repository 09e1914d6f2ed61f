package om

import (
	"errors"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/internal/system/dirsize"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/om/status"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/usage"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// measuringRest is how many times as long as a measurement has taken its result is used. So neither polls of the status
// nor refused writers can keep the leader of a large store busy.
const measuringRest = 50

// restPerBucket is the least time for which the result is used, so that most polls of a large store need not wait.
const restPerBucket = time.Millisecond

// usedSpace is the last measurement of what the store has on its disks.
type usedSpace struct {
	mu    ticks.Mutex
	last  status.Space
	until time.Time
}

// measureUse returns how much disk space the store uses, and for what. The result is cached in leader.used. Each of the
// other oms is assumed to use as much space as this one.
func (s *Server) measureUse(leader *leaderState) (status.Space, error) {
	leader.used.mu.Lock()
	defer leader.used.mu.Unlock()
	began := time.Now()
	if isCacheExpired := !began.Before(leader.used.until); isCacheExpired {
		space := status.Space{Datanodes: s.view.Contents(), OMs: dirsize.Of(s.cfg.Dir) * uint64(s.member.Voters())}
		err := s.node.View(func(tx *table.Txn) error {
			space.Buckets, space.Versioned = usage.BucketSizes(tx, s.history.OwnBytes)
			return tx.Err()
		})
		if err != nil {
			return status.Space{}, err
		}
		leader.used.last = space
		// The longer a measurement takes, the longer its result is used, so that polls cannot keep the leader busy.
		rest := max(measuringRest*time.Since(began), time.Duration(len(space.Buckets))*restPerBucket)
		leader.used.until = began.Add(rest)
	}
	return leader.used.last, nil
}

// adviseIfFull extends a DiskFull error with advice on how to free space. It returns err unchanged if it is another
// error, or if the use of space cannot be measured.
func (s *Server) adviseIfFull(t *leaderState, err error) error {
	full, ok := errors.AsType[*ozerr.Error](err)
	if !ok || full.Code != ozerr.DiskFull {
		return err
	}
	space, measureErr := s.measureUse(t)
	if measureErr != nil {
		return err
	}
	advice := s.adviceForCapacity().Text + space.AdviceForWriters(t.lastCheck.Load().GetDeletionsStopped())
	mayReturn := func(n *ompb.NodeInfo) bool {
		isGivenUp := n.State() == ompb.Decommissioning || n.State() == ompb.Decommissioned
		return !isGivenUp && n.Node.Id != ompb.BackupNode && status.IsAbsent(s.view.Status(n.Node.Id))
	}
	if slices.ContainsFunc(t.nodes.All(), mayReturn) {
		advice = status.AdviceWhileAbsent
	} else if t.repair.IsMakingRoom() {
		advice = status.AdviceWhileMoving + advice
	}
	return &ozerr.Error{Code: full.Code, Message: full.Message, Detail: advice, Err: err}
}

// adviceForCapacity precedes the advice for a lack of space. Larger disks do not help a store that a setting limits.
func (s *Server) adviceForCapacity() problems.Advice {
	if s.cfg.DiskLimit == nil {
		return problems.Advice{}
	}
	if s.cfg.IsComposeService {
		return problems.Say("If the disk has more space, raise mini.disk.capacity (MINI_OZONE_CAPACITY in the "+
			".env of ozones3), and run %q. ", problems.Command("docker-compose up -d"))
	}
	return problems.Say("If the disk has more space than mini.disk.capacity allows, raise that setting. ")
}
