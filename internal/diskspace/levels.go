// Package diskspace is the store's whole policy on free space. It names the levels that a disk passes as it fills, as
// Ceph does, and says up to which level each kind of work may write. No other package knows a share of a disk.
//
// The functions only compute. All sizes are in bytes. docs/reference/space.md describes the policy for operators.
package diskspace

// Level is a degree of fullness of one disk. The constants are in the order in which a filling disk reaches them.
type Level int

const (
	// BackfillFull keeps background work from taking the space that uploads and the undo window need.
	BackfillFull Level = iota
	// Full ends new uploads. Those that have begun still find space.
	Full
	// Reserve is where the datanode's reserve begins. A datanode reports only the free space before this level.
	Reserve
	// UrgentFull ends the writes that cannot wait or be reverted.
	UrgentFull
	// DatanodeFull ends all writes of a datanode. The rest of the disk is for om, which may share the disk.
	DatanodeFull
	// MetadataFull is where om's reserve begins.
	MetadataFull
	// LockReleaseFull keeps a part of om's reserve for the undo that follows the release of an attacker's locks.
	LockReleaseFull
	// Critical keeps the rest of om's reserve for its log, and for requests that free space.
	Critical
	// Exhausted is a disk without a free byte.
	Exhausted
)

// Work is a reason to write to a disk.
type Work int

const (
	// Balancing moves data to an emptier disk, or to a failure domain that is merely safer.
	Balancing Work = iota
	// GrowingConversion gives sound data a scheme that takes more space.
	GrowingConversion
	// Repair replaces a copy or a shard that is lost, or is on a disk that leaves the store.
	Repair
	// Upload begins a new block.
	Upload
	// SavingConversion gives data a scheme that takes less space, once the old copies have been deleted.
	SavingConversion
	// NeededConversion has begun, is urgent, or is part of repairs that are known to fit.
	NeededConversion
	// FittingRepair is a Repair while all repairs together are known to fit.
	FittingRepair
	// BegunUpload continues a block.
	BegunUpload
	// TightRepair is a FittingRepair that fits only with a part of the reserve, like the replacement of a full disk.
	TightRepair
	// UrgentRepair is a Repair of data that one more failed disk would lose, or the replacement of a damaged block.
	UrgentRepair
	// EndOfUpload is the last write of a shard's piece, which other datanodes may have committed already.
	EndOfUpload
	// Compaction rewrites a log without its dead or damaged bytes. It only borrows the space.
	Compaction
	// Metadata is a request that makes om's tables grow. A deletion that can be undone is one.
	Metadata
	// LockRelease is an administrator's release of the object locks that a stolen key has set.
	LockRelease
	// Deletion is a request that keeps nothing for an undo, takes rights away, or restores objects after an attack.
	Deletion
	// Purge is an administrator's request to drop history.
	Purge
)

// StopsAt returns the level of fullness at which this kind of work must stop writing to a disk. The more important the
// work, the fuller the disk may get. The table begins with the work that stops first.
func (w Work) StopsAt() Level {
	return [...]Level{
		Balancing:         BackfillFull,
		GrowingConversion: BackfillFull, // to a redundancy scheme that takes more space
		Repair:            BackfillFull,
		Upload:            Full,
		SavingConversion:  Full, // to a scheme that takes less space
		NeededConversion:  Full, // has begun, is urgent, or is part of a repair
		FittingRepair:     Full, // all pending repairs are known to fit
		BegunUpload:       Reserve,
		TightRepair:       UrgentFull, // the repairs fit only with a part of the reserve
		UrgentRepair:      UrgentFull, // one more failure would lose data
		EndOfUpload:       UrgentFull,
		Compaction:        DatanodeFull,
		Metadata:          MetadataFull,
		LockRelease:       LockReleaseFull,
		Deletion:          Critical,
		Purge:             Exhausted,
	}[w]
}

// Settings are the reserves of a large disk. A small disk keeps less.
type Settings struct {
	DatanodeReserve uint64 // hdds.datanode.volume.min.free.space
	MetadataReserve uint64 // mini.om.min.free.space
	UploadMargin    uint64 // between the levels Full and Reserve
}

// Defaults returns the default settings.
func Defaults() Settings {
	return Settings{DatanodeReserve: 1 << 30, MetadataReserve: 512 << 20, UploadMargin: 64 << 20}
}

// Disk is one file system. A caller sets only the settings that its levels depend on.
type Disk struct {
	Settings
	Capacity uint64
	Used     uint64 // by the store's data; only BackfillFull depends on it
}

