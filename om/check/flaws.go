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

type tally struct {
	finding *ompb.Finding
	blocks  int
}

// fileIsDamaged introduces a datanode's description of damage to the file of a replica or shard.
const fileIsDamaged = "is damaged: "

// needsWholeRepair reports whether the repair of single blocks does not end the flaw. om rewrites damaged files by
// itself, but pauses for an hour after several failures, and their cause may be gone by now.
func (f flaw) needsWholeRepair() bool {
	copyLacksBlocks := f.kind == KindRedundancy && f.node != ""
	isDamagedFile := f.kind == KindDamagedCopy && strings.Contains(f.text, fileIsDamaged)
	return copyLacksBlocks || isDamagedFile
}

// maxDamagedContainers is the number of containers that the next check reads again.
const maxDamagedContainers = 10_000

// confirm turns the flaws of those blocks that are still in use into findings, and asks for their repair. rows is newer
// than the comparison, during which blocks may have been freed. confirm also accounts for the blocks that datanodes
// have and om does not list.
func (d *data) confirm(rows Rows, c *comparison) {
	for _, b := range c.flawed {
		current, err := decodeBlock(b.blockID.bytes(), storedValue(rows, rowKey(blockTable, b.blockID.bytes())))
		if err != nil || current.references == 0 {
			continue
		}
		for _, f := range b.flaws {
			finding := d.note(c.id, f, 1)
			d.nameHolders(rows, finding, b.blockID)
			if f.kind == KindDamagedCopy {
				d.store.RepairBlock(f.node, b.message())
			}
		}
	}
	for i, n := range c.unknown { // datanode i has n such blocks
		if !c.info.Fenced && !c.info.Preserved { // a writer may still commit these blocks
			d.report.UncommittedCopies += uint64(n)
		} else if n > 0 {
			text := fmt.Sprintf("datanode %s has blocks that the metadata server does not know", c.nodes[i].Id)
			d.note(c.id, flaw{ompb.Finding_NOTE, KindUnknownBlocks, c.nodes[i].Id, text}, n)
		}
	}
}

// note counts blocks of a container with a flaw, and returns their finding.
func (d *data) note(container uint64, f flaw, blocks int) *ompb.Finding {
	if f.kind == KindRedundancy && d.completing { // om is making the missing copies already
		f.severity = ompb.Finding_NOTE
		f.kind = KindRepairing
	}
	if d.openFindings[f] == nil { // the first blocks with this flaw; later ones share their finding
		d.openFindings[f] = &tally{finding: d.add(f.severity, f.kind, "container %d: %s", container, f.text)}
		if f.needsWholeRepair() {
			d.store.RepairContainer(container)
		}
		d.rememberIfDamaged(container, f)
	}
	d.openFindings[f].blocks += blocks
	return d.openFindings[f].finding
}

// rememberIfDamaged lists a container for the next check to read again, if the flaw is damage. If the last check has
// listed the container, any flaw worse than a note keeps it listed, because the damage cannot be ruled out.
func (d *data) rememberIfDamaged(container uint64, f flaw) {
	isDamage := f.kind == KindDamagedCopy || f.kind == KindLostBlocks
	mayBeDamaged := isDamage || d.wasDamaged(container)
	if !mayBeDamaged || f.severity <= ompb.Finding_NOTE {
		return
	}
	damaged := d.report.DamagedContainers
	if !slices.Contains(damaged, container) && len(damaged) < maxDamagedContainers {
		d.report.DamagedContainers = append(damaged, container)
	}
}

// nameHolders adds the objects that use a block to a finding, as far as the limit on names allows.
func (d *data) nameHolders(rows Rows, finding *ompb.Finding, id blockID) {
	if finding.MoreObjects {
		return
	}
	prefix := rowKey(referenceTable, id.bytes())
	for key := range rows.StoredRows(prefix, prefix) {
		if !d.addObject(finding, d.names.holder(rows, key[len(prefix):])) {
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
