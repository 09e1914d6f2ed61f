package server

import (
	"context"
	"net"
	"strconv"
	"strings"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/security/adminkey"
	"github.com/mini-ozone/mini-ozone/internal/security/keyfile"
	"github.com/mini-ozone/mini-ozone/standalone"
	"github.com/mini-ozone/mini-ozone/standalone/machines"
)

// adminKeyVariable holds the admin key of a cluster, unless a setting names its file.
const adminKeyVariable = "OZONE_ADMIN_KEY"

// findMachine returns this machine's part in the cluster whose disks have these URLs. S3 gets the port of the URLs.
func findMachine(ctx context.Context, c *conf.Config, env *environment, urls []string) (*standalone.Machine, error) {
	s3 := "ozone.s3g.http-address"
	hasCertificate := c.String("mini.s3g.tls.cert.file") != ""
	if hasCertificate {
		s3 = "ozone.s3g.https-address"
	}
	host, port, _ := net.SplitHostPort(c.String(s3)) // conf has checked the address
	topology, err := machines.Parse(urls, port)
	if err != nil {
		return nil, cli.Usagef("%v", err)
	}
	if strings.HasPrefix(urls[0], "https://") && !hasCertificate {
		return nil, cli.Usagef("the command line has https://, but this machine has no certificate " +
			"(docs/guides/https.md)")
	}
	m := &standalone.Machine{Topology: topology}
	if m.AdminKey, err = sharedAdminKey(c, env); err != nil {
		return nil, err
	}
	if m.Self, err = topology.FindSelf(ctx, host); err != nil {
		return nil, cli.Usagef("%v", err)
	}
	m.DefaultFolders = defaultFolders(m.Self.Host)
	switch named := strconv.Itoa(m.Self.Port); {
	case named == port:
		return m, nil
	case c.IsSet(s3):
		return nil, cli.Usagef("the command line has port %s, but the address of S3 has port %s (%s): make them equal",
			named, port, c.Source(s3))
	default:
		return m, c.Set(s3, net.JoinHostPort(host, named), "command line")
	}
}

// sharedAdminKey returns the admin key that the operator has given to all machines.
func sharedAdminKey(c *conf.Config, env *environment) ([]byte, error) {
	text := env.get(adminKeyVariable)
	file := c.String("ozone.admin.key.file")
	switch {
	case !c.Bool("ozone.security.enabled"):
		return nil, cli.Usagef("several machines need secure mode: remove the setting ozone.security.enabled")
	case text != "" && file != "":
		return nil, cli.Usagef("both %s and the file of the admin key are set: remove one", adminKeyVariable)
	case file != "":
		return adminkey.Read(file)
	case text == "":
		return nil, cli.Usagef(`several machines need a shared secret: run "openssl rand -hex 32" once, and set %s `+
			"to the result on every machine", adminKeyVariable)
	default:
		key, err := keyfile.Parse(text)
		if err != nil {
			return nil, cli.Usagef("%s: %v", adminKeyVariable, err)
		}
		return key, nil
	}
}
