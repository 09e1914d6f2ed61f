package standalone

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/conf"
)

const (
	omAddressKey   = "ozone.om.address"
	replicationKey = "ozone.server.default.replication"
)

// WhyUnused returns why a store in one process does not use a setting, or "" if the setting takes effect. Whoever
// starts a store for a user passes this function to conf.Config.WithoutEffect, and shows the warnings.
func WhyUnused(key string) string {
	isOneOf := func(prefixes ...string) bool {
		return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
	}
	switch {
	case isOneOf("ozone.metadata.dirs", "ozone.om.db.dirs", "hdds.datanode.dir", "mini.datanode.dir.slots"):
		return "this store keeps everything in the folders with which it is started"
	case isOneOf("ozone.om.service.ids", "ozone.om.internal.service.id", "ozone.om.nodes", "ozone.om.ratis.port",
		"ozone.om.address.", "ozone.om.http-address."):
		return "the command line of this store says where its metadata servers are"
	case isOneOf("hdds.container.ipc.port", "hdds.datanode.http-address", "hdds.datanode.use.datanode.hostname"):
		return "the datanodes of this store run in the process of its gateway"
	}
	return ""
}

// useIPOf sets c.ip, on which all servers of the store listen by default, to the IP address in omAddress. It returns an
// error if that address does not belong to this machine.
func (c *Cluster) useIPOf(omAddress string) error {
	resolved, err := net.ResolveTCPAddr("tcp", omAddress)
	if err != nil {
		return err
	}
	c.ip, _, _ = net.SplitHostPort(resolved.String()) // a resolved address is well-formed

	// Listening succeeds only on an address of this machine.
	const anyPort = "0"
	probe, err := c.opts.Host.Network.Listen(net.JoinHostPort(c.ip, anyPort))
	if err != nil {
		return err
	}
	_ = probe.Close() // nothing was written
	return nil
}

// setLocalDefaults sets the defaults that all servers of a store on one machine share. maxReplication is the highest
// replication factor that the store's datanodes allow, 1 or 3. It becomes the default, and a higher setting is an
// error.
func (c *Cluster) setLocalDefaults(maxReplication int) error {
	// om's address comes first, because the other servers listen on the same IP address.
	const defaultOMAddress = "127.0.0.1:0"
	settings := c.opts.Conf
	if err := settings.SetDefaults(map[string]string{omAddressKey: defaultOMAddress}); err != nil {
		return err
	}
	omAddress := cmp.Or(settings.String(omAddressKey), defaultOMAddress) // the user may have set an empty value
	if err := c.useIPOf(omAddress); err != nil {
		return fmt.Errorf("%s: %s must be an address of this machine, or not be set: %w",
			settings.Source(omAddressKey), omAddressKey, err)
	}

	err := settings.SetDefaults(map[string]string{
		"ozone.om.http-address":           c.anyPortAddress(),
		"ozone.s3g.http-address":          c.anyPortAddress(),
		"ozone.s3g.https-address":         net.JoinHostPort(c.ip, "9879"),
		"ozone.s3g.webadmin.http-address": c.anyPortAddress(),
		"mini.backup.address":             c.anyPortAddress(),
		"hdds.datanode.hostname":          c.ip,
		replicationKey:                    strconv.Itoa(maxReplication),
		// The datanodes accept metadata that was restored from a backup, without a confirmation by the operator.
		"mini.om.recovery.adopt": "true",
		// Check each disk only once a day, so that an idle disk can spin down. A busy disk is checked after any error.
		"hdds.datanode.periodic.disk.check.interval.minutes": "1440",
	})
	if err != nil {
		return err
	}

	if c.Replication() > maxReplication {
		return fmt.Errorf("%s: replication 3 (%s) needs several disks, or three datanodes or more",
			settings.Source(replicationKey), replicationKey)
	}
	return nil
}

// anyPortAddress returns the address of a listener on any port of om's interface. Whoever reaches om also needs the
// others.
func (c *Cluster) anyPortAddress() string { return net.JoinHostPort(c.ip, "0") }

// settings returns the settings for one server of the store: those of the user, combined with storeValues and with the
// path of the admin key in keysDir. Where both have a value, userValueWins decides.
func (c *Cluster) settings(keysDir string, storeValues map[string]string) (*conf.Config, error) {
	combined := c.opts.Conf.Clone()
	storeValues["ozone.admin.key.file"] = c.adminKeyIn(keysDir)
	for key, value := range storeValues {
		if userValueWins(combined, key) {
			continue
		}
		if err := combined.Set(key, value, "local"); err != nil {
			return nil, err
		}
	}
	return combined, nil
}

// userValueWins reports whether the user has given a setting a value that takes precedence over the store's own value.
func userValueWins(settings *conf.Config, key string) bool {
	if strings.HasSuffix(key, ".key.file") && settings.String(key) == "" {
		return false // an empty path for a key file counts as not set
	}
	isConfigurable := WhyUnused(key) == "" // the store dictates some settings, such as the directories of its servers
	return settings.IsSet(key) && isConfigurable
}
