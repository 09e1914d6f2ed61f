package features

import (
	"path/filepath"
	"strings"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
)

// backupRows compare the backup of a store with restic's backup of the same content in a folder. A backup counts as
// done if a restore brings the content back.
func backupRows() []row {
	const withRestic = "restic -q -r $scratch/repository "
	objects, largeObject := linear(10_000, "objects"), linear(400, mib)
	prepare := bySide(fill, inOrder(writeFiles, command(withRestic+"init")))
	first := commands("ozone backup run --new $scratch/repository", withRestic+"backup $files")
	again := commands("ozone backup run $scratch/repository", withRestic+"backup $files")
	verify := commands("ozone backup verify $scratch/repository", withRestic+"check --read-data")
	restoreFiles := command(withRestic + "restore latest --target $out")
	intoCopy := "ozone backup restore $scratch/repository --bucket $bucket --into $bucket-copy --endpoint $endpoint"

	restore := bySide(restoreStore, restoreFiles)
	isRestored := bySide(isStored, isDownloaded)
	canRestore := inOrder(onOurSide(replaceStore), bySide(restoreMetadata, restoreFiles), isRestored)
	rows := []row{
		newRow("backup-first", objects, restic, prepare, timed(first), canRestore),
		newRow("backup-first-large", largeObject, restic, prepare, timed(first), canRestore),
		newRow("backup-again", objects, restic, prepare, first, onOurSide(oneChange), timed(again), canRestore),
		newRow("backup-verify", objects, restic, prepare, first, timed(verify), onOurSide(prints("can be restored"))),
		newRow("backup-restore", objects, restic, prepare, first, onOurSide(replaceStore), timed(restore), isRestored),
		newRow("backup-restore-large", largeObject, restic,
			prepare, first, onOurSide(replaceStore), timed(restore), isRestored),
		newRow("backup-restore-bucket", objects, restic,
			prepare, first, timed(bySide(command(intoCopy), restoreFiles)), bySide(isCopied, isDownloaded)),
	}
	for i, r := range rows {
		rows[i] = r.with(emptyStore)
	}
	return rows
}

func oneChange(t *trial) error { return t.put(t.bucket+"/new", noise(meter.Small, 0)) }

// replaceStore removes the store, and prepares one on new folders that will read the backup.
func replaceStore(t *trial) error {
	if err := t.stores.close(); err != nil {
		return err
	}
	s, err := t.stores.newStore(ourStore)
	if err != nil {
		return err
	}
	s.setEnv("OZONE_BACKUP_FROM="+filepath.Join(t.scratch, "repository"), "OZONE_BACKUP_PASSWORD="+backupPassword)
	t.stores.running[ourStore] = s
	t.use(s)
	return nil
}

// restoreMetadata returns when the new store serves the objects from the backup.
func restoreMetadata(t *trial) error {
	if err := t.run("ozone backup restore $scratch/repository " + strings.Join(t.store.restoreTo, " ")); err != nil {
		return err
	}
	return t.startStore()
}

// restoreStore returns when the new store does not need the backup any more.
func restoreStore(t *trial) error { return inOrder(restoreMetadata, command("ozone backup wait"))(t) }
