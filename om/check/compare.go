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

// replicaListing is one replica or shard of a container, with the blocks that its datanode lists for a page.
type replicaListing struct {
	node    *commonpb.Node
	shard   uint32
	stored  map[uint64]*dnpb.StoredBlock
	damage  string // of its log
	listErr error  // why stored is incomplete, if the disk has failed to read the index
}

func (m *replicaListing) flaw(kind, what string) flaw {
	holder := "the replica"
	if m.shard != 0 {
		holder = fmt.Sprintf("shard %d", m.shard&0xFF) // the lowest byte of the id is the shard's number
	}
	return flaw{ompb.Finding_WARNING, kind, m.node.Id,
		fmt.Sprintf("%s on datanode %s (%s) %s", holder, m.node.Id, m.node.Host, what)}
}

// compare compares a page of a container's blocks, as the metadata has them, with what the datanodes store. It returns
// the blocks with flaws, and how many blocks each datanode has that the metadata does not know.
func (d *data) compare(ctx context.Context, page *page) (*comparison, error) {
	// If the previous check found the container damaged, only reading it can show whether the damage is gone.
	readData := d.options.ReadData || d.wasDamaged(page.id)
	listings := d.listReplicas(ctx, page, readData)

	result := &comparison{page: page}
	for _, block := range page.blocks {
		if isInUse := block.references > 0; isInUse {
			flaws, err := d.compareBlock(ctx, page, listings, block, readData)
			if err != nil {
				return nil, err
			}
			if len(flaws) > 0 {
				result.flawed = append(result.flawed, flawedBlock{block, flaws})
			}
		}
		// Cross the block off, so that only the unknown blocks remain in the end.
		for _, listing := range listings {
			delete(listing.stored, block.local)
		}
	}
	for _, listing := range listings {
		result.unknown = append(result.unknown, len(listing.stored))
	}

	ctxErr := ctx.Err()
	progressErr := d.reportProgress()
	return result, errors.Join(ctxErr, progressErr)
}

// listReplicas asks each datanode of a container which blocks it stores in the page's range of ids. A datanode that
// fails does not end the check: its listing stays incomplete, which the comparison later reports.
func (d *data) listReplicas(ctx context.Context, page *page, readData bool) []*replicaListing {
	replicas := replicasOf(page)
	for _, replica := range replicas {
		d.listBlocks(ctx, page, replica, readData)
	}
	return replicas
}

// replicasOf returns the replicas or shards of a page's container, each with an empty list of stored blocks.
func replicasOf(page *page) []*replicaListing {
	replicas := make([]*replicaListing, len(page.nodes))
	for i, node := range page.nodes {
		replicas[i] = &replicaListing{node: node, stored: map[uint64]*dnpb.StoredBlock{}}
		if encoding := page.info.Encoding; encoding != nil {
			// Datanodes identify a shard by three bytes: the numbers of data and parity shards, and the shard's index.
			replicas[i].shard = encoding.Data<<16 | encoding.Parity<<8 | uint32(i)
		}
	}
	return replicas
}

// compareBlock returns the flaws of a block that is in use. It compares the block's metadata with what each replica or
// shard has listed. With readData, it also reads and verifies the copies that are listed correctly.
func (d *data) compareBlock(ctx context.Context, page *page, replicas []*replicaListing, block block,
	readData bool) ([]flaw, error) {
	if page.info == nil { // the container has no row
		return []flaw{errorFlaw(KindMissingRow, "the metadata server has lost the list of its datanodes")}, nil
	}
	d.done++ // counts the block for the progress report

	var flaws []flaw
	// om issues block ids in ascending order. If its counter has not passed this id, om could issue the id again.
	if blockID := block.local; blockID >= page.firstUnissuedID {
		flaws = append(flaws, errorFlaw(KindInvalidRow, "the metadata server has not given out the ids of blocks"))
	}

	matching, uncheckedCopies, listingFlaws := d.compareListings(block, page.info.Encoding, replicas)
	flaws = append(flaws, listingFlaws...)
	intactCopies := len(matching)
	if readData {
		readFlaws, damagedCopies, err := d.readBlock(ctx, block, page.info.Encoding, matching)
		if err != nil {
			return nil, err
		}
		flaws = append(flaws, readFlaws...)
		intactCopies -= damagedCopies
	}

	// A copy that could not be checked may be intact, so it must not make the block count as lost.
	return append(flaws, d.judgeRedundancy(page.info, intactCopies+uncheckedCopies)...), nil
}

