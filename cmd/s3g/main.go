// Command s3g is the S3 gateway.
package main

import (
	"context"
	"errors"
	"os"

	"github.com/rs/zerolog"
	"go.opentelemetry.io/otel/trace"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/client/dnclient"
	"github.com/mini-ozone/mini-ozone/internal/client/omclient"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/daemon"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/security/publicroots"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/s3g/backup"
)

func main() {
	publicroots.Trust()
	os.Exit(daemon.Program{
		Name:    "s3g",
		About:   "the S3 gateway",
		HTTPKey: "ozone.s3g.webadmin.http-address",
		Open:    open,
	}.Main())
}

// gateway is an S3 gateway with the client through which it reaches the store.
type gateway struct {
	*s3g.Server
	leader *omclient.Client
	parts  daemon.Closers
}

// SubmitToLeader implements daemon.Reporter.
func (g *gateway) SubmitToLeader(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	return g.leader.Submit(ctx, req)
}

// Close ends the requests first, then closes the connections that they use.
func (g *gateway) Close() error { return g.parts.Close() }

// open starts a gateway that reaches the store over the network.
func open(_ context.Context, c *conf.Config, traces trace.TracerProvider, log zerolog.Logger) (daemon.Service, error) {
	cfg, err := s3g.FromConf(c)
	if err != nil {
		return nil, err
	}
	cfg.Traces = traces
	network := rpc.ClientOptions{Key: cfg.AdminKey}
	oms, err := c.OMAddresses()
	if err != nil {
		return nil, err
	}
	om, err := omclient.New(oms, omclient.Options{Majority: true, RPC: network, Log: log})
	if err != nil {
		return nil, err
	}
	nodes := dnclient.NewPool(dnclient.Options{RPC: network})
	store := client.New(om, nodes, s3g.ClientFromConf(c))
	g := &gateway{leader: om, parts: daemon.Closers{om.Close, nodes.Close, store.Close}}
	settings, source := backup.FromConf(c), backup.Store{Client: store, OMs: backup.Sources(om.OMs())}
	settings.AdminKey, settings.OMAddresses = cfg.AdminKey, oms
	source.Keyring = cfg.ClusterKeys
	if source.EncryptionKeys, err = backup.EncryptionKeys(c); err != nil {
		return nil, errors.Join(err, g.Close())
	}
	b, err := backup.Start(settings, source, log)
	if err != nil {
		return nil, errors.Join(err, g.Close())
	}
	g.parts = append(g.parts, b.Shutdown)
	b.AwaitOffer()
	if g.Server, err = s3g.Open(cfg, store, log); err != nil {
		return nil, errors.Join(err, g.Close())
	}
	g.parts = append(g.parts, func() error { return b.WhileDraining(g.Server.Close) })
	return g, nil
}
