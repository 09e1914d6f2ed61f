package datanode

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/rs/zerolog"
	"go.opentelemetry.io/otel/trace"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/daemon"
	"github.com/mini-ozone/mini-ozone/internal/datafolder"
	"github.com/mini-ozone/mini-ozone/internal/dataformat"
	"github.com/mini-ozone/mini-ozone/internal/security/securemode"
	"github.com/mini-ozone/mini-ozone/internal/system/dirlock"
)

// Program describes the datanode program.
func Program() daemon.Program {
	return daemon.Program{
		Name:    "datanode",
		About:   "keeps blocks in containers on the disks of one machine",
		Role:    conf.RoleDatanode,
		HTTPKey: "hdds.datanode.http-address",
		Open:    openService,
	}
}

// openService starts the datanode of the program. With slots, several datanodes share the configured directories, and
// each locks a subdirectory (a slot) of its own.
func openService(_ context.Context, c *conf.Config, traces trace.TracerProvider,
	log zerolog.Logger) (daemon.Service, error) {
	if err := c.CheckOpenMode(dataAddress(c)); err != nil {
		return nil, err
	}
	const dirsKey = "hdds.datanode.dir"
	dirs, err := datafolder.ParseForStore(c.Strings(dirsKey)...)
	if err != nil {
		return nil, fmt.Errorf("%s: %s: %w", c.Source(dirsKey), dirsKey, err)
	}
	var locks daemon.Closers
	if c.Bool("mini.datanode.dir.slots") {
		slot, err := claimSlot(dirs)
		if err != nil {
			return nil, err
		}
		locks = append(locks, slot.Release)
		log.Info().Str("dir", slot.Dir).Msg("slot taken")
	}
	s, err := openConfigured(c, dirs, traces, log)
	if err != nil {
		return nil, errors.Join(err, locks.Close())
	}
	s.parts = append(locks, s.parts...) // parts are closed in reverse order, so the slot is released last
	return s, nil
}

// openConfigured starts a datanode in dirs, with the other settings of c.
func openConfigured(c *conf.Config, dirs []string, traces trace.TracerProvider,
	log zerolog.Logger) (*Separate, error) {
	if err := nameHost(c); err != nil {
		return nil, err
	}
	cfg, err := FromConf(c)
	if err != nil {
		return nil, err
	}
	cfg.Dirs = dirs
	cfg.Traces = traces
	cfg.Mode = new(securemode.FromConf(c))
	return OpenSeparate(cfg, log)
}

// claimSlot lets several datanodes share the same configured data directories, by giving each a subdirectory of its
// own, called a slot. It locks a free slot, and changes dirs to point there: "/a,/b" may become "/a/slot-2,/b/slot-2".
func claimSlot(dirs []string) (*dirlock.Lock, error) {
	if len(dirs) == 0 {
		return nil, errors.New("hdds.datanode.dir is not set")
	}

	// Whoever locks a slot in the first directory owns the slot of that name in all directories.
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
	return slot, nil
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
