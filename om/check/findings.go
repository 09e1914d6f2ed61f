package check

import (
	"fmt"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// The kinds of findings. docs/guides/check.md explains them.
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
	KindRepairing        = "repairing"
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

// SuspectsMetadata reports whether a finding means that om may be wrong about which bytes are unused. Lost bytes say
// nothing about the references to other blocks.
func SuspectsMetadata(f *ompb.Finding) bool {
	return f.Severity == ompb.Finding_ERROR && f.Kind != KindLostBlocks
}

// rank is highest for the findings that a report lists first.
func rank(f *ompb.Finding) int {
	if SuspectsMetadata(f) {
		return int(f.Severity) + 1
	}
	return int(f.Severity)
}

// findings collects the findings of a check.
type findings struct {
	list              []*ompb.Finding
	omitted           uint64
	incomplete        bool // something could not be checked
	isMetadataSuspect bool // a finding makes the metadata suspect
	count             [ompb.Finding_ERROR + 1]int
	nameBytes         [ompb.Finding_ERROR + 1]int
}

// add adds a finding, and returns it even if the report is too long to include it.
func (f *findings) add(severity ompb.Finding_Severity, kind, format string, args ...any) *ompb.Finding {
	finding := &ompb.Finding{Severity: severity, Kind: kind, Text: printable(fmt.Sprintf(format, args...))}
	f.incomplete = f.incomplete || kind == KindUnchecked
	f.isMetadataSuspect = f.isMetadataSuspect || SuspectsMetadata(finding)
	f.count[severity]++
	if f.count[severity] > maxFindings {
		f.omitted++
		// Nobody will see this finding. Mark its list of affected objects as cut off already, so that no time is spent
		// on collecting their names.
		finding.MoreObjects = true
	} else {
		f.list = append(f.list, finding)
	}
	return finding
}

// addObject lists the name of an affected object in a finding, unless it is empty or already listed. All findings of
// one severity share a budget of maxNameBytes for names. Once that is used up, addObject only marks the list as
// incomplete, and returns false.
func (f *findings) addObject(finding *ompb.Finding, object string) bool {
	if finding.MoreObjects || f.nameBytes[finding.Severity] > maxNameBytes {
		finding.MoreObjects = true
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
