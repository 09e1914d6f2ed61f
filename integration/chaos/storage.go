package chaos

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client/dnclient"
	"github.com/mini-ozone/mini-ozone/internal/client/omclient"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/security/blocktoken"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// storage watches whether the store has healed and has freed its space. Unlike the check of the store, which gives the
// final verdict, it asks for no repair, so the store has to find all damage by itself.
type storage struct {
	om    *omclient.Client
	nodes *dnclient.Pool
	oms   int
	// dir has the directories of the datanodes if all containers with large blocks are to be encoded.
	dir string

	key    []byte             // the admin key, in secure mode
	minter *blocktoken.Minter // creates tokens for datanodes; nil until the first one
}

// newStorage connects to a cluster. In secure mode, network has the admin key.
func newStorage(oms []string, network rpc.ClientOptions) (*storage, error) {
	c, err := omclient.New(oms, omclient.Options{RPC: network})
	if err != nil {
		return nil, err
	}
	return &storage{om: c, nodes: dnclient.NewPool(dnclient.Options{RPC: network}), oms: len(oms), key: network.Key}, nil
}

func (s *storage) close() error { return errors.Join(s.om.Close(), s.nodes.Close()) }

// copies has the results for all containers.
type copies struct {
	containers, blocks, replicas int
	encoded                      int // containers
	waiting                      []string
	bytes                        uint64 // of one replica of each block
	missing                      []string
	bad                          []string
	unreferenced                 []string
	freed                        int // replicas of blocks whose deletion is not complete
}

// complete returns why not every block has all its replicas with the right content, or "".
func (c *copies) complete() string {
	switch {
	case len(c.bad) > 0:
		return fmt.Sprintf("%d bad replicas, such as %s", len(c.bad), c.bad[0])
	case len(c.missing) > 0:
		return fmt.Sprintf("%d replicas missing, such as %s", len(c.missing), c.missing[0])
	}
	return ""
}

// exact is like complete, but also finds stored data that nothing refers to.
func (c *copies) exact() string {
	switch {
	case c.complete() != "":
		return c.complete()
	case len(c.waiting) > 0:
		return fmt.Sprintf("%d containers wait for a conversion, such as %s", len(c.waiting), c.waiting[0])
	case c.freed > 0:
		return fmt.Sprintf("%d replicas of freed blocks are still to be deleted", c.freed)
	case len(c.unreferenced) > 0:
		return fmt.Sprintf("%d blocks that nothing refers to, such as %s", len(c.unreferenced), c.unreferenced[0])
	}
	return ""
}

// redundant returns why not every block has all its replicas with the right bytes, or "".
func (s *storage) redundant(ctx context.Context) (string, error) {
	c, err := s.look(ctx, false) // quick, and usually sufficient to find a problem
	if err == nil && c.complete() == "" {
		c, err = s.look(ctx, true) // lists do not show flipped bits
	}
	if err != nil {
		return "", err
	}
	return c.complete(), nil
}

// voters returns why not every om of the group has a vote, or "". An om gets a vote when it has caught
// up.
func (s *storage) voters(ctx context.Context) (string, error) {
	resp, err := s.om.Submit(ctx, ompb.New(&ompb.GetRoles{}))
	if err != nil {
		return "", err
	}
	all := resp.GetRoles().GetRoles()
	for _, r := range all {
		if r.Role == "LEARNER" {
			return r.Id + " has no vote", nil
		}
	}
	if len(all) != s.oms {
		return fmt.Sprintf("the group has %d of %d oms", len(all), s.oms), nil
	}
	return "", nil
}

// look compares om's data with the datanodes. If read is true, it reads every replica of every block
// and compares it with om's checksum.
func (s *storage) look(ctx context.Context, read bool) (*copies, error) {
	out := &copies{}
	nodes, err := s.living(ctx)
	if err != nil {
		return nil, err
	}
	for after := uint64(0); ; {
		resp, err := s.om.Submit(ctx, ompb.New(&ompb.ListContainers{After: after, Limit: 100}))
		if err != nil {
			return nil, err
		}
		for _, c := range resp.GetContainers().GetContainers() {
			after = c.Id
			if err := s.lookAt(ctx, out, c, nodes, read); err != nil {
				return nil, fmt.Errorf("container %d: %w", c.Id, err)
			}
		}
		if !resp.GetContainers().GetTruncated() {
			return out, nil
		}
	}
}

// living returns the datanodes that are healthy according to om, by id.
func (s *storage) living(ctx context.Context) (map[string]*commonpb.Node, error) {
	resp, err := s.om.Submit(ctx, ompb.New(&ompb.ListNodes{}))
	if err != nil {
		return nil, err
	}
	out := map[string]*commonpb.Node{}
	for _, n := range resp.GetNodes().GetNodes() {
		if n.Health == "HEALTHY" {
			out[n.Node.Id] = n.Node
		}
	}
	return out, nil
}

