// A page of om's blocks is compared with the lists of the container's datanodes.

package check

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// comparison is what is wrong with a page, unless om has changed meanwhile.
type comparison struct {
	*page
	flawed  []flawedBlock
	unknown []int // for each datanode, the number of its blocks that om does not list
}

type flawedBlock struct {
	block
	flaws []flaw
}

// member is one replica or shard of a container, with the blocks that its datanode lists for a page.
type member struct {
	node     *commonpb.Node
	shard    uint32
	stored   map[uint64]*dnpb.StoredBlock
	damage   string // of its log
	unlisted error  // why stored is incomplete, if the disk has failed to read the index
}

func (m *member) flaw(kind, what string) flaw {
	holder := "the replica"
	if m.shard != 0 {
		holder = fmt.Sprintf("shard %d", m.shard&0xFF) // the lowest byte of the id is the shard's number
	}
	return flaw{ompb.Finding_WARNING, kind, m.node.Id,
		fmt.Sprintf("%s on datanode %s (%s) %s", holder, m.node.Id, m.node.Host, what)}
}

// compare asks each datanode of a container for its blocks of a page, and compares them with om's.
func (d *data) compare(ctx context.Context, p *page) (*comparison, error) {
	readData := d.options.ReadData || d.wasDamaged(p.id)
	c := &comparison{page: p}
	members := make([]*member, len(p.nodes))
	for i, node := range p.nodes {
		members[i] = &member{node: node, stored: map[uint64]*dnpb.StoredBlock{}}
		if e := p.info.Encoding; e != nil {
			members[i].shard = e.Data<<16 | e.Parity<<8 | uint32(i) // the id by which datanodes know the shard
		}
		d.list(ctx, p, members[i], readData)
	}
	for _, b := range p.blocks {
		if b.references > 0 {
			flaws, err := d.compareBlock(ctx, p, members, b, readData)
			if err != nil {
				return nil, err
			}
			if len(flaws) > 0 {
				c.flawed = append(c.flawed, flawedBlock{b, flaws})
			}
		}
		for _, m := range members {
			delete(m.stored, b.local)
		}
	}
	for _, m := range members {
		c.unknown = append(c.unknown, len(m.stored)) // only the blocks that om does not list are left
	}
	ctxErr := ctx.Err()
	reportErr := d.reportProgress(0, 0) // adds nothing, because compareBlock has counted the progress
	return c, errors.Join(ctxErr, reportErr)
}

// compareBlock returns the flaws of a block that is in use. It compares the metadata with what the members have listed.
// If read is true, it also reads the copies that match.
func (d *data) compareBlock(ctx context.Context, p *page, members []*member, b block, read bool) (flaws []flaw,
	err error) {
	if p.info == nil {
		return []flaw{{ompb.Finding_ERROR, KindMissingRow, "",
			"the metadata server has lost the list of its datanodes"}}, nil
	}
	if b.local >= p.nextLocal {
		flaws = append(flaws, flaw{ompb.Finding_ERROR, KindInvalidRow, "",
			"the metadata server has not given out the ids of blocks"})
	}
	good := make([]*member, 0, len(members))
	unanswered := 0
	for _, m := range members {
		switch stored := m.stored[b.local]; {
		case d.silent[m.node.Id] != nil:
			flaws = append(flaws, d.silence(m))
			unanswered++
		case stored == nil && m.unlisted != nil:
			flaws = append(flaws, m.flaw(KindUnchecked, fmt.Sprintf("could not be checked: %v", m.unlisted)))
			unanswered++
		case stored == nil:
			flaws = append(flaws, m.flaw(KindRedundancy, "lacks blocks"))
		case !matches(stored, b, p.info.Encoding):
			flaws = append(flaws, m.flaw(KindRedundancy, "has blocks with another length or checksum"))
		default:
			good = append(good, m)
			if m.damage != "" {
				flaws = append(flaws, m.flaw(KindDamagedCopy, fileIsDamaged+m.damage))
			}
		}
	}
	intact := len(good)
	d.done++
	if read {
		bad, unusable, err := d.readBlock(ctx, b, p.info.Encoding, good)
		if err != nil {
			return nil, err
		}
		flaws = append(flaws, bad...)
		intact -= unusable
	}
	// A copy that could not be checked may be intact, so it must not make the block count as lost.
	return append(flaws, d.judgeRedundancy(p.info, intact+unanswered)...), nil
}