// compareListings looks up a block in the listing of each replica or shard. It returns the replicas that list the block
// correctly, the number of replicas that could not be checked, and the flaws.
func (d *data) compareListings(block block, encoding *commonpb.Encoding,
	replicas []*replicaListing) (matching []*replicaListing, unchecked int, flaws []flaw) {
	matching = make([]*replicaListing, 0, len(replicas))
	for _, replica := range replicas {
		stored := replica.stored[block.local]
		switch {
		case d.hasGivenUpOn(replica.node):
			flaws = append(flaws, d.unresponsiveFlaw(replica))
			unchecked++
		case stored == nil && replica.listErr != nil: // the listing is incomplete, so the block may still be there
			flaws = append(flaws, replica.flaw(KindUnchecked, fmt.Sprintf("could not be checked: %v", replica.listErr)))
			unchecked++
		case stored == nil:
			flaws = append(flaws, replica.flaw(KindRedundancy, "lacks blocks"))
		case !matches(stored, block, encoding):
			flaws = append(flaws, replica.flaw(KindRedundancy, "has blocks with another length or checksum"))
		default:
			matching = append(matching, replica)
			if replica.damage != "" { // the block is listed correctly, but the file that holds it is damaged
				flaws = append(flaws, replica.flaw(KindDamagedCopy, fileIsDamaged+replica.damage))
			}
		}
	}
	return matching, unchecked, flaws
}

// judgeRedundancy returns a flaw if a block has too few usable replicas or shards to be read, or else if its container
// is assigned to too few datanodes.
func (d *data) judgeRedundancy(container *ompb.ContainerInfo, usableCopies int) []flaw {
	neededToRead := max(int(container.Encoding.GetData()), 1) // as many as there are data shards, or one replica
	if usableCopies < neededToRead {
		return []flaw{errorFlaw(KindLostBlocks, "the datanodes have too little left to read blocks")}
	}

	// The caller has reported each bad copy on its datanode. That leaves the replicas that have no datanode at all.
	isReplicated := container.Encoding == nil
	if isReplicated && len(container.Nodes) < d.store.Replicas(container) {
		text := fmt.Sprintf("it has %d of %d replicas", len(container.Nodes), d.store.Replicas(container))
		return []flaw{{severity: ompb.Finding_WARNING, kind: KindRedundancy, text: text}}
	}
	return nil
}

// matches reports whether a datanode's entry for a block agrees with the metadata. encoding is nil for a replica.
func matches(stored *dnpb.StoredBlock, block block, encoding *commonpb.Encoding) bool {
	if encoding == nil {
		return stored.Length == block.length && stored.Crc32C == block.crc
	}
	// A shard holds only a piece of the block, followed by a trailer. The metadata has no checksum for that piece.
	return stored.Length == trailerOffset(block, encoding)+trailerLength(block)
}

