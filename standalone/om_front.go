package standalone

import (
	"cmp"
	"context"
	"errors"
	"net"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// serve runs an RPC server on listener in the background, until the cluster closes. register adds the server's
// handlers. If key is set, clients must prove that they have it.
func (c *Cluster) serve(listener net.Listener, key []byte, register func(*rpc.Server)) {
	server := rpc.NewServer(c.log("om"))
	server.Key = key
	server.Traces = c.opts.Traces
	register(server)
	c.background(func(context.Context) {
		if err := server.Serve(listener); err != nil {
			c.fail(err)
		}
	})
	c.onClose(server.Close)
}

// Submit is the entry point for requests to om, which runs in a child process. It handles the requests that concern
// the disks, which only this process knows, and forwards the rest.
func (s *severalDisks) Submit(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	switch op := req.Op.(type) {
	case *ompb.Request_GetStatus:
		return s.status(ctx, req)
	case *ompb.Request_ChangeDisks:
		return &ompb.Response{}, s.changeDisks(ctx, op.ChangeDisks)
	case *ompb.Request_GetBackup:
		// An export can outlast the timeout of the retrying client, so use the plain connection to the only om.
		return s.om.client.OMs()[0].Submit(ctx, req)
	case *ompb.Request_GetGroup:
		if isOMUp := s.om.whyDown() == nil; isOMUp {
			return s.forwardIfSafe(ctx, req)
		}
		// Every client begins with this request. Answer for om, so that "ozone admin status" works while om is down.
		group := &ompb.GroupInfo{ClusterId: s.set.Cluster()}
		return &ompb.Response{Result: &ompb.Response_Group{Group: group}}, nil
	default:
		return s.forwardIfSafe(ctx, req)
	}
}

// forwardIfSafe passes a request on to om, unless the disks could not protect the resulting metadata.
func (s *severalDisks) forwardIfSafe(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	// Refuse an erasure coding scheme with which the objects would survive more disk losses than their metadata.
	if scheme, ok := ompb.ParseScheme(chosenScheme(req)); ok {
		if err := s.set.CheckScheme(scheme); err != nil {
			return nil, err
		}
	}
	// Refuse writes while too many disks are lost or full to keep enough copies of om's log, the journal.
	if err := s.checkJournalAccepts(req.Operation()); err != nil {
		return nil, err
	}
	return s.om.Submit(ctx, req)
}

// checkJournalAccepts returns an error if an operation must be refused because the journal, om's log on the disks,
// cannot store it safely. Reads are always accepted.
func (s *severalDisks) checkJournalAccepts(op *ompb.Operation) error {
	// AllocateBlocks is not of the kind CHANGE, but prepares an upload. So it is marked as growing the metadata, and
	// counts as a write.
	growsMetadata := op.GetGrows()
	isWrite := growsMetadata || op.GetKind() == ompb.Operation_CHANGE

	noSpaceForCopy, whyReadOnly := s.set.Limits()
	switch {
	case !isWrite:
		return nil
	case errors.Is(whyReadOnly, disks.ErrFull):
		return ozerr.New(ozerr.DiskFull, `the store is read-only: %v; see "ozone admin status"`, whyReadOnly)
	case whyReadOnly != nil:
		return ozerr.New(ozerr.Unavailable, `the store is read-only: %v; see "ozone admin status"`, whyReadOnly)
	case noSpaceForCopy && growsMetadata: // other writes, such as deletions, stay allowed
		return ozerr.New(ozerr.DiskFull, "no disk has space for another copy of the metadata")
	}
	return nil
}

// chosenScheme returns the name of the scheme that a request chooses for a bucket or an object, "" if there is none.
func chosenScheme(req *ompb.Request) string {
	if blocks := req.GetAllocateBlocks(); blocks.GetFixedScheme() {
		return blocks.Scheme
	}
	return cmp.Or(req.GetCreateBucket().GetScheme(), req.GetSetBucket().GetReplicationConfig().GetScheme())
}
