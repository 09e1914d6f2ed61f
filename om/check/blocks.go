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

// checkBlock checks the reference count in the row of a block. If the count is zero, the block must be queued for
// deletion. Otherwise, exactly that many objects must use the block. Both are verified after the scan by p.ledger,
// which matches the rows that were found with the rows that were expected.
func (p *pass) checkBlock(row, value []byte) error {
	block, err := decodeBlock(row, value)
	if err != nil {
		return err
	}
	if block.references == 0 {
		p.expectQueuedForDeletion(row)
		return nil
	}
	p.countBlockInUse(block)

	// Each object that uses the block adds 1 to the ledger's "expected" side. The stored reference count goes on the
	// "found" side, so a wrong count shows up as a mismatch.
	timesFound := int64(block.references)
	p.ledger.addFound(blockTable, row, block.content(), timesFound)
	return nil
}

// countBlockInUse adds a block to the totals of the pass, and keeps track of the highest ids. The later comparison with
// the datanodes stops at these ids, so that new writes cannot keep it running forever.
func (p *pass) countBlockInUse(block block) {
	p.blocks++
	p.bytes += block.length
	p.highestIDs.container = max(p.highestIDs.container, block.container)
	p.highestIDs.local = max(p.highestIDs.local, block.local)
}

// expectQueuedForDeletion records that the deletion queue must have an entry for the block with the given encoded id.
func (p *pass) expectQueuedForDeletion(id []byte) {
	noObject := func() string { return "" } // no object uses the block, so a finding has none to name
	p.ledger.addExpected(deletedTable, id, nil /* value */, noObject, nil /* sourceRow */)
}

// checkReference records a reference row, which points from a block back to an object. After the scan, the row is
// reported unless that object really uses the block.
func (p *pass) checkReference(row []byte) error {
	if len(row) <= blockIDSize {
		return errMalformed
	}
	encodedBlockID := row[:blockIDSize]
	backReference := row[blockIDSize:]
	p.ledger.addFoundOnce(referenceTable, encodedBlockID, backReference)
	return nil
}

// checkDeletedBlock records that a block is queued for deletion. After the scan, p.ledger matches these records with
// the blocks whose reference count is zero, since only such blocks may be in the queue.
func (p *pass) checkDeletedBlock(row, value []byte) error {
	var queued ompb.DeletedBlock
	if err := proto.Unmarshal(value, &queued); err != nil {
		return err
	}
	id := blockID{container: queued.Id.GetContainer(), local: queued.Id.GetLocal()}
	p.ledger.addFoundDeletion(id, row)
	return nil
}

// checkContainerRow checks the id and the datanodes in the row of a container.
func (p *pass) checkContainerRow(row, value []byte) error {
	var c ompb.ContainerInfo
	if err := proto.Unmarshal(value, &c); err != nil || len(row) != idSize {
		return cmp.Or(err, errMalformed)
	}
	const noObject = "" // these findings have no affected object to name
	id := number(row)
	p.highestIDs.container = max(p.highestIDs.container, id) // where the later comparison with the datanodes stops
	if c.Id != id || id >= nextID(p.rows, "container") {
		p.invalid(noObject, "container %d has an id that the metadata server has not given to it", id)
	}
	distinctNodes := slices.Compact(slices.Sorted(slices.Values(c.Nodes)))
	if len(distinctNodes) != len(c.Nodes) {
		p.invalid(noObject, "container %d names a datanode twice", id)
	}
	if isErasureCoded := c.Encoding != nil; !isErasureCoded {
		return nil
	}
	// Each shard needs exactly one datanode.
	if e := c.Encoding; e.Data == 0 || int(e.Data+e.Parity) != len(c.Nodes) {
		p.invalid(noObject, "container %d has %d datanodes for %d+%d shards", id, len(c.Nodes), e.Data, e.Parity)
	}
	return nil
}

// checkMissingBlocks checks a list of lost blocks. Such a list may outlast its blocks and its container.
func (p *pass) checkMissingBlocks(row, value []byte) error {
	var m ompb.SetMissingBlocks
	if err := proto.Unmarshal(value, &m); err != nil || len(row) != idSize {
		return cmp.Or(err, errMalformed)
	}
	blockIDs := m.Locals
	isValidList := len(blockIDs) > 0 && slices.IsSorted(blockIDs)
	isMisplaced := m.Container != number(row) // the key of the row is the container's id
	if isMisplaced || !isValidList {
		p.invalid("", "the list of missing blocks of container %d is misplaced, empty or out of order", number(row))
	}
	return nil
}

