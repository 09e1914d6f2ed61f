package standalone

import (
	"cmp"
	"context"
	"errors"
	"net"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/security/adminkey"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// startOM starts the om of a store on several disks, and the gateway's client. Commands connect to this process rather
// than to om, because this process handles the requests about disks and keeps its port when om is restarted.
func (s *severalDisks) startOM(ctx context.Context) error {
	c := s.c
	key, err := fromAnyFolder(s.keyFolders(), func(dir string) ([]byte, error) {
		if !c.Secure() {
			return nil, nil
		}
		return adminkey.Read(c.adminKeyIn(dir))
	})
	if err != nil {
		return err
	}
	listener, err := c.opts.Host.Network.Listen(cmp.Or(c.opts.Conf.String(omAddressKey), c.freePort()))
	if err != nil {
		return err
	}
	if s.om, err = startJournalOM(ctx, c, s.set, key); err != nil {
		return errors.Join(err, listener.Close())
	}
	c.om = metadata{Submitter: s, heartbeats: datanode.OMsOf(s.om.client), address: listener.Addr().String(),
		pages: s.om.pagesAddress, metrics: c.remoteMetrics(s.om.pagesAddress, adminkey.PagesToken(key))}
	s.leader = s.om.client
	s.openClient()
	c.serve(listener, key, func(server *rpc.Server) { rpc.Unary(server, "om.Submit", s.Submit) })
	return nil
}

func (s *severalDisks) openClient() {
	cfg := client.DefaultConfig()
	cfg.OwnsOM, cfg.OMProgress = true, s.set.SlowProgress
	cfg.SpinUp = 20 * time.Second // disks that share a power supply start one after the other
	s.c.openClient(cfg)
}

// serve answers the calls that register adds, until the cluster closes.
func (c *Cluster) serve(listener net.Listener, key []byte, register func(*rpc.Server)) {
	server := rpc.NewServer(c.log("om"))
	server.Key, server.Traces = key, c.opts.Traces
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
	case *ompb.Request_GetBackup: // it can take much longer than an attempt of the client may
		return s.om.client.OMs()[0].Submit(ctx, req)
	case *ompb.Request_GetGroup: // clients ask this first
		if s.om.trouble() != nil {
			return &ompb.Response{Result: &ompb.Response_Group{Group: &ompb.GroupInfo{ClusterId: s.set.Cluster()}}}, nil
		}
	}
	if scheme, ok := ompb.ParseScheme(chosenScheme(req)); ok {
		if err := s.set.CheckScheme(scheme); err != nil {
			return nil, err
		}
	}
	changes := req.Operation().GetGrows() || req.Operation().GetKind() == ompb.Operation_CHANGE
	switch noRoomForCopy, stuck := s.set.Limits(); {
	case changes && errors.Is(stuck, disks.ErrFull):
		return nil, ozerr.New(ozerr.DiskFull, `the store is read-only: %v; see "ozone admin status"`, stuck)
	case changes && stuck != nil:
		return nil, ozerr.New(ozerr.Unavailable, `the store is read-only: %v; see "ozone admin status"`, stuck)
	case noRoomForCopy && req.Operation().GetGrows():
		return nil, ozerr.New(ozerr.DiskFull, "no disk has room for another copy of the metadata")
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
