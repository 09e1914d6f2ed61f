package gateway

import (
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

// OpenSeparate starts a gateway for the oms at some addresses, each of the form host:port.
func OpenSeparate(cfg Config, oms []string, log zerolog.Logger) (*Separate, error) {
	network := rpc.ClientOptions{Key: cfg.AdminKey, Dial: cfg.Network.Dial}
	leader, err := omclient.New(oms, omclient.Options{Majority: true, RPC: network, Log: log})
	if err != nil {
		return nil, err
	}
	nodes := dnclient.NewPool(dnclient.Options{RPC: network})
	transfers := client.DefaultConfig()
	transfers.Memory = cfg.Memory
	store := client.New(leader, nodes, transfers)
	s := &Separate{
		Reporter: daemon.ReporterFunc(leader.Submit),
		parts:    daemon.Closers{leader.Close, nodes.Close, store.Close},
	}
	peers := Peers{Client: store, OMs: ombackup.AsSources(leader.OMs()), OMAddresses: oms}
	if s.Service, err = Start(cfg, peers, log); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	s.parts = append(s.parts, s.Service.Close)
	return s, nil
}

// Close stops the gateway, and then closes its connections.
func (s *Separate) Close() error { return s.parts.Close() }
