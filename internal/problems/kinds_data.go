// Problems of the stored data and metadata.

package problems

// The kinds of this file.
const (
	StatusUnknown            Kind = "status-unknown"
	MetadataNotFollowed      Kind = "metadata-not-followed"
	JournalDamaged           Kind = "journal-damaged"
	MetadataLogMissing       Kind = "metadata-log-missing"
	BackupUnreadable         Kind = "backup-unreadable"
	ObjectsUnreadable        Kind = "objects-unreadable"
	HistoryUnreadable        Kind = "history-unreadable"
	ContainersUnreadable     Kind = "containers-unreadable"
	EncryptionKeysMissing    Kind = "encryption-keys-missing"
	MetadataContradiction    Kind = "metadata-contradiction"
	OMsDiffer                Kind = "oms-differ"
	CheckFailed              Kind = "check-failed"
	EncryptionKeyFileChanged Kind = "encryption-key-file-changed"
	SecretKeyFileChanged     Kind = "secret-key-file-changed"
)

var dataEntries = [...]Entry{{
	Kind:     StatusUnknown,
	Severity: Error,
	Title:    "The status is unknown",
	Meaning: "This metadata server gets no status from a leader. Without a leader, nothing can be read or " +
		"written.",
	Advice: Say("Start the other metadata servers. More than half of them must run."),
}, {
	Kind:     MetadataNotFollowed,
	Severity: Error,
	Title:    "The datanodes do not accept this metadata",
	Meaning:  "The metadata server that gave this status serves no clients.",
	Advice:   Say("See docs/guides/metadata-recovery.md."),
}, {
	Kind:     JournalDamaged,
	Severity: Error,
	Title:    "The copies of the metadata are incomplete",
	Meaning: "A file of the journal is deleted or damaged on all disks. It is being written again from the " +
		"metadata database.",
	Advice: Say("Wait, and do not stop the server: it may not start again. If this lasts, the log of the server " +
		"says why."),
}, {
	Kind:     MetadataLogMissing,
	Severity: Error,
	Title:    "The log of the metadata server was deleted or moved",
	Meaning:  "Changes are refused, because the next start would not find them.",
	Advice: Say("Do not stop the server yet. Move the folder back, replacing any new folder of that name. If the "+
		"folder is lost, first run %q. Then stop the server, move the metadata server's folder aside, restore the "+
		"backup with %q, and copy back any files *.key. A store with one folder keeps a spare of secret.key as "+
		"secret.key.copy.", Command("ozone admin om backup FOLDER"), Command("ozone admin om restore")),
}, {
	Kind:     BackupUnreadable,
	Severity: Error,
	Title:    "The backup cannot be read",
	Meaning:  "The store is being restored, and objects that are not on its disks yet cannot be read.",
	Advice:   Say("Remove the cause. The restore then goes on by itself."),
}, {
	Kind:     ObjectsUnreadable,
	Severity: Error,
	Counts:   "object",
	Title:    "cannot be read",
	Meaning:  "The reachable disks do not have all of their data.",
	Advice: Say("If a disk was taken away, bring it back. Restore the objects from a copy, or delete them, only "+
		"if their disks are lost: either step replaces or removes what those disks have. %q lists all of the "+
		"objects.", Command("ozone admin container report")),
}, {
	Kind:     HistoryUnreadable,
	Severity: Error,
	Title:    "Data in the undo history, in snapshots or in unfinished uploads cannot be read",
	Meaning: "The reachable disks do not have all data of an earlier version or a part of these keys. Their " +
		"other versions may be intact.",
	Advice: Say("If a disk is missing, bring it back. Otherwise this message ends when the lost versions leave "+
		"the undo window and the snapshots, or their uploads are aborted. A purge ends it sooner, but also erases "+
		"all intact history under the prefix: read docs/guides/check.md first. %q lists all affected keys.",
		Command("ozone admin container report")),
}, {
	Kind:     ContainersUnreadable,
	Severity: Error,
	Counts:   "container",
	Title:    "without a reachable intact copy",
	Meaning:  "Some objects cannot be read, because too few of their copies or shards are available.",
	Advice:   Say("%q shows which containers are affected.", Command("ozone admin container report")),
	Causes:   lostHardware(),
}, {
	Kind:     EncryptionKeysMissing,
	Severity: Error,
	Title:    "Keys of encrypted objects are missing",
	Meaning:  "Objects that are encrypted with these keys cannot be read or written.",
	Advice: Say("Find a copy of the old keys, such as sse.key.removed-* in the data folder, and add them after the " +
		"present ones (OZONE_SSE_KEYS, ozone.s3g.sse.key.file, or sse.key in each data folder). Then restart " +
		"the gateways."),
}, {
	Kind:     MetadataContradiction,
	Severity: Error,
	Counts:   "block",
	Title:    "with inconsistent metadata",
	Meaning: "The metadata server's records disagree about whether objects use these blocks, so the blocks are " +
		"kept and can still be read. The cause is a bug or damaged metadata.",
	Advice: Say("Keep the present backups of the metadata, run %q, and report this as a bug, with the list of the "+
		"blocks.", Command("ozone admin check")),
}, {
	Kind:     OMsDiffer,
	Severity: Error,
	Title:    "The metadata servers have different metadata",
	Meaning: "They have applied the same changes, but their rows differ from the leader's. Some answers may be " +
		"wrong.",
	Advice: Say("Start all metadata servers. One that differs from the quorum exits, and gets the metadata of the " +
		"others at its next start."),
}, {
	Kind:     CheckFailed,
	Severity: Error,
	Title:    "The last check of the store failed",
	Meaning:  "The check has found data without a good copy, or a contradiction.",
	Advice: Say("%q names the affected objects, and docs/guides/check.md says what to do.",
		Command("ozone admin check")),
}, {
	Kind:     EncryptionKeyFileChanged,
	Severity: Warning,
	Title:    "A key file is unreadable, or lacks an encryption key that is in use",
	Meaning:  "After a restart, objects that were encrypted with that key could not be read.",
	Advice: Say("Put your copy of the file back. If you have retired the key on purpose, restart the gateway. If " +
		"you have no copy, download the encrypted objects before the gateway stops."),
}, {
	Kind:     SecretKeyFileChanged,
	Severity: Warning,
	Title:    "The file secret.key is unreadable, or lacks a key that is in use",
	Meaning:  "The secrets of users are encrypted with that key, so the next start may be refused.",
	Advice: Say("Put your copy of the file back. If you have retired the key on purpose, restart the server. If "+
		"you have no copy, run %q before the server stops: it saves the key.",
		Command("ozone admin check --read-data")),
}}
