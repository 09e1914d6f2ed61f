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

// checkOMs compares the oms with each other. Each om also verifies its files if the check reads data, or if the last
// check has found a damaged file.
func (f *findings) checkOMs(ctx context.Context, store Store, o Options) {
	wasDamaged := o.fileWasDamaged()
	// After earlier damage, files that cannot be verified count as damaged, so that the next check tries again.
	unverified := o.kindOfUnverified()
	all := store.OMs(ctx)
	// Like a datanode, a silent om gets a second chance.
	if slices.ContainsFunc(all, func(om OM) bool { return om.Silent }) && ticks.Sleep(ctx, retryAfter) {
		all = store.OMs(ctx)
	}
	for _, om := range all {
		switch {
		case om.Silent:
			f.add(ompb.Finding_WARNING, KindUnchecked, "%s does not answer, or has no metadata yet", om.ID)
			if wasDamaged {
				f.add(ompb.Finding_WARNING, unverified, "the files of %s could not be verified again", om.ID)
			}
		case om.Differs != "":
			f.add(ompb.Finding_ERROR, KindOMs, "the rows of %s differ from those of the leader: %s", om.ID, om.Differs)
		case o.ReadData || wasDamaged:
			damage, err := store.ScrubOM(ctx, om.ID)
			if err != nil {
				f.add(ompb.Finding_WARNING, unverified, "the files of %s could not be verified: %v", om.ID, err)
			}
			for _, d := range damage {
				f.add(d.Severity, KindDamagedFile, "%s: %s", om.ID, d.Text)
			}
		}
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

// kindOfUnverified returns the kind of the finding for files that could not be verified.
func (o Options) kindOfUnverified() string {
	if o.fileWasDamaged() { // the next check must read the files too
		return KindDamagedFile
	}
	return KindUnchecked
}
