package standalone

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/conf"
)

// metadata is om, as the other parts of the cluster use it: a server in this process, or with several disks a process
// of its own.
type metadata struct {
	client.Submitter
	heartbeats []datanode.OM
	address    string // for the command line
	pages      func() string
	metrics    prometheus.Gatherer
	group      map[string]string // the settings that name all oms of a cluster; nil on one machine
}

// omSettings returns the settings of the only om, with its database in dir and its key files in keysDir.
func (c *Cluster) omSettings(dir, keysDir string, own map[string]string) (*conf.Config, error) {
	own["ozone.om.db.dirs"] = dir
	own["ozone.om.service.ids"] = ""
	own["ozone.om.internal.service.id"] = ""
	return c.settings(keysDir, own)
}

// OMAddress returns the address of om for the command line, as host:port.
func (c *Cluster) OMAddress() string { return c.om.address }

// OMPages returns the URL of om's web pages, or "" if they are off.
func (c *Cluster) OMPages() string { return pages(c.om.pages()) }
