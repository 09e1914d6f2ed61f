package rpc

import (
	"context"
	"net"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// Advertised returns the host:port at which others reach a listener. If that listens on all interfaces, the host is
// the local address of the route to one of the peers.
func Advertised(ctx context.Context, listener string, peers []string) (string, error) {
	host, port, _ := net.SplitHostPort(listener) // an address of a net.Listener
	if ip := net.ParseIP(host); host != "" && !ip.IsUnspecified() {
		return listener, nil
	}
	lastErr := error(ozerr.New(ozerr.InvalidArgument, "finding the own address needs the address of a metadata server"))
	for _, peer := range peers {
		// Dialling UDP sends nothing, but makes the kernel choose the local address for this peer.
		c, err := dialByName(ctx, "udp", peer, systemResolver, nil)
		if err != nil {
			lastErr = ozerr.Wrap(ozerr.Unavailable, err, "finding the route to the metadata server %s", peer)
			continue
		}
		localIP := c.LocalAddr().(*net.UDPAddr).IP.String()
		err = c.Close()
		return net.JoinHostPort(localIP, port), err
	}
	return "", lastErr
}
