package state

import (
	"bytes"
	"encoding/hex"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// listUploads lists open uploads in order of keys, and uploads of the same key in order of
// their initiation, like their ids.
func (c *call) listUploads(b *ompb.BucketInfo, r *ompb.ListUploads) (*ompb.Response, error) {
	list := &ompb.UploadList{}
	limit := newPageLimit(r.Limit)
	it := table.Uploads.Iter(c.tx, table.NamePrefix(b.Id, r.Prefix))
	defer it.Close()
	for ok := it.Seek(firstUpload(b.Id, r)); ok; {
		key, id := splitUploadRow(it.Key())
		if limit.reached(len(list.Uploads) + len(list.CommonPrefixes)) {
			list.Truncated = true
			break
		}
		if common, is := commonPrefix(key, r.Prefix, r.Delimiter); is {
			list.CommonPrefixes = append(list.CommonPrefixes, common)
			list.NextKey = common
			list.NextUploadId = ""
			ok = it.Seek(table.NamePrefix(b.Id, afterPrefix(common)))
			continue
		}
		u := &upload{bucket: b, key: key, id: id, info: table.Uploads.Decode(it)}
		list.Uploads = append(list.Uploads, u.full())
		limit.count(u.info.Meta, u.info.Acl)
		list.NextKey = key
		list.NextUploadId = u.info.UploadId
		ok = it.Next()
	}
	if !list.Truncated {
		list.NextKey = ""
		list.NextUploadId = ""
	}
	return &ompb.Response{Result: &ompb.Response_Uploads{Uploads: list}}, nil
}

// firstUpload returns the row key at which a listing of uploads continues. That is right after the upload that r names.
// If r names only a key or a common prefix, it is after all uploads of that key or prefix.
func firstUpload(bucket uint64, r *ompb.ListUploads) []byte {
	start := listingStart(r.AfterKey, r.Prefix, r.Delimiter)
	id, err := hex.DecodeString(r.AfterUploadId)
	hasID := err == nil && len(id) > 0
	skipsCommonPrefix := start == afterPrefix(r.AfterKey)
	if !hasID || skipsCommonPrefix {
		return table.NamePrefix(bucket, start)
	}
	return rowKeyAfter(table.UploadKey(bucket, r.AfterKey, id))
}

// splitUploadRow returns the key and the upload id in the row key of an upload.
func splitUploadRow(row []byte) (key string, id []byte) {
	at := len(row) - table.UploadIDSize
	return table.Unescape(row[8:at]), bytes.Clone(row[at:])
}
