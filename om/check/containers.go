// om's blocks are compared with the datanodes, a page of one container at a time.
//
// Invariant: a flaw counts only if om has listed the block as used, and the container with the same datanodes, both
// before and after the datanode was asked. A block is durable before om lists it, and is removed from a datanode only
// after om has freed it or has taken the datanode out of the container. So clients and om cause no false alarm.

package check

import (
	"context"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// pageSize is the number of blocks that are compared at a time.
const pageSize = 5000

// data is the comparison of om's blocks with the datanodes.
type data struct {
	*metadata
	store   Store
	options Options
	report  *ompb.CheckReport

	unresponsive map[string]error        // the datanodes that have not answered, and are not asked again
	done         float64                 // in blocks; see bytesPerBlock
	openFindings map[flaw]*sharedFinding // of the present container
	buffers      [][]byte                // one for each datanode

	isBeingRepaired bool // om was making the missing copies of the present container before the check asked for that
}

// page is a range of the blocks of a container.
type page struct {
	id              uint64
	after, last     uint64              // local ids
	info            *ompb.ContainerInfo // nil: om has blocks of it, but no row
	nodes           []*commonpb.Node    // the members of the replica set
	blocks          []block             // with freed ones
	firstUnissuedID uint64              // om has not given out this local id
}

// checkContainers compares each container with its datanodes, and then looks for containers that om does not know.
func (d *data) checkContainers(ctx context.Context) error {
	var id uint64
	for {
		found := false
		err := d.store.View(ctx, func(rows Rows) error {
			id, found = nextContainer(rows, id)
			return nil
		})
		if err != nil {
			return err
		}
		// Containers that were created during the check are left out, or writers could keep it from ever ending.
		if !found || id > d.highestIDs.container {
			return d.findUnknownContainers(ctx)
		}
		d.report.Containers++
		if err := d.checkContainer(ctx, id); err != nil {
			return err
		}
	}
}

// nextContainer returns the lowest container id above after. It also looks at the rows of blocks, so that blocks are
// checked even if their container has lost its row.
func nextContainer(rows Rows, after uint64) (id uint64, found bool) {
	for _, table := range []byte{containerTable, blockTable} {
		// Seek to the first well-formed row. In both tables, a key begins with the table's byte and the container id.
		for key := range rows.StoredRows([]byte{table}, rowKey(table, numberBytes(after+1))) {
			isTruncated := len(key) <= idSize
			if isTruncated || number(key[1:]) <= after {
				continue // a malformed row
			}
			if first := number(key[1:]); !found || first < id {
				id = first
				found = true
			}
			break // rows are sorted, so only the first of each table matters
		}
	}
	return id, found
}

func loadContainer(rows Rows, id uint64) *ompb.ContainerInfo {
	if info := (&ompb.ContainerInfo{}); load(rows, rowKey(containerTable, numberBytes(id)), info) {
		return info
	}
	return nil
}

// endOfContainer is page.last in the final page of a container, which covers all remaining block ids.
const endOfContainer = math.MaxUint64

// loadPage reads the next page of a container from the metadata: up to pageSize blocks whose local ids are above after,
// and the datanodes that should store them.
func loadPage(rows Rows, container, after uint64) *page {
	result := &page{
		id:              container,
		after:           after,
		last:            endOfContainer, // unless the page fills up below
		info:            loadContainer(rows, container),
		firstUnissuedID: nextID(rows, "block"), // to recognize blocks with ids that were never allocated
	}
	for _, nodeID := range result.info.GetNodes() {
		result.nodes = append(result.nodes, loadNode(rows, nodeID))
	}

	containerPrefix := rowKey(blockTable, numberBytes(container))
	firstKey := rowKey(blockTable, blockID{container, after + 1}.bytes())
	for key, value := range rows.StoredRows(containerPrefix, firstKey) {
		encodedID := key[1:] // the first byte names the table
		block, err := decodeBlock(encodedID, withoutFormatByte(value))
		if err != nil {
			continue // the check of the metadata has already reported this row
		}
		result.blocks = append(result.blocks, block)
		if len(result.blocks) == pageSize {
			result.last = block.local
			break
		}
	}
	return result
}

// loadNode returns a registered datanode. If the datanode has no row, the result contains only the id.
func loadNode(rows Rows, id string) *commonpb.Node {
	info := &ompb.NodeInfo{Node: &commonpb.Node{Id: id}}
	load(rows, rowKey(nodeTable, []byte(id)), info)
	return info.Node
}

// checkContainer compares the blocks of a container with what its datanodes store, one page of blocks at a time.
func (d *data) checkContainer(ctx context.Context, id uint64) error {
	// Reset the state that the pages of one container share.
	d.openFindings = map[flaw]*sharedFinding{}
	d.isBeingRepaired = false

	// Blocks beyond highestIDs were written after the check began. Following them could keep the check from ending.
	var checkedUpTo uint64 // a local block id
	for checkedUpTo < endOfContainer && checkedUpTo <= d.highestIDs.local {
		var err error
		if checkedUpTo, err = d.checkPage(ctx, id, checkedUpTo); err != nil {
			return err
		}
	}

	d.closeFindings() // adds the number of affected blocks to each finding
	return nil
}

// checkPage compares one page of a container's blocks with the datanodes, and reports the differences. The page begins
// after the given local block id. checkPage returns the id after which the caller should continue.
func (d *data) checkPage(ctx context.Context, container, after uint64) (continueAfter uint64, err error) {
	var page *page
	err = d.store.View(ctx, func(rows Rows) error {
		page = loadPage(rows, container, after)
		return nil
	})
	if err != nil {
		return 0, err
	}

	// Missing copies are less serious if om is already replacing them. Such a repair may begin or end during the
	// comparison, so ask both before and after.
	d.noteOngoingRepair(container)
	differences, err := d.compare(ctx, page)
	d.noteOngoingRepair(container)
	if err != nil {
		return 0, err
	}

	// If the container has moved to other datanodes meanwhile, the differences mean nothing.
	var hasMoved bool
	err = d.store.View(ctx, func(rows Rows) error {
		hasMoved = !sameDatanodes(page.info, loadContainer(rows, container))
		if !hasMoved {
			d.reportComparison(rows, differences)
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	if hasMoved {
		return after, nil // repeat this page
	}
	return page.last, nil
}

// noteOngoingRepair asks whether om is making the missing copies of a container. After a finding, the answer might only
// be the result of this check's own request.
func (d *data) noteOngoingRepair(id uint64) {
	if d.isBeingRepaired || len(d.openFindings) > 0 {
		return
	}
	d.isBeingRepaired = !d.wasDamaged(id) && d.store.IsCompleting(id)
}

func sameDatanodes(a, b *ompb.ContainerInfo) bool {
	if a == nil || b == nil {
		return a == b
	}
	return slices.Equal(a.GetNodes(), b.GetNodes()) && proto.Equal(a.GetEncoding(), b.GetEncoding())
}

// bytesPerBlock converts bytes into blocks, the unit in which progress is counted. Reading this many bytes takes about
// as long as the fixed work for one block.
const bytesPerBlock = 64 << 10

// reportBytesRead counts bytes that were read towards the progress, and reports the progress. The bytes count only if
// the check reads all data, because only then are they part of the expected total.
func (d *data) reportBytesRead(bytes uint64) error {
	if d.options.ReadData {
		d.done += float64(bytes) / bytesPerBlock
	}
	return d.reportProgress()
}

// reportProgress passes the fraction of the work that is done to Options.Step, which may pause the check, or end it
// with an error. Work is counted in blocks.
func (d *data) reportProgress() error {
	total := float64(d.blocks + 1) // never 0, because it is the divisor
	if d.options.ReadData {
		total += float64(d.bytes) / bytesPerBlock
	}
	return d.options.Step(min(d.done/total, 1))
}

// findUnknownContainers adds a finding for each container that datanodes hold but the metadata does not know. Such a
// container suggests that metadata was lost. So the finding is normally an ERROR, which makes om stop deleting blocks.
func (d *data) findUnknownContainers(ctx context.Context) error {
	allNodesHaveReported := d.store.AllHaveReported()
	onDatanodes := d.store.Reported()

	var unknown []uint64
	severity := ompb.Finding_ERROR
	viewErr := d.store.View(ctx, func(rows Rows) error {
		isKnown := func(id uint64) bool { return loadContainer(rows, id) != nil || isRetired(rows, id) }
		unknown = slices.DeleteFunc(onDatanodes, isKnown)
		if wasRecovered(rows) {
			severity = ompb.Finding_NOTE // an older copy of the metadata is expected to lack the newer containers
		}
		return nil
	})

	// om may have removed an empty container between the two lookups above, so consult the datanodes' reports again.
	for _, id := range d.stillOnDatanodes(unknown) {
		d.add(severity, KindUnknownContainer,
			"datanodes have container %d, which the metadata server does not know; it is kept", id)
	}

	// An unknown container of the previous check may be on a datanode that is down now. Carry those findings over, or
	// om would resume deleting although nothing has been resolved.
	if !allNodesHaveReported && d.options.Last.GetDeletionsStopped() {
		d.repeatUnknownContainers()
	}
	return viewErr // only now, so that the earlier findings are carried over in any case
}

// stillOnDatanodes returns those of the seemingly unknown containers that datanodes still report.
//
// This avoids a false alarm about an empty container that om has just removed in the normal way. om removes it from
// the datanodes first and from the metadata last, so fresh reports no longer include it.
func (d *data) stillOnDatanodes(unknown []uint64) (remaining []uint64) {
	reported := d.store.Reported() // sorted
	for _, id := range unknown {
		if _, isReported := slices.BinarySearch(reported, id); isReported {
			remaining = append(remaining, id)
		}
	}
	return remaining
}

// wasRecovered reports whether the metadata has ever been recovered from a copy.
func wasRecovered(rows Rows) bool { return rows.StoredRow(rowKey(idTable, []byte("recovery"))) != nil }

// isRetired reports whether om has emptied and forgotten a container. om has the remains of such a container erased.
func isRetired(rows Rows, id uint64) bool {
	// Each row is a bitmap of 64 containers.
	bits := storedValue(rows, rowKey(retiredTable, numberBytes(id/64)))
	return len(bits) == 8 && number(bits)>>(id%64)&1 == 1
}

// repeatUnknownContainers reports the last check's unknown containers again, because their datanode may only be away.
func (d *data) repeatUnknownContainers() {
	for _, last := range d.options.Last.GetFindings() {
		found := slices.ContainsFunc(d.findings.list, func(f *ompb.Finding) bool { return f.Text == last.Text })
		if last.Kind == KindUnknownContainer && !found {
			d.add(last.Severity, last.Kind, "%s", last.Text)
		}
	}
}
