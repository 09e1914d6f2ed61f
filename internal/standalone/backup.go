package standalone

import (
	"github.com/mini-ozone/mini-ozone/internal/backup"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/s3g"
)

// startBackup starts the service that backs up the whole store, and that serves the backup during a
// restore. It takes the gateway's settings.
func (c *Cluster) startBackup(settings *conf.Config, gateway s3g.Config) (*backup.Service, error) {
	cfg := backup.FromConf(settings)
	keys, err := backup.EncryptionKeys(settings)
	if err != nil {
		return nil, err
	}
	cfg.AdminKey, cfg.OMAddresses = gateway.AdminKey, []string{c.OMAddress()}
	cfg.Memory = gateway.Memory
	store := backup.Store{Client: c.client, OMs: backup.Sources([]client.Submitter{c.om}), EncryptionKeys: keys}
	store.Keyring = gateway.ClusterKeys
	s, err := backup.Start(cfg, store, c.log("backup"))
	if err != nil {
		return nil, err
	}
	c.nodes.backup.Store(new(client.Blocks(s)))
	c.parts = append(c.parts, s.Shutdown)
	return s, nil
}
