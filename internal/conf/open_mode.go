package conf

import (
	"fmt"
	"net"
	"strings"
)

// CheckOpenMode returns an error if a server that listens at these addresses would let other machines in without
// credentials, although the operator has not chosen that. An empty address stands for no listener.
func (c *Config) CheckOpenMode(addresses ...string) error {
	const setting = "ozone.security.enabled"
	if c.Bool(setting) || c.IsSet(setting) || c.isPublishedOnLoopback() {
		return nil
	}
	for _, address := range addresses {
		if address == "" {
			continue
		}
		if resolved, err := net.ResolveTCPAddr("tcp", address); err == nil && resolved.IP.IsLoopback() {
			continue
		}
		where := "in ozone-site.xml or after -D"
		if c.IsSet("mini.published.ip") {
			where = "with Compose, after " + envPrefix + " in a line of docker-config"
		}
		return fmt.Errorf("other machines could use %s without credentials, so nothing was started. Set %s=true "+
			"(docs/reference/security.md), or %[2]s=false if everybody on the network may read and delete "+
			"everything. Every server needs the setting, %s", address, setting, where)
	}
	return nil
}

// isPublishedOnLoopback reports whether the server runs in a container whose ports only the host can reach.
func (c *Config) isPublishedOnLoopback() bool {
	return net.ParseIP(strings.Trim(c.String("mini.published.ip"), "[]")).IsLoopback()
}
