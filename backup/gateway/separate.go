package gateway

import (
	"context"
	"errors"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/client/dnclient"
	"github.com/mini-ozone/mini-ozone/internal/client/omclient"
	"github.com/mini-ozone/mini-ozone/internal/daemon"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
)

// Separate is a gateway that reaches the oms and the datanodes through connections of its own.
type Separate struct {
	*Service
	daemon.Reporter
	parts daemon.Closers
}

// OpenSeparate starts a gateway whose metadata servers (oms) run in separate processes. oms holds their addresses, each
// of the form host:port.
func OpenSeparate(ctx context.Context, cfg Config, oms []string, log zerolog.Logger) (*Separate, error) {
	network := rpc.ClientOptions{Key: cfg.AdminKey, Dial: cfg.Network.Dial}
	// Let a majority of the oms say which cluster this is, because a single address may lead to another store.
	omClient, err := omclient.New(oms, omclient.Options{Majority: true, RPC: network, Log: log})
	if err != nil {
		return nil, err
	}
	nodes := dnclient.NewPool(dnclient.Options{RPC: network, SocketPath: cfg.SocketPath})
	transfers := client.DefaultConfig()
	transfers.Memory = cfg.Memory
	store := client.New(omClient, nodes, transfers)
	s := &Separate{
		Reporter: daemon.ReporterFunc(omClient.Submit),
		parts:    daemon.Closers{omClient.Close, nodes.Close, store.Close},
	}
	peers := Peers{Client: store, OMs: ombackup.AsSources(omClient.OMs()), OMAddresses: oms}
	if s.Service, err = Start(ctx, cfg, peers, log); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	s.parts = append(s.parts, s.Service.Close) // parts close in reverse order, so the service stops first
	return s, nil
}

// Close stops the gateway, and then closes its connections.
func (s *Separate) Close() error { return s.parts.Close() }
