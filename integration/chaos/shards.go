package chaos

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// lookAtShards compares an encoded container with om's data. Each member must be alive and have a piece of every
// block. If read is true, each piece must match its own checksum.
func (s *storage) lookAtShards(ctx context.Context, out *copies, c *ompb.ContainerInfo,
	referenced, freed map[uint64]*ompb.ContainerBlock, nodes map[string]*commonpb.Node, read bool) error {
	out.encoded++
	scheme := c.Stripes()
	left := s.files(fmt.Sprintf("containers/%016x*.log", c.Id))
	for number, id := range c.Nodes {
		own := s.files(fmt.Sprintf("containers/%016x-%d-%d-%d.log", c.Id, scheme.Data, scheme.Parity, number))
		left = slices.DeleteFunc(left, func(path string) bool { return len(own) > 0 && path == own[0] })
		has, err := s.stored(ctx, nodes[id], c.Id, scheme.Shard(number))
		if err != nil {
			return err
		}
		for local := range referenced {
			if has[local] == nil {
				out.missing = append(out.missing, fmt.Sprintf("piece %d of block %d/%d on %s", number, c.Id, local, id))
				continue
			}
			out.replicas++
			if read {
				if err := s.read(ctx, out, nodes[id], c.Id, scheme.Shard(number), has[local]); err != nil {
					return err
				}
			}
		}
		for local := range has {
			if freed[local] != nil {
				out.freed++
			} else if referenced[local] == nil {
				out.unreferenced = append(out.unreferenced, fmt.Sprintf("piece %d of block %d/%d", number, c.Id, local))
			}
		}
	}
	out.unreferenced = append(out.unreferenced, left...)
	return nil
}

// files returns the files of all datanodes that match a pattern.
func (s *storage) files(pattern string) []string {
	if s.dir == "" {
		return nil
	}
	paths, _ := filepath.Glob(filepath.Join(s.dir, "datanode*", pattern)) // fails only for an invalid pattern
	return paths
}

// convert changes the scheme of the bucket from time to time, so that containers are converted in both directions.
func (r *run) convert(ctx context.Context) {
	for i := 0; ticks.Sleep(ctx, 6*time.Second); i++ {
		_ = r.setScheme(ctx, []string{"rs-2-2-1024k", ompb.SchemeNone, ""}[i%3]) // om may be down
	}
}

func (r *run) setScheme(ctx context.Context, name string) error {
	config := &ompb.ReplicationConfig{Replication: ompb.ReplicationThree, Scheme: name}
	_, err := r.storage.change(ctx, ompb.New(&ompb.SetBucket{Ref: &ompb.BucketRef{Bucket: bucket},
		Change: &ompb.SetBucket_ReplicationConfig{ReplicationConfig: config}}))
	return err
}
