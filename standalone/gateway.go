package standalone

import (
	"cmp"
	"context"
	"strings"

	"github.com/mini-ozone/mini-ozone/backup/gateway"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
)

// gatewayConfig returns the configuration of the gateway, with the key files of any of the folders.
func (c *Cluster) gatewayConfig(keyFolders ...string) (gateway.Config, error) {
	cfg, err := fromAnyFolder(keyFolders, func(dir string) (gateway.Config, error) {
		settings, err := c.settings(dir, map[string]string{"ozone.s3g.sse.key.file": c.sseKeyIn(dir)})
		if err != nil {
			return gateway.Config{}, err
		}
		return gateway.FromConf(settings)
	})
	if err != nil {
		return cfg, err
	}
	if !c.sseKeyConfigured() {
		// The gateway must not watch the store's own key file, because that would keep a disk from sleeping. The check
		// of the store verifies that file instead.
		cfg.ClusterKeysFile = ""
	}
	host := c.opts.Host
	cfg.Network = host.Network
	cfg.Hostname = host.Name
	cfg.BootID = host.BootID
	cfg.Transport = host.Transport
	cfg.Backup.Transport = host.Transport
	cfg.Backup.NoReadAhead = c.opts.NoBackupReadAhead
	cfg.Memory = c.memory.Budget.Gateway()
	cfg.Process = c.memory
	cfg.StartCommand = c.opts.StartCommand
	cfg.Traces = c.opts.Traces
	cfg.Metrics = c.metrics()
	return cfg, c.checkConfiguredSSEKeys(cfg.ClusterKeys)
}

// localPeers returns the peers of the gateway of a store on one machine.
func (c *Cluster) localPeers() gateway.Peers {
	return gateway.Peers{
		Client: c.client, OMs: []ombackup.Source{c.om}, OMAddresses: []string{c.OMAddress()},
		ConnectBackupInProcess: func(blocks client.Blocks) { c.nodes.backup.Store(&blocks) },
	}
}

// openGateway starts the gateway, which serves S3 and also runs the backup and the replication. It then announces the
// store, so that commands on this machine can find it.
func (c *Cluster) openGateway(ctx context.Context, cfg gateway.Config, peers gateway.Peers) (err error) {
	cfg.CommandOM = c.OMAddress()
	// A store that runs on copied folders must not write to the backup and the replicas of the original.
	c.isolateIfStoreIsCopy(&cfg)
	if c.s3g, err = gateway.Start(ctx, cfg, peers, c.log("s3g")); err != nil {
		return err
	}
	c.onClose(c.s3g.Close)

	withdrawAnnouncement := c.announce(cfg.AdminKey, c.Endpoint())
	c.onClose(withdrawAnnouncement)
	return nil
}

// Endpoint returns the URL of S3: the one without TLS, if there are two.
func (c *Cluster) Endpoint() string { return cmp.Or(pages(c.s3g.HTTPAddr()), c.TLSEndpoint()) }

// TLSEndpoint returns the URL of S3 over TLS, or "" without a certificate.
func (c *Cluster) TLSEndpoint() string {
	if c.s3g.HTTPSAddr() == "" {
		return ""
	}
	return "https://" + c.s3g.HTTPSAddr()
}

// Console returns the URL of the web console, or "" if it is off.
func (c *Cluster) Console() string {
	switch {
	case !c.opts.Conf.Bool("mini.s3g.console.enabled"):
		return ""
	case c.s3g.ConsoleAddr() == "":
		return c.Endpoint()
	}
	scheme, _, _ := strings.Cut(c.Endpoint(), ":")
	return scheme + "://" + c.s3g.ConsoleAddr()
}

// GatewayPages returns the URL of the gateway's web pages, or "" if they are off.
func (c *Cluster) GatewayPages() string { return pages(c.s3g.AdminAddr()) }
