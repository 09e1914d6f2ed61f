// Package datakeys lists the data keys that were wrapped with a key of the gateways or of Vault. They show which
// encryption keys a store needs.
package datakeys

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	pageRows = 2000
	// pageBytes keeps a page within one message, although clients choose the lengths of encryption contexts.
	pageBytes = 1 << 20
)

// source is a table whose rows may have a data key.
type source struct {
	since   func(tx *table.Txn, index uint64) *table.Iter
	dataKey func(*table.Iter) *ompb.DataKey
}

// sources returns the tables in the order of ompb.InUploads and the following constants.
func sources() []source {
	ofUpload := func(row *table.Iter) *ompb.DataKey { return table.Uploads.Decode(row).DataKey() }
	all := []source{{table.Uploads.IterSince, ofUpload}}
	for _, versions := range []table.KeyTable{table.Keys, table.Versions, table.Past} {
		ofVersion := func(row *table.Iter) *ompb.DataKey { return versions.DecodeMeta(row).DataKey() }
		all = append(all, source{versions.IterSince, ofVersion})
	}
	return all
}

// Page returns a page of the data keys of uploads, versions and past versions. An empty position is the beginning. A
// page stays within one table. After the last table comes an empty page without Next.
func Page(tx *table.Txn, from *ompb.DataKeyPosition) *ompb.DataKeyPage {
	page := &ompb.DataKeyPage{Index: tx.Index()}
	all := sources()
	if from.Table >= uint32(len(all)) {
		return page
	}
	rows := all[from.Table].since(tx, from.WrittenAfter)
	defer rows.Close()
	more := rows.Seek(from.Row)
	size := 0
	for range pageRows {
		if !more || size >= pageBytes {
			break
		}
		if key := all[from.Table].dataKey(rows); key != nil {
			if from.WantPositions {
				key.Position = &ompb.DataKeyPosition{Table: from.Table, Row: slices.Clone(rows.Key())}
			}
			page.Keys = append(page.Keys, key)
			size += proto.Size(key)
		}
		more = rows.Next()
	}
	page.Next = &ompb.DataKeyPosition{Table: from.Table, WrittenAfter: from.WrittenAfter}
	if more {
		page.Next.Row = slices.Clone(rows.Key())
	} else {
		page.Next.Table++
	}
	return page
}
