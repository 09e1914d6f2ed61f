package standalone

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/internal/client/dnclient"
	"github.com/mini-ozone/mini-ozone/internal/client/omclient"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/security/adminkey"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
	"github.com/mini-ozone/mini-ozone/standalone/machines"
)

// Machine describes one machine of a cluster.
type Machine struct {
	Line     machines.Line
	Self     machines.Machine
	AdminKey []byte
	// DefaultFolders are where the package and the images keep a single server. No empty store is founded beside one.
	DefaultFolders []string
}

// member runs the servers of one machine of a cluster: a datanode on each disk, and on three machines an om.
type member struct {
	Machine
	c     *Cluster
	given *conf.Config // the settings of the user, without those that follow from the line

	greeter machines.Greeter
	role    *machines.Role
	om      *memberOM
	started atomic.Bool // the disks can be managed

	lastStopCheck stopCheck

	portsMu sync.Mutex
	ports   []string // the directories of datanodes, in the order of their ports
}

// start finds or founds the cluster, starts the servers, and waits until the cluster works, however long that takes.
func (m *member) start(ctx context.Context) error {
	found, err := disks.Survey(ctx, m.diskOptions())
	if err != nil {
		return err
	}
	decision, err := m.meet(ctx, found)
	if err != nil {
		return err
	}
	if m.role = decision.Role; m.role == nil {
		if m.role, err = m.found(ctx, found); err != nil {
			return err
		}
	}
	if err := m.openDisks(ctx, decision.Keys); err != nil {
		return err
	}
	if err := m.startServers(); err != nil {
		return err
	}
	withdraw := m.c.announce(m.AdminKey, "") // the commands for a recovery work while the start waits
	return errors.Join(m.awaitCluster(ctx, found.Role == nil, decision.NameChecked), withdraw())
}

func (m *member) diskOptions() disks.Options {
	return disks.Options{Paths: m.c.opts.DataDirs, Role: m.role, DefaultFolders: m.DefaultFolders,
		Fstab: m.c.opts.fstab, Log: m.c.opts.Log}
}

func (m *member) notice(why string) { m.c.opts.Log.Warn().Msg("waiting: " + why) }

// meet opens the port for greetings and commands, and waits for the decision how this machine starts.
func (m *member) meet(ctx context.Context, found disks.Findings) (machines.Decision, error) {
	listener, err := net.Listen("tcp", m.Self.Listener(machines.GreetingPort))
	if err != nil {
		return machines.Decision{}, err
	}
	m.greeter.Network = rpc.ClientOptions{Key: m.AdminKey, Conns: 1}
	m.publish(found, nil)
	m.c.serve(listener, m.AdminKey, func(server *rpc.Server) {
		m.greeter.Register(server)
		rpc.Unary(server, "om.Submit", m.submit)
	})
	return m.greeter.Meet(ctx, m.notice)
}

func (m *member) publish(found disks.Findings, keys map[string][]byte) {
	own := machines.Greeting{Host: m.Self.Host, Line: m.Line, Cluster: found.Cluster, Role: found.Role, Keys: keys,
		MarkedNew: found.MarkedNew, Nearby: found.Nearby}
	if len(found.WithData) > 0 {
		own.Data = found.WithData[0]
	}
	if password := "mini.s3g.root.secret.key"; m.given.IsSet(password) {
		hash := hmac.New(sha256.New, m.AdminKey)
		hash.Write([]byte(m.given.String("mini.s3g.root.access.key") + "\x00" + m.given.String(password)))
		own.Credentials = hex.EncodeToString(hash.Sum(nil))
	}
	own.MasterKeys = m.masterKeys(found.SSEKey)
	m.greeter.Publish(own)
}

// masterKeys returns the fingerprints of the configured keys, or else of those in the text of the store's key file. It
// returns nil for unusable keys, with which the gateway does not start.
func (m *member) masterKeys(text []byte) []string {
	if m.c.sseKeyConfigured() {
		keys, _ := s3g.ClusterKeysFromConf(m.given)
		return keys.Fingerprints()
	}
	keys, _ := sse.ParseKeyring(text)
	return keys.Fingerprints()
}

// openDisks records the role and the keys on the disks. Only then can other machines join through this one.
func (m *member) openDisks(ctx context.Context, offered map[string][]byte) error {
	c, o := m.c, m.diskOptions()
	o.Keys = func(keys map[string][]byte) error { return m.completeKeys(keys, offered) }
	if err := c.openDisks(ctx, o); err != nil {
		return err
	}
	c.disks.reserve = c.opts.Conf.Size("hdds.datanode.volume.min.free.space")
	keys := c.disks.set.Keys()
	m.publish(disks.Findings{Role: m.role, Cluster: m.role.Cluster, WithData: []string{c.DataDir()},
		SSEKey: keys[disks.SSEKey]}, keys)
	return nil
}