// blockSummary is what all tables say about one block.
type blockSummary struct {
	// In consistent metadata, these three numbers are equal.
	usingObjects   int64 // the objects that list the block
	referenceRows  int64 // the rows that point from the block back to an object
	storedRefCount int64 // the reference count in the block's own row

	contentVariants    int      // how many different pairs of length and checksum the objects record for the block
	rowMatchesNoObject bool     // no object records the length and checksum that the block's own row has
	danglingReferences [][]byte // references whose object does not exist, or does not list the block
	objectNames        []string
	correction         *ompb.BlockMend
}

// summarizeBlock gathers what the tables say about one block. There is a tally for each row about the block that exists
// or should exist.
//
// The summary includes a draft of the request that would correct the rows. The caller sends that request only if
// objects still use the block.
func summarizeBlock(id blockID, tallies []*rowTally) blockSummary {
	summary := blockSummary{correction: &ompb.BlockMend{Id: id.message()}}
	for _, tally := range tallies {
		switch tally.table {
		case referenceTable:
			summary.addReference(tally)
		case blockTable:
			summary.addContentVariant(tally)
		case deletedTable:
			// A block in use must not be deleted, so the correction takes it out of the deletion queue.
			queueEntries := tally.sourceRows // for this table, the keys of the block's entries in the queue
			summary.correction.Queued = queueEntries
		}
	}
	slices.Sort(summary.objectNames)
	return summary
}

// addReference adds a reference row to the summary. Such a row points from the block back to an object. tally.expected
// counts that object's uses of the block. tally.found is 1 if the row exists, and else 0.
func (s *blockSummary) addReference(tally *rowTally) {
	s.usingObjects += tally.expected
	s.referenceRows += tally.found

	reference := []byte(tally.value)
	if isDangling := tally.expected == 0; isDangling {
		s.danglingReferences = append(s.danglingReferences, reference)
		return
	}
	s.objectNames = append(s.objectNames, tally.objectName)
	isMissing := tally.found == 0
	// Even an existing row may have to be written again, because that makes om recompute the block's reference count.
	s.planRewrite(reference, isMissing)
}

// planRewrite adds a reference row to the request that corrects the block's metadata, if om needs to write the row.
//
// Missing rows must be written, of course. But om also recomputes the block's reference count only when it writes a
// reference. So the first reference is always included, in case only the count is wrong.
func (s *blockSummary) planRewrite(reference []byte, isMissing bool) {
	isFirst := len(s.correction.References) == 0
	if isMissing || isFirst {
		s.correction.References = append(s.correction.References, reference)
	}
}

// addContentVariant adds to the summary one variant of a block's length and checksum. The block's own row states both,
// and so does each object that uses the block. There are several variants only if they disagree.
func (s *blockSummary) addContentVariant(variant *rowTally) {
	objectsWithVariant := variant.expected
	if objectsWithVariant > 0 {
		s.contentVariants++
	} else {
		s.rowMatchesNoObject = true // the variant can only come from the block's own row
	}

	refCountInRow := variant.found // 0 for all variants but that of the block's row
	s.storedRefCount += refCountInRow
}

// isContentDisputed reports whether the objects disagree about the block's length or checksum, either with each other
// or with the block's own row.
func (s *blockSummary) isContentDisputed() bool {
	if s.contentVariants > 1 {
		return true
	}
	return s.usingObjects > 0 && s.rowMatchesNoObject
}

// explainBlock adds a finding for a block about which the tables disagree. Where it is safe, it also plans a
// correction, which rebuilds the block's rows from the objects that use the block.
func (p *pass) explainBlock(id blockID, rows []*rowTally) {
	summary := summarizeBlock(id, rows)
	hasDanglingReferences := len(summary.danglingReferences) > 0

	text := fmt.Sprintf("block %v: used by %d, reference rows %d, count %d, queued for deletion %d times",
		id, summary.usingObjects, summary.referenceRows, summary.storedRefCount, len(summary.correction.Queued))
	if summary.isContentDisputed() {
		text += "; the rows differ in its length or its checksum"
	}
	if hasDanglingReferences {
		text += "; a reference names an object that does not exist or does not have the block"
	}
	finding := p.add(ompb.Finding_ERROR, KindReferences, "%s", text)
	for _, reference := range summary.danglingReferences {
		p.addObject(finding, p.names.nameOfReference(p.rows, reference))
	}
	for _, name := range summary.objectNames {
		p.addObject(finding, name)
	}

	if hasDanglingReferences {
		// Such a reference may be the last trace of a lost object. Left alone, it protects the data from deletion.
		return
	}
	if summary.usingObjects == 0 || summary.isContentDisputed() {
		return // there is no reliable source from which to rebuild the rows
	}
	p.mend.Blocks = append(p.mend.Blocks, summary.correction)
	p.mendable[finding] = true
}
