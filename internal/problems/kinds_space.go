// Shortages of disk space, of memory and of time.

package problems

// The kinds of this file.
const (
	MetadataDiskFull   Kind = "metadata-disk-full"
	NoSpaceForJournal  Kind = "no-room-for-journal"
	StoreFull          Kind = "store-full"
	OMDisksFull        Kind = "om-disks-full"
	DisksFull          Kind = "disks-full"
	DisksWithoutInodes Kind = "disks-without-room"
	WritesWaitForSpace Kind = "writes-wait-for-space"
	LowSpace           Kind = "low-space"
	HistoryHeld        Kind = "history-held"
	UndoWindowShrunk   Kind = "undo-window-shrunk"
	MemoryTooSmall     Kind = "memory-too-small"
	RequestsRefused    Kind = "requests-refused"
	TasksLate          Kind = "tasks-late"
)

var spaceEntries = [...]Entry{{
	Kind:     MetadataDiskFull,
	Severity: Error,
	Title:    "The disk with the metadata is full",
	Meaning: "The metadata server refuses everything that needs more space, including deletions that it would " +
		"have to keep for an undo.",
	Advice: Say("Free space on this disk, or make it larger. If an attack has filled it, %q still works. Deleting "+
		"objects does not help at once: it takes more space here before it frees any.", Command("ozone undo")),

	AdviceForOneServer: Say("Free space on this disk, or restart the server with --metadata-dir and a folder on a "+
		"disk that has space. If an attack has filled it, %q still works. Deleting objects does not help at once: "+
		"it takes more space here before it frees any.", Command("ozone undo")),
}, {
	Kind:     NoSpaceForJournal,
	Severity: Error,
	Title:    "The metadata has too few copies",
	Meaning:  "No disk has space for another copy, so nothing new is stored.",
	Advice: Say("Free space on one of these disks, which have no copy yet, or add a disk with %q.",
		Command("ozone admin disk add")),
	Causes: []Kind{MetadataDiskFull},
}, {
	Kind:     StoreFull,
	Severity: Error,
	Title:    "The store is full",
	Meaning: "Uploads fail once the space that was already assigned to them is used. Objects can still be " +
		"read.",
	Advice: Say("Add disks, or delete objects. Also check whether other programs fill the disks."),
	Causes: orAbsentHardware(MetadataDiskFull, NoSpaceForJournal, DisksWithoutInodes),
}, {
	Kind:     OMDisksFull,
	Severity: Warning,
	Counts:   "metadata server",
	Title:    "with a full disk",
	Meaning:  "It leaves leadership to the others, and exits when it cannot write.",
	Advice:   Say("Free space on this disk."),
	Causes:   []Kind{StoreFull},
}, {
	Kind:     DisksFull,
	Severity: Warning,
	Counts:   "disk",
	Title:    "without free space",
	Meaning:  "A full disk cannot close its containers, and copies are only compared after that.",
	Advice:   Say("Free space on these disks: look for files of other programs."),
	Causes:   []Kind{MetadataDiskFull, StoreFull},
}, {
	Kind:     DisksWithoutInodes,
	Severity: Warning,
	Counts:   "disk",
	Title:    "without free inodes",
	Meaning:  "Neither new objects nor copies of other containers can be stored there.",
	Advice:   Say("Delete small files that do not belong to the store."),
}, {
	Kind:     WritesWaitForSpace,
	Severity: Warning,
	Title:    "Writes are waiting for free space",
	Meaning:  "The disks are full, and the space of deleted objects is being freed.",
	Advice:   Say("Wait some seconds."),
	Causes:   []Kind{MetadataDiskFull, LowSpace},
}, {
	Kind:     LowSpace,
	Severity: Warning,
	Title:    "Space is running out",
	Meaning:  "Little usable space is left, or the store will be full within two weeks.",
	Advice:   Say("Add disks, or delete objects. Also check whether other programs fill the disks."),
	Causes:   orAbsentHardware(MetadataDiskFull, StoreFull),
}, {
	Kind:     HistoryHeld,
	Severity: Warning,
	Title:    "Space is low, and deleted or overwritten objects cannot be erased yet",
	Meaning: "Those that were older than a day are kept for a day, even if writes fail. Those in snapshots " +
		"stay until the snapshots are deleted.",
	Advice: Say("If the changes were a mistake or an attack, run %q. Otherwise delete the snapshots that you do "+
		"not need, and purge the history. What only they have is then lost for good.", Command("ozone undo BUCKET")),
	Causes: []Kind{StoreFull, LowSpace},
}, {
	Kind:     UndoWindowShrunk,
	Severity: Warning,
	Title:    "The undo window has shrunk",
	Meaning:  "Deleted and overwritten objects were dropped early. Snapshots are kept.",
	Advice: Say("Add space, delete snapshots, or shorten the undo window of buckets that change much. What " +
		"only those snapshots or the older history have is then lost for good. This warning ends an hour after " +
		"the shortage."),
	Causes: []Kind{MetadataDiskFull, StoreFull, LowSpace},
}, {
	Kind:     MemoryTooSmall,
	Severity: Warning,
	Title:    "The store needs more memory",
	Meaning:  "Its indexes and buffers do not fit, so the server may be killed for lack of memory.",
	Advice:   Say("Restart the server with more memory."),
}, {
	Kind:     RequestsRefused,
	Severity: Warning,
	Title:    "Requests were refused",
	Meaning:  "They had waited too long, or there were too many connections. Most clients try again.",
	Advice: Say("Let clients send fewer requests at once, or add memory. This warning ends 15 minutes after the " +
		"last refusal."),
	Causes: []Kind{MemoryTooSmall},
}, {
	Kind:     TasksLate,
	Severity: Warning,
	Title:    "Background work has fallen behind",
	Meaning:  "Until it is done, space may not be freed.",
	Advice: Say("The log of the leading metadata server says if a task fails. Otherwise give the metadata server " +
		"a faster disk."),
	Causes: lostHardware(CheckFailed, MetadataDiskFull, NoSpareDisk, UnderReplicated),
}}
