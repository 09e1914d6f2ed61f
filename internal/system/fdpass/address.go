package fdpass

import "github.com/mini-ozone/mini-ozone/internal/conf"

// FromConf returns the configured socket of datanodes, "" if clients must not read files directly.
func FromConf(c *conf.Config) string {
	if !c.Bool("ozone.client.read.short-circuit") {
		return ""
	}
	return c.String("ozone.domain.socket.path")
}

// Address returns the address of one datanode's socket. Several can run on one machine.
func Address(socket, node string) string { return socket + "." + node }