func (s *storage) lookAt(ctx context.Context, out *copies, c *ompb.ContainerInfo, nodes map[string]*commonpb.Node, read bool) error {
	out.containers++
	referenced, freed, err := s.referenced(ctx, c.Id)
	if err != nil {
		return err
	}
	bytes := uint64(0)
	for _, b := range referenced {
		bytes += b.Length
	}
	out.blocks, out.bytes = out.blocks+len(referenced), out.bytes+bytes
	large := bytes > 2*ompb.SmallBlock*uint64(len(referenced))
	if s.dir != "" && (c.WaitsFor != "" || (c.Encoding == nil && large)) {
		out.waiting = append(out.waiting, fmt.Sprintf("%v with %d blocks", c, len(referenced)))
	}
	if c.Encoding != nil {
		return s.lookAtShards(ctx, out, c, referenced, freed, nodes, read)
	}
	want := 3
	if strings.HasSuffix(c.Replication, "ONE") {
		want = 1
	}
	good := map[uint64]int{}
	for _, id := range c.Nodes {
		n := nodes[id]
		if n == nil {
			continue
		}
		has, err := s.stored(ctx, n, c.Id, 0)
		if err != nil {
			return err
		}
		if err := s.compare(ctx, out, c.Id, n, referenced, freed, has, good, read); err != nil {
			return err
		}
	}
	for local := range referenced {
		if good[local] < want {
			out.missing = append(out.missing, fmt.Sprintf("block %d/%d has %d of %d replicas on %v (container %s)",
				c.Id, local, good[local], want, c.Nodes, c.State))
		}
	}
	return nil
}

// compare compares a datanode's part of a container with om's data.
func (s *storage) compare(ctx context.Context, out *copies, container uint64, n *commonpb.Node, referenced, freed map[uint64]*ompb.ContainerBlock,
	has map[uint64]*dnpb.StoredBlock, good map[uint64]int, read bool) error {
	for local, b := range has {
		want := referenced[local]
		switch {
		case want == nil && freed[local] == nil:
			out.unreferenced = append(out.unreferenced, fmt.Sprintf("block %d/%d of %d bytes on %s", container, local, b.Length, n.Address))
			continue
		case want == nil:
			out.freed++
			continue
		}
		out.replicas++
		if b.Length != want.Length || want.HasCrc && b.Crc32C != want.Crc32C {
			out.bad = append(out.bad, fmt.Sprintf("block %d/%d of %d bytes, checksum %08x: %s has %d bytes, checksum %08x",
				container, local, want.Length, want.Crc32C, n.Address, b.Length, b.Crc32C))
			continue
		}
		if read {
			if err := s.read(ctx, out, n, container, 0, b); err != nil {
				return err
			}
		}
		good[local]++
	}
	return nil
}

// referenced returns the blocks of a container that belong to keys and parts, and the freed blocks whose
// deletion is not complete.
func (s *storage) referenced(ctx context.Context, container uint64) (referenced, freed map[uint64]*ompb.ContainerBlock, err error) {
	referenced, freed = map[uint64]*ompb.ContainerBlock{}, map[uint64]*ompb.ContainerBlock{}
	for after := uint64(0); ; {
		resp, err := s.om.Submit(ctx, ompb.New(&ompb.ListContainerBlocks{Container: container, AfterLocal: after}))
		if ozerr.CodeOf(err) == ozerr.ContainerNotFound { // it was empty, and om has forgotten it since it was listed
			return nil, nil, nil
		}
		if err != nil {
			return nil, nil, err
		}
		for _, b := range resp.GetContainerBlocks().GetBlocks() {
			after = b.Local
			if b.Freed {
				freed[b.Local] = b
			} else {
				referenced[b.Local] = b
			}
		}
		if !resp.GetContainerBlocks().GetTruncated() {
			return referenced, freed, nil
		}
	}
}

// stored returns the blocks that a datanode lists, or none if it does not have the container.
func (s *storage) stored(ctx context.Context, n *commonpb.Node, container uint64, shard dnpb.Shard) (map[uint64]*dnpb.StoredBlock, error) {
	out := map[uint64]*dnpb.StoredBlock{}
	if n == nil {
		return out, nil
	}
	token, err := s.token(ctx, container)
	if err != nil {
		return nil, err
	}
	for after := uint64(0); ; {
		resp, err := s.nodes.Node(n).(*dnclient.Node).ListBlocks(ctx, &dnpb.ListBlocksRequest{Container: container, Shard: uint32(shard), AfterLocal: after, Token: token})
		if ozerr.CodeOf(err) == ozerr.ContainerNotFound {
			return out, nil
		}
		if err != nil {
			return nil, err
		}
		for _, b := range resp.Blocks {
			after = b.Local
			out[b.Local] = b
		}
		if !resp.Truncated {
			return out, nil
		}
	}
}

// read reads a block or a piece from one datanode, and notes it as bad unless it matches the listed checksum.
func (s *storage) read(ctx context.Context, out *copies, n *commonpb.Node, container uint64, shard dnpb.Shard, b *dnpb.StoredBlock) error {
	const step = 1 << 20
	token, err := s.token(ctx, container)
	if err != nil {
		return err
	}
	id, sum := &commonpb.BlockID{Container: container, Local: b.Local}, uint32(0)
	for off := uint64(0); off < b.Length && err == nil; off += step {
		var payload []byte
		req := &dnpb.ReadRequest{Block: id, Shard: uint32(shard), Offset: off, Length: min(step, b.Length-off), Token: token}
		_, payload, err = s.nodes.Node(n).Read(ctx, req, nil)
		sum = crc32c.Update(sum, payload)
	}
	if code := ozerr.CodeOf(err); code == ozerr.Unavailable || code == ozerr.Timeout {
		return err
	}
	if err != nil || sum != b.Crc32C {
		out.bad = append(out.bad, fmt.Sprintf("block %d/%d with checksum %08x: %s gives %08x, %v", container, b.Local, b.Crc32C, n.Address, sum, err))
	}
	return nil
}

// sample returns the first few entries of a list, for messages.
func sample(list []string) []string {
	slices.Sort(list)
	return list[:min(len(list), 10)]
}

// change submits a change under a client id, as the real client does. Only then is it repeated if an om is slow.
func (s *storage) change(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	req.ClientId, req.Sequence = rand.Text(), 1
	return s.om.Submit(ctx, req)
}
