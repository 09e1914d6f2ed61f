package om

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/rs/zerolog"
	"go.opentelemetry.io/otel/trace"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/daemon"
	"github.com/mini-ozone/mini-ozone/internal/datafolder"
	"github.com/mini-ozone/mini-ozone/internal/formerfolders"
	"github.com/mini-ozone/mini-ozone/internal/system/presence"
)

// Program describes the om program, which "ozone local om" runs too.
func Program() daemon.Program {
	return daemon.Program{
		Name:      "om",
		About:     "the metadata server: names, keys, containers and the register of datanodes",
		Role:      conf.RoleOM,
		HTTPKeyOf: (*conf.Config).OMHTTPKey,
		Open:      openService,
	}
}

func openService(_ context.Context, c *conf.Config, traces trace.TracerProvider,
	log zerolog.Logger) (daemon.Service, error) {
	if err := parseFolder(c); err != nil {
		return nil, err
	}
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
	if len(cfg.Peers) > 1 { // an empty om of a group gets the metadata from the others
		return Open(cfg, log)
	}

	// Only an om creates a store, so the other servers need no record of their folders.
	dir, err := filepath.Abs(cfg.Dir)
	if err != nil {
		return nil, err
	}
	former, folders := formerfolders.InHome(c.Home()), []string{dir}
	names, err := presence.Names(dir)
	if err == nil && len(names) == 0 {
		err = former.Check(folders, "new") // any file will do
	}
	if err != nil {
		return nil, err
	}
	server, err := Open(cfg, log)
	if err != nil {
		return nil, err
	}
	_ = former.Remember(folders, folders) // only the record of a service can fail
	return server, nil
}

// parseFolder replaces the setting that names om's folder by the path that it stands for.
func parseFolder(c *conf.Config) error {
	key := "ozone.om.db.dirs"
	if c.String(key) == "" {
		key = "ozone.metadata.dirs"
	}
	if c.String(key) == "" {
		return nil // Config.Validate says what to set
	}
	dirs, err := datafolder.ParseForStore(c.String(key))
	if err == nil && len(dirs) > 1 {
		err = errors.New("name one folder")
	}
	if err != nil {
		return fmt.Errorf("%s: %s: %w", c.Source(key), key, err)
	}
	return c.Set(key, dirs[0], c.Source(key))
}
