package standalone

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
	"github.com/mini-ozone/mini-ozone/standalone/machines"
)

// meet opens the port for greetings and commands, and waits for the decision how this machine starts.
func (m *clusterMember) meet(ctx context.Context, found disks.Findings) (machines.Decision, error) {
	listener, err := m.c.opts.Host.Network.Listen(m.Self.Listener(machines.GreetingPort))
	if err != nil {
		return machines.Decision{}, err
	}
	m.greeter.Network = rpc.ClientOptions{Key: m.AdminKey, Dial: m.c.opts.Host.Network.Dial, Conns: 1}
	m.publish(found, nil)
	m.c.serve(listener, m.AdminKey, func(server *rpc.Server) {
		m.greeter.Register(server)
		rpc.Unary(server, "om.Submit", m.submit)
	})
	return m.greeter.Meet(ctx, m.notice)
}

// publish sets the greeting that the other machines get. keys is nil until the disks have recorded the role.
func (m *clusterMember) publish(found disks.Findings, keys map[string][]byte) {
	own := machines.Greeting{Host: m.Self.Host, Topology: m.Topology, Cluster: found.Cluster, Role: found.Role,
		Keys: keys, MarkedNew: found.MarkedNew, Nearby: found.Nearby, HasOwnDisks: found.HasOwnDisks,
		HTTPS: m.given.String("mini.s3g.tls.cert.file") != ""}
	if len(found.WithData) > 0 {
		own.Data = found.WithData[0]
	}
	if m.given.IsSet(rootPasswordKey) { // the machines compare their credentials without sending them
		hash := hmac.New(sha256.New, m.AdminKey)
		hash.Write([]byte(m.given.String("mini.s3g.root.access.key") + "\x00" + m.given.String(rootPasswordKey)))
		own.Credentials = hex.EncodeToString(hash.Sum(nil))
	}
	own.MasterKeys = m.masterKeys(found.SSEKey)
	m.greeter.Publish(own)
}

// masterKeys returns the fingerprints of the configured keys, or else of those in the text of the store's key file. It
// returns nil for unusable keys, with which the gateway does not start.
func (m *clusterMember) masterKeys(text []byte) []string {
	if m.c.sseKeyConfigured() {
		keys, _ := s3g.ClusterKeysFromConf(m.given)
		return keys.Fingerprints()
	}
	keys, _ := sse.ParseKeyring(text)
	return keys.Fingerprints()
}

// completeKeys adds the key files that this machine lacks from those of another machine. Only the founder makes keys.
func (m *clusterMember) completeKeys(keys, offered map[string][]byte) error {
	settings := m.c.opts.Conf
	if settings.String("ozone.admin.key.file") == "" {
		keys[disks.AdminKey] = []byte(hex.EncodeToString(m.AdminKey) + "\n")
	}
	isConfigured := map[string]bool{
		disks.SSEKey:    m.c.sseKeyConfigured(),
		disks.SecretKey: m.c.secretKeyConfigured(),
	}
	for _, name := range []string{disks.SecretKey, disks.SSEKey} {
		if isConfigured[name] || keys[name] != nil {
			continue
		}
		keys[name] = offered[name]
		if keys[name] == nil {
			return ozerr.New(ozerr.InvalidRequest, "the disks have no usable %s, and no running machine has that "+
				"file. Start the other machines. If their settings have the key, give this machine the same", name)
		}
	}
	return nil
}