// judgeRedundancy returns the flaw of a block whose worst unit has at most so many intact copies.
func (d *data) judgeRedundancy(info *ompb.ContainerInfo, copies int) []flaw {
	switch {
	case copies < max(int(info.Encoding.GetData()), 1):
		return []flaw{{ompb.Finding_ERROR, KindLostBlocks, "", "the datanodes have too little left to read blocks"}}
	case info.Encoding == nil && len(info.Nodes) < d.store.Replicas(info):
		return []flaw{{ompb.Finding_WARNING, KindRedundancy, "",
			fmt.Sprintf("it has %d of %d replicas", len(info.Nodes), d.store.Replicas(info))}}
	}
	return nil
}

// matches reports whether a datanode lists a block, or its piece, as om describes the block.
func matches(stored *dnpb.StoredBlock, b block, e *commonpb.Encoding) bool {
	if e == nil {
		return stored.Length == b.length && stored.Crc32C == b.crc
	}
	return stored.Length == cellsLength(b, e)+trailerLength(b)
}

// list asks a datanode for its blocks of a page, and adds them to m.stored. The first request also makes the datanode
// inspect the container's log file. With readData, the first page has all records of that log inspected.
func (d *data) list(ctx context.Context, p *page, m *member, readData bool) {
	req := &dnpb.ListBlocksRequest{Container: p.id, Shard: m.shard, AfterLocal: p.after, Limit: pageSize}
	req.Inspect = dnpb.ListBlocksRequest_FILE
	if readData && p.after == 0 {
		req.Inspect = dnpb.ListBlocksRequest_RECORDS
	}
	for more := true; more; {
		var resp *dnpb.ListBlocksResponse
		err := d.ask(ctx, m.node, func() (err error) {
			resp, err = d.store.ListBlocks(ctx, m.node, req)
			return err
		})
		// After a failed disk, and for a datanode that ask has noted as silent, the blocks that are not listed count as
		// unchecked. After any other error, such as ContainerNotFound, they count as lacking.
		if errors.Is(err, ozerr.DiskFailed) {
			m.unlisted = err
		}
		if err != nil {
			return
		}
		req.Inspect = dnpb.ListBlocksRequest_NONE
		more = resp.Truncated && len(resp.Blocks) > 0
		if resp.Damage != "" {
			m.damage = resp.Damage
		}
		if resp.Mended != "" {
			d.add(ompb.Finding_NOTE, KindDamagedFile, "container %d on datanode %s: %s", p.id, m.node.Id, resp.Mended)
		}
		for _, b := range resp.Blocks {
			if b.Local <= p.last {
				m.stored[b.Local] = b
			}
			req.AfterLocal = b.Local
			more = more && b.Local < p.last
		}
	}
}

// retryAfter is the pause before a datanode is asked for the second and last time.
const retryAfter = time.Second

// isAboutStoredBytes reports whether an error is a datanode's answer that data are missing or damaged.
func isAboutStoredBytes(err error) bool {
	return slices.Contains([]ozerr.Code{
		ozerr.ContainerNotFound, ozerr.BlockNotFound, ozerr.ChecksumMismatch, ozerr.DiskFailed,
	}, ozerr.CodeOf(err))
}

// ask calls a datanode. After two errors that say nothing about the stored bytes, such as timeouts, the datanode counts
// as silent, and this check does not call it again.
func (d *data) ask(ctx context.Context, node *commonpb.Node, call func() error) error {
	if node.Id == ompb.BackupNode {
		d.silent[node.Id] = errors.New("the restore has not copied the container from the backup yet")
	}
	for attempt := 1; d.silent[node.Id] == nil; attempt++ {
		err := call()
		if err == nil || isAboutStoredBytes(err) {
			return err
		}
		if attempt == 2 || !ticks.Sleep(ctx, retryAfter) {
			d.silent[node.Id] = err
		}
	}
	return d.silent[node.Id]
}

func (d *data) silence(m *member) flaw {
	return m.flaw(KindUnchecked, fmt.Sprintf("could not be checked: %v", d.silent[m.node.Id]))
}