// completeKeys adds the key files that this machine lacks from those of another machine. Only the founder makes keys.
func (m *member) completeKeys(keys, offered map[string][]byte) error {
	settings := m.c.opts.Conf
	if settings.String("ozone.admin.key.file") == "" {
		keys[disks.AdminKey] = []byte(hex.EncodeToString(m.AdminKey) + "\n")
	}
	const secretKey = "ozone.om.s3.secret.key"
	isConfigured := map[string]bool{
		disks.SSEKey:    m.c.sseKeyConfigured(),
		disks.SecretKey: settings.String(secretKey) != "" || settings.String(secretKey+".file") != "",
	}
	for _, name := range []string{disks.SecretKey, disks.SSEKey} {
		if isConfigured[name] || keys[name] != nil {
			continue
		}
		if keys[name] = offered[name]; keys[name] == nil {
			return ozerr.New(ozerr.InvalidRequest, "the disks have no usable %s, and no running machine has that "+
				"file. Start the other machines. If their settings have the key, give this machine the same", name)
		}
	}
	return nil
}

// startServers starts the om, the client and the datanodes. None of them waits for the other machines.
func (m *member) startServers() (err error) {
	c, s, network := m.c, m.c.disks, rpc.ClientOptions{Key: m.AdminKey}
	s.leader, err = omclient.New(m.role.OMAddresses(m.Line), omclient.Options{RPC: network, Log: c.log("client")})
	if err != nil {
		return err
	}
	s.leader.Join(m.role.Cluster)
	remote := dnclient.NewPool(dnclient.Options{RPC: network})
	c.nodes.remote, c.parts = remote, append(c.parts, s.leader.Close, remote.Close)
	m.om = &memberOM{m: m, id: m.role.OMOn(m.Self.Host), log: c.log("om")}
	c.om = metadata{Submitter: s.leader, heartbeats: datanode.OMsOf(s.leader), progress: s.leader.SlowProgress,
		address: m.Self.Address(machines.GreetingPort), pages: m.om.pagesAddress,
		metrics: remoteMetrics(m.om.pagesAddress, adminkey.PagesToken(m.AdminKey))}
	c.openClient()
	c.background(s.set.Run)
	if m.om.id != "" {
		c.background(m.om.keepRunning)
	}
	c.parts = append(c.parts, s.stopDatanodes, m.drainDatanodes, m.letOthersFinish, c.client.Close)
	s.startDatanodes()
	return nil
}

// setDefaults derives the settings that all servers of this machine share.
func (m *member) setDefaults() error {
	c := m.c
	c.host = "127.0.0.1"
	if key := "hdds.datanode.hostname"; m.given.IsSet(key) && m.given.String(key) != m.Self.Host {
		return ozerr.New(ozerr.InvalidArgument, "%s: remove %s, because the line names the machines of a cluster",
			m.given.Source(key), key)
	}
	// The Debian package sets the address, at which local commands find a machine of a cluster too.
	if m.given.IsSet(omAddressKey) && m.given.Dial(omAddressKey) != "localhost:9862" {
		c.opts.Log.Warn().Msgf("%s: %s has no effect, because the line has the addresses of a cluster",
			m.given.Source(omAddressKey), omAddressKey)
	}
	return c.opts.Conf.SetDefaults(map[string]string{
		"ozone.om.http-address":           m.Self.Listener(machines.OMPagesPort),
		"ozone.s3g.http-address":          m.Self.Listener(0),
		"ozone.s3g.webadmin.http-address": c.freePort(),
		"mini.backup.address":             m.Self.Listener(machines.BackupPort),
		"hdds.datanode.hostname":          m.Self.Host,
		"mini.machine.name":               m.Self.Host,
	})
}

// datanodeAddress returns the address on which the datanode in a directory listens. The ports are consecutive, for the
// sake of firewalls.
func (m *member) datanodeAddress(dir string) string {
	m.portsMu.Lock()
	defer m.portsMu.Unlock()
	if m.ports == nil { // after a restart, other machines find each disk at its port
		for _, folder := range m.c.Folders() {
			m.ports = append(m.ports, filepath.Join(folder, datanodeName(1)))
		}
	}
	if !slices.Contains(m.ports, dir) {
		m.ports = append(m.ports, dir)
	}
	return m.Self.Listener(machines.DatanodePort + slices.Index(m.ports, dir))
}
