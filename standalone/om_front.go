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
		if s.om.trouble() != nil {
			return &ompb.Response{Result: &ompb.Response_Group{Group: &ompb.GroupInfo{ClusterId: s.set.Cluster()}}}, nil
		}
	}
	if scheme, ok := ompb.ParseScheme(chosenScheme(req)); ok {
		if err := s.set.CheckScheme(scheme); err != nil {
			return nil, err
		}
	}
	// Grows marks the requests that make the metadata larger. If the journal is stuck, no change is possible. If it
	// only lacks space for a further copy, other changes such as deletions stay allowed.
	changes := req.Operation().GetGrows() || req.Operation().GetKind() == ompb.Operation_CHANGE
	switch noSpaceForCopy, stuck := s.set.Limits(); {
	case changes && errors.Is(stuck, disks.ErrFull):
		return nil, ozerr.New(ozerr.DiskFull, `the store is read-only: %v; see "ozone admin status"`, stuck)
	case changes && stuck != nil:
		return nil, ozerr.New(ozerr.Unavailable, `the store is read-only: %v; see "ozone admin status"`, stuck)
	case noSpaceForCopy && req.Operation().GetGrows():
		return nil, ozerr.New(ozerr.DiskFull, "no disk has space for another copy of the metadata")
	}
	return s.om.Submit(ctx, req)
}

// chosenScheme returns the name of the scheme that a request chooses for a bucket or an object, "" if there is none.
func chosenScheme(req *ompb.Request) string {
	if blocks := req.GetAllocateBlocks(); blocks.GetFixedScheme() {
		return blocks.Scheme
	}
	return cmp.Or(req.GetCreateBucket().GetScheme(), req.GetSetBucket().GetReplicationConfig().GetScheme())
}
