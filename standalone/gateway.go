package standalone

import (
	"cmp"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/standalone/machines"
)

// gatewaySettings returns the settings of the gateway, with the key files in dir.
func (c *Cluster) gatewaySettings(dir string) (*conf.Config, error) {
	keyFile, err := c.encryptionKeys(dir)
	if err != nil {
		return nil, err
	}
	return c.settings(dir, map[string]string{"ozone.s3g.sse.key.file": keyFile})
}

// gatewayConfig reads the gateway's keys from any disk.
func (c *Cluster) gatewayConfig() (settings *conf.Config, cfg s3g.Config, err error) {
	err = c.fromAnyFolder(func(dir string) (err error) {
		if settings, err = c.gatewaySettings(dir); err == nil {
			cfg, err = s3g.FromConf(settings)
		}
		return err
	})
	if err == nil {
		err = c.checkConfiguredSSEKeys(cfg.ClusterKeys)
	}
	if !c.sseKeyConfigured() { // the check of the store verifies its own key files, and the disks may sleep until then
		cfg.ClusterKeysFile = ""
	}
	return settings, cfg, err
}

func (c *Cluster) startGateway(settings *conf.Config, cfg s3g.Config) (err error) {
	if !c.several() {
		c.noteSSEKey()
	}
	cfg.Memory = c.memory.Budget.Gateway()
	peers := s3g.Peers{Client: c.client, OMs: []ombackup.Source{c.om}, OMAddresses: []string{c.OMAddress()},
		UseBackup: func(b client.Blocks) { c.nodes.backup.Store(&b) }}
	cfg.Traces, cfg.Metrics, cfg.Process = c.opts.Traces, c.metrics(), c.memory
	if c.member != nil {
		cfg.MayStop = c.member.mayStop
		isOwn := func(address string) bool { return address == c.member.Self.Address(machines.OMPort) }
		peers.OMAddresses = slices.DeleteFunc(c.member.role.OMAddresses(c.member.Line), isOwn)
		peers.OMs, peers.UseBackup = ombackup.AsSources(c.disks.leader.OMs()), nil
	} else if c.disks != nil {
		cfg.Metrics = append(cfg.Metrics, named("om", c.disks.om.restarts.metrics()))
		cfg.ReadOnly = func() bool { _, stuck := c.disks.set.Limits(); return stuck != nil }
	}
	if c.s3g, err = s3g.Start(cfg, peers, c.log("s3g")); err == nil {
		c.parts = append(c.parts, c.s3g.Close)
	}
	return err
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
