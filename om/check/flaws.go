package check

import (
	"fmt"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// flaw is what is wrong with a block. All blocks of a container with the same flaw make one finding.
type flaw struct {
	severity ompb.Finding_Severity
	kind     string
	node     string // "": the flaw is not one of a single datanode
	text     string
}

// errorFlaw returns a flaw of severity ERROR that concerns a block as a whole, rather than its copy on one datanode.
func errorFlaw(kind, text string) flaw {
	return flaw{severity: ompb.Finding_ERROR, kind: kind, text: text}
}

type sharedFinding struct {
	finding *ompb.Finding
	blocks  int
}

// fileIsDamaged introduces a datanode's description of damage to the file of a replica or shard.
const fileIsDamaged = "is damaged: "

// needsContainerRepair reports whether a flaw calls for a repair of the whole container, rather than of single blocks.
//
// That includes damaged files, although om rewrites them on its own. After several failed attempts om pauses for an
// hour, and the cause of the failures may be gone by now.
func (f flaw) needsContainerRepair() bool {
	copyLacksBlocks := f.kind == KindRedundancy && f.node != ""
	isDamagedFile := f.kind == KindDamagedCopy && strings.Contains(f.text, fileIsDamaged)
	return copyLacksBlocks || isDamagedFile
}

// maxDamagedContainers is the number of containers that the next check reads again.
const maxDamagedContainers = 10_000

// reportComparison adds the differences between the metadata and the datanodes to the report, and requests the repair
// of damaged copies. rows must be a view of the metadata from after the comparison.
func (d *data) reportComparison(rows Rows, result *comparison) {
	for _, block := range result.flawed {
		if !isBlockInUse(rows, block.blockID) {
			continue // the block was freed during the comparison, so the datanodes may rightly have deleted it
		}
		for _, flaw := range block.flaws {
			finding := d.reportFlaw(result.id, flaw, 1 /* blockCount */)
			d.addObjectsOfBlock(rows, finding, block.blockID)
			if flaw.kind == KindDamagedCopy {
				d.store.RepairBlock(flaw.node, block.message())
			}
		}
	}
	d.reportUnknownBlocks(result)
}

// isBlockInUse reports whether a block has a valid row with a reference count above zero.
func isBlockInUse(rows Rows, id blockID) bool {
	value := storedValue(rows, rowKey(blockTable, id.bytes()))
	block, err := decodeBlock(id.bytes(), value) // also fails if the row no longer exists
	return err == nil && block.references > 0
}

// reportUnknownBlocks reports the blocks of a container that datanodes store but the metadata does not know.
//
// Usually such blocks belong to uploads that have not been committed yet, and are only counted. They deserve a finding
// if the container accepts no more commits (Fenced), or may hold blocks whose metadata a recovery has lost (Preserved).
func (d *data) reportUnknownBlocks(result *comparison) {
	for i, blockCount := range result.unknown {
		deservesFinding := result.info.Fenced || result.info.Preserved
		if !deservesFinding {
			d.report.UncommittedCopies += uint64(blockCount)
		} else if blockCount > 0 {
			node := result.nodes[i].Id
			text := fmt.Sprintf("datanode %s has blocks that the metadata server does not know", node)
			d.reportFlaw(result.id, flaw{ompb.Finding_NOTE, KindUnknownBlocks, node, text}, blockCount)
		}
	}
}

// reportFlaw records that blockCount more blocks of the current container have a flaw, and returns the finding that
// describes the flaw in the report. The first occurrence of a flaw may also start a repair of the container.
func (d *data) reportFlaw(container uint64, flaw flaw, blockCount int) *ompb.Finding {
	if flaw.kind == KindRedundancy && d.isBeingRepaired {
		// om is already replacing the missing copies, so there is no need for a warning.
		flaw.severity = ompb.Finding_NOTE
		flaw.kind = KindRepairing
	}

	// All blocks with the same flaw share one finding. openFindings starts out empty for each container.
	shared := d.openFindings[flaw]
	if shared == nil {
		shared = &sharedFinding{finding: d.add(flaw.severity, flaw.kind, "container %d: %s", container, flaw.text)}
		d.openFindings[flaw] = shared
		if flaw.needsContainerRepair() {
			d.store.RepairContainer(container)
		}
		d.rememberIfDamaged(container, flaw)
	}
	shared.blocks += blockCount
	return shared.finding
}

// rememberIfDamaged lists a container as damaged in the report, if the flaw suggests damage. The next check reads the
// data of the listed containers again.
func (d *data) rememberIfDamaged(container uint64, flaw flaw) {
	if flaw.severity <= ompb.Finding_NOTE {
		return // harmless
	}

	// If the previous check found the container damaged, then any kind of flaw keeps it on the list. For example, a
	// datanode that does not respond may still have the damage.
	isDamage := flaw.kind == KindDamagedCopy || flaw.kind == KindLostBlocks
	if !isDamage && !d.wasDamaged(container) {
		return
	}

	listed := d.report.DamagedContainers
	if !slices.Contains(listed, container) && len(listed) < maxDamagedContainers {
		d.report.DamagedContainers = append(listed, container)
	}
}

// addObjectsOfBlock lists the objects that use a block in a finding, so that the operator can see what is affected. A
// report has limited space for object names, so the list may be cut short.
func (d *data) addObjectsOfBlock(rows Rows, finding *ompb.Finding, id blockID) {
	if finding.MoreObjects {
		return // the list has been cut short already
	}

	// Each user of the block has a row whose key is the block's id, followed by a reference to the object.
	prefix := rowKey(referenceTable, id.bytes())
	for key := range rows.StoredRows(prefix, prefix /* startKey */) {
		reference := key[len(prefix):]
		objectName := d.names.nameOfReference(rows, reference)
		if fits := d.addObject(finding, objectName); !fits {
			return
		}
	}
}

// closeFindings completes the findings of a container.
func (d *data) closeFindings() {
	for _, t := range d.openFindings {
		t.finding.Text += fmt.Sprintf(" (blocks: %d)", t.blocks)
	}
}
