package restore

import (
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/backup"
	"github.com/mini-ozone/mini-ozone/om/fleet"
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
	point   *backup.Loaded
	now     time.Time
	catalog *backup.Catalog
	load    float64 // the share of the free space that the containers will take
}

func (e *edit) apply(tx *table.Txn) {
	for _, id := range keysOf(table.Nodes.Iter(tx, nil)) {
		table.Nodes.Delete(tx, id)
	}
	// A restored store gets a new admin key, and om refuses that if it has handed out tokens before.
	for _, name := range keysOf(table.TokenKeys.Iter(tx, nil)) {
		table.TokenKeys.Delete(tx, name)
	}
	node := &ompb.NodeInfo{Node: &commonpb.Node{Id: ompb.BackupNode, Host: ompb.BackupNode},
		OpState: string(ompb.Decommissioning)}
	if e.Trial {
		node.OpState = string(ompb.InMaintenance)
	}
	table.Nodes.Put(tx, []byte(ompb.BackupNode), node)
	for _, name := range keysOf(table.Buckets.Iter(tx, nil)) {
		if b := table.Buckets.Get(tx, name); e.fit(&b.Replication, &b.Scheme) {
			e.Changed = append(e.Changed, "/"+b.Volume+"/"+b.Name)
			table.Buckets.Put(tx, name, b)
		}
	}
	for _, id := range keysOf(table.Containers.Iter(tx, nil)) {
		c := table.Containers.Get(tx, id)
		e.moveToBackup(tx, c)
		table.Containers.Put(tx, id, c)
	}
	_, e.Objects = state.TotalUsage(tx)
	row := &ompb.RestoreInfo{Point: e.point.Name(), TimeNs: e.point.Time.UnixNano(), Bytes: e.Bytes, Paused: true,
		Recovery: max(uint64(e.now.UnixMicro()), state.Recovery(tx)+1)}
	if !e.Attacked.IsZero() {
		row.AttackedNs = e.Attacked.UnixNano()
	}
	table.Restore.Put(tx, nil, row)
}

func keysOf(rows *table.Iter) (keys [][]byte) {
	defer rows.Close()
	for ok := rows.Seek(nil); ok; ok = rows.Next() {
		keys = append(keys, slices.Clone(rows.Key()))
	}
	return keys
}

// fit changes a redundancy for which the machine has too few disks, and reports whether it did.
func (e *edit) fit(replication, scheme *string) bool {
	s, _ := ompb.ParseScheme(*scheme)
	switch disks := len(e.Free); {
	case disks == 1 && (*replication != ompb.ReplicationOne || *scheme != ""):
		*replication, *scheme = ompb.ReplicationOne, ""
	case disks > 1 && s.Shards() > disks:
		*replication, *scheme = ompb.ReplicationThree, ""
	default:
		return false
	}
	return true
}

// moveToBackup makes the backup the only member of a container. The container is fenced, because no writer of the
// original can commit a block here. So it is not preserved either, which would keep it from being encoded.
func (e *edit) moveToBackup(tx *table.Txn, c *ompb.ContainerInfo) {
	c.State, c.Fenced, c.Preserved = dnpb.ContainerState_CLOSED, true, false
	c.Nodes, c.Encoding, c.UsedBytes, c.Blocks = []string{ompb.BackupNode}, nil, 0, 0
	if e.fit(&c.Replication, &c.Scheme) {
		c.FixedScheme = false
	}
	for b := range state.BlocksOf(tx, c.Id, 0) {
		if !b.Freed {
			c.UsedBytes, c.Blocks = c.UsedBytes+b.Length, c.Blocks+1
			if !e.catalog.Has(c.Id, b.Local, b.Length) {
				e.Lacking++
			}
		}
	}
	if e.Bytes += c.UsedBytes; c.Blocks == 0 {
		return
	}
	if e.Free == nil {
		e.SingleCopies = e.SingleCopies || c.Replication == ompb.ReplicationOne
		return
	}
	e.load += float64(c.UsedBytes) / float64(max(e.schemeOf(c).Room(e.Free), 1))
}

// schemeOf estimates how a container will be stored. Copies count as a scheme with one data shard.
func (e *edit) schemeOf(c *ompb.ContainerInfo) ompb.Scheme {
	s := ompb.ResolveScheme("", c.Scheme, ompb.SchemeAuto, func() ompb.Scheme {
		return fleet.AutoScheme(make([]fleet.Candidate, len(e.Free)))
	})
	if c.UsedBytes/c.Blocks <= ompb.SmallBlock {
		s = s.Copies()
	}
	if s.Shards() == 0 {
		return ompb.Scheme{Data: 1, Parity: min(len(e.Free), 3) - 1}
	}
	return s
}
