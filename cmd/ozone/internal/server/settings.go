package server

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/conf"
)

// The settings with the administrator's keys.
const (
	accessKeySetting = "mini.s3g.root.access.key"
	secretKeySetting = "mini.s3g.root.secret.key"
)

// setDefaults adds the defaults in which "ozone server" differs from the other ways to start. Most are MinIO's.
func setDefaults(c *conf.Config) error {
	commandPrefix := ""
	program, _ := os.Readlink("/bin/entrypoint")
	isOurImage := program == "ozone" // in another container, the user's shell is probably inside
	if _, err := os.Stat("/.dockerenv"); err == nil && isOurImage {
		container, _ := os.Hostname() // by default the container's id
		if isID, _ := regexp.MatchString(`^[0-9a-f]{12}$`, container); !isID {
			container = "CONTAINER"
		}
		commandPrefix = "docker exec -it " + container
	}
	err := c.SetDefaults(map[string]string{
		"ozone.security.enabled":             "true",
		cli.OMAddressKey:                     "127.0.0.1:9862",
		"mini.log.level":                     "warn",
		"ozone.s3g.bucket.recreate.conflict": "true",
		"mini.s3g.console.command.prefix":    commandPrefix,
	})
	if err != nil {
		return err
	}
	// Web pages of any origin are allowed only in secure mode. In open mode, any page could use the store.
	if !c.Bool("ozone.security.enabled") {
		return nil
	}
	return c.SetDefaults(map[string]string{"mini.s3g.cors.origins": "*"})
}

// configure sets the keys that the flags and MinIO's variables stand for.
func (o *options) configure(c *conf.Config, env *environment, home string) error {
	o.NoNewSSEKey = true // the key for encryption comes from these settings, or the store has its own
	root, err := env.credentials()
	if err != nil {
		return err
	}
	if root.source != "" {
		keys := map[string]string{accessKeySetting: root.accessKey, secretKeySetting: root.secretKey}
		if err := env.apply(c, root.source, keys); err != nil {
			return err
		}
	}
	settings, err := env.settings()
	if err != nil {
		return err
	}
	settingsErr := env.apply(c, "MinIO's variable", settings)
	tlsErr := o.configureTLS(c, home)
	addressErr := o.configureAddresses(c, env)
	return cmp.Or(settingsErr, tlsErr, addressErr)
}

// requireAdministrator refuses a start in secure mode without the administrator's keys. Unlike MinIO, we have no
// default ones, because S3 listens on all interfaces.
func requireAdministrator(c *conf.Config) error {
	hasKeys := c.String(accessKeySetting) != "" && c.String(secretKeySetting) != ""
	if hasKeys || !c.Bool("ozone.security.enabled") {
		return nil
	}
	return cli.Usagef(`the administrator needs a name and a password. Choose them, and start again:

  export MINIO_ROOT_USER=admin MINIO_ROOT_PASSWORD=...    # at least %d characters

A container takes each variable in an option -e, and the systemd service in /etc/ozone/administrator.env.
If this store or MinIO has run without them, both were "minioadmin". Keep that name if the
administrator has access keys. After a new password, "ozone admin status" says how to enable them again`, minSecretKey)
}

// configureTLS points the TLS settings to the files in the folder of certificates.
func (o options) configureTLS(c *conf.Config, home string) error {
	dir := certsDir(o.certsDir, home)
	hasCertsFlag := o.certsDir != ""
	if !hasCertsFlag && o.configDir != "" {
		// Older MinIO setups keep their certificates below --config-dir. Ignoring that flag would turn their HTTPS off.
		dir = filepath.Join(o.configDir, "certs")
	}
	if dir == "" {
		return nil
	}

	certSettings, err := certificates(dir)
	if err != nil {
		return err
	}
	caSettings := map[string]string{"mini.tls.authorities.dir": filepath.Join(dir, authoritiesFolder)}

	// Certificates from --certs-dir override the user's settings. Certificates found elsewhere are only defaults.
	if hasCertsFlag {
		return cmp.Or(c.SetDefaults(caSettings), applyFlags(c, certSettings))
	}
	return cmp.Or(c.SetDefaults(caSettings), c.SetDefaults(certSettings))
}

