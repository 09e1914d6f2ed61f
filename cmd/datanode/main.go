// Command datanode stores blocks on the disks of one machine.
package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/rs/zerolog"
	"go.opentelemetry.io/otel/trace"

	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/internal/client/dnclient"
	"github.com/mini-ozone/mini-ozone/internal/client/omclient"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/daemon"
	"github.com/mini-ozone/mini-ozone/internal/dataformat"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/security/publicroots"
	"github.com/mini-ozone/mini-ozone/internal/system/dirlock"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func main() {
	publicroots.Trust()
	os.Exit(daemon.Program{
		Name:    "datanode",
		About:   "keeps blocks in containers on the disks of one machine",
		HTTPKey: "hdds.datanode.http-address",
		Open:    open,
	}.Main())
}

// node is a datanode with its connections and its directory lock.
type node struct {
	*datanode.Server
	leader *omclient.Client
	parts  daemon.Closers
}

// SubmitToLeader implements daemon.Reporter.
func (n *node) SubmitToLeader(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	return n.leader.Submit(ctx, req)
}

// Close implements daemon.Service.
func (n *node) Close() error { return n.parts.Close() }

// open starts a datanode that sends heartbeats to every om.
func open(_ context.Context, c *conf.Config, traces trace.TracerProvider, log zerolog.Logger) (daemon.Service, error) {
	n := &node{}
	if err := n.open(c, traces, log); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

func (n *node) open(c *conf.Config, traces trace.TracerProvider, log zerolog.Logger) error {
	if c.Bool("mini.datanode.dir.slots") {
		slot, err := claim(c)
		if err != nil {
			return err
		}
		n.parts = append(n.parts, slot.Release)
		log.Info().Str("dir", slot.Dir).Msg("slot taken")
	}
	if err := nameHost(c); err != nil {
		return err
	}
	cfg, err := datanode.FromConf(c)
	if err != nil {
		return err
	}
	network := rpc.ClientOptions{Key: cfg.AdminKey}
	leader, err := omclient.New(cfg.OMAddresses, omclient.Options{Majority: true, RPC: network, Log: log})
	if err != nil {
		return err
	}
	n.leader = leader
	var oms []datanode.OM
	for _, om := range leader.OMs() {
		oms = append(oms, om)
	}
	nodes := dnclient.NewPool(dnclient.Options{RPC: network}) // the other datanodes, from which it copies containers
	n.parts = append(n.parts, nodes.Close, leader.Close)
	cfg.Cluster, cfg.Leader, cfg.Nodes, cfg.Traces = leader, leader, nodes, traces
	if n.Server, err = datanode.Open(cfg, oms, log); err != nil {
		return err
	}
	n.parts = append(n.parts, func() error {
		n.Drain()
		return n.Server.Close()
	})
	return nil
}

// claim locks a free slot of the first data directory and uses the slot of the same
// name in the other directories.
func claim(c *conf.Config) (*dirlock.Lock, error) {
	dirs := c.Strings("hdds.datanode.dir")
	if len(dirs) == 0 {
		return nil, errors.New("hdds.datanode.dir is not set")
	}
	if err := dataformat.CheckDir(dirs[0]); err != nil {
		return nil, err
	}
	slot, err := dirlock.Claim(dirs[0])
	if err != nil {
		return nil, err
	}
	for i, dir := range dirs {
		dirs[i] = filepath.Join(dir, filepath.Base(slot.Dir))
	}
	return slot, c.Set("hdds.datanode.dir", strings.Join(dirs, ","), "slot of "+c.Source("hdds.datanode.dir"))
}

// nameHost sets the name by which others reach this datanode to the name of the host if
// hdds.datanode.use.datanode.hostname is set. Containers need it: their addresses change
// when they are restarted, their names do not.
func nameHost(c *conf.Config) error {
	if !c.Bool("hdds.datanode.use.datanode.hostname") || c.String("hdds.datanode.hostname") != "" {
		return nil
	}
	host, err := os.Hostname()
	if err != nil {
		return err
	}
	return c.Set("hdds.datanode.hostname", host, "host name")
}
