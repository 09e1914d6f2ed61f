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
	blockUpdates  int                  // blocks charged to this request or its current item; see MaxBlockUpdates
	freed         uint64               // bytes of the blocks that this request has freed
}

// now returns the date of the request, for rows. Use earliestNow to decide whether a period has
// ended, and latestNow as the start of a new one: a wrong clock can then only make periods longer.
func (c *call) now() int64         { return c.req.TimeNs }
func (c *call) earliestNow() int64 { return cmp.Or(c.req.EarliestNs, c.req.TimeNs) }
func (c *call) latestNow() int64   { return cmp.Or(c.req.LatestNs, c.req.TimeNs) }

// actor returns the user who is named in the history for this request.
func (c *call) actor() string { return cmp.Or(c.req.Actor, c.req.User) }

// Apply executes one request from the raft entry at index, and returns the response for its sender. An entry is a
// batch, so Apply may be called several times with the same index. If the response describes an object, it leaves out
// the object's lists of blocks and parts.
//
// Errors of the request are in the response. Errors of the storage are in tx.Err: the transaction then cannot commit,
// and this om must stop.
func Apply(tx *table.Txn, index uint64, req *ompb.Request) *ompb.Response {
	handler, op, ok := changes.find(req)
	if !ok {
		// This om is older than the log that it reads. If it skipped the request, its state would differ from the
		// others'.
		panic(fmt.Sprintf("state: entry %d has an operation that this metadata server does not know (%T): "+
			"install the version of the other metadata servers", index, req.Op))
	}
	c := &call{tx: tx, index: index, req: req}

	// A request with a client id is executed only once. A retry gets the response that is kept below.
	if earlier, ok := c.responseWithoutExecuting(); ok {
		return earlier
	}

	// Undos and reads of the past have to translate a time to a raft index. Record that mapping once per entry.
	if req.Operation().GetKind() == ompb.Operation_CHANGE {
		isFirstChangeOfEntry := tx.Enter(index)
		if isFirstChangeOfEntry {
			c.notePointInTime()
		}
	}

	// Handlers store the sender's names in rows, whose size is limited, so refuse overlong names.
	var resp *ompb.Response
	if err := checkShort(req.User, req.Actor, req.AccessKey); err != nil {
		resp = respond(nil, err)
	} else if err := c.checkPremises(req.Premises...); err != nil {
		resp = respond(nil, err)
	} else if err := c.checkNotSeeded(); err != nil {
		resp = respond(nil, err)
	} else {
		resp = respond(handler.run(c, op))
		c.noteSeeded(resp)
	}
	c.keepResponse(resp)
	return resp
}

// Read answers a read-only request from the state in tx. Any error is in the response.
func Read(tx *table.Txn, req *ompb.Request) *ompb.Response {
	handler, op, ok := reads.find(req)
	if !ok {
		return respond(nil, ozerr.New(ozerr.InvalidRequest, "%T does not read metadata", req.Op))
	}

	resp := respond(handler.run(&call{tx: tx, req: req}, op))
	// To a handler, an unreadable row looks like a missing one, so its answer is worthless after a storage error.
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
