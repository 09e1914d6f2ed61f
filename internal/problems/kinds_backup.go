// Problems of the backup, the replication and the undo.

package problems

// The kinds of this file.
const (
	MassChange            Kind = "mass-change"
	BackupIncomplete      Kind = "backup-incomplete"
	ReplicationIncomplete Kind = "replication-incomplete"
	StoreIsACopy          Kind = "store-is-a-copy"
	Restoring             Kind = "restoring"
	TrialRestore          Kind = "trial-restore"
	MetadataRecovered     Kind = "metadata-recovered"
)

var backupEntries = [...]Entry{{
	Kind:     MassChange,
	Severity: Warning,
	Title:    "Much of a bucket was deleted or overwritten",
	Meaning:  "This may be a mistake or an attack. The old objects are kept only for the undo window.",
	Advice: Say("If it was not intended, run %q, and disable the user's keys if they were stolen. Otherwise do "+
		"nothing, and the next change of this size counts as routine. In both cases, this warning ends after an "+
		"hour. The setting mini.om.mass.change.ignore turns the warning off for a bucket.",
		Command("ozone undo BUCKET")),
}, {
	Kind:     BackupIncomplete,
	Severity: Warning,
	Title:    "Backup is incomplete",
	Meaning: "The backup has failed, or has fallen behind. What has not been copied would be lost with this " +
		"store.",
	Advice: Say("Remove the cause that the status names, and make sure that a gateway runs. The work then goes on " +
		"by itself."),
	Causes: []Kind{StoreIsACopy},
}, {
	Kind:     ReplicationIncomplete,
	Severity: Warning,
	Title:    "Replication is incomplete",
	Meaning: "A replication has failed, or has fallen behind. What has not been copied would be lost with this " +
		"store.",
	Advice: Say("Remove the cause that the status names, and make sure that a gateway runs. The work then goes on " +
		"by itself."),
	Causes: []Kind{StoreIsACopy},
}, {
	Kind:     StoreIsACopy,
	Severity: Warning,
	Title:    "This store counts as a copy",
	Meaning: "At its first start here, its former folders still had the store. To spare the original, this store " +
		"makes no backups and replicates nothing.",
	Advice: Say("If this store replaces the original for good, delete these files, and restart the server."),
}, {
	Kind:     Restoring,
	Severity: Warning,
	Title:    "The store is being restored",
	Meaning:  "What is not on the disks yet is read from the backup when it is needed.",
	Advice:   Say("Keep the backup reachable. %q shows the progress.", Command("ozone backup wait")),
}, {
	Kind:     TrialRestore,
	Severity: Warning,
	Title:    "This is a trial restore",
	Meaning:  "The store makes no backups, replicates nothing, sends no events and applies no lifecycle rules.",
	Advice: Say("Delete this store when you are done, which destroys all that was written to it since the "+
		"restore. To keep it instead, check its lifecycle rules, and make sure that the original is stopped. "+
		"Replicas of its buckets may have newer objects, which it would replace: copy those back first. Then run "+
		"%q.", Command("ozone backup resume")),
}, {
	Kind:     MetadataRecovered,
	Severity: Warning,
	Title:    "The metadata was restored or recovered",
	Meaning:  "Objects that were written after the copy was made are not listed.",
	Advice:   Say("Repeat recent uploads if some are missing. This message disappears after a day."),
}}
