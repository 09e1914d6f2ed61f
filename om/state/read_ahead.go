package state

import (
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// ReadAhead reads the rows that Apply will probably need for a request and that no other request shares; see
// table.Txn.ReadAhead. The request has not been checked. A wrong guess only costs time.
func ReadAhead(view *table.Txn, req *ompb.Request) {
	// The results of Has are ignored: the view keeps each row that it reads.
	if req.ClientId != "" {
		table.Results.Has(view, table.ResultKey(req.ClientId, req.Sequence))
	}
	r := req.GetCommitKey()
	if r == nil {
		return
	}
	if b, err := (&call{tx: view, req: req}).sharedBucket(r.Ref, ""); err == nil {
		// With versioning, a key without a current version may have a delete marker.
		if row := table.ObjectKey(b.Id, r.Key); !table.Keys.Has(view, row) && b.Versioning != "" {
			table.Markers.Has(view, row)
		}
	}
	for _, b := range r.Blocks {
		table.Blocks.Has(view, idOf(b).row())
	}
}