// configureAddresses sets the addresses of S3 and the web console.
//
// MinIO has a single S3 address, whereas we have one setting for HTTP and one for HTTPS. MinIO's address goes to the
// setting of the main protocol. The other protocol is off, unless the user has configured it explicitly.
func (o options) configureAddresses(c *conf.Config, env *environment) error {
	const consoleKey = "mini.s3g.console.address"
	mainKey, otherKey, defaultHost := s3AddressKeys(c)

	// All three calls run, from the weakest source to the strongest: defaults, variables, flags.
	err := cmp.Or(
		c.SetDefaults(map[string]string{mainKey: net.JoinHostPort(defaultHost, "9000"), otherKey: ""}),
		env.apply(c, "MinIO's variable", map[string]string{
			mainKey:    env.address("MINIO_ADDRESS", "MINIO_API_PORT_NUMBER"),
			consoleKey: env.address("MINIO_CONSOLE_ADDRESS", "MINIO_CONSOLE_PORT_NUMBER"),
		}),
		applyFlags(c, map[string]string{mainKey: o.address, consoleKey: o.consoleAddress}),
	)
	if err != nil {
		return err
	}

	address := c.String(mainKey)
	picksFreePort := strings.HasSuffix(address, ":0")
	if address == c.String(otherKey) && !picksFreePort {
		return cli.Usagef("%s and %s are both %q: remove one setting, or name another port", mainKey, otherKey, address)
	}
	return nil
}

// s3AddressKeys returns the names of the address settings for S3's main protocol and for the other one. The main
// protocol is HTTPS if there is a certificate, and HTTP otherwise. defaultHost is where the main protocol listens by
// default; "" means all interfaces.
func s3AddressKeys(c *conf.Config) (mainKey, otherKey, defaultHost string) {
	const httpKey = "ozone.s3g.http-address"
	const httpsKey = "ozone.s3g.https-address"
	if c.String("mini.s3g.tls.cert.file") == "" {
		return httpKey, httpsKey, ""
	}
	// If the user has limited HTTP to one interface, HTTPS must not listen on all of them.
	if c.IsSet(httpKey) {
		defaultHost, _, _ = net.SplitHostPort(c.String(httpKey))
	}
	return httpsKey, httpKey, defaultHost
}

// address returns the value of addressVariable, or else ":PORT" from portVariable, or "" if neither is set.
func (e *environment) address(addressVariable, portVariable string) string {
	port := e.get(portVariable)
	address := e.get(addressVariable)
	if address == "" && port != "" {
		return ":" + port
	}
	return address
}

// applyFlags sets the keys whose values are not empty.
func applyFlags(c *conf.Config, settings map[string]string) error {
	for key, value := range settings {
		if value == "" {
			continue
		}
		if err := c.Set(key, value, "command line"); err != nil {
			return cli.Usagef("%v", err)
		}
	}
	return nil
}

// apply copies into c the non-empty settings that were translated from source, such as one of MinIO's variables. If the
// user has also set a configuration key directly, that value wins, and apply records a warning.
func (e *environment) apply(c *conf.Config, source string, settings map[string]string) error {
	for key, value := range settings {
		isApplied := c.IsSet(key) && c.String(key) == value
		if value == "" || isApplied {
			continue
		}
		if c.IsSet(key) {
			e.warnings = append(e.warnings, fmt.Sprintf("%s: %s overrides %s", c.Source(key), key, source))
		} else if err := cmp.Or(c.Set(key, value, source), c.CheckReferences(key)); err != nil {
			return cli.Usagef("%v", err)
		}
	}
	return nil
}
