package raftnode

import (
	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// minCostToRehearse is the minimum cost at which a client's request is rehearsed. Rehearsing a PUT would
// only double the work.
const minCostToRehearse = 16

// rehearse warms the cache for a large or internal request, by applying the request in the caller's goroutine and
// discarding the writes. Otherwise the goroutine that applies the log would wait for the disk once for each row, and
// hold up all other requests.
//
// The response is for tests. It is nil if the request was not rehearsed.
func (n *Node) rehearse(req *ompb.Request) (resp *ompb.Response) {
	kind := req.Operation().GetKind()
	isLargeChange := kind == ompb.Operation_CHANGE && cost(req) >= minCostToRehearse
	if kind != ompb.Operation_INTERNAL && !isLargeChange {
		return nil
	}
	// Apply expects a timestamp and random bytes, which a request gets only when it is proposed. Placeholders will do,
	// because nothing is stored.
	req = proto.CloneOf(req)
	req.TimeNs = n.cfg.Clock().Date.UnixNano()
	req.Entropy = make([]byte, entropyBytes)
	_ = n.View(func(tx *table.Txn) error { // the real run meets the same errors
		resp = state.Apply(tx.Scratch(), tx.Index()+1, req)
		return nil
	})
	return resp
}
