package standalone

import (
	"path/filepath"
	"slices"

	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/standalone/machines"
)

// setDefaults derives the settings that all servers of this machine share.
func (m *clusterMember) setDefaults() error {
	c := m.c
	c.ip = "127.0.0.1" // for the listeners on free ports, which other machines do not use
	if key := "hdds.datanode.hostname"; m.given.IsSet(key) && m.given.String(key) != m.Self.Host {
		return ozerr.New(ozerr.InvalidArgument, "%s: remove %s, because host names come from the command line",
			m.given.Source(key), key)
	}
	// No warning for localhost:9862: the Debian package sets that address, and local commands still work with it.
	if m.given.IsSet(omAddressKey) && m.given.Dial(omAddressKey) != "localhost:9862" {
		c.opts.Log.Warn().Msgf("%s: %s has no effect, because the command line has the addresses of a cluster",
			m.given.Source(omAddressKey), omAddressKey)
	}
	return c.opts.Conf.SetDefaults(map[string]string{
		"ozone.om.http-address":           m.Self.Listener(machines.OMPagesPort),
		"ozone.s3g.http-address":          m.Self.Listener(0),
		"ozone.s3g.webadmin.http-address": c.freePort(),
		"mini.backup.address":             m.Self.Listener(machines.BackupPort),
		"hdds.datanode.hostname":          m.Self.Host,
		"mini.machine.name":               m.Self.Host,
	})
}

func (m *clusterMember) adaptDatanode(cfg *datanode.Config) {
	cfg.Address = m.datanodeAddress(cfg.Dirs[0])
	cfg.Cluster = m.leader
}

// datanodeAddress returns the address on which the datanode in a directory listens. The ports are consecutive, for the
// sake of firewalls.
func (m *clusterMember) datanodeAddress(dir string) string {
	m.portsMu.Lock()
	defer m.portsMu.Unlock()
	// A directory's position in m.dirsByPort gives its port. The folders of the command line come first, so that each
	// has the same port after a restart, in whatever order the datanodes start.
	if m.dirsByPort == nil {
		for _, folder := range m.c.Folders() {
			m.dirsByPort = append(m.dirsByPort, filepath.Join(folder, datanodeName(1)))
		}
	}
	if !slices.Contains(m.dirsByPort, dir) {
		m.dirsByPort = append(m.dirsByPort, dir)
	}
	return m.Self.Listener(machines.DatanodePort + slices.Index(m.dirsByPort, dir))
}
