package repair

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/failpoint"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// doShards carries out a step that concerns shards.
func (m *Manager) doShards(ctx context.Context, now time.Time, s *step) error {
	log := m.log.With().Uint64("container", s.container).Str("node", s.Node).Logger()
	order := &dnpb.Order{}
	switch s.Kind {
	case evaluation.Switch:
		return m.switchOver(ctx, s)
	case evaluation.Encode:
		log.Info().Stringer("scheme", ompb.SchemeOf(s.Encoding)).Strs("shards", s.Nodes).Msg("ordered an encoding")
		order.What = &dnpb.Order_EncodeContainer{EncodeContainer: &dnpb.EncodeContainer{
			Container: s.container, Encoding: s.Encoding, Nodes: s.holders}}
	case evaluation.Rebuild:
		log.Info().Int("shard", s.Shard).Str("replaces", s.Replaces).Msg("ordered a shard")
		order.What = &dnpb.Order_RebuildShard{RebuildShard: &dnpb.RebuildShard{
			Container: s.container, Encoding: s.Encoding, Shard: uint32(s.Shard), Nodes: s.holders}}
	default:
		failpoint.Hit("om/before-delete-shard")
		log.Info().Uint64("epoch", s.Encoding.Epoch).Msg("ordered the deletion of a surplus shard")
		order.What = &dnpb.Order_DeleteShard{DeleteShard: &dnpb.DeleteShard{
			Container: s.container, Epoch: s.Encoding.Epoch}}
	}
	return m.running.order(ctx, now, s, order)
}

// switchOver changes in the metadata what a container consists of.
func (m *Manager) switchOver(ctx context.Context, s *step) error {
	failpoint.Hit("om/before-switch")
	set := &ompb.SetContainerShards{Container: s.container, Encoding: s.Encoding, Nodes: s.Nodes, Replaces: s.before}
	_, err := m.propose(ctx, ompb.New(set))
	if errors.Is(err, ozerr.InvalidRequest) {
		m.log.Warn().Err(err).Uint64("container", s.container).Msg("could not change the shards of a container")
		return nil
	}
	if err != nil {
		m.replicasChanged(s.container, s.Nodes, nil) // the metadata may contain the change anyway
		return err
	}
	failpoint.Hit("om/after-switch")
	m.log.Info().Uint64("container", s.container).Stringer("scheme", ompb.SchemeOf(s.Encoding)).
		Uint64("epoch", s.Encoding.GetEpoch()).Strs("nodes", s.Nodes).Msg("container switched")
	// All new members have to delete freed blocks, also those that have deleted them from what they had before.
	m.replicasChanged(s.container, s.Nodes, slices.DeleteFunc(slices.Clone(s.before), func(id string) bool {
		return slices.Contains(s.Nodes, id)
	}))
	m.missing.note(s.container, nil, nil)
	if s.Encoding == nil { // blocks may have been deleted since the replicas were written
		m.damage.begin([]uint64{s.container}, false)
	}
	m.RunSoon()
	return nil
}

// shardArrived ends a finished rebuild once its shard is reported. The node becomes a member, unless the container
// has changed meanwhile.
func (m *Manager) shardArrived(ctx context.Context, p replicaKey, t *task) error {
	shards := m.view.Shards(p.container)
	i := slices.IndexFunc(shards, func(x fleet.Shard) bool {
		return x.Node == p.node && x.Report.Encoding.GetEpoch() == t.Encoding.Epoch
	})
	if i < 0 {
		return nil // either the shard is reported soon, or the task expires
	}
	var info *ompb.ContainerInfo
	if err := m.loadContainer(p.container, func(c *ompb.ContainerInfo, _ func() bool) { info = c }); err != nil {
		return err
	}
	good := !shards[i].Report.Damaged && int(shards[i].Report.Shard) == t.Shard &&
		m.nodes.State(p.node) == ompb.InService
	if good && info.GetEncoding().GetEpoch() == t.Encoding.Epoch && info.Nodes[t.Shard] == t.Replaces &&
		!slices.Contains(info.Nodes, p.node) {
		s := &step{container: p.container, before: info.Nodes}
		s.Encoding, s.Nodes = info.Encoding, slices.Clone(info.Nodes)
		s.Nodes[t.Shard] = p.node
		if err := m.switchOver(ctx, s); err != nil {
			return err
		}
		if t.balance {
			m.lastBalancer().arrived(t.bytes)
		}
	}
	m.running.arrived(p, t, nil)
	return nil
}
