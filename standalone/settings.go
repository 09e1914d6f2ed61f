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

// useIPOf makes all servers share the IP address in omAddress. It listens there briefly, to prove that the address is
// one of this machine.
func (c *Cluster) useIPOf(omAddress string) error {
	resolved, err := net.ResolveTCPAddr("tcp", omAddress)
	if err != nil {
		return err
	}
	c.ip, _, _ = net.SplitHostPort(resolved.String())
	probe, err := c.opts.Host.Network.Listen(c.freePort())
	if err != nil {
		return err
	}
	_ = probe.Close() // nothing was written
	return nil
}

// setLocalDefaults adds the defaults that all servers of a store on one machine share. The datanodes can hold
// mostCopies of an object.
func (c *Cluster) setLocalDefaults(mostCopies int) error {
	settings := c.opts.Conf
	if err := settings.SetDefaults(map[string]string{omAddressKey: "127.0.0.1:0"}); err != nil {
		return err
	}
	omAddress := cmp.Or(settings.String(omAddressKey), "127.0.0.1:0")
	if err := c.useIPOf(omAddress); err != nil {
		return fmt.Errorf("%s: %s must be an address of this machine, or not be set: %w",
			settings.Source(omAddressKey), omAddressKey, err)
	}
	err := settings.SetDefaults(map[string]string{
		"ozone.om.http-address":           c.freePort(),
		"ozone.s3g.http-address":          c.freePort(),
		"ozone.s3g.https-address":         net.JoinHostPort(c.ip, "9879"),
		"ozone.s3g.webadmin.http-address": c.freePort(),
		"mini.backup.address":             c.freePort(),
		"hdds.datanode.hostname":          c.ip,
		"mini.om.recovery.adopt":          "true",
		replicationKey:                    strconv.Itoa(mostCopies),
		// Check each disk only once a day, so that an idle disk can spin down. A busy disk is checked after any error.
		"hdds.datanode.periodic.disk.check.interval.minutes": "1440",
	})
	if err != nil {
		return err
	}
	if c.Replication() > mostCopies {
		return fmt.Errorf("%s: replication 3 (%s) needs several disks, or three datanodes or more",
			settings.Source(replicationKey), replicationKey)
	}
	return nil
}

// freePort returns the address of a listener on any port of om's interface. Whoever reaches om also needs the others.
func (c *Cluster) freePort() string { return net.JoinHostPort(c.ip, "0") }

// settings returns the settings for one server of the store, whose key files are in dir. It adds storeValues to the
// user's settings. If both have a key, the user's value wins. The exceptions are the keys that WhyUnused lists.
func (c *Cluster) settings(dir string, storeValues map[string]string) (*conf.Config, error) {
	combined := c.opts.Conf.Clone()
	storeValues["ozone.admin.key.file"] = c.adminKeyIn(dir)
	for key, value := range storeValues {
		isKeyFileUnnamed := strings.HasSuffix(key, ".key.file") && combined.String(key) == ""
		isChosenByUser := combined.IsSet(key) && !isKeyFileUnnamed
		if isChosenByUser && WhyUnused(key) == "" {
			continue
		}
		if err := combined.Set(key, value, "local"); err != nil {
			return nil, err
		}
	}
	return combined, nil
}
