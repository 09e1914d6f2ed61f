package state

import (
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// ReadAhead prefetches rows that Apply will probably need for a request, so that Apply finds them in memory. It
// concentrates on the rows that differ from one request to the next. The request has not been validated yet, but a
// wrong guess only costs time.
//
// view caches every row that it reads (see table.Txn.ReadAhead). The calls of Has below are made for that effect.
func ReadAhead(view *table.Txn, req *ompb.Request) {
	if req.ClientId != "" { // Apply looks for a stored result, in case the request is a retry
		table.Results.Has(view, table.ResultKey(req.ClientId, req.Sequence))
	}
	commit := req.GetCommitKey()
	if commit == nil {
		return
	}

	// The object's row key contains the id of its bucket. If the lookup fails, leave the error to Apply.
	reader := &call{tx: view, req: req}
	if bucket, err := reader.sharedBucket(commit.Ref, "" /* expectedOwner */); err == nil {
		row := table.ObjectKey(bucket.Id, commit.Key)
		hasCurrentVersion := table.Keys.Has(view, row)
		if !hasCurrentVersion && bucket.Versioning != "" { // the key may have a delete marker instead
			table.Markers.Has(view, row)
		}
	}

	for _, block := range commit.Blocks {
		table.Blocks.Has(view, idOf(block).row())
	}
}
