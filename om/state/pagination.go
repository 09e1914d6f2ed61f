package state

import (
	"bytes"
	"iter"
	"math"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// pageSize returns the page size of a listing: limit, at most 1000; 0 stands for 1000.
func pageSize(limit uint32) int {
	if limit == 0 || limit > 1000 {
		return 1000
	}
	return int(limit)
}

// pageLimit ends a page early after 1 MiB of metadata and ACLs, so that the response fits into a message.
type pageLimit struct{ entries, bytes int }

func newPageLimit(limit uint32) pageLimit { return pageLimit{pageSize(limit), 1 << 20} }

func (p *pageLimit) reached(entries int) bool { return entries == p.entries || p.bytes <= 0 }

func (p *pageLimit) count(meta *ompb.KeyMeta, acl *ompb.ACL) {
	if meta != nil || acl != nil {
		p.bytes -= proto.Size(meta) + proto.Size(acl)
	}
}

// firstRows returns the values of up to limit rows, and whether there are more.
func firstRows[V any](rows iter.Seq2[[]byte, V], limit int) (values []V, truncated bool) {
	for _, v := range rows {
		if len(values) == limit {
			return values, true
		}
		values = append(values, v)
	}
	return values, false
}

// allRows returns the values of all rows.
func allRows[V any](rows iter.Seq2[[]byte, V]) []V {
	values, _ := firstRows(rows, math.MaxInt)
	return values
}

// rowsBefore returns copies of up to limit row keys that sort before end, so that the caller can delete the rows.
func rowsBefore(rows iter.Seq2[[]byte, []byte], end []byte, limit int) (names [][]byte) {
	for name := range rows {
		if len(names) == limit || bytes.Compare(name, end) >= 0 {
			break
		}
		names = append(names, bytes.Clone(name))
	}
	return names
}

// afterName returns the first name after name, "" for "".
func afterName(name string) string {
	if name == "" {
		return ""
	}
	return name + "\x00"
}

// rowKeyAfter returns the smallest row key that sorts after row. Like append, it may reuse the memory of row.
func rowKeyAfter(row []byte) []byte {
	return append(row, 0)
}

// afterPrefix returns a name that sorts directly after all keys with a prefix. Keys are UTF-8, which has no 0xFF.
func afterPrefix(prefix string) string { return prefix + "\xff" }
