package state

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func (c *call) expectBackup(r *ompb.ExpectBackup) (*ompb.Response, error) {
	c.changeBackupNeeds(func(n *ompb.BackupNeeds) { n.Continuous = r.Continuous })
	return nil, nil
}

// MaxKeyUsesBytes limits a RecordKeyUses, and is enough for thousands of keys.
const MaxKeyUsesBytes = 256 << 10

func (c *call) recordKeyUses(r *ompb.RecordKeyUses) (*ompb.Response, error) {
	if err := checkSize("list of encryption keys", proto.Size(r), MaxKeyUsesBytes); err != nil {
		return nil, err
	}
	c.changeBackupNeeds(func(n *ompb.BackupNeeds) { n.Keys = r.Keys })
	return nil, nil
}

func (c *call) changeBackupNeeds(change func(*ompb.BackupNeeds)) {
	needs := cmp.Or(table.Backup.Get(c.tx, nil), &ompb.BackupNeeds{})
	change(needs)
	table.Backup.Put(c.tx, nil, needs)
}
