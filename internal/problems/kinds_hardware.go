// Disks, machines and servers that have failed, and the redundancy that is missing then.

package problems

// The kinds of this file.
const (
	TooManyDisksLost      Kind = "too-many-disks-lost"
	ReadOnly              Kind = "read-only"
	MetadataUnavailable   Kind = "metadata-unavailable"
	DisksLost             Kind = "disks-lost"
	DisksRebuilding       Kind = "disks-rebuilding"
	MachinesDown          Kind = "machines-down"
	DisksFailed           Kind = "disks-failed"
	DisksUnresponsive     Kind = "disks-unresponsive"
	DatanodesDown         Kind = "datanodes-down"
	DatanodesSilent       Kind = "datanodes-silent"
	OMsDown               Kind = "oms-down"
	OMsBehind             Kind = "oms-behind"
	SafeMode              Kind = "safe-mode"
	WritesDegraded        Kind = "writes-degraded"
	NoSpareDisk           Kind = "no-spare-disk"
	UnderReplicated       Kind = "under-replicated"
	CopiesUnconfirmed     Kind = "copies-in-doubt"
	JournalCopying        Kind = "journal-copying"
	ShardsConcentrated    Kind = "shards-concentrated"
	TooFewMetadataBackups Kind = "too-few-metadata-backups"
	CheckIncomplete       Kind = "check-incomplete"
	DisksLeaving          Kind = "disks-leaving"
	DisksSlow             Kind = "disks-slow"
	MetadataReplaced      Kind = "metadata-replaced"
	TablesDisplaced       Kind = "tables-displaced"
)

// lostDatanodeAdvice is the way out if starting a datanode does not end its problem. om cannot know whether the data
// are lost, because the new id has no connection with the old one.
func lostDatanodeAdvice() Advice {
	return Say("If a datanode has lost all its data, it comes back under a new id, and the old id stays down. "+
		"In that case, give up the old id with %q.", Command("ozone admin datanode decommission ID"))
}

