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

// configureMachine works out this machine's part in a cluster. urls lists the disks of all machines, in the form
// http://node1:9000/mnt/disk1. The port in such a URL is where the machine serves S3, so c is updated to match.
func configureMachine(ctx context.Context, c *conf.Config, env *environment,
	urls []string) (*standalone.Machine, error) {
	s3Setting := "ozone.s3g.http-address"
	hasCertificate := c.String("mini.s3g.tls.cert.file") != ""
	if hasCertificate {
		s3Setting = "ozone.s3g.https-address"
	}
	host, defaultPort, _ := net.SplitHostPort(c.String(s3Setting)) // conf has checked the address

	topology, err := machines.Parse(urls, defaultPort)
	if err != nil {
		return nil, cli.Usagef("%v", err)
	}
	if strings.HasPrefix(urls[0], "https://") && !hasCertificate {
		return nil, cli.Usagef("the command line has https://, but this machine has no certificate " +
			"(docs/guides/https.md)")
	}

	machine := &standalone.Machine{Topology: topology}
	if machine.AdminKey, err = sharedAdminKey(c, env); err != nil {
		return nil, err
	}
	if machine.Self, err = topology.FindSelf(ctx, host); err != nil {
		return nil, cli.Usagef("%v", err)
	}
	machine.DefaultFolders = defaultFolders(machine.Self.Host)

	if err := setS3Port(c, s3Setting, strconv.Itoa(machine.Self.Port)); err != nil {
		return nil, err
	}
	return machine, nil
}

// setS3Port puts a port from the command line into the setting that holds the address of S3. It returns an error if
// the operator has explicitly configured a different port there.
func setS3Port(c *conf.Config, setting, port string) error {
	host, currentPort, _ := net.SplitHostPort(c.String(setting)) // conf has checked the address
	if port == currentPort {
		return nil
	}
	if c.IsSet(setting) {
		return cli.Usagef("the command line has port %s, but the address of S3 has port %s (%s): make them equal",
			port, currentPort, c.Source(setting))
	}
	const source = "command line"
	return c.Set(setting, net.JoinHostPort(host, port), source)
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
