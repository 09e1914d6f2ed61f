package state

import (
	"cmp"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func (c *call) expectBackup(r *ompb.ExpectBackup) (*ompb.Response, error) {
	c.changeBackupNeeds(func(n *ompb.BackupNeeds) { n.Continuous = r.Continuous })
	return nil, nil
}

func (c *call) changeBackupNeeds(change func(*ompb.BackupNeeds)) {
	needs := cmp.Or(table.Backup.Get(c.tx, nil), &ompb.BackupNeeds{})
	change(needs)
	table.Backup.Put(c.tx, nil, needs)
}
