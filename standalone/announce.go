package standalone

import (
	"path/filepath"

	"github.com/mini-ozone/mini-ozone/internal/discovery"
	"github.com/mini-ozone/mini-ozone/internal/security/authorities"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// announce publishes om's address and the path of the admin key, so that local commands work without these options.
func (c *Cluster) announce(adminKey []byte, s3 string) (withdraw func() error) {
	nothing := func() error { return nil }
	if len(c.opts.Announce) == 0 {
		return nothing
	}
	store := discovery.Store{OM: c.OMAddress(), S3: s3, AdminKey: c.AdminKeyFile(), Data: c.DataDir(),
		AdminKeyChecksum: discovery.KeyChecksum(adminKey), Cluster: c.om.group}
	if !c.sseKeyConfigured() {
		store.EncryptionKeys = filepath.Join(c.DataDir(), disks.SSEKey)
	}
	if folder := c.opts.Conf.String(authorities.Setting); folder != "" {
		store.Authorities, _ = filepath.Abs(folder) // after an error, commands use their own folder
	}
	for _, dir := range c.Folders() {
		if key := c.adminKeyIn(dir); key != store.AdminKey {
			store.Spares = append(store.Spares, key)
		}
	}
	withdraw, err := discovery.Announce(c.opts.Announce, store)
	if err != nil {
		c.opts.Log.Warn().Err(err).Msg("ozone commands on this machine need --om and OZONE_ADMIN_KEY_FILE")
		return nothing
	}
	return withdraw
}
