// The rows of blocks, references and containers.

package check

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func (id blockID) String() string { return fmt.Sprintf("%d/%d", id.container, id.local) }

func (id blockID) message() *commonpb.BlockID {
	return &commonpb.BlockID{Container: id.container, Local: id.local}
}

// content returns what a block's row and each of its objects say about its bytes.
func (b block) content() []byte { return binary.BigEndian.AppendUint32(numberBytes(b.length), b.crc) }

// block enters the row of a block into the ledger. A block without references must be queued for deletion. Any other
// must be used as often as its count says.
func (p *pass) block(row, value []byte) error {
	b, err := decodeBlock(row, value)
	if err != nil {
		return err
	}
	if b.references == 0 {
		p.ledger.expect(deletedTable, row, nil, func() string { return "" }, nil)
		return nil
	}
	p.newest = blockID{max(p.newest.container, b.container), max(p.newest.local, b.local)}
	p.blocks++
	p.bytes += b.length
	p.ledger.state(blockTable, row, b.content(), int64(b.references))
	return nil
}

func (p *pass) reference(row []byte) error {
	if len(row) <= blockIDSize {
		return errMalformed
	}
	p.ledger.state(referenceTable, row[:blockIDSize], row[blockIDSize:], 1)
	return nil
}

// deletedBlock enters a row of the queue of deleted blocks into the ledger.
func (p *pass) deletedBlock(row, value []byte) error {
	var d ompb.DeletedBlock
	if err := proto.Unmarshal(value, &d); err != nil {
		return err
	}
	id := blockID{d.Id.GetContainer(), d.Id.GetLocal()}
	// The ledger returns an account only in its second pass, which explains mismatches.
	if a := p.ledger.state(deletedTable, id.bytes(), nil, 1); a != nil {
		a.sources = append(a.sources, slices.Clone(row)) // to be removed if the block turns out to be in use
	}
	return nil
}

// container checks the id and the datanodes in the row of a container.
func (p *pass) container(row, value []byte) error {
	var c ompb.ContainerInfo
	if err := proto.Unmarshal(value, &c); err != nil || len(row) != idSize {
		return cmp.Or(err, errMalformed)
	}
	id := number(row)
	p.newest.container = max(p.newest.container, id)
	if c.Id != id || id >= nextID(p.rows, "container") {
		p.invalid("", "container %d has an id that the metadata server has not given to it", id)
	}
	distinctNodes := slices.Compact(slices.Sorted(slices.Values(c.Nodes)))
	if len(distinctNodes) != len(c.Nodes) {
		p.invalid("", "container %d names a datanode twice", id)
	}
	if c.Encoding == nil {
		return nil
	}
	if e := c.Encoding; e.Data == 0 || int(e.Data+e.Parity) != len(c.Nodes) {
		p.invalid("", "container %d has %d datanodes for %d+%d shards", id, len(c.Nodes), e.Data, e.Parity)
	}
	return nil
}

// missingBlocks checks a list of lost blocks. Such a list may outlast its blocks and its container.
func (p *pass) missingBlocks(row, value []byte) error {
	var m ompb.SetMissingBlocks
	if err := proto.Unmarshal(value, &m); err != nil || len(row) != idSize {
		return cmp.Or(err, errMalformed)
	}
	isValidList := len(m.Locals) > 0 && slices.IsSorted(m.Locals)
	if m.Container != number(row) || !isValidList {
		p.invalid("", "the list of missing blocks of container %d is misplaced, empty or out of order", number(row))
	}
	return nil
}

// blockFacts is what all tables say about one block.
type blockFacts struct {
	holders, references, count int64
	contents                   int      // different lengths and checksums that the objects have
	otherContent               bool     // the block's row has a length or a checksum that no object has
	lostHolders                [][]byte // references that nothing expects
	names                      []string
	mend                       *ompb.BlockMend
}

// gatherBlockFacts sums up the ledger's accounts of one block. In each account, expected is how often objects need the
// fact, and stated is how often the account's table has it.
func gatherBlockFacts(id blockID, accounts []*account) blockFacts {
	f := blockFacts{mend: &ompb.BlockMend{Id: id.message()}}
	for _, a := range accounts {
		switch a.table {
		case referenceTable: // one account for each reference to the block; detail is that reference
			f.holders += a.expected
			f.references += a.stated
			if a.expected == 0 { // the reference row exists, but no object needs it
				f.lostHolders = append(f.lostHolders, []byte(a.detail))
				continue
			}
			f.names = append(f.names, a.holder)
			// The correction names each missing reference row, and always at least one reference.
			if a.stated == 0 || len(f.mend.References) == 0 {
				f.mend.References = append(f.mend.References, []byte(a.detail))
			}
		case blockTable: // one account for each length and checksum that the block is said to have
			f.count += a.stated  // the reference count in the block's row
			if a.expected == 0 { // only the block's row has this length and checksum
				f.otherContent = true
			} else {
				f.contents++
			}
		case deletedTable: // sources are the rows that queue the block for deletion
			f.mend.Queued = a.sources
		}
	}
	slices.Sort(f.names)
	return f
}

// explainBlock reports a block about which the tables disagree. The objects are the truth, and the other rows follow
// from them. But a reference without an object may be the last trace of a lost row, so it stays, and keeps the bytes.
func (p *pass) explainBlock(id blockID, accounts []*account) {
	f := gatherBlockFacts(id, accounts)
	text := fmt.Sprintf("block %v: used by %d, reference rows %d, count %d, queued for deletion %d times",
		id, f.holders, f.references, f.count, len(f.mend.Queued))
	// The length and checksum are disputed if the objects disagree with each other (contents > 1) or with the block's
	// row.
	rowDiffersFromObjects := f.holders > 0 && f.otherContent
	disputed := f.contents > 1 || rowDiffersFromObjects
	if disputed {
		text += "; the rows differ in its length or its checksum"
	}
	if len(f.lostHolders) > 0 {
		text += "; a reference names an object that does not exist or does not have the block"
	}
	finding := p.add(ompb.Finding_ERROR, KindReferences, "%s", text)
	for _, reference := range f.lostHolders {
		p.addObject(finding, p.names.holder(p.rows, reference))
	}
	for _, name := range f.names {
		p.addObject(finding, name)
	}
	isUnambiguous := !disputed && len(f.lostHolders) == 0
	if f.holders > 0 && isUnambiguous {
		p.mend.Blocks = append(p.mend.Blocks, f.mend)
		p.mendable[finding] = true
	}
}
