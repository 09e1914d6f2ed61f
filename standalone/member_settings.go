package standalone

import (
	"path/filepath"
	"slices"

	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/standalone/machines"
)

// setDefaults derives the default addresses and host names of this machine's servers from the command line.
func (m *clusterMember) setDefaults() error {
	c := m.c
	// c.ip is where servers with a random port listen, such as the gateway's admin pages below. Other machines never
	// connect to those, so loopback is enough.
	c.ip = "127.0.0.1"
	if err := m.checkAddressSettings(); err != nil {
		return err
	}

	// The command line gives only the port of S3. The other ports lie at fixed offsets from it.
	const s3PortOffset = 0
	return c.opts.Conf.SetDefaults(map[string]string{
		"ozone.om.http-address":           m.Self.Listener(machines.OMPagesPortOffset),
		"ozone.s3g.http-address":          m.Self.Listener(s3PortOffset),
		"ozone.s3g.webadmin.http-address": c.anyPortAddress(),
		"mini.backup.address":             m.Self.Listener(machines.BackupPortOffset),
		"hdds.datanode.hostname":          m.Self.Host,
		"mini.machine.name":               m.Self.Host,
	})
}

// checkAddressSettings looks for settings of the user that compete with the addresses on the command line. A different
// host name is an error. An address for om is ignored, and causes a warning.
func (m *clusterMember) checkAddressSettings() error {
	const hostKey = "hdds.datanode.hostname"
	if m.userSettings.IsSet(hostKey) && m.userSettings.String(hostKey) != m.Self.Host {
		return ozerr.New(ozerr.InvalidArgument, "%s: remove %s, because host names come from the command line",
			m.userSettings.Source(hostKey), hostKey)
	}

	if !m.userSettings.IsSet(omAddressKey) {
		return nil
	}
	// The Debian package sets this address, and local commands still work with it, so it deserves no warning.
	const packagedAddress = "localhost:9862"
	if omAddress := m.userSettings.Dial(omAddressKey); omAddress != packagedAddress {
		m.c.opts.Log.Warn().Msgf("%s: %s has no effect, because the command line has the addresses of a cluster",
			m.userSettings.Source(omAddressKey), omAddressKey)
	}
	return nil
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
	return m.Self.Listener(machines.DatanodePortOffset + slices.Index(m.dirsByPort, dir))
}
