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

// sources returns the tables that hold the data keys of encrypted objects: unfinished uploads, and current, noncurrent
// and past versions. The result is indexed by DataKeyPosition.Table, the table number in a listing's cursor.
func sources() []source {
	keyOfUpload := func(row *table.Iter) *ompb.DataKey { return table.Uploads.Decode(row).DataKey() }
	return []source{
		ompb.InUploads:  {since: table.Uploads.IterSince, dataKey: keyOfUpload},
		ompb.InKeys:     versionSource(table.Keys),
		ompb.InVersions: versionSource(table.Versions),
		ompb.InPast:     versionSource(table.Past),
	}
}

// versionSource returns a source that reads the data keys from a table of object versions.
func versionSource(versions table.KeyTable) source {
	keyOfVersion := func(row *table.Iter) *ompb.DataKey { return versions.DecodeMeta(row).DataKey() }
	return source{since: versions.IterSince, dataKey: keyOfVersion}
}

// Page returns a page of the data keys of uploads, versions and past versions. A page stays within one table. After the
// last table comes an empty page without Next.
//
// from.Table and from.Row say where to start; their zero values are the beginning. from also carries two options.
// WrittenAfter skips older rows, and is passed on in Next. WantPositions adds to each key its position, and must be set
// anew for each page.
func Page(tx *table.Txn, from *ompb.DataKeyPosition) *ompb.DataKeyPage {
	page := &ompb.DataKeyPage{Index: tx.Index()}
	tables := sources()
	if from.Table >= uint32(len(tables)) {
		return page
	}
	rows := tables[from.Table].since(tx, from.WrittenAfter)
	defer rows.Close()
	more := rows.Seek(from.Row)
	size := 0
	for range pageRows {
		if !more || size >= pageBytes {
			break
		}
		if key := tables[from.Table].dataKey(rows); key != nil {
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
