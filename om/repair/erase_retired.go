// A datanode that was away for so long that om has forgotten it may return with containers that om has retired since.

package repair

import (
	"context"
	"errors"

	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/om/repair/planner"
)

// maxErased limits the retired replicas and shards whose removal one round orders.
const maxErased = 20

// noteWithoutRow notes a container that datanodes report and the metadata does not have. Without the proof that om has
// retired the container, it is an unknown one, and is kept.
func (a *assessment) noteWithoutRow(s *survey, container uint64) {
	if retired, err := s.catalog.isRetired(container); retired && err == nil {
		a.retired = append(a.retired, container)
	} else {
		a.unknown++
	}
}

// eraseRetired orders the removal of the replicas and shards of retired containers. These are empty containers that om
// has forgotten, and which a returning datanode has brought back. A datanode asks om once more before it obeys.
func (s *survey) eraseRetired(ctx context.Context, containers []uint64) error {
	if s.stopped.Load() {
		return nil // an administrator has stopped all repairs
	}

	var errs []error
	ordersLeft := maxErased // any further copies wait for a later round
	erase := func(container uint64, action evaluation.Action) {
		n := s.datanode(action.Node)
		takesOrder := n.Works() && !s.load.IsTaken(container, n.ID) // taken: the copy is busy with other work
		if takesOrder && ordersLeft > 0 {
			ordersLeft--
			err := s.orderDeletion(ctx, s.at, &planner.Step{Action: action, Container: container})
			errs = append(errs, err)
		}
	}
	for _, id := range containers {
		for _, node := range s.view.Holders(id) {
			erase(id, evaluation.Action{Kind: evaluation.Delete, Node: node})
		}
		for _, sh := range s.view.Shards(id) {
			erase(id,
				evaluation.Action{Kind: evaluation.Discard, Node: sh.Node, Encoding: sh.Encoding, Shard: sh.Number})
		}
	}
	return errors.Join(errs...)
}
