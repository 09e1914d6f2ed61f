package restore

import (
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/backup"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// edit changes the tables of a point into those of a store whose only datanode is the backup.
type edit struct {
	Options
	Result
	point       *backup.Loaded
	now         time.Time
	catalog     *backup.Catalog
	lastPoints  []backup.Point // of each lineage
	hadFewNodes bool           // the original could not keep three copies, so a single copy was not a choice

	emptying *state.Emptying
}

// emptyExcluded does one step of emptying the buckets that the backup has left out, because it lacks their blocks.
// Until they are empty, it returns raftnode.ErrEditAgain, which asks for another call.
func (e *edit) emptyExcluded(tx *table.Txn) error {
	if e.emptying == nil { // the first call finds the buckets, and lists them for the operator in e.Excluded
		fullBackup := e.point.Files[0] // the increments after it do not record the exclusions
		buckets := state.ExcludedBuckets(tx, fullBackup.ExcludedBuckets)
		for _, b := range buckets {
			e.Excluded = append(e.Excluded, state.NameInBackup(b))
		}
		slices.Sort(e.Excluded)
		e.Excluded = slices.Compact(e.Excluded) // a deleted bucket may have the same name as another bucket
		e.emptying = buckets.Emptying()
	}
	if e.emptying.Done() {
		return nil
	}
	if err := e.emptying.Step(tx, e.point.Time); err != nil {
		return err
	}
	return raftnode.ErrEditAgain
}

// apply turns the metadata of the original store into those of the restored store, which at first reads all its blocks
// from the backup. It collects figures for the operator in e.Result.
func (e *edit) apply(tx *table.Txn) {
	originalNodes := keysOf(table.Nodes.Iter(tx, nil))
	for _, id := range originalNodes {
		table.Nodes.Delete(tx, id)
	}
	// With the original's keys for signing tokens, om would refuse the restored store's new admin key.
	state.ForgetTokenKeys(tx)
	e.registerBackupAsNode(tx)

	// The next two steps adapt the redundancy. They need to know whether the original could keep three copies at all.
	e.hadFewNodes = len(originalNodes) < 3
	e.adaptBuckets(tx)
	e.adaptContainers(tx)

	e.summarizeObjects(tx)
	table.Restore.Put(tx, nil, e.restoreInfo(tx))
	forgetPassedChecks(tx) // a check that the original has passed proves nothing about the new store
}

// summarizeObjects records for the operator how many objects there are, and which of their encryption keys are missing.
func (e *edit) summarizeObjects(tx *table.Txn) {
	const sinceFirstIndex = 0 // of om's log, so that all objects are examined
	_, e.Objects = state.TotalUsage(tx)
	e.MissingKeys = missingKeys(tx, sinceFirstIndex, e.Keyrings)
}

// registerBackupAsNode adds a virtual datanode that stands for the backup. The node starts in maintenance. It is
// decommissioned later, which makes om copy its blocks to the real disks.
func (e *edit) registerBackupAsNode(tx *table.Txn) {
	table.Nodes.Put(tx, []byte(ompb.BackupNode), &ompb.NodeInfo{
		Node:         &commonpb.Node{Id: ompb.BackupNode, Host: ompb.BackupNode},
		OpState:      string(ompb.InMaintenance),
		RegisteredNs: e.now.UnixNano(),
	})
}

// adaptBuckets adapts the redundancy settings of all buckets to the disks of the new store. If a bucket's setting needs
// more disks than there are, the bucket is listed in e.RedundancyChanged.
func (e *edit) adaptBuckets(tx *table.Txn) {
	for _, name := range keysOf(table.Buckets.Iter(tx, nil)) {
		bucket := table.Buckets.Get(tx, name)
		if e.fitRedundancy(&bucket.Replication, &bucket.Scheme) {
			e.RedundancyChanged = append(e.RedundancyChanged, "/"+bucket.Volume+"/"+bucket.Name)
		}
		// Conversely, a bucket that had a single copy only for lack of disks gets the new store's default.
		bucket.Replication = e.resetForcedSingleCopy(bucket.Replication)
		table.Buckets.Put(tx, name, bucket)
	}
}

// adaptContainers rewrites all containers for the new store, and adds their sizes to e.Result.
func (e *edit) adaptContainers(tx *table.Txn) {
	for _, id := range keysOf(table.Containers.Iter(tx, nil)) {
		container := table.Containers.Get(tx, id)
		// The backup poses as a datanode that has every container. om will fill the new, empty disks from there.
		replaceReplicasWithBackup(container)
		e.adaptContainerRedundancy(container)
		e.recountBlocks(tx, container) // the original's figures may include deleted blocks, which are not restored
		e.addToResult(container)
		table.Containers.Put(tx, id, container)
	}
}

// adaptContainerRedundancy adapts the redundancy of a container to the number of disks in the new store.
func (e *edit) adaptContainerRedundancy(container *ompb.ContainerInfo) {
	// With too few disks, the container falls back on a setting that fits.
	if changed := e.fitRedundancy(&container.Replication, &container.Scheme); changed {
		container.FixedScheme = false // the erasure coding scheme that the writer had asked for is gone
	}
	// Conversely, a container that had a single copy only for lack of disks gets the new store's default.
	container.Replication = e.resetForcedSingleCopy(container.Replication)
}

// restoreInfo returns the row that tells the new store how it was restored.
func (e *edit) restoreInfo(tx *table.Txn) *ompb.RestoreInfo {
	info := &ompb.RestoreInfo{
		Point:  e.point.Name(),
		TimeNs: e.point.Time.UnixNano(),
		Bytes:  e.Bytes,
		Paused: true, // until the operator runs "ozone backup resume"
		// This timestamp ranks the new store's backups after the original's, so it must grow even if our clock is
		// behind.
		Recovery: max(uint64(e.now.UnixMicro()), state.Recovery(tx)+1),
	}
	for _, point := range e.lastPoints {
		info.LastPoints = append(info.LastPoints, point.Name())
	}
	if !e.Attacked.IsZero() { // the store must keep ignoring the files that an attacker may have written since then
		info.AttackedNs = e.Attacked.UnixNano()
	}
	return info
}

// diskCount returns the number of disks of a new store on one machine, or 0 for a cluster.
func (o *Options) diskCount() int { return len(o.Free) }

// isCluster reports whether the new store spans several machines, whose disks are unknown during the restore.
func (o *Options) isCluster() bool { return o.Free == nil }

// forgetPassedChecks deletes the results of the original store's checks, because a success proves nothing about the new
// store. But if the last check has failed, its result stays, so that om continues to hold back deletions.
func forgetPassedChecks(tx *table.Txn) {
	if last := table.Check.Get(tx, nil).GetLast(); last != nil && !last.Passed {
		table.Check.Put(tx, nil, &ompb.CheckRecord{Last: last})
	} else {
		table.Check.Delete(tx, nil)
	}
}

func keysOf(rows *table.Iter) (keys [][]byte) {
	defer rows.Close()
	for ok := rows.Seek(nil); ok; ok = rows.Next() {
		keys = append(keys, slices.Clone(rows.Key()))
	}
	return keys
}

// fitRedundancy replaces the redundancy setting of a bucket or container if the new machine has too few disks for it.
// scheme names an erasure coding scheme, or is "" for the store's default.
func (e *edit) fitRedundancy(replication, scheme *string) (changed bool) {
	disks := e.diskCount() // 0 for a cluster, whose settings are left alone

	isSingleCopy := *replication == ompb.ReplicationOne && *scheme == ""
	if disks == 1 && !isSingleCopy {
		*replication = ompb.ReplicationOne
		*scheme = ""
		return true
	}

	coding, _ := ompb.ParseScheme(*scheme) // has no shards unless a specific scheme is named
	if disks > 1 && coding.Shards() > disks {
		// Fall back on the default. THREE also suits two disks, on which om keeps two copies until a third is added.
		*replication = ompb.ReplicationThree
		*scheme = ""
		return true
	}
	return false
}

// resetForcedSingleCopy returns the replication setting for the new store. If the original had too few nodes for three
// copies, its single copy was not a choice. The setting then becomes "", which stands for the new store's default,
// unless the new store has just one disk, and so cannot do better.
func (e *edit) resetForcedSingleCopy(replication string) string {
	wasForced := e.hadFewNodes && replication == ompb.ReplicationOne
	if wasForced && e.diskCount() != 1 {
		return ""
	}
	return replication
}

// replaceReplicasWithBackup closes a container, and makes the backup's virtual datanode its only replica.
func replaceReplicasWithBackup(container *ompb.ContainerInfo) {
	container.State = dnpb.ContainerState_CLOSED
	container.Nodes = []string{ompb.BackupNode}
	container.Encoding = nil // the backup holds whole blocks, not erasure-coded shards

	// Fenced means that no further block can be committed. That holds, because the original's writers are not here.
	container.Fenced = true
	// Preserved protects blocks that datanodes have but om does not know. The new store has no such blocks, and the
	// flag would prevent erasure coding.
	container.Preserved = false
}

// recountBlocks recomputes the size of a container from its live blocks, and records which of them the backup lacks.
func (e *edit) recountBlocks(tx *table.Txn, container *ompb.ContainerInfo) {
	container.UsedBytes = 0
	container.Blocks = 0
	var missing []uint64
	for block := range state.BlocksOf(tx, container.Id, 0) {
		if block.Freed {
			continue
		}
		container.UsedBytes += block.Length
		container.Blocks++
		if !e.catalog.Has(container.Id, block.Local, block.Length) {
			missing = append(missing, block.Local)
		}
	}
	e.Lacking += uint64(len(missing))

	row := table.U64(container.Id)
	if len(missing) > 0 {
		table.Missing.Put(tx, row, &ompb.SetMissingBlocks{Container: container.Id, Locals: missing})
	} else if table.Missing.Get(tx, row) != nil { // the original store had lost blocks, but the backup has them
		table.Missing.Delete(tx, row)
	}
}

// addToResult adds a container to the summary that the operator sees after the restore.
func (e *edit) addToResult(container *ompb.ContainerInfo) {
	e.Bytes += container.UsedBytes
	if container.Blocks == 0 { // an empty container needs neither redundancy nor space
		return
	}

	// The disks of a multi-machine cluster are not known yet, so its summary only warns of data without redundancy.
	if e.isCluster() {
		if container.Replication == ompb.ReplicationOne {
			e.SingleCopies = true
		}
		return
	}

	// On a single machine, estimate which fraction of the free space the container will fill.
	usableBytes := e.schemeOf(container).UsableSpace(e.Free)
	e.FractionOfFreeSpace += float64(container.UsedBytes) / float64(max(usableBytes, 1))
}

// schemeOf predicts with how many data and parity shards the new store will keep a container, which must not be empty.
// Replication is expressed in the same terms: three copies are one data shard and two parity shards.
func (e *edit) schemeOf(container *ompb.ContainerInfo) ompb.Scheme {
	chooseForDisks := func() ompb.Scheme {
		// The new disks are not registered yet, so each is represented by an empty candidate.
		return fleet.AutoScheme(make([]fleet.Candidate, e.diskCount()))
	}
	// The container's own scheme applies if it has one. Otherwise assume a store with default settings, which chooses a
	// scheme by the number of its disks.
	const defaultReplication, defaultScheme = "", ompb.SchemeAuto
	scheme := ompb.ResolveScheme(defaultReplication, container.Scheme, defaultScheme, chooseForDisks)

	// Small blocks are not split into shards. They get enough whole copies to survive as many failures.
	if averageBlock := container.UsedBytes / container.Blocks; averageBlock <= ompb.SmallBlock {
		scheme = scheme.Copies()
	}

	// ResolveScheme and Copies return the zero Scheme for ordinary replication. Our caller computes space from the
	// shard counts, so spell them out: three copies, but at most one per disk.
	if scheme.Shards() == 0 {
		copies := min(e.diskCount(), 3)
		return ompb.Scheme{Data: 1, Parity: copies - 1}
	}
	return scheme
}
