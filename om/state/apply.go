package state

import (
	"cmp"
	"fmt"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/notification"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// call is the execution of one request.
type call struct {
	tx    *table.Txn
	index uint64 // of the raft entry; 0 for reads
	req   *ompb.Request

	notifications *notification.Config // of the bucket that the request changes; nil until emit needs it
	moved         int                  // blocks that this request or its current item has moved; see reserveMoves
	freed         uint64               // bytes of the blocks that this request has freed
}

// now returns the date of the request, for rows. Use earliestNow to decide whether a period has
// ended, and latestNow as the start of a new one: a wrong clock can then only make periods longer.
func (c *call) now() int64         { return c.req.TimeNs }
func (c *call) earliestNow() int64 { return cmp.Or(c.req.EarliestNs, c.req.TimeNs) }
func (c *call) latestNow() int64   { return cmp.Or(c.req.LatestNs, c.req.TimeNs) }

// actor returns the user who is named in the history for this request.
func (c *call) actor() string { return cmp.Or(c.req.Actor, c.req.User) }

// Apply executes one logged request and returns the response for its sender. Errors of the
// request are in the response. Errors of the storage are in tx.Err: the transaction cannot
// commit, and this om must stop. An unknown operation panics, because this om is older
// than the log it reads, and its state would differ from the others'.
//
// A request with a client id is executed once. A repetition gets the first response. Keys in
// responses to changes have no blocks and parts.
func Apply(tx *table.Txn, index uint64, req *ompb.Request) *ompb.Response {
	h, op, ok := changes.find(req)
	if !ok {
		panic(fmt.Sprintf("state: entry %d has an operation that this metadata server does not know (%T): "+
			"install the version of the other metadata servers", index, req.Op))
	}
	c := &call{tx: tx, index: index, req: req}
	if first, ok := c.responseWithoutExecuting(); ok {
		return first
	}
	if req.Operation().GetKind() == ompb.Operation_CHANGE {
		isFirstChangeOfEntry := tx.Enter(index)
		if isFirstChangeOfEntry {
			c.notePointInTime()
		}
	}
	var resp *ompb.Response
	if err := checkShort(req.User, req.Actor, req.AccessKey); err != nil {
		resp = respond(nil, err)
	} else {
		resp = respond(h.run(c, op))
	}
	c.keepResponse(resp)
	return resp
}

// Read answers a request of kind READ from the state in tx. The error is Internal if the
// storage failed. GetKey returns all registered nodes of each container, including unhealthy
// ones.
func Read(tx *table.Txn, req *ompb.Request) *ompb.Response {
	h, op, ok := reads.find(req)
	if !ok {
		return respond(nil, ozerr.New(ozerr.InvalidRequest, "%T does not read metadata", req.Op))
	}
	resp := respond(h.run(&call{tx: tx, req: req}, op))
	if err := tx.Err(); err != nil {
		return &ompb.Response{Error: ozerr.ToProto(ozerr.Wrap(ozerr.Internal, err, "read metadata"))}
	}
	return resp
}

// respond combines result and error. An error can come with a result, such as the existing bucket.
func respond(resp *ompb.Response, err error) *ompb.Response {
	if resp == nil {
		resp = &ompb.Response{}
	}
	resp.Error = errorResponse(err)
	return resp
}
