package debug

import (
	"encoding/hex"
	"iter"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/om/table"
)

// omTable is a table of om that can be printed.
type omTable struct {
	name string
	scan func(t *table.Txn, f func(key []byte, row proto.Message) bool) // in byte order, until f returns false
}

func omTables() []omTable {
	return []omTable{
		messageTable("volumes", table.Volumes.Scan),
		messageTable("buckets", table.Buckets.Scan),
		versionTable("keys", table.Keys),
		versionTable("versions", table.Versions),
		messageTable("uploads", table.Uploads.Scan),
		messageTable("parts", table.Parts.Scan),
		messageTable("deleted-blocks", table.Deleted.Scan),
		messageTable("containers", table.Containers.Scan),
		messageTable("nodes", table.Nodes.Scan),
		messageTable("documents", table.Documents.Scan),
		messageTable("usage", table.Usage.Scan),
		messageTable("events", table.Events.Scan),
		versionTable("past", table.Past),
		messageTable("removals", table.Removals.Scan),
		messageTable("snapshots", table.Snapshots.Scan),
		messageTable("histories", table.Histories.Scan),
		messageTable("unsent", table.Unsent.Scan),
		messageTable("setting-changes", table.SettingChanges.Scan),
	}
}

func messageTable[M proto.Message](name string, scan func(*table.Txn, []byte, []byte) iter.Seq2[[]byte, M]) omTable {
	return omTable{name, func(t *table.Txn, f func([]byte, proto.Message) bool) {
		for key, row := range scan(t, nil, nil) {
			if !f(key, row) {
				return
			}
		}
	}}
}

// versionTable returns an omTable for a table of object versions. Its scan calls f with each key and row, until f
// returns false or the transaction has failed.
func versionTable(name string, rows table.KeyTable) omTable {
	return omTable{name, func(t *table.Txn, f func([]byte, proto.Message) bool) {
		it := rows.Iter(t, nil)
		defer it.Close()
		for ok := it.Seek(nil); ok; ok = it.Next() {
			row := rows.Decode(it)
			if t.Err() != nil || !f(it.Key(), row) {
				return
			}
		}
	}}
}

// readable returns a key as text, with slashes between its parts, or in hexadecimal if it is not text.
func readable(key []byte) string {
	text := make([]byte, len(key))
	for i, b := range key {
		switch {
		// A zero byte separates the parts, but no text begins with one.
		case b == 0 && i > 0:
			text[i] = '/'
		case b < ' ' || b > '~':
			return hex.EncodeToString(key)
		default:
			text[i] = b
		}
	}
	return string(text)
}