var hardwareEntries = [...]Entry{{
	Kind:     TooManyDisksLost,
	Severity: Error,
	Counts:   "disk",
	Title:    "lost",
	Meaning: "That is more than the store tolerates, so these disks may have the only copies of some " +
		"objects.",
	Advice: Say("Keep these disks, and do not erase them. Mount them again, if necessary after a repair of the "+
		"file system. Those that are read-only are still read: %q saves their data.",
		Command("ozone admin disk replace OLD NEW")),
}, {
	Kind:     ReadOnly,
	Severity: Error,
	Title:    "The store is read-only",
	Meaning:  "Changes would not be safe.",
	Advice: Say("Mount the lost disks again, or free space on full ones; writing then goes on by itself. If the "+
		"disks are lost for good, stop the server and run: %s", Command("ozone admin disk recover")),
	Causes: []Kind{MetadataDiskFull},
}, {
	Kind:     MetadataUnavailable,
	Severity: Error,
	Title:    "The metadata is not available",
	Meaning:  "Requests fail for now.",
	Advice: Say("Wait: a metadata server that fails is restarted, on another disk if necessary, and the log has " +
		"the details. If it has not answered for minutes, restart the server, unless other advice says not to " +
		"stop it."),
}, {
	Kind:     DisksLost,
	Severity: Warning,
	Counts:   "disk",
	Title:    "lost",
	Meaning:  "The store uses the other disks, and fewer of them may fail.",
	Advice: Say("Mount the disk again, or an empty one in its place: it is used within seconds. To use another "+
		"folder, run %q. To go on with fewer disks, run %q.", Command("ozone admin disk replace OLD NEW"),
		Command("ozone admin disk remove OLD")),
}, {
	Kind:     DisksRebuilding,
	Severity: Warning,
	Counts:   "disk",
	Title:    "being rebuilt",
	Meaning:  "The data of the disk that was there before are not rebuilt yet, so fewer disks may fail.",
	Advice: Say("Wait before you swap another disk, and keep the old one: %q takes it back with its data. If a "+
		"disk lacks space, free that space or add a disk.", Command("ozone admin disk add")),
}, {
	Kind:     MachinesDown,
	Severity: Warning,
	Counts:   "machine",
	Title:    "down",
	Meaning: "No disk of these machines reports. By itself, the store makes their copies again only on machines " +
		"that have none yet.",
	Advice: Say("Start the machine and its server, or replace it. If it will stay away, %q has its data rebuilt "+
		"on machines that hold them already.", Command("ozone admin datanode decommission HOST")),
	Causes: []Kind{TooManyDisksLost, DisksLost},
}, {
	Kind:     DisksFailed,
	Severity: Warning,
	Counts:   "disk",
	Title:    "failed",
	Meaning:  "The contents are copied from other datanodes to other disks.",
	Advice: Say("Repair or replace the disks, and then restart their datanodes. The log of the datanode has the "+
		"details. %s", lostDatanodeAdvice()),
	Causes: []Kind{TooManyDisksLost, DisksLost, DisksRebuilding},
}, {
	Kind:     DisksUnresponsive,
	Severity: Warning,
	Counts:   "disk",
	Title:    "not responding",
	Meaning:  "Nothing new is stored there. The datanode has not declared a failure yet.",
	Advice:   Say("Check that the disks work and are mounted."),
	Causes:   []Kind{TooManyDisksLost, DisksLost, MachinesDown},
}, {
	Kind:     DatanodesDown,
	Severity: Warning,
	Counts:   "datanode",
	Title:    "down",
	Meaning: "Their copies are unreachable. After some minutes, they are made again from others, if there are " +
		"any.",
	Advice: Say("Start them again. %s", lostDatanodeAdvice()),
	Causes: []Kind{TooManyDisksLost, DisksLost, DisksRebuilding, MachinesDown, DisksFailed},
}, {
	Kind:     DatanodesSilent,
	Severity: Warning,
	Counts:   "datanode",
	Title:    "not answering",
	Meaning:  "These have not answered the metadata server just now, or cannot use a disk.",
	Advice:   Say("If it lasts, check their disks, and that the metadata server can reach their data ports."),
	Causes: []Kind{
		TooManyDisksLost, DisksLost, DisksRebuilding, DisksFailed, DisksUnresponsive, DatanodesDown,
	},

	AdviceForOneServer: Say("If it lasts, check these disks."),
	CountsOnOneServer:  "disk",
}, {
	Kind:     OMsDown,
	Severity: Warning,
	Counts:   "metadata server",
	Title:    "down",
	Meaning:  "The cluster needs more than half of its metadata servers.",
	Advice: Say("Start every metadata server again. If its machine runs, its log says what is wrong. One with an " +
		"empty directory copies the metadata from the others."),
	Causes: lostHardware(DisksSlow),
}, {
	Kind:     OMsBehind,
	Severity: Warning,
	Title:    "A metadata server has not caught up",
	Meaning:  "It has no vote yet, or does not follow the leader closely, so fewer metadata servers may fail.",
	Advice: Say("Wait, and ask %q before you take anything away. If it lasts, see %q and the logs of the metadata "+
		"servers.", Command("ozone admin ok-to-stop"), Command("ozone admin om roles")),
	Causes: []Kind{TooManyDisksLost, DisksLost, DisksFailed, DisksUnresponsive, DatanodesSilent},
}, {
	Kind:     SafeMode,
	Severity: Error,
	Title:    "New objects cannot be stored",
	Meaning:  "Too few disks or machines can accept data, so the store is in safe mode.",
	Advice: Say("Start datanodes, or add new ones. %q puts a machine back into service.",
		Command("ozone admin datanode recommission HOST")),
	Causes: lostHardware(),

	AdviceForOneServer: Say("Mount or replace lost disks, or add new ones."),
}, {
	Kind:     WritesDegraded,
	Severity: Warning,
	Title:    "New objects get too few copies",
	Meaning:  "The missing copies are made when enough disks can accept data.",
	Advice:   Say("Start datanodes, or add new ones."),
	Causes:   lostHardware(),

	AdviceForOneServer: Say("Mount or replace lost disks, or add new ones."),
}, {
	Kind:     NoSpareDisk,
	Severity: Warning,
	Counts:   "container",
	Title:    "without a spare disk",
	Meaning: "Each copy or shard needs a disk of its own. Repairs, removals and conversions to the scheme of a " +
		"bucket wait for a disk with free space.",
	Advice: Say("If a disk has failed, replace the disk. Otherwise free space, or add a disk, on a machine and in "+
		"a rack with few shards. To go on with fewer, choose a smaller scheme; auto does so after %q.",
		Command("ozone admin datanode decommission")),
	Causes: lostHardware(DisksLeaving),

	AdviceForOneServer: Say("If a disk has failed, replace the disk. Otherwise free space, or add a disk. To go "+
		"on with fewer, choose a smaller scheme; auto does so after %q.", Command("ozone admin disk remove")),
}, {
	Kind:     UnderReplicated,
	Severity: Warning,
	Counts:   "container",
	Title:    "with too few copies or shards",
	Meaning:  "The objects in them survive the loss of fewer disks than they should.",
	Advice:   Say("Wait while the status shows that the rebuild makes progress. Otherwise start or add datanodes."),
	Causes:   lostHardware(DisksLeaving, NoSpareDisk, WritesDegraded),

	AdviceForOneServer: Say("Wait while the status shows that the rebuild makes progress. Otherwise replace the " +
		"lost disks, or add one."),
}, {
	Kind:     CopiesUnconfirmed,
	Severity: Warning,
	Title:    "The store may have too few copies",
	Meaning: "A disk has not answered, a write has failed, damage was reported, or the metadata server has not " +
		"compared the copies yet.",
	Advice: Say("Wait, and ask %q before you take anything away. Missing copies are made without a command.",
		Command("ozone admin ok-to-stop")),
	Causes: lostHardware(MetadataDiskFull, StoreFull, DisksFull, UnderReplicated, DisksSlow, OMsDown),
}, {
	Kind:     JournalCopying,
	Severity: Warning,
	Title:    "The metadata is being copied",
	Meaning:  "A disk with a copy was lost or slow, so another disk gets one.",
	Advice:   Say("Wait. If this lasts, the log of the server says why."),
	Causes:   lostHardware(DisksSlow),
}, {
	Kind:     ShardsConcentrated,
	Severity: Warning,
	Counts:   "container",
	Title:    "not yet spread over enough machines or racks",
	Meaning: "One machine or rack has more copies or shards of these than necessary. While it is down, objects " +
		"have less redundancy than planned, or cannot be read.",
	Advice: Say("Wait while this number falls: the data move by themselves. If it stays, too few other disks have " +
		"space. Add machines or racks, or choose the scheme auto."),
}, {
	Kind:     TooFewMetadataBackups,
	Severity: Warning,
	Title:    "The metadata has too few copies",
	Meaning:  "Datanodes keep current copies, in case every metadata server is lost.",
	Advice: Say("Free space on the datanodes, or see their logs. Until then, make backups: %s.",
		Command("ozone admin om backup DIRECTORY")),
	Causes: lostHardware(MetadataDiskFull, StoreFull),
}, {
	Kind:     CheckIncomplete,
	Severity: Warning,
	Title:    "The last check of the store failed in part",
	Meaning:  "Some keys, or some copies of data or metadata, were missing or damaged, or could not be checked.",
	Advice: Say("The store repairs copies by itself, but only you can replace a key: see docs/guides/check.md. To "+
		"check again now, run %q.", Command("ozone admin check")),
	Causes: lostHardware(),
}, {
	Kind:     DisksLeaving,
	Severity: Warning,
	Counts:   "disk",
	Title:    "being removed",
	Meaning: "The data are being moved to the other disks, which need space for them. On fewer disks, objects " +
		"can take more space. If they do not fit, the status says what is missing.",
	Advice: Say("Keep the disk until %q says that it was removed. If space is short, add a disk, or delete "+
		"objects and wait until they leave the undo window. %q with the folder of the leaving disk cancels the "+
		"removal.", Command("ozone admin disk list"), Command("ozone admin disk add")),
}, {
	Kind:     DisksSlow,
	Severity: Warning,
	Counts:   "disk",
	Title:    "far slower than the others",
	Meaning: "New data go to the other disks if they are as safe there. Otherwise uploads wait. While uploads " +
		"arrive, a slow disk is tested, and returns by itself when it is well.",
	Advice: Say("If it lasts, check the disk and its cable, and the network link of its machine, or replace the " +
		"disk."),
	Causes: lostHardware(),
}, {
	Kind:     MetadataReplaced,
	Severity: Warning,
	Title:    "Metadata was replaced",
	Meaning:  "A metadata server could not use its metadata, moved it aside and got that of the others.",
	Advice:   Say("Read the reason, and check the disk if there was damage. Then delete these directories."),
}, {
	Kind:     TablesDisplaced,
	Severity: Warning,
	Title:    "The metadata database is not in the folder for metadata",
	Meaning: "That folder could not be used, so the metadata server keeps its database on a disk for data, " +
		"which may be slower.",
	Advice: Say("Check its disk, then restart the server. A machine of a cluster moves to a usable folder by " +
		"itself."),
}}
