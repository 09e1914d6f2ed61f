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
	s3Setting := "ozone.s3g.http-address"
	hasCertificate := c.String("mini.s3g.tls.cert.file") != ""
	if hasCertificate {
		s3Setting = "ozone.s3g.https-address"
	}
	host, port, _ := net.SplitHostPort(c.String(s3Setting)) // conf has checked the address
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
	switch portOfURLs := strconv.Itoa(m.Self.Port); {
	case portOfURLs == port:
		return m, nil
	case c.IsSet(s3Setting):
		return nil, cli.Usagef("the command line has port %s, but the address of S3 has port %s (%s): make them equal",
			portOfURLs, port, c.Source(s3Setting))
	default:
		return m, c.Set(s3Setting, net.JoinHostPort(host, portOfURLs), "command line")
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
