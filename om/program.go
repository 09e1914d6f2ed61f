package om

import (
	"context"

	"github.com/rs/zerolog"
	"go.opentelemetry.io/otel/trace"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/daemon"
)

// Program describes the om program, which "ozone local om" runs too.
func Program() daemon.Program {
	return daemon.Program{
		Name:      "om",
		About:     "the metadata server: names, keys, containers and the register of datanodes",
		HTTPKeyOf: (*conf.Config).OMHTTPKey,
		Open:      openService,
	}
}

func openService(_ context.Context, c *conf.Config, traces trace.TracerProvider,
	log zerolog.Logger) (daemon.Service, error) {
	cfg, err := FromConf(c)
	if err != nil {
		return nil, err
	}
	addresses := []string{cfg.Address, cfg.HTTPAddress}
	if len(cfg.Peers) > 1 {
		addresses = append(addresses, cfg.RaftListen)
	}
	if err := c.CheckOpenMode(addresses...); err != nil {
		return nil, err
	}
	cfg.Traces = traces
	return Open(cfg, log)
}
