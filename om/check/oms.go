package check

import (
	"context"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// OM is a member of the raft group.
type OM struct {
	ID      string
	Silent  bool   // it does not answer, or has no metadata
	Differs string // how its rows differ from those of the leader
}

// checkOMs reports the oms that do not respond, or whose metadata differs from the leader's. The other oms verify their
// files, if the check reads data or if the last check has found a damaged file.
func (f *findings) checkOMs(ctx context.Context, store Store, opts Options) {
	wasDamaged := opts.fileWasDamaged()
	for _, om := range pollOMs(ctx, store) {
		switch {
		case om.Silent:
			f.add(ompb.Finding_WARNING, KindUnchecked, "%s does not answer, or has no metadata yet", om.ID)
			if wasDamaged { // keep the damage on record, so that the next check tries again
				f.add(ompb.Finding_WARNING, KindDamagedFile, "the files of %s could not be verified again", om.ID)
			}
		case om.Differs != "":
			f.add(ompb.Finding_ERROR, KindOMs, "the rows of %s differ from those of the leader: %s", om.ID, om.Differs)
		case opts.ReadData || wasDamaged:
			f.checkFilesOfOM(ctx, store, opts, om.ID)
		}
	}
}

// pollOMs returns the state of each om. If an om does not respond, pollOMs tries once more after a pause.
func pollOMs(ctx context.Context, store Store) []OM {
	oms := store.OMs(ctx)
	isAnySilent := slices.ContainsFunc(oms, func(om OM) bool { return om.Silent })
	if isAnySilent && ticks.Sleep(ctx, retryAfter) {
		return store.OMs(ctx)
	}
	return oms
}

// checkFilesOfOM has an om verify its files, and adds a finding for each damage that the om reports.
func (f *findings) checkFilesOfOM(ctx context.Context, store Store, opts Options, omID string) {
	damages, err := store.ScrubOM(ctx, omID)
	if err != nil {
		f.add(ompb.Finding_WARNING, opts.kindOfUnverified(), "the files of %s could not be verified: %v", omID, err)
	}
	for _, damage := range damages {
		f.add(damage.Severity, KindDamagedFile, "%s: %s", omID, damage.Text)
	}
}

// checkBackups has the datanodes verify their backups of the metadata. That happens only if the check reads data, or if
// the last check has found a damaged file.
func (d *data) checkBackups(ctx context.Context) error {
	if !d.options.ReadData && !d.options.fileWasDamaged() {
		return nil
	}
	keepers, err := d.store.BackupKeepers()
	if err != nil {
		return err
	}
	for _, node := range keepers {
		var resp *dnpb.ScrubBackupResponse
		err := d.ask(ctx, node, func() (err error) {
			resp, err = d.store.ScrubBackup(ctx, node)
			return err
		})
		backup := "the metadata backup on datanode " + node.Id
		switch {
		case err != nil:
			d.add(ompb.Finding_WARNING, d.options.kindOfUnverified(), "%s could not be verified: %v", backup, err)
		case resp.Replaced:
			d.add(ompb.Finding_NOTE, KindDamagedFile, "%s was damaged, and is written again: %s", backup, resp.Damage)
		case resp.Damage != "":
			d.add(ompb.Finding_WARNING, KindDamagedFile, "%s is damaged: %s", backup, resp.Damage)
		}
	}
	return nil
}

// fileWasDamaged reports whether the last check has found a damaged file that could not be repaired.
func (o Options) fileWasDamaged() bool {
	return slices.ContainsFunc(o.Last.GetFindings(), func(last *ompb.Finding) bool {
		return last.Kind == KindDamagedFile && last.Severity == ompb.Finding_WARNING
	})
}

// kindOfUnverified returns the kind of the finding for files that could not be verified. If the last check has found a
// damaged file, such files still count as damaged, which makes the next check try to verify them again.
func (o Options) kindOfUnverified() string {
	if o.fileWasDamaged() {
		return KindDamagedFile
	}
	return KindUnchecked
}
