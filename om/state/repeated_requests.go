package state

import (
	"encoding/binary"
	"math"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// session is the state of a client.
type session struct {
	forgottenBelow uint64 // results below this sequence are removed, because the client has received them
	lastNs         int64  // time of the last request
}

const (
	pruneBatch = 4096 // maximum number of result rows that one request removes
	denseRun   = 256  // up to this many results are removed without checking that they exist
)

// session returns the state of a client, or the zero value for an unknown one. The row has two numbers of 8 bytes: the
// lowest sequence number that is not acknowledged, and the time of the last request.
func (c *call) session(client string) (s session) {
	v, ok := table.Sessions.Get(c.tx, []byte(client))
	if !ok {
		return s
	}
	if len(v) != 16 {
		c.tx.Corrupt("session row")
		return s
	}
	return session{binary.BigEndian.Uint64(v), int64(binary.BigEndian.Uint64(v[8:]))}
}

func (c *call) putSession(client string, s session) {
	v := binary.BigEndian.AppendUint64(nil, s.forgottenBelow)
	table.Sessions.Put(c.tx, []byte(client), binary.BigEndian.AppendUint64(v, uint64(s.lastNs)))
}

// responseWithoutExecuting returns a response and true if the request must not be executed. That is the stored response
// if the request is a repetition, or an error if its client id or its sequence number is invalid.
func (c *call) responseWithoutExecuting() (*ompb.Response, bool) {
	client := c.req.ClientId
	seq := c.req.Sequence
	if client == "" { // without a client id, a repetition cannot be recognized
		return nil, false
	}
	if len(client) > maxName {
		return respond(nil, ozerr.New(ozerr.InvalidArgument, "client id of %d bytes", len(client))), true
	}
	if low := c.session(client).forgottenBelow; seq < low {
		return respond(nil, ozerr.New(ozerr.InvalidRequest,
			"client %s has already acknowledged sequence %d (all below %d)", client, seq, low)), true
	}
	resp := table.Results.Get(c.tx, table.ResultKey(client, seq))
	return resp, resp != nil
}

// keepResponse stores the response to a request, so that a retry gets the same answer without being executed again. It
// also deletes the earlier responses that the client has confirmed receiving.
func (c *call) keepResponse(resp *ompb.Response) {
	client := c.req.ClientId
	seq := c.req.Sequence

	// Without a client id, a retry cannot be recognized. Unavailable means that the request was not executed, so its
	// retry has to run rather than get a stored error.
	if client == "" || resp.GetError().GetCode() == string(ozerr.Unavailable) {
		return
	}
	table.Results.Put(c.tx, table.ResultKey(client, seq), resp)
	s := c.session(client)
	s.lastNs = max(s.lastNs, c.now())           // keeps the session from being pruned as idle
	receivedBelow := min(c.req.AckedBelow, seq) // whatever it claims, the client cannot have this response yet
	s.forgottenBelow = c.forgetResults(client, s.forgottenBelow, receivedBelow)
	c.putSession(client, s)
}

// forgetResults removes a client's stored responses with sequence numbers in [from, below), and returns the first
// number that it has not removed. Usually each number has a row, so a short range is deleted without reading it. A long
// range is scanned, one batch at a time.
func (c *call) forgetResults(client string, from, below uint64) uint64 {
	if below <= from {
		return from
	}
	if below-from > denseRun {
		n, next := c.deleteResultsInRange(client, from, below, pruneBatch)
		if n == pruneBatch {
			return next // the next request continues
		}
		return below
	}
	for seq := from; seq < below; seq++ {
		table.Results.Delete(c.tx, table.ResultKey(client, seq))
	}
	return below
}

// deleteResultsInRange deletes up to limit of a client's stored responses, among those with sequence numbers in [from,
// below). It returns how many it has deleted, and the sequence number at which a further call should continue.
func (c *call) deleteResultsInRange(client string, from, below uint64, limit int) (deleted int, next uint64) {
	clientPrefix := table.AppendEscaped(nil, client)
	results := table.Results.Raw.Scan(c.tx, clientPrefix, table.ResultKey(client, from))
	rows := rowsBefore(results, table.ResultKey(client, below), limit)

	next = from
	for _, row := range rows {
		table.Results.Delete(c.tx, row)
		sequence := binary.BigEndian.Uint64(row[len(row)-8:]) // the row key ends with the sequence number
		next = sequence + 1
	}
	return len(rows), next
}

// pruneResults deletes old responses, which were stored in case a client retried its request. One call deletes a
// limited number of rows, and the next call continues.
func (c *call) pruneResults(r *ompb.PruneResults) (*ompb.Response, error) {
	c.pruneIdleSessions(r.BeforeNs)
	c.pruneCompletedUploads(r.BeforeNs)
	return nil, nil
}

// pruneIdleSessions deletes the sessions and the stored responses of clients that have sent no request since cutoffNs.
// It deletes at most pruneBatch of each.
func (c *call) pruneIdleSessions(cutoffNs int64) {
	var idleClients []string
	for client, session := range table.Sessions.Scan(c.tx, nil, nil) {
		if isIdle(session, cutoffNs) {
			idleClients = append(idleClients, string(client))
		}
		if len(idleClients) == pruneBatch {
			break
		}
	}

	budget := pruneBatch
	for _, client := range idleClients {
		deleted, _ := c.deleteResultsInRange(client, 0, math.MaxUint64, budget) // with any sequence number
		budget -= deleted
		if budget == 0 { // the client may have more responses; keep its session, so that the next call finds them
			break
		}
		table.Sessions.Delete(c.tx, []byte(client))
	}
}

// pruneCompletedUploads deletes the stored responses of up to pruneBatch uploads that were completed before cutoffNs.
func (c *call) pruneCompletedUploads(cutoffNs int64) {
	// The responses have an index by time. A key in that index is a timestamp, followed by the key of the response.
	const timestampSize = 8
	for _, indexKey := range completedBefore(c.tx, cutoffNs, pruneBatch) {
		table.CompletedByTime.Delete(c.tx, indexKey)
		table.Completed.Delete(c.tx, indexKey[timestampSize:])
	}
}

// isIdle reports whether a session row shows that its client has sent no request since the time ns.
func isIdle(session []byte, ns int64) bool {
	// The row holds a sequence number and the time of the last request, in 8 bytes each.
	if isDamaged := len(session) != 16; isDamaged {
		return false
	}
	lastRequestNs := int64(binary.BigEndian.Uint64(session[8:]))
	return lastRequestNs < ns
}

// HasResultsBefore reports whether PruneResults with this time has something to do.
func HasResultsBefore(tx *table.Txn, ns int64) bool {
	for _, session := range table.Sessions.Scan(tx, nil, nil) {
		if isIdle(session, ns) {
			return true
		}
	}
	return len(completedBefore(tx, ns, 1)) > 0
}

// completedBefore returns the names of the oldest rows of table.CompletedByTime before a time.
func completedBefore(tx *table.Txn, ns int64, most int) [][]byte {
	return rowsBefore(table.CompletedByTime.Scan(tx, nil, nil), table.U64(uint64(max(ns, 0))), most)
}
