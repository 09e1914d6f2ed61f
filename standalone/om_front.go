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

// serve answers the calls that register adds, until the cluster closes.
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

// Submit answers the requests about disks, refuses changes that would not be safe, and passes the rest on to om.
func (s *severalDisks) Submit(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	switch op := req.Op.(type) {
	case *ompb.Request_GetStatus:
		return s.status(ctx, req)
	case *ompb.Request_ChangeDisks:
		return &ompb.Response{}, s.changeDisks(ctx, op.ChangeDisks)
	case *ompb.Request_GetBackup: // bypass the client's retries, because an export can outlast their timeout
		return s.om.client.OMs()[0].Submit(ctx, req)
	case *ompb.Request_GetGroup: // clients ask this first, and must reach the status even while om is down
		if s.om.whyDown() != nil {
			return &ompb.Response{Result: &ompb.Response_Group{Group: &ompb.GroupInfo{ClusterId: s.set.Cluster()}}}, nil
		}
	}
	// Refuse an erasure coding scheme with which the objects would survive more disk losses than their metadata.
	if scheme, ok := ompb.ParseScheme(chosenScheme(req)); ok {
		if err := s.set.CheckScheme(scheme); err != nil {
			return nil, err
		}
	}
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
