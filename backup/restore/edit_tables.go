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
	if e.emptying == nil {
		excluded := state.ExcludedBuckets(tx, e.point.Files[0].ExcludedBuckets)
		for _, b := range excluded {
			e.Excluded = append(e.Excluded, state.NameInBackup(b))
		}
		slices.Sort(e.Excluded)
		e.Excluded = slices.Compact(e.Excluded)
		e.emptying = excluded.Emptying()
	}
	if e.emptying.Done() {
		return nil
	}
	if err := e.emptying.Step(tx, e.point.Time); err != nil {
		return err
	}
	return raftnode.ErrEditAgain
}

// apply replaces all datanodes by the backup, fits the redundancy to the new disks, and marks the store as a trial.
func (e *edit) apply(tx *table.Txn) {
	nodes := keysOf(table.Nodes.Iter(tx, nil))
	e.hadFewNodes = len(nodes) < 3 // too few for three copies, so single copies were not the user's choice
	for _, id := range nodes {
		table.Nodes.Delete(tx, id)
	}
	// A restored store gets a new admin key, and om refuses that if it has handed out tokens before.
	for _, name := range keysOf(table.TokenKeys.Iter(tx, nil)) {
		table.TokenKeys.Delete(tx, name)
	}
	node := &ompb.NodeInfo{Node: &commonpb.Node{Id: ompb.BackupNode, Host: ompb.BackupNode},
		OpState: string(ompb.InMaintenance), RegisteredNs: e.now.UnixNano()}
	table.Nodes.Put(tx, []byte(ompb.BackupNode), node)
	for _, name := range keysOf(table.Buckets.Iter(tx, nil)) {
		b := table.Buckets.Get(tx, name)
		if e.fitRedundancy(&b.Replication, &b.Scheme) {
			e.Changed = append(e.Changed, "/"+b.Volume+"/"+b.Name)
		}
		b.Replication = e.liftForcedSingleCopy(b.Replication)
		table.Buckets.Put(tx, name, b)
	}
	for _, id := range keysOf(table.Containers.Iter(tx, nil)) {
		c := table.Containers.Get(tx, id)
		e.moveToBackup(tx, c)
		table.Containers.Put(tx, id, c)
	}
	_, e.Objects = state.TotalUsage(tx)
	// Paused makes the store a trial. Recovery numbers the new lineage, and must grow even if the clock is behind.
	row := &ompb.RestoreInfo{Point: e.point.Name(), TimeNs: e.point.Time.UnixNano(), Bytes: e.Bytes, Paused: true,
		Recovery: max(uint64(e.now.UnixMicro()), state.Recovery(tx)+1)}
	for _, p := range e.lastPoints {
		row.LastPoints = append(row.LastPoints, p.Name())
	}
	if !e.Attacked.IsZero() {
		row.AttackedNs = e.Attacked.UnixNano()
	}
	e.MissingKeys = missingKeys(tx, 0, e.Keyrings)
	table.Restore.Put(tx, nil, row)
	forgetPassedChecks(tx)
}

// forgetPassedChecks removes the results that prove nothing about the new store. A failed check still stops deletions.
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

// fitRedundancy lowers the redundancy of a bucket or container if the new machine has too few disks for it. One disk
// gets a single copy, and a scheme with more shards than disks gives way to the default. It reports whether it has
// changed its arguments.
func (e *edit) fitRedundancy(replication, scheme *string) bool {
	s, _ := ompb.ParseScheme(*scheme)
	disks := len(e.Free) // 0 for a cluster, whose redundancy stays
	isSingleCopy := *replication == ompb.ReplicationOne && *scheme == ""
	switch {
	case disks == 1 && !isSingleCopy:
		*replication = ompb.ReplicationOne
		*scheme = ""
	case disks > 1 && s.Shards() > disks:
		*replication = ompb.ReplicationThree
		*scheme = ""
	default:
		return false
	}
	return true
}

// liftForcedSingleCopy returns the replication in the new store. A single copy that nobody has chosen becomes "",
// which stands for the default of that store.
func (e *edit) liftForcedSingleCopy(replication string) string {
	wasForced := e.hadFewNodes && replication == ompb.ReplicationOne
	if wasForced && len(e.Free) != 1 {
		return ""
	}
	return replication
}

// moveToBackup makes the backup the only replica of a container. It counts the container's live blocks again, and
// records those that the backup lacks.
func (e *edit) moveToBackup(tx *table.Txn, c *ompb.ContainerInfo) {
	c.State = dnpb.ContainerState_CLOSED
	c.Fenced = true     // no writer of the original store can commit a block here
	c.Preserved = false // needless for the same reason, and it would prevent encoding
	c.Nodes = []string{ompb.BackupNode}
	c.Encoding = nil
	c.UsedBytes = 0
	c.Blocks = 0
	lowered := e.fitRedundancy(&c.Replication, &c.Scheme)
	if lowered {
		c.FixedScheme = false
	}
	c.Replication = e.liftForcedSingleCopy(c.Replication)
	missing := &ompb.SetMissingBlocks{Container: c.Id}
	for b := range state.BlocksOf(tx, c.Id, 0) {
		if !b.Freed {
			c.UsedBytes += b.Length
			c.Blocks++
			if !e.catalog.Has(c.Id, b.Local, b.Length) {
				missing.Locals = append(missing.Locals, b.Local)
			}
		}
	}
	e.Lacking += uint64(len(missing.Locals))
	if missing.Locals != nil {
		table.Missing.Put(tx, table.U64(c.Id), missing)
	} else if table.Missing.Get(tx, table.U64(c.Id)) != nil { // the backup has what the original had lost
		table.Missing.Delete(tx, table.U64(c.Id))
	}
	e.addToResult(c)
}

// addToResult counts the bytes of a container, and estimates how much of the new disks they will fill. For a cluster,
// it notes instead whether the container has only one copy.
func (e *edit) addToResult(c *ompb.ContainerInfo) {
	e.Bytes += c.UsedBytes
	if c.Blocks == 0 {
		return
	}
	if e.Free == nil { // a cluster, whose disks are not known yet
		e.SingleCopies = e.SingleCopies || c.Replication == ompb.ReplicationOne
		return
	}
	// The container takes this share of what the disks could hold with its scheme.
	e.Load += float64(c.UsedBytes) / float64(max(e.schemeOf(c).UsableSpace(e.Free), 1))
}

// schemeOf estimates how a container will be stored. Copies count as a scheme with one data shard.
func (e *edit) schemeOf(c *ompb.ContainerInfo) ompb.Scheme {
	s := ompb.ResolveScheme("", c.Scheme, ompb.SchemeAuto, func() ompb.Scheme {
		// The new disks are not registered yet, so each is represented by an empty candidate.
		return fleet.AutoScheme(make([]fleet.Candidate, len(e.Free)))
	})
	if c.UsedBytes/c.Blocks <= ompb.SmallBlock { // small objects are not encoded
		s = s.Copies()
	}
	if s.Shards() == 0 { // no erasure coding
		copies := min(len(e.Free), 3)
		return ompb.Scheme{Data: 1, Parity: copies - 1}
	}
	return s
}
