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

// firstUpload returns the row key at which a listing of uploads starts. r.AfterKey and r.AfterUploadId name the last
// entry of the previous page, if there was one.
func firstUpload(bucket uint64, r *ompb.ListUploads) []byte {
	common, hasCommonPrefix := commonPrefix(r.AfterKey, r.Prefix, r.Delimiter)
	if hasCommonPrefix && common == r.AfterKey {
		// The entry was a common prefix, such as "photos/", which stands for all uploads below it.
		return table.NamePrefix(bucket, afterPrefix(common))
	}

	uploadID, err := hex.DecodeString(r.AfterUploadId)
	if err != nil || len(uploadID) == 0 {
		// Without a usable upload id, skip all uploads of the key.
		return table.NamePrefix(bucket, afterName(r.AfterKey))
	}
	return rowKeyAfter(table.UploadKey(bucket, r.AfterKey, uploadID))
}

// splitUploadRow returns the key and the upload id in the row key of an upload.
func splitUploadRow(row []byte) (key string, id []byte) {
	at := len(row) - table.UploadIDSize
	return table.Unescape(row[8:at]), bytes.Clone(row[at:])
}
