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

	silent       map[string]error // the datanodes that have not answered, and are not asked again
	done         float64          // in the units of weight
	openFindings map[flaw]*tally  // of the present container
	buffers      [][]byte         // one for each datanode

	completing bool // om was making the missing copies of the present container before the check asked for that
}

// page is a range of the blocks of a container.
type page struct {
	id          uint64
	after, last uint64              // local ids
	info        *ompb.ContainerInfo // nil: om has blocks of it, but no row
	nodes       []*commonpb.Node    // the members of the replica set
	blocks      []block             // with freed ones
	nextLocal   uint64              // om has not given out this local id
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
		if !found || id > d.newest.container {
			return d.findUnknownContainers(ctx)
		}
		d.report.Containers++
		if err := d.checkContainer(ctx, id); err != nil {
			return err
		}
	}
}

// nextContainer returns the first id after the given one that a container or a block has.
func nextContainer(rows Rows, after uint64) (id uint64, found bool) {
	for _, table := range []byte{containerTable, blockTable} {
		for key := range rows.StoredRows([]byte{table}, rowKey(table, numberBytes(after+1))) {
			if len(key) <= idSize || number(key[1:]) <= after {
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

// loadPage reads a container's datanodes, and up to pageSize of its blocks with local ids above after.
func loadPage(rows Rows, id, after uint64) *page {
	p := &page{id: id, after: after, last: math.MaxUint64, info: loadContainer(rows, id)}
	p.nextLocal = nextID(rows, "block")
	for _, node := range p.info.GetNodes() {
		registered := &ompb.NodeInfo{Node: &commonpb.Node{Id: node}}
		load(rows, rowKey(nodeTable, []byte(node)), registered) // without a row, only the id is known
		p.nodes = append(p.nodes, registered.Node)
	}
	from := rowKey(blockTable, blockID{id, after + 1}.bytes())
	ofContainer := from[:1+idSize] // the prefix with the table's byte and the container's id
	for key, value := range rows.StoredRows(ofContainer, from) {
		// A row that cannot be decoded is skipped, because the check of the metadata has reported it.
		if b, err := decodeBlock(key[1:], withoutFormatByte(value)); err == nil {
			p.blocks = append(p.blocks, b)
		}
		if len(p.blocks) == pageSize {
			p.last = p.blocks[pageSize-1].local
			break
		}
	}
	return p
}

// checkContainer compares a container with its datanodes, page by page. The last page ends at math.MaxUint64.
func (d *data) checkContainer(ctx context.Context, id uint64) error {
	d.openFindings = map[flaw]*tally{} // the findings of this container, which closeFindings completes
	d.completing = false
	// after is the local id up to which blocks have been compared. newest.local is the highest one in use.
	for after := uint64(0); after <= d.newest.local && after < math.MaxUint64; {
		var p *page
		if err := d.store.View(ctx, func(rows Rows) error { p = loadPage(rows, id, after); return nil }); err != nil {
			return err
		}
		// noteCompleting asks whether om is making the container's missing copies already. Such a repair may end or
		// begin during the comparison, so om is asked before and after it.
		d.noteCompleting(id)
		c, err := d.compare(ctx, p)
		d.noteCompleting(id)
		if err != nil {
			return err
		}
		err = d.store.View(ctx, func(rows Rows) error {
			// If the replica set has changed meanwhile, the result is dropped, and the same page is compared again.
			if sameMembers(p.info, loadContainer(rows, id)) {
				d.confirm(rows, c)
				after = p.last
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	d.closeFindings()
	return nil
}

// noteCompleting asks whether om is making the missing copies of a container. After a finding, the answer might only be
// the result of this check's own request.
func (d *data) noteCompleting(id uint64) {
	if d.completing || len(d.openFindings) > 0 {
		return
	}
	d.completing = !d.wasDamaged(id) && d.store.IsCompleting(id)
}

func sameMembers(a, b *ompb.ContainerInfo) bool {
	if a == nil || b == nil {
		return a == b
	}
	return slices.Equal(a.GetNodes(), b.GetNodes()) && proto.Equal(a.GetEncoding(), b.GetEncoding())
}

// reportProgress reports the progress after some blocks or bytes.
func (d *data) reportProgress(blocks, bytes uint64) error {
	// Progress is counted in blocks. Reading this many bytes takes about as long as the fixed work for one block.
	const bytesPerBlock = 64 << 10
	all := float64(d.blocks + 1) // never 0, because it is the divisor
	d.done += float64(blocks)
	if d.options.ReadData {
		d.done += float64(bytes) / bytesPerBlock
		all += float64(d.bytes) / bytesPerBlock
	}
	return d.options.Step(min(d.done/all, 1))
}

// findUnknownContainers reports containers that datanodes have and om does not. After a recovery from an older copy of
// the metadata, these are expected.
func (d *data) findUnknownContainers(ctx context.Context) error {
	var unknown []uint64
	allHaveReported := d.store.AllHaveReported()
	severity := ompb.Finding_ERROR
	reported := d.store.Reported()
	viewErr := d.store.View(ctx, func(rows Rows) error {
		unknown = slices.DeleteFunc(reported, func(id uint64) bool {
			return loadContainer(rows, id) != nil || isRetired(rows, id)
		})
		if rows.StoredRow(rowKey(idTable, []byte("recovery"))) != nil {
			severity = ompb.Finding_NOTE
		}
		return nil
	})
	// om may have forgotten an empty container since the reports were read. It does so only when no datanode reports
	// the container any more, so reading the reports again rules that case out.
	reported = d.store.Reported()
	for _, id := range unknown {
		if _, still := slices.BinarySearch(reported, id); still {
			d.add(severity, KindUnknownContainer,
				"datanodes have container %d, which the metadata server does not know; it is kept", id)
		}
	}
	// Deletions must not resume only because the datanode with an unknown container is away.
	if !allHaveReported && d.options.Last.GetDeletionsStopped() {
		d.repeatUnknownContainers()
	}
	return viewErr // the findings above are added even if the view has failed
}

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
