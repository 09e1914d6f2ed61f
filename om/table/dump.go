package table

import (
	"encoding/hex"

	"google.golang.org/protobuf/proto"
)

// Dumped is a table that can be printed. Its rows are messages.
type Dumped struct {
	Name string
	scan func(t *Txn, f func(key []byte, m proto.Message) bool)
}

// Dump calls f for each row in byte order of keys, until f returns false.
func (d Dumped) Dump(t *Txn, f func(key string, m proto.Message) bool) {
	d.scan(t, func(key []byte, m proto.Message) bool { return f(readable(key), m) })
}

// Tables returns the tables that can be printed, to inspect a database.
func Tables() []Dumped {
	return []Dumped{
		dumped("volumes", Volumes), dumped("buckets", Buckets),
		{"keys", Keys.dump}, {"versions", Versions.dump},
		dumped("uploads", Uploads), dumped("parts", Parts), dumped("deleted-blocks", Deleted),
		dumped("containers", Containers), dumped("nodes", Nodes), dumped("documents", Documents),
		dumped("usage", Usage.rows), dumped("events", Events),
		{"past", Past.dump}, dumped("removals", Removals), dumped("snapshots", Snapshots),
		dumped("histories", Histories.rows), dumped("unsent", Unsent),
	}
}

func dumped[M any, P message[M]](name string, r Rows[M, P]) Dumped {
	return Dumped{name, func(t *Txn, f func([]byte, proto.Message) bool) {
		for key, m := range r.Scan(t, nil, nil) {
			if !f(key, m) {
				return
			}
		}
	}}
}

func (k KeyTable) dump(t *Txn, f func([]byte, proto.Message) bool) {
	it := k.Iter(t, nil)
	defer it.Close()
	for ok := it.Seek(nil); ok; ok = it.Next() {
		if m := k.Decode(it); t.Err() != nil || !f(it.Key(), m) {
			return
		}
	}
}

// readable returns a key as text, with slashes between its parts, or in hexadecimal if it is not text.
func readable(key []byte) string {
	text := make([]byte, len(key))
	for i, b := range key {
		switch {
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
