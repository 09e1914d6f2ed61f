// Package gateway runs the S3 server together with the backup, as the program s3g and "ozone server" do. The backup may
// import om and the S3 server must not, so the two are joined here and not in package s3g.
package gateway

import (
	"context"
	"errors"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/backup"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/s3g"
)

// Config holds the settings of the S3 server and of the backup.
type Config struct {
	s3g.Config
	Backup backup.Config // Start fills in the network, the memory and the admin key
	// SocketPath is where a separate gateway tries short-circuit reads, see dnclient.SocketOf. "": nowhere.
	SocketPath string
}

// FromConf reads the settings from c.
func FromConf(c *conf.Config) (cfg Config, err error) {
	if cfg.Config, err = s3g.FromConf(c); err != nil {
		return cfg, err
	}
	cfg.SocketPath = c.String("ozone.domain.socket.path")
	cfg.Backup, err = backup.FromConf(c)
	return cfg, err
}

// Peers are the other servers of a store, as a gateway reaches them.
type Peers struct {
	Client *client.Client
	// OMs has each om by itself, because the backup prefers to read the metadata from a follower.
	OMs []ombackup.Source
	// OMAddresses lead to oms. The backup advertises this machine's address on the route to one of them.
	OMAddresses []string
	// ConnectBackupInProcess is called with the blocks of the backup before S3 is served, if Client reads them by Go
	// calls. If it is nil, Client reads them over the network, and S3 waits until om knows their address.
	ConnectBackupInProcess func(client.Blocks)
}

// Service is a whole gateway: the S3 server and the backup.
type Service struct {
	*s3g.Server
	Backup *backup.Service
}

// Start starts the backup service, and then the S3 server. The order matters during a restore, when objects are read
// from the backup. ctx limits only the start.
func Start(ctx context.Context, cfg Config, peers Peers, log zerolog.Logger) (*Service, error) {
	settings := cfg.Backup
	settings.Network = cfg.Network
	settings.Memory = cfg.Memory
	settings.AdminKey = cfg.AdminKey
	settings.OMAddresses = peers.OMAddresses
	source := backup.Store{
		Client: peers.Client, OMs: peers.OMs, EncryptionKeys: cfg.ClusterKeysText, Keyring: cfg.ClusterKeys,
	}
	backups, err := backup.Start(settings, source, log)
	if err != nil {
		return nil, err
	}
	peers.connectClientTo(backups)

	server, err := s3g.Open(ctx, cfg.Config, peers.Client, log)
	if err != nil {
		return nil, errors.Join(err, backups.Shutdown())
	}
	return &Service{Server: server, Backup: backups}, nil
}

// connectClientTo enables p.Client to read blocks from the backup service, as it must during a restore.
func (p Peers) connectClientTo(backups *backup.Service) {
	if p.ConnectBackupInProcess != nil { // in a single-process store, the client calls the service directly
		p.ConnectBackupInProcess(backups)
		return
	}
	// The client will get the service's network address from om. Wait until the service has told om that address.
	backups.AwaitStartup()
}

// Close ends the requests first, so that the final restore point has every acknowledged change. om and the datanodes
// must still be reachable.
func (s *Service) Close() error {
	drained := s.Backup.WhileDraining(s.Server.Close)
	return errors.Join(drained, s.Backup.Shutdown())
}
