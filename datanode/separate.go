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

// OpenSeparate starts a datanode that runs separately from om, and so needs its own connections to the oms of
// cfg.OMAddresses and to other datanodes. It sets cfg.Cluster, cfg.Leader and cfg.Nodes to those connections.
func OpenSeparate(cfg Config, log zerolog.Logger) (*Separate, error) {
	network := rpc.ClientOptions{Key: cfg.AdminKey, Dial: cfg.Network.Dial}
	// A single address may lead to an om of another cluster. With Majority, the client waits until most oms agree.
	oms, err := omclient.New(cfg.OMAddresses, omclient.Options{Majority: true, RPC: network, Log: log})
	if err != nil {
		return nil, err
	}
	nodes := dnclient.NewPool(dnclient.Options{RPC: network})
	s := &Separate{Reporter: daemon.ReporterFunc(oms.Submit), parts: daemon.Closers{nodes.Close, oms.Close}}
	// The server sees om through several narrow interfaces, all of which the one client implements.
	cfg.Cluster = oms
	cfg.Leader = oms
	cfg.Nodes = nodes
	if s.Server, err = Open(cfg, OMsOf(oms), log); err != nil {
		return nil, errors.Join(err, s.parts.Close())
	}
	// The parts are closed in reverse order, so the server stops before the connections that it uses.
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
