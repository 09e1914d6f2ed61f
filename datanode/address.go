package datanode

import (
	"context"
	"net"
	"os"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

func (s *Server) hostname() (string, error) {
	if s.cfg.Hostname != "" {
		return s.cfg.Hostname, nil
	}
	return os.Hostname()
}

// node returns how clients reach this datanode.
func (s *Server) node(ctx context.Context) (*commonpb.Node, error) {
	n := &commonpb.Node{Id: s.id.node, Host: s.host, Machine: s.cfg.Machine, Rack: s.cfg.Rack}
	if s.rpcAddr == "" { // it is called only in this process
		return n, nil
	}
	s.mu.Lock()
	advertisedHost := s.address
	s.mu.Unlock()
	if advertisedHost == "" {
		host, err := s.advertised(ctx)
		if err != nil {
			return nil, err
		}
		advertisedHost = host
		s.mu.Lock()
		s.address = host
		s.mu.Unlock()
	}
	n.Address = joinPort(advertisedHost, s.rpcAddr)
	if a := s.HTTPAddr(); a != "" {
		n.HttpAddress = joinPort(advertisedHost, a)
	}
	return n, nil
}

func joinPort(host, listener string) string {
	_, port, _ := net.SplitHostPort(listener) // an address of a net.Listener
	return net.JoinHostPort(host, port)
}

// advertised returns the host name or address for clients: the configured name, the address
// that the server listens on, or the local address of the route to om.
func (s *Server) advertised(ctx context.Context) (string, error) {
	if s.cfg.Hostname != "" {
		return s.cfg.Hostname, nil
	}
	address, err := rpc.Advertised(ctx, s.rpcAddr, s.cfg.OMAddresses)
	host, _, _ := net.SplitHostPort(address)
	return host, ozerr.Wrap(ozerr.CodeOf(err), err, "hdds.datanode.hostname is not set")
}