// listBlocks asks a datanode which blocks it stores in the page's range of ids, and fills in replica.stored. It also
// has the datanode inspect the replica's file for damage. After an error, replica.stored stays incomplete.
func (d *data) listBlocks(ctx context.Context, page *page, replica *replicaListing, readData bool) {
	req := &dnpb.ListBlocksRequest{Container: page.id, Shard: replica.shard, AfterLocal: page.after, Limit: pageSize}
	req.Inspect = dnpb.ListBlocksRequest_FILE
	isFirstPage := page.after == 0
	if readData && isFirstPage {
		// The thorough inspection covers every record in the file, so it is done only at the start of the container.
		req.Inspect = dnpb.ListBlocksRequest_RECORDS
	}

	for {
		var resp *dnpb.ListBlocksResponse
		err := d.ask(ctx, replica.node, func() (err error) {
			resp, err = d.store.ListBlocks(ctx, replica.node, req)
			return err
		})
		if errors.Is(err, ozerr.DiskFailed) {
			replica.listErr = err // the remaining blocks may exist, and must not be reported as missing
			return
		}
		if err != nil {
			// Either the blocks really are missing, as with ContainerNotFound, or ask has already recorded that the
			// datanode does not respond.
			return
		}

		d.noteInspection(page.id, replica, resp)
		reachedLast := replica.addStored(resp.Blocks, page.last)
		hasMore := resp.Truncated && len(resp.Blocks) > 0
		if reachedLast || !hasMore {
			return
		}
		req.AfterLocal = resp.Blocks[len(resp.Blocks)-1].Local
		req.Inspect = dnpb.ListBlocksRequest_NONE // the first request has done that
	}
}

// noteInspection records the damage that a datanode has found in the file of a replica, and reports any damage that
// the datanode has already repaired.
func (d *data) noteInspection(container uint64, replica *replicaListing, resp *dnpb.ListBlocksResponse) {
	if resp.Damage != "" {
		replica.damage = resp.Damage
	}
	if resp.Mended != "" {
		d.add(ompb.Finding_NOTE, KindDamagedFile, "container %d on datanode %s: %s",
			container, replica.node.Id, resp.Mended)
	}
}

// addStored adds the listed blocks with ids up to lastID to m.stored. It reports whether the list has reached lastID.
func (m *replicaListing) addStored(listed []*dnpb.StoredBlock, lastID uint64) (reachedLast bool) {
	for _, block := range listed {
		if block.Local <= lastID {
			m.stored[block.Local] = block
		}
		if block.Local >= lastID {
			reachedLast = true
		}
	}
	return reachedLast
}

// retryAfter is the pause before a datanode is asked for the second and last time.
const retryAfter = time.Second

// isAboutStoredBytes reports whether an error is a datanode's answer that data are missing or damaged.
func isAboutStoredBytes(err error) bool {
	return slices.Contains([]ozerr.Code{
		ozerr.ContainerNotFound, ozerr.BlockNotFound, ozerr.ChecksumMismatch, ozerr.DiskFailed,
	}, ozerr.CodeOf(err))
}

// ask runs call, a request to a datanode. An error about the stored bytes is an answer, and is returned at once. Any
// other error, such as a timeout, is retried once. If the retry fails too, the datanode is recorded as unresponsive,
// and later requests get the same error without being sent.
func (d *data) ask(ctx context.Context, node *commonpb.Node, call func() error) error {
	if node.Id == ompb.BackupNode { // a placeholder, not a datanode that could be called
		d.unresponsive[node.Id] = errors.New("the restore has not copied the container from the backup yet")
	}

	const maxAttempts = 2
	for attempt := 1; d.unresponsive[node.Id] == nil; attempt++ {
		err := call()
		if err == nil || isAboutStoredBytes(err) {
			return err
		}
		if attempt == maxAttempts || !ticks.Sleep(ctx, retryAfter) {
			d.unresponsive[node.Id] = err
		}
	}
	return d.unresponsive[node.Id]
}

// hasGivenUpOn reports whether a datanode has failed to respond, so that this check does not call it any more.
func (d *data) hasGivenUpOn(node *commonpb.Node) bool { return d.unresponsive[node.Id] != nil }

func (d *data) unresponsiveFlaw(m *replicaListing) flaw {
	return m.flaw(KindUnchecked, fmt.Sprintf("could not be checked: %v", d.unresponsive[m.node.Id]))
}
