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

// exchangeGreetings finds out whether this machine joins an existing cluster or creates a new one.
//
// The machines exchange greetings, in which each describes its settings and what is on its disks. Every machine decides
// for itself from the greetings that it receives. The call blocks until enough machines have answered.
func (m *clusterMember) exchangeGreetings(ctx context.Context, onDisks disks.Findings) (machines.Decision, error) {
	listener, err := m.c.opts.Host.Network.Listen(m.Self.Listener(machines.GreetingPortOffset))
	if err != nil {
		return machines.Decision{}, err
	}
	m.greeter.Network = rpc.ClientOptions{Key: m.AdminKey, Dial: m.c.opts.Host.Network.Dial, Conns: 1}

	// Serve our own greeting, as yet without key files to share. The same port takes the requests of admin commands.
	m.publishGreeting(onDisks, nil)
	m.c.serve(listener, m.AdminKey, func(server *rpc.Server) {
		m.greeter.Register(server)
		server.Unary("om.Submit", m.submit)
	})

	return m.greeter.Meet(ctx, m.logWaiting)
}

// publishGreeting sets how this machine describes itself to the others: what is on its disks, and the settings on which
// all machines must agree.
//
// keyFiles has the cluster's key files by name, for new machines to copy. It is nil until this machine has durably
// joined the cluster and opened its disks.
func (m *clusterMember) publishGreeting(onDisks disks.Findings, keyFiles map[string][]byte) {
	greeting := machines.Greeting{
		Host:     m.Self.Host,
		Topology: m.Topology,
		Keys:     keyFiles,

		Cluster:     onDisks.Cluster,
		Role:        onDisks.Role,
		MarkedNew:   onDisks.MarkedNew,
		Nearby:      onDisks.Nearby,
		HasOwnDisks: onDisks.HasOwnDisks,

		HTTPS:       m.userSettings.String("mini.s3g.tls.cert.file") != "",
		Credentials: m.hashRootCredentials(),
		MasterKeys:  m.masterKeyFingerprints(onDisks.SSEKey),

		HasNoMasterKeys: m.c.opts.hasNoSSEKey,
	}
	if len(onDisks.WithData) > 0 {
		greeting.Data = onDisks.WithData[0] // one used folder is enough to show that the machine is not empty
	}
	m.greeter.Publish(greeting)
}

// hashRootCredentials returns a keyed hash of the root user's name and password, so that the machines can compare their
// credentials without sending them.
func (m *clusterMember) hashRootCredentials() string {
	name := m.userSettings.String("mini.s3g.root.access.key")
	password := m.userSettings.String(rootPasswordKey)
	hash := hmac.New(sha256.New, m.AdminKey)
	hash.Write([]byte(name + "\x00" + password))
	return hex.EncodeToString(hash.Sum(nil))
}

// masterKeyFingerprints identifies the master keys that this machine's gateway will use. Keys in the settings take
// precedence over keyFileContent, which comes from the disks.
//
// Invalid keys give nil rather than an error, because the gateway reports them when it starts.
func (m *clusterMember) masterKeyFingerprints(keyFileContent []byte) []string {
	if m.c.sseKeyConfigured() {
		keys, _ := s3g.ClusterKeysFromConf(m.userSettings)
		return keys.Fingerprints()
	}
	keys, _ := sse.ParseKeyring(keyFileContent)
	return keys.Fingerprints()
}

// completeKeys fills in keysOnDisks, the key files that this machine's disks should have, by file name. All machines of
// a cluster must use the same keys. So a missing key is never generated here, but copied from keysFromPeer, the key
// files of a machine that is already running.
func (m *clusterMember) completeKeys(keysOnDisks, keysFromPeer map[string][]byte) error {
	// The admin key is known already, because the machines need it to talk to each other. Put it on the disks, unless
	// the user keeps it in a file elsewhere.
	if m.c.opts.Conf.String("ozone.admin.key.file") == "" {
		keysOnDisks[disks.AdminKey] = []byte(hex.EncodeToString(m.AdminKey) + "\n")
	}

	comesFromSettings := map[string]bool{ // such a key needs no file on the disks
		disks.SSEKey:    m.c.sseKeyConfigured(),
		disks.SecretKey: m.c.secretKeyConfigured(),
	}
	for _, name := range []string{disks.SecretKey, disks.SSEKey} {
		if !comesFromSettings[name] && keysOnDisks[name] == nil && keysFromPeer[name] != nil {
			keysOnDisks[name] = keysFromPeer[name]
		}
	}
	if !comesFromSettings[disks.SecretKey] && keysOnDisks[disks.SecretKey] == nil {
		return ozerr.New(ozerr.InvalidRequest, "the disks have no usable %s, and no running machine has that "+
			"file. Start the other machines. If their settings have the key, give this machine the same",
			disks.SecretKey)
	}
	if err := m.c.completeSSEKey(keysOnDisks); err != nil {
		return ozerr.Wrap(ozerr.InvalidRequest, err, "no running machine has a copy of %s, so start the others first",
			disks.SSEKey)
	}
	return nil
}
