package standalone

import (
	"cmp"
	"net/http"
	"path/filepath"

	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/memory"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/system/dirsize"
	"github.com/mini-ozone/mini-ozone/om"
)

// Host is what a store uses of the machine on which it runs. The simulation passes its own. A field with the zero value
// stands for the real machine.
type Host struct {
	// Network has all listeners, and the connections between servers.
	Network rpc.Network
	// Transport makes the requests to other stores: to the backup repository, and to the targets of replication.
	Transport http.RoundTripper
	// Files holds the files of the datanodes, and reports the space of the disks. Labels, keys, the journal and om's
	// tables are always files of the operating system.
	Files vfs.FS
	// Fstab is the path of the file that lists the file systems which should be mounted.
	Fstab string
	// Name and BootID identify the machine.
	Name, BootID string
	// LaunchOM starts om's process. It has no default, and only a store with one folder can do without. See OMCommand.
	LaunchOM OMLauncher
}

func (h Host) withDefaults() Host {
	h.Network = cmp.Or[rpc.Network](h.Network, new(rpc.TCP))
	h.Files = cmp.Or[vfs.FS](h.Files, vfs.Disk{})
	return h
}

// OMConfig returns the configuration of the om of a store on this host.
func (h Host) OMConfig(settings *conf.Config) (om.Config, error) {
	cfg, err := om.FromConf(settings)
	cfg.Raft.Network = h.withDefaults().Network
	cfg.BootID = h.BootID
	cfg.Raft.Memory = memory.FromConf(settings).OM()
	cfg.DiskLimit = dirsize.NewLimit(filepath.Dir(cfg.Dir), cfg.Raft.DiskCapacity) // the datanodes count too
	return cfg, err
}
