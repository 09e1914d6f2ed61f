package server

import (
	"cmp"
	"fmt"
	"net"
	"path/filepath"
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
	err := c.SetDefaults(map[string]string{
		"ozone.security.enabled":             "true",
		accessKeySetting:                     defaultCredential,
		secretKeySetting:                     defaultCredential,
		cli.OMAddressKey:                     "127.0.0.1:9862",
		"mini.log.level":                     "warn",
		"ozone.s3g.bucket.recreate.conflict": "true",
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
func (o options) configure(c *conf.Config, env *environment, home string) error {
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

// configureTLS points the TLS settings to the files in the folder of certificates.
func (o options) configureTLS(c *conf.Config, home string) error {
	dir := certsDir(o.certsDir, home)
	if o.certsDir == "" && o.configDir != "" { // without these certificates, the server would fall back to HTTP
		dir = filepath.Join(o.configDir, "certs")
	}
	if dir == "" {
		return nil
	}
	certs, err := certificates(dir)
	if err != nil {
		return err
	}
	defaults := map[string]string{"mini.tls.authorities.dir": filepath.Join(dir, authorities)}
	if o.certsDir != "" { // certificates that a flag names override the settings; others are only defaults
		return cmp.Or(c.SetDefaults(defaults), applyFlags(c, certs))
	}
	return cmp.Or(c.SetDefaults(defaults), c.SetDefaults(certs))
}

// configureAddresses sets the addresses. As with MinIO, S3 has one address, which uses TLS if there is a certificate.
func (o options) configureAddresses(c *conf.Config, env *environment) error {
	const console = "mini.s3g.console.address"
	// s3 is the setting that gets the address. The setting of the other protocol is empty by default.
	s3 := "ozone.s3g.http-address"
	unusedS3 := "ozone.s3g.https-address"
	host := ""
	if c.String("mini.s3g.tls.cert.file") != "" {
		s3, unusedS3 = unusedS3, s3 // S3's one address is that for HTTPS
		// If the user has limited HTTP to one interface, HTTPS must not listen on all of them.
		if c.IsSet(unusedS3) {
			host, _, _ = net.SplitHostPort(c.String(unusedS3))
		}
	}
	address := func(variable, portVariable string) string {
		if port := env.get(portVariable); port != "" {
			return cmp.Or(env.get(variable), ":"+port)
		}
		return env.get(variable)
	}
	// All three calls run, from the weakest source to the strongest: defaults, variables, flags.
	err := cmp.Or(
		c.SetDefaults(map[string]string{s3: net.JoinHostPort(host, "9000"), unusedS3: ""}),
		env.apply(c, "MinIO's variable", map[string]string{
			s3:      address("MINIO_ADDRESS", "MINIO_API_PORT_NUMBER"),
			console: address("MINIO_CONSOLE_ADDRESS", "MINIO_CONSOLE_PORT_NUMBER"),
		}),
		applyFlags(c, map[string]string{s3: o.address, console: o.consoleAddress}),
	)
	if err != nil {
		return err
	}
	s3Address := c.String(s3)
	collides := s3Address == c.String(unusedS3) && !strings.HasSuffix(s3Address, ":0") // port 0 is any free port
	if collides {
		return cli.Usagef("%s and %s are both %q: remove one setting, or name another port", s3, unusedS3, s3Address)
	}
	return nil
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

// apply sets the keys whose values are not empty. A key that is set in Ozone's way keeps its value, with a warning.
func (e *environment) apply(c *conf.Config, source string, settings map[string]string) error {
	for key, value := range settings {
		if value == "" {
			continue
		}
		if c.IsSet(key) {
			e.warnings = append(e.warnings, fmt.Sprintf("%s: %s overrides %s", c.Source(key), key, source))
		} else if err := c.Set(key, value, source); err != nil {
			return cli.Usagef("%v", err)
		}
	}
	return nil
}
