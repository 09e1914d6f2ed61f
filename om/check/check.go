// Package check proves that the store agrees with itself: om's rows with each other, and with the datanodes. It is
// the work behind "ozone admin check". It imports nothing of what it checks; DESIGN.md explains how it works.
package check

import (
	"cmp"
	"context"
	"slices"

	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Store is what a check looks at.
type Store interface {
	// View calls read with the rows of a state that has every acknowledged change.
	View(ctx context.Context, read func(Rows) error) error
	// OMs returns what is known about each om of the group.
	OMs(ctx context.Context) []OM
	// TryKeys has every running gateway unwrap the samples, and returns a failure for each unusable encryption key.
	TryKeys(context.Context, ompb.KeySamples) ([]*ompb.KeyFailure, error)
	// ScrubOM has an om verify its files, and returns the damage.
	ScrubOM(ctx context.Context, id string) ([]*ompb.Finding, error)
	// BackupKeepers returns the datanodes that keep backups of the metadata.
	BackupKeepers() ([]*commonpb.Node, error)
	// ScrubBackup has a datanode verify its backup of the metadata, and replace a damaged one.
	ScrubBackup(context.Context, *commonpb.Node) (*dnpb.ScrubBackupResponse, error)
	// Reported returns the containers that datanodes report, in order.
	Reported() []uint64
	// AllHaveReported reports whether Reported covers every datanode.
	AllHaveReported() bool
	// Replicas returns how many replicas a container that is not encoded should have.
	Replicas(*ompb.ContainerInfo) int
	// IsCompleting reports whether om knows that a container lacks copies, and is making them without a failure so far.
	IsCompleting(container uint64) bool

	ListBlocks(context.Context, *commonpb.Node, *dnpb.ListBlocksRequest) (*dnpb.ListBlocksResponse, error)
	// Read returns the payload, in buf if that is large enough.
	Read(ctx context.Context, from *commonpb.Node, req *dnpb.ReadRequest,
		buf []byte) (*dnpb.ReadResponse, []byte, error)

	// Mend logs corrections of rows.
	Mend(context.Context, *ompb.Mend) error
	// RepairContainer has the datanodes of a container complete each other, in the background.
	RepairContainer(id uint64)
	// RepairBlock has a datanode replace its copy of a block, in the background.
	RepairBlock(node string, id *commonpb.BlockID)
}

// Options configure a check.
type Options struct {
	ReadData bool
	// Last is the report of the last check, or nil. What it has found damaged is read even without ReadData.
	Last *ompb.CheckReport
	// Step is called after a few milliseconds of work, with the fraction of the check that is done. It may rest. An
	// error ends the check.
	Step func(done float64) error
}

// Run checks a store: first its metadata, which it corrects where possible, and then the data on the datanodes.
// Problems of the store are findings in the report. An error only means that the check could not be completed.
func Run(ctx context.Context, store Store, opts Options) (*ompb.CheckReport, error) {
	metadataProgress, dataProgress := opts.progressByPhase()

	// check collects the open findings of all steps. They are copied into the report at the end.
	check, correctedFindings, err := checkAndMend(ctx, store, metadataProgress)
	if err != nil {
		return nil, err
	}
	check.checkOMs(ctx, store, opts)
	check.checkEncryptionKeys(ctx, store)
	report, err := check.checkDatanodes(ctx, store, opts, dataProgress)
	if err != nil {
		return nil, err
	}

	// Once a check has found the metadata suspect, om stops deleting blocks until a later check clears it. A check that
	// had to skip something, such as an unreachable datanode, must not give that all-clear.
	if opts.Last.GetDeletionsStopped() {
		check.keepSuspectIfIncomplete()
	}
	check.completeReport(report, correctedFindings)
	return report, nil
}

// progressByPhase returns a progress callback for each of the two phases of a check. Each callback takes the completed
// fraction of its phase, and passes the completed fraction of the whole check to o.Step.
func (o Options) progressByPhase() (metadataProgress, dataProgress func(done float64) error) {
	metadataShare := 0.7 // a rough estimate of its part of the total time
	if o.ReadData {
		metadataShare = 0.05
	}
	metadataProgress = func(done float64) error { return o.Step(done * metadataShare) }
	dataProgress = func(done float64) error { return o.Step(metadataShare + done*(1-metadataShare)) }
	return metadataProgress, dataProgress
}

// checkDatanodes checks the containers and the metadata backups on the datanodes, and adds the findings to m. It
// returns a report with the statistics of the check, to which the caller must still add the findings.
func (m *metadata) checkDatanodes(ctx context.Context, store Store, opts Options,
	progress func(done float64) error) (*ompb.CheckReport, error) {
	opts.Step = progress
	report := &ompb.CheckReport{ReadData: opts.ReadData, Rows: m.sum.rows, Versions: m.versions, Blocks: m.blocks}
	dataCheck := &data{metadata: m, store: store, options: opts, report: report, unresponsive: map[string]error{}}
	if err := dataCheck.checkContainers(ctx); err != nil {
		return nil, err
	}
	if err := dataCheck.checkBackups(ctx); err != nil {
		return nil, err
	}
	return report, nil
}

// keepSuspectIfIncomplete upholds an earlier check's verdict that the metadata is suspect, if this check could not
// examine everything. om deletes no blocks while the metadata is suspect, and only a complete check may lift that.
func (f *findings) keepSuspectIfIncomplete() {
	if f.incomplete && !f.isMetadataSuspect {
		// Adding this ERROR sets isMetadataSuspect.
		f.add(ompb.Finding_ERROR, KindUnchecked, "an earlier check has found an ERROR that this one cannot rule out")
	}
}

// completeReport writes the findings, the most serious first, and the verdict into the report. mended lists further
// findings that the check has already corrected.
func (f *findings) completeReport(report *ompb.CheckReport, mended []*ompb.Finding) {
	report.Findings = append(f.list, mended...)
	report.OmittedFindings = f.omitted
	slices.SortStableFunc(report.Findings, func(a, b *ompb.Finding) int { return cmp.Compare(rank(b), rank(a)) })

	report.DeletionsStopped = f.isMetadataSuspect
	report.Passed = f.count[ompb.Finding_ERROR]+f.count[ompb.Finding_WARNING] == 0
}

func (d *data) wasDamaged(container uint64) bool { return FoundDamage(d.options.Last, container) }

// FoundDamage reports whether a check has found damage in a container, or more damage than it could record.
func FoundDamage(report *ompb.CheckReport, container uint64) bool {
	damaged := report.GetDamagedContainers()
	return len(damaged) == maxDamagedContainers || slices.Contains(damaged, container)
}

// maxRounds bounds how often the rows are mended and checked again.
const maxRounds = 5

// checkAndMend checks the metadata, corrects what it can, and checks again, for at most maxRounds checks. It returns
// the result of the last check, and the earlier findings that have disappeared.
func checkAndMend(ctx context.Context, store Store,
	reportProgress func(float64) error) (m *metadata, mended []*ompb.Finding, err error) {
	for round := 1; ; round++ {
		err := store.View(ctx, func(rows Rows) (err error) {
			m, err = checkMetadata(rows, reportProgress)
			return err
		})
		if err != nil {
			return nil, nil, err
		}
		// The check has proposed corrections. Send them in requests of limited size.
		requests := splitMend(m.mend)
		if len(requests) == 0 || round == maxRounds {
			break
		}
		for _, request := range requests {
			if err := store.Mend(ctx, request); err != nil {
				// The findings are still worth reporting, so this is only a warning. The report claims nothing as
				// mended.
				m.add(ompb.Finding_WARNING, KindUnchecked, "the rows could not be repaired: %v", err)
				return m, nil, nil
			}
		}
		for _, f := range m.list {
			if m.mendable[f] && len(mended) < maxFindings {
				f.Severity = ompb.Finding_MENDED
				mended = append(mended, f)
			}
		}
	}
	// m is the result of the last round. A finding that it still has was not mended after all.
	persists := func(f *ompb.Finding) bool {
		return slices.ContainsFunc(m.list, func(latest *ompb.Finding) bool { return latest.Text == f.Text })
	}
	mended = slices.DeleteFunc(mended, persists)
	return m, mended, nil
}

// mendsAtOnce is the number of corrections in one entry of the log.
const mendsAtOnce = 100

// splitMend divides the corrections into requests with at most mendsAtOnce corrections each.
func splitMend(all *ompb.Mend) (requests []*ompb.Mend) {
	for some := range slices.Chunk(all.Blocks, mendsAtOnce) {
		requests = append(requests, &ompb.Mend{Blocks: some})
	}
	for some := range slices.Chunk(all.Versions, mendsAtOnce) {
		requests = append(requests, &ompb.Mend{Versions: some})
	}
	for some := range slices.Chunk(all.S3Buckets, mendsAtOnce) {
		requests = append(requests, &ompb.Mend{S3Buckets: some})
	}
	for some := range slices.Chunk(all.Counters, mendsAtOnce) {
		requests = append(requests, &ompb.Mend{Counters: some})
	}
	return requests
}
