package check

import (
	"fmt"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// The kinds of findings. docs/check.md explains them.
const (
	KindRowSum           = "row-sum"
	KindInvalidRow       = "invalid-row"
	KindMissingRow       = "missing-row"
	KindStrayRow         = "stray-row"
	KindReferences       = "references"
	KindCounter          = "counter"
	KindOMs              = "oms"
	KindLostBlocks       = "lost-blocks"
	KindMissingKey       = "missing-key"
	KindRedundancy       = "redundancy"
	KindDamagedCopy      = "damaged-copy"
	KindDamagedFile      = "damaged-file"
	KindUnchecked        = "unchecked"
	KindUnknownBlocks    = "unknown-blocks"
	KindUnknownContainer = "unknown-container"
)

// Limits of a report, for each severity. So harmless findings do not crowd out the others.
const (
	maxFindings  = 500
	maxNameBytes = 256 << 10
)

// findings collects the findings of a check.
type findings struct {
	list       []*ompb.Finding
	omitted    uint64
	incomplete bool // something could not be checked
	count      [ompb.Finding_ERROR + 1]int
	nameBytes  [ompb.Finding_ERROR + 1]int
}

// add adds a finding, and returns it even if the report has no room for it.
func (f *findings) add(severity ompb.Finding_Severity, kind, format string, args ...any) *ompb.Finding {
	finding := &ompb.Finding{Severity: severity, Kind: kind, Text: printable(fmt.Sprintf(format, args...))}
	f.incomplete = f.incomplete || kind == KindUnchecked
	if f.count[severity]++; f.count[severity] > maxFindings {
		f.omitted++
		finding.MoreObjects = true
	} else {
		f.list = append(f.list, finding)
	}
	return finding
}

// name adds an affected object to a finding, and reports whether there was room for it.
func (f *findings) name(finding *ompb.Finding, object string) bool {
	if finding.MoreObjects = finding.MoreObjects || f.nameBytes[finding.Severity] > maxNameBytes; finding.MoreObjects {
		return false
	}
	if object = printable(object); object != "" && !slices.Contains(finding.Objects, object) {
		finding.Objects = append(finding.Objects, object)
		f.nameBytes[finding.Severity] += len(object)
	}
	return true
}

// printable makes text from a damaged row fit for a message.
func printable(text string) string { return strings.ToValidUTF8(text, "?") }
