package standalone

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/s3g/backup"
	"github.com/mini-ozone/mini-ozone/standalone/machines"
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
	if c.member != nil {
		// The service advertises the address of its route to an om, which must not be the loopback interface.
		isOwn := func(address string) bool { return address == c.member.Self.Address(machines.OMPort) }
		cfg.OMAddresses = slices.DeleteFunc(c.member.role.OMAddresses(c.member.Line), isOwn)
		store.OMs = backup.Sources(c.disks.leader.OMs())
	}
	store.Keyring = gateway.ClusterKeys
	s, err := backup.Start(cfg, store, c.log("backup"))
	if err != nil {
		return nil, err
	}
	c.nodes.backup.Store(new(client.Blocks(s)))
	c.parts = append(c.parts, s.Shutdown)
	if c.member != nil {
		s.AwaitOffer()
	}
	return s, nil
}
