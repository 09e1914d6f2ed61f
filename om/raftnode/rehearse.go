package raftnode

import (
	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// rehearsedCost is the minimum cost at which a client's request is rehearsed. Rehearsing a PUT would
// only double the work.
const rehearsedCost = 16

// rehearse applies a large or internal request in the caller's goroutine, and throws away what it writes. Then the rows
// that it needs are in memory. Otherwise the goroutine that applies the log would wait for the disk once for each row,
// and all requests would wait with it. The response is nil if there was no rehearsal.
func (n *Node) rehearse(req *ompb.Request) (resp *ompb.Response) {
	kind := req.Operation().GetKind()
	isLargeChange := kind == ompb.Operation_CHANGE && cost(req) >= rehearsedCost
	if kind != ompb.Operation_INTERNAL && !isLargeChange {
		return nil
	}
	req = proto.CloneOf(req)
	req.TimeNs = n.cfg.Clock().Date.UnixNano()
	req.Entropy = make([]byte, entropyBytes)
	_ = n.View(func(tx *table.Txn) error { // the real run meets the same errors
		resp = state.Apply(tx.Scratch(), tx.Index()+1, req)
		return nil
	})
	return resp
}
