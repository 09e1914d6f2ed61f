package standalone

import (
	"path/filepath"

	"github.com/mini-ozone/mini-ozone/internal/discovery"
	"github.com/mini-ozone/mini-ozone/internal/security/authorities"
)

// announce writes a file that describes this store, so that "ozone" commands on this machine can use the store without
// any options. The returned function removes the file. A failure is only logged, because the store works regardless.
func (c *Cluster) announce(adminKey []byte, s3URL string) (withdraw func() error) {
	nothingToWithdraw := func() error { return nil }
	candidateDirs := c.opts.Announce // the file goes into the first directory that is writable
	if len(candidateDirs) == 0 {
		return nothingToWithdraw
	}

	withdraw, err := discovery.Announce(candidateDirs, c.describeForCommands(adminKey, s3URL))
	if err != nil {
		c.opts.Log.Warn().Err(err).Msg("ozone commands on this machine need --om and OZONE_ADMIN_KEY_FILE")
		return nothingToWithdraw
	}
	return withdraw
}

// describeForCommands returns what local commands need to know about this store: its addresses, and the paths of its
// data, keys and certificates. The result contains no secrets.
func (c *Cluster) describeForCommands(adminKey []byte, s3URL string) discovery.Store {
	store := discovery.Store{
		OM:               c.OMAddress(),
		S3:               s3URL,
		AdminKey:         c.AdminKeyFile(),
		Data:             c.DataDir(),
		EncryptionKeys:   c.sseKeyIn(c.DataDir()),
		AdminKeyChecksum: discovery.KeyChecksum(adminKey), // lets a command detect a damaged key file
		Cluster:          c.om.group,                      // the addresses of all oms; nil on a single server
	}

	// Commands should trust the same certificate authorities as the server.
	if caFolder := c.opts.Conf.String(authorities.Setting); caFolder != "" {
		store.Authorities, _ = filepath.Abs(caFolder) // after an error, commands use their own folder
	}

	// If the disk with the admin key fails, commands fall back on the copies on the other disks.
	for _, dir := range c.Folders() {
		if keyPath := c.adminKeyIn(dir); keyPath != store.AdminKey {
			store.Spares = append(store.Spares, keyPath)
		}
	}
	return store
}
