package gateway

import (
	"context"

	"github.com/rs/zerolog"
	"go.opentelemetry.io/otel/trace"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/daemon"
)

// Program describes the s3g program.
func Program() daemon.Program {
	return daemon.Program{
		Diskless: true,
		Name:     "s3g",
		About:    "the S3 gateway",
		Role:     conf.RoleGateway,
		HTTPKey:  "ozone.s3g.webadmin.http-address",
		Open:     openService,
	}
}

func openService(ctx context.Context, c *conf.Config, traces trace.TracerProvider,
	log zerolog.Logger) (daemon.Service, error) {
	for _, name := range c.UnknownVariables("MINIO_") {
		log.Warn().Msg(name + " has no effect on separate servers; docs/reference/configuration.md lists the settings")
	}
	addresses := []string{c.String("ozone.s3g.http-address"), c.String("mini.s3g.console.address"),
		c.String("ozone.s3g.webadmin.http-address")}
	if c.String("mini.s3g.tls.cert.file") != "" {
		addresses = append(addresses, c.String("ozone.s3g.https-address"))
	}
	if c.String("mini.backup.to") != "" || c.String("mini.backup.from") != "" {
		addresses = append(addresses, c.String("mini.backup.address"))
	}
	if err := c.CheckOpenMode(addresses...); err != nil {
		return nil, err
	}
	cfg, err := FromConf(c)
	if err != nil {
		return nil, err
	}
	cfg.Traces = traces
	oms, err := c.OMAddresses()
	if err != nil {
		return nil, err
	}
	return OpenSeparate(ctx, cfg, oms, log)
}
