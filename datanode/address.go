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

// node describes this datanode, including the addresses at which clients can reach it.
func (s *Server) node(ctx context.Context) (*commonpb.Node, error) {
	node := &commonpb.Node{Id: s.id.node, Host: s.host, Machine: s.cfg.Machine, Rack: s.cfg.Rack}
	if s.rpcAddr == "" {
		// A datanode without a listener serves only clients in its own process, and they need no address.
		return node, nil
	}

	host, err := s.advertisedHost(ctx)
	if err != nil {
		return nil, err
	}
	node.Address = joinPort(host, s.rpcAddr)
	if httpAddr := s.HTTPAddr(); httpAddr != "" {
		node.HttpAddress = joinPort(host, httpAddr)
	}
	return node, nil
}

// advertisedHost returns the host name or IP address that clients should use. The first successful lookup is cached.
func (s *Server) advertisedHost(ctx context.Context) (string, error) {
	s.mu.Lock()
	cached := s.cachedHost
	s.mu.Unlock()
	if cached != "" {
		return cached, nil
	}

	host, err := s.findAdvertisedHost(ctx)
	if err != nil {
		return "", err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cachedHost = host
	return host, nil
}

func joinPort(host, listener string) string {
	_, port, _ := net.SplitHostPort(listener) // an address of a net.Listener
	return net.JoinHostPort(host, port)
}

// findAdvertisedHost returns the host name or address for clients: the configured name, the address
// that the server listens on, or the local address of the route to om.
func (s *Server) findAdvertisedHost(ctx context.Context) (string, error) {
	if s.cfg.Hostname != "" {
		return s.cfg.Hostname, nil
	}
	address, err := rpc.Advertised(ctx, s.rpcAddr, s.cfg.OMAddresses)
	host, _, _ := net.SplitHostPort(address)
	return host, ozerr.Wrap(ozerr.CodeOf(err), err, "hdds.datanode.hostname is not set") // nil if err is nil
}
