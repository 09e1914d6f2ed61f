package chaos

import (
	"context"
	"fmt"

	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// UnnoticedGaps returns the acknowledged blocks that a member of an open container lacks. There must be none at any
// time: om compares only the replicas of closed containers, so it would not repair such a block for up to a week.
// Clients may write meanwhile. The error says why some containers could not be looked at.
func (w *Workload) UnnoticedGaps(ctx context.Context) (gaps []string, err error) {
	s := w.run.storage
	nodes, err := s.living(ctx)
	if err != nil {
		return nil, err
	}
	resp, err := s.om.Submit(ctx, ompb.New(&ompb.ListContainers{Limit: 1000}))
	for _, c := range resp.GetContainers().GetContainers() {
		if c.State != dnpb.ContainerState_OPEN {
			continue
		}
		found, err := s.gapsOfOpen(ctx, c, nodes)
		if err != nil {
			return gaps, err
		}
		gaps = append(gaps, found...)
	}
	return gaps, err
}

// gapsOfOpen asks om before and after the datanodes. So a block counts only if it was in use, and its container open,
// for the whole time.
func (s *storage) gapsOfOpen(ctx context.Context, c *ompb.ContainerInfo,
	nodes map[string]*commonpb.Node) (gaps []string, err error) {
	before, _, err := s.referenced(ctx, c.Id)
	if err != nil {
		return nil, err
	}
	lacking := map[uint64]string{}
	for number, id := range c.Nodes {
		shard := dnpb.Shard(0)
		if c.Encoding != nil {
			shard = c.Stripes().Shard(number)
		}
		has, err := s.stored(ctx, nodes[id], c.Id, shard)
		if err != nil || nodes[id] == nil { // om notices a datanode that is gone
			continue
		}
		for local := range before {
			if has[local] == nil {
				lacking[local] = nodes[id].Address
			}
		}
	}
	after, _, err := s.referenced(ctx, c.Id)
	if err != nil {
		return nil, err
	}
	resp, err := s.om.Submit(ctx, ompb.New(&ompb.GetContainer{Container: c.Id}))
	for local, address := range lacking {
		if err == nil && after[local] != nil && resp.GetContainer().GetState() == dnpb.ContainerState_OPEN {
			gaps = append(gaps, fmt.Sprintf("%s lacks block %d/%d, but the container is open", address, c.Id, local))
		}
	}
	return gaps, err
}
