package chaos

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/klauspost/reedsolomon"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// lookAtShards compares an encoded container with om's data. Each member must be alive and have a piece of every
// block. If read is true, the data pieces must add up to om's checksum, and the parity must match them.
func (s *storage) lookAtShards(ctx context.Context, out *copies, c *ompb.ContainerInfo,
	referenced, freed map[uint64]*ompb.ContainerBlock, nodes map[string]*commonpb.Node, read bool) error {
	out.encoded++
	scheme, missing := c.Stripes(), len(out.missing)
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
	if !read || len(out.missing) > missing {
		return nil
	}
	for local, b := range referenced {
		why, err := s.readPieces(ctx, c, nodes, b)
		if err != nil {
			return err
		}
		if out.replicas += len(c.Nodes); why != "" {
			out.bad = append(out.bad, fmt.Sprintf("encoded block %d/%d: %s", c.Id, local, why))
		}
	}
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

// readPieces returns what is wrong with the pieces of a block, or "". It follows the description of the format, and
// does not use the client's code.
func (s *storage) readPieces(ctx context.Context, c *ompb.ContainerInfo, nodes map[string]*commonpb.Node,
	b *ompb.ContainerBlock) (string, error) {
	scheme := c.Stripes()
	code, err := reedsolomon.New(scheme.Data, scheme.Parity)
	if err != nil {
		return "", err
	}
	id, k, sum := &commonpb.BlockID{Container: c.Id, Local: b.Local}, uint64(scheme.Data), uint32(0)
	for off, rest := uint64(0), b.Length; rest > 0; off += 1 << 20 {
		size, cells := min(1<<20, (rest+k-1)/k), make([][]byte, len(c.Nodes))
		for i, node := range c.Nodes {
			cell, why, err := s.readRange(ctx, nodes[node], id, scheme.Shard(i), off, size)
			if why != "" || err != nil {
				return fmt.Sprintf("shard %d %s", i, why), err
			}
			if cells[i] = cell[:size]; i < scheme.Data {
				sum, rest = crc32c.Update(sum, cell[:min(size, rest)]), rest-min(size, rest)
			}
		}
		if ok, err := code.Verify(cells); !ok {
			return fmt.Sprintf("the parity at %d is wrong", off), err
		}
	}
	if sum != b.Crc32C {
		return fmt.Sprintf("its pieces give bytes of checksum %08x", sum), nil
	}
	return "", nil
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
