package datanode

import (
	"errors"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/client/dnclient"
	"github.com/mini-ozone/mini-ozone/internal/client/omclient"
	"github.com/mini-ozone/mini-ozone/internal/daemon"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
)

// Separate is a datanode that reaches the oms and the other datanodes through connections of its own.
type Separate struct {
	*Server
	daemon.Reporter
	parts daemon.Closers
}

// OpenSeparate starts a datanode that sends heartbeats to every om of cfg.OMAddresses. It sets cfg.Cluster, cfg.Leader
// and cfg.Nodes itself.
func OpenSeparate(cfg Config, log zerolog.Logger) (*Separate, error) {
	network := rpc.ClientOptions{Key: cfg.AdminKey, Dial: cfg.Network.Dial}
	leader, err := omclient.New(cfg.OMAddresses, omclient.Options{Majority: true, RPC: network, Log: log})
	if err != nil {
		return nil, err
	}
	nodes := dnclient.NewPool(dnclient.Options{RPC: network})
	s := &Separate{Reporter: daemon.ReporterFunc(leader.Submit), parts: daemon.Closers{nodes.Close, leader.Close}}
	cfg.Cluster = leader
	cfg.Leader = leader
	cfg.Nodes = nodes
	if s.Server, err = Open(cfg, OMsOf(leader), log); err != nil {
		return nil, errors.Join(err, s.parts.Close())
	}
	s.parts = append(s.parts, s.Server.Close)
	return s, nil
}

// OMsOf returns each om of a client as a receiver of heartbeats.
func OMsOf(leader *omclient.Client) (oms []OM) {
	for _, om := range leader.OMs() {
		oms = append(oms, om)
	}
	return oms
}

// Close lets the uploads move to other datanodes, stops the datanode, and closes its connections.
func (s *Separate) Close() error {
	s.Drain()
	return s.parts.Close()
}
