package history

import (
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestChangesOfSettingsExpire(t *testing.T) {
	r := newRig(t)
	r.change(ompb.New(&ompb.CreateBucket{Volume: "vol", Bucket: "settings"}))
	r.set("settings", &ompb.SetBucket{Change: &ompb.SetBucket_Versioning{Versioning: "Enabled"}})
	for _, c := range []struct {
		after time.Duration
		rows  int
	}{{23 * time.Hour, 1}, {26 * time.Hour, 0}} {
		r.reading.Earliest, r.reading.Latest = time.Now().Add(c.after), time.Now().Add(c.after)
		r.work()
		rows := 0
		err := r.node.View(func(tx *table.Txn) error {
			for range table.SettingChanges.Scan(tx, nil, nil) {
				rows++
			}
			return tx.Err()
		})
		if err != nil {
			t.Errorf("counting the rows after %v: got %v, want no error", c.after, err)
		} else if rows != c.rows {
			t.Errorf("rows after %v: got %v, want %v", c.after, rows, c.rows)
		}
	}
}
