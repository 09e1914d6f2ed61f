package standalone

import (
	"path/filepath"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/om"
)

// metadata is om, as the other parts of the cluster use it: a server in this process, or with several disks a process
// of its own.
type metadata struct {
	client.Submitter
	heartbeats []datanode.OM
	address    string // for the command line
	pages      func() string
	metrics    prometheus.Gatherer
	progress   func() time.Time // see client.Config.OMProgress
}

// omSettings returns the settings of the only om, with its database in dir and its key files in keysDir.
func (c *Cluster) omSettings(dir, keysDir string, own map[string]string) (*conf.Config, error) {
	own["ozone.om.db.dirs"] = dir
	own["ozone.om.service.ids"], own["ozone.om.internal.service.id"] = "", ""
	return c.settings(keysDir, own)
}

func (c *Cluster) startOM() error {
	settings, err := c.omSettings(filepath.Join(c.opts.DataDir, "om"), c.opts.DataDir, map[string]string{})
	if err != nil {
		return err
	}
	cfg, err := om.FromConf(settings)
	if err != nil {
		return err
	}
	cfg.Raft.Memory = c.memory.Budget.OM()
	cfg.Fatal, cfg.WallClock = c.omFailed, c.opts.WallClock
	cfg.Backups = filepath.Join(c.opts.DataDir, datanodeName(1), "om-backup")
	if cfg.SSEKeyFile, err = c.encryptionKeys(c.opts.DataDir); err != nil {
		return err
	}
	s, err := om.Open(cfg, c.log("om"))
	if err != nil {
		return err
	}
	c.om = metadata{Submitter: s, heartbeats: []datanode.OM{s}, address: s.RPCAddr(), pages: s.HTTPAddr,
		metrics: s.Metrics(), progress: s.SlowProgress}
	c.omRuns.Store(true)
	c.watch("om", s.Failed())
	c.parts = append(c.parts, func() error {
		close(c.ending)
		c.watches.Wait()
		return s.Close()
	})
	return nil
}

// OMAddress returns the address of om for the command line, as host:port.
func (c *Cluster) OMAddress() string { return c.om.address }

// OMPages returns the URL of om's web pages, or "" if they are off.
func (c *Cluster) OMPages() string { return pages(c.om.pages()) }