// Threshold returns the amount of free space, in bytes, at which the disk reaches a level of fullness. Each level stops
// another kind of work, to save the remaining space for more important work. The cases are in the order in which a
// filling disk reaches them.
func (d Disk) Threshold(level Level) uint64 {
	// A small disk cannot spare the configured reserves, so each is capped at a share of the disk. The datanode's share
	// is larger, so that data stop before metadata on a disk that has both.
	datanodeReserve := min(d.DatanodeReserve, d.Capacity/12)
	metadataReserve := min(d.MetadataReserve, d.Capacity/20)

	switch level {
	case BackfillFull: // balancing and ordinary repairs stop
		return d.Threshold(Full) + d.backfillMargin()
	case Full: // new uploads are refused
		return datanodeReserve + d.marginForRunningUploads()
	case Reserve: // running uploads stop too
		return datanodeReserve
	case UrgentFull: // urgent repairs stop, having used a quarter of the reserve
		return datanodeReserve - datanodeReserve/4
	case DatanodeFull: // the datanode stops writing
		return d.datanodeFullThreshold()
	case MetadataFull: // om refuses ordinary changes
		return metadataReserve
	case LockReleaseFull: // om stops removing an attacker's object locks, to save space for restoring the objects
		return metadataReserve - metadataReserve/4
	case Critical: // the rest is for om's log, and for requests that free space
		return metadataReserve / 2
	}
	return 0 // Exhausted
}

// datanodeFullThreshold returns the amount of free space, in bytes, at which a datanode stops writing data altogether.
// With the default settings on a large disk, that is 576 MiB.
func (d Disk) datanodeFullThreshold() uint64 {
	// The datanode's reserve is the space that uploads must leave free. Its last quarter is for the datanode's own
	// checkpoints.
	forCheckpoints := d.Threshold(Reserve) / 4
	// om may share the disk, and needs this much free space to accept all requests.
	forOM := d.MetadataResumesAt()
	mustStayFree := max(forOM, forCheckpoints) // both draw on the same free bytes

	// Keep the levels in order: the datanode must not stop altogether while urgent repairs are still allowed to write.
	return min(mustStayFree, d.Threshold(UrgentFull))
}

// backfillMargin returns how many bytes earlier than uploads the background work stops. That leaves space for new
// objects, and for deleted objects that can still be restored.
func (d Disk) backfillMargin() uint64 {
	const percentOfDisk = 15
	// On a disk that other programs have filled, a margin larger than the store's own data would be out of proportion.
	return min(d.Capacity/100*percentOfDisk, d.Used)
}

// marginForRunningUploads returns how many bytes the running uploads may still write once new uploads are refused. That
// is the configured margin, scaled down on a small disk.
func (d Disk) marginForRunningUploads() uint64 {
	const smallestMargin = 8 << 20 // for a few chunks of each running upload
	affordable := max(d.Capacity/100, smallestMargin)
	return min(d.UploadMargin, affordable)
}

// KeptFrom returns how many bytes of the disk the work must leave free.
func (d Disk) KeptFrom(w Work) uint64 { return d.Threshold(w.StopsAt()) }

// MetadataResumesAt returns how many bytes must be free before an om that has reached MetadataFull accepts all requests
// again. The gap keeps om from alternating between the two states. It is also what om may write during a compaction.
func (d Disk) MetadataResumesAt() uint64 {
	reserve := d.Threshold(MetadataFull)
	return reserve + reserve/8
}

// Datanode is the space of a datanode as om knows it from a heartbeat.
type Datanode struct {
	Capacity     uint64
	Used         uint64 // by containers
	Remaining    uint64 // before the level Reserve
	UploadMargin uint64 // see Settings
}

// Available returns how many more bytes the work may write to the datanode. It is negative beyond the work's level.
func (n Datanode) Available(w Work) int64 { return n.AvailableBefore(w.StopsAt()) }

// AvailableBefore returns how many more bytes can be written to the datanode until its disk reaches the given level of
// fullness. The result is negative if the disk is already past that level.
func (n Datanode) AvailableBefore(level Level) int64 {
	// The levels depend on the datanode's reserve, the space that it keeps free of uploads. Heartbeats do not include
	// the size of the reserve, so assume one. For the levels up to Reserve, the assumed size cancels out below. It only
	// decides how far urgent work may go into the reserve.
	urgentAllowance := n.UploadMargin     // as much as running uploads may still write to a full disk
	assumedReserve := 4 * urgentAllowance // Threshold gives urgent work a quarter of the reserve
	settings := Settings{DatanodeReserve: assumedReserve, UploadMargin: n.UploadMargin}
	disk := Disk{Settings: settings, Capacity: n.Capacity, Used: n.Used}

	// Thresholds refer to all free bytes of the disk, whereas n.Remaining leaves out the reserve.
	free := n.Remaining + disk.Threshold(Reserve)
	return int64(free) - int64(disk.Threshold(level))
}

// RoomToStart returns how many bytes a new store needs besides the objects with which it is filled: the reserve of a
// full disk, and room for the store's own files and the first uploads.
func (d Disk) RoomToStart() uint64 {
	const ownFiles = 32 << 20
	firstUploads := min(d.Capacity/10, 1<<30)
	return d.Threshold(Full) + ownFiles + firstUploads
}
