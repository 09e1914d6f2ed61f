package history

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/truetime"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// pausedLog shows the tables of a store that is paused after a restore, and refuses all changes.
type pausedLog struct {
	Log
	db *table.DB
}

func (l pausedLog) View(read func(*table.Txn) error) error {
	tx := l.db.Update()
	defer tx.Discard()
	table.Restore.Put(tx, nil, &ompb.RestoreInfo{Paused: true})
	return read(tx)
}

func (pausedLog) Change(_ context.Context, req *ompb.Request) (*ompb.Response, error) {
	return nil, fmt.Errorf("the paused store got the request %v", req)
}

func (r *rig) copyTables() *table.DB {
	r.t.Helper()
	var rows bytes.Buffer
	if err := r.node.View(func(tx *table.Txn) error { return tx.Export(&rows) }); err != nil {
		r.t.Fatal(err)
	}
	dir, options := filepath.Join(r.t.TempDir(), "copy"), table.Options{Log: zerolog.Nop(), MemTableSize: 4 << 20}
	if _, _, err := table.Import(dir, &rows, options); err != nil {
		r.t.Fatal(err)
	}
	db, err := table.Open(dir, options)
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() {
		if err := db.Close(); err != nil {
			r.t.Error(err)
		}
	})
	return db
}

// After the restore of an old backup, past versions, points in time and forks stay until the store is resumed.
func TestNothingExpiresInAPausedStore(t *testing.T) {
	r := newRig(t)
	r.churn("one", 2)
	r.change(ompb.New(&ompb.ForkBucket{Source: ref("two"), LifetimeNs: int64(time.Hour),
		Bucket: &ompb.CreateBucket{Volume: "vol", Bucket: "fork"}}))
	r.work()
	r.reading = truetime.Certain(time.Now().Add(100 * time.Hour))
	r.Service.node = pausedLog{Log: r.node, db: r.copyTables()}
	r.wantPast("while the store is paused", 2, 0)
	r.Service.node = r.node
	r.wantPast("after the pause", 0, 0)
}
