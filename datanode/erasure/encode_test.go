package erasure_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/erasure"
	"github.com/mini-ozone/mini-ozone/datanode/store/shardfile"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// TestStoredBytes pins the format and the code. Shards on the disks of users depend on both.
func TestStoredBytes(t *testing.T) {
	c := newCluster(t, 4, 2, 0, 100, unit+1, 5000).encode()
	sum := sha256.New()
	for i, n := range c.nodes {
		h := c.header(1, i)
		h.Written = 1
		sum.Write(h.Encode())
		sum.Write(n.content(1, i))
	}
	if got := fmt.Sprintf("%x", sum.Sum(nil)[:12]); got != "bea62a26abc12202dd103fd8" {
		t.Errorf("the shards sum to %s", got)
	}
}

// TestSpace compares all files with the bytes of the blocks. Headers and padding count for more here than in
// containers of real size.
func TestSpace(t *testing.T) {
	for _, s := range []struct {
		data, size int
		limit      float64
	}{{4, 2 << 10, 1.55}, {4, 1 << 20, 1.55}, {2, 2 << 10, 2.05}, {2, 1 << 20, 2.05}} {
		const total = 4 << 20
		c := newCluster(t, s.data, 2, slices.Repeat([]int{s.size}, total/s.size)...).encode()
		var reported, stored uint64
		for _, n := range c.nodes {
			n.mem.SetCapacity(total) // a disk without a limit does not count
			usage, _ := n.mem.Usage("/d")
			reported, stored = reported+n.set.Disks()[0].Used, stored+usage.Capacity-usage.Free
		}
		ratio := float64(stored) / total
		t.Logf("%d+2, blocks of %d bytes: %.3f", s.data, s.size, ratio)
		if ratio > s.limit || ratio < s.limit-0.05 || reported != stored {
			t.Errorf("%d+2, blocks of %d bytes: %.3f times; %d bytes reported, %d stored", s.data, s.size, ratio, reported, stored)
		}
	}
}

func TestBlockIsDeletedWhileItIsEncoded(t *testing.T) {
	c := newCluster(t, 2, 1, 100, 3*unit, 5000)
	err := c.encodeFrom(1, func(ctx context.Context, local, off uint64, buf []byte) ([]uint32, error) {
		if local == 4 && off > 0 { // its beginning is encoded, in the first shard
			return nil, erasure.ErrDeleted
		}
		return c.replica(ctx, local, off, buf)
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := c.read(1, 0, c.stream(1, 0), 4); !errors.Is(err, ozerr.BlockNotFound) {
		t.Errorf("deleted block: %v", err)
	}
	delete(c.bytes, 4)
	c.lose(0b010)
}

func TestBadSourceLeavesNothing(t *testing.T) {
	for name, spoil := range map[string]func(buf []byte) []uint32{
		"bytes":                     func(buf []byte) []uint32 { defer func() { buf[0]++ }(); return crc32c.Units(nil, buf, unit) },
		"bytes and their checksums": func(buf []byte) []uint32 { buf[0]++; return crc32c.Units(nil, buf, unit) },
		"no checksums":              func([]byte) []uint32 { return nil },
	} {
		c := newCluster(t, 2, 1, 2<<20+8192, 5000) // the second step has the bad block
		err := c.encodeFrom(1, func(ctx context.Context, local, off uint64, buf []byte) (sums []uint32, err error) {
			if sums, err = c.replica(ctx, local, off, buf); local == 4 {
				sums = spoil(buf)
			}
			return sums, err
		})
		if bad, ok := errors.AsType[*erasure.BadBlockError](err); !ok || bad.Local != 4 {
			t.Errorf("%s: %v", name, err)
		}
		for _, n := range c.nodes {
			if len(n.files()) > 0 {
				t.Errorf("%s: left %v", name, n.files())
			}
		}
	}
}

// TestOrderIsRepeated: a source that has restarted may have other blocks. Its shards must not be mixed with those
// of the first attempt.
func TestOrderIsRepeated(t *testing.T) {
	c := newCluster(t, 2, 1, 100, 20_000).encode()
	if err := c.shard(1, 1).Remove(ctx); err != nil {
		t.Fatal(err)
	}
	c.blocks = c.blocks[1:]
	if err := c.encodeFrom(1, c.replica); !errors.Is(err, ozerr.BlockConflict) || c.shard(1, 1) != nil {
		t.Errorf("%v, shard %v", err, c.shard(1, 1))
	}
	c.check(1, 0)
}

func TestEncodingAgainReadsSmallBlocksTogether(t *testing.T) {
	c := newCluster(t, 2, 2, slices.Repeat([]int{1000}, 500)...).encode()
	if err := c.encodeAgain(2, 3); err != nil {
		t.Fatal(err)
	}
	if calls := c.nodes[0].reads.Load() + c.nodes[1].reads.Load(); calls > 10 {
		t.Errorf("%d calls for %d blocks", calls, len(c.blocks))
	}
	c.check(2, 0)
}

func TestAbandonedShardIsRemoved(t *testing.T) {
	n, data := newCluster(t, 1, 0).nodes[0], []byte("shard")
	write := func(off uint64) error {
		req := &dnpb.WriteShardRequest{Shard: &dnpb.ShardID{Container: 1, Epoch: 1}, Offset: off, Crc32C: crc32c.Sum(data)}
		return n.WriteShard(ctx, req, data)
	}
	if err := errors.Join(write(shardfile.HeaderSize), n.set.Maintain(ctx, time.Now())); err != nil || len(n.files()) != 1 {
		t.Fatalf("%v, files %v", err, n.files())
	}
	if err := write(shardfile.HeaderSize + 6); !errors.Is(err, ozerr.BlockNotFound) {
		t.Errorf("after a gap: %v", err)
	}
	if err := n.set.Maintain(ctx, time.Now().Add(time.Hour)); err != nil || len(n.files()) != 0 {
		t.Fatalf("%v, files %v", err, n.files())
	}
	if err := write(shardfile.HeaderSize + 5); !errors.Is(err, ozerr.BlockNotFound) {
		t.Errorf("after the removal: %v", err)
	}
}
