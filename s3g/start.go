package s3g

import (
	"errors"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/backup"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
)

// Peers are the other servers of a store, as a gateway reaches them.
type Peers struct {
	Client *client.Client
	// OMs has each om by itself, because the backup prefers to read the metadata from a follower.
	OMs []ombackup.Source
	// OMAddresses lead to oms. The backup advertises this machine's address on the route to one of them.
	OMAddresses []string
	// UseBackup is called with the blocks of the backup before S3 is served, if Client reads them by Go calls. If it is
	// nil, Client reads them over the network, and S3 waits until om knows their address.
	UseBackup func(client.Blocks)
}

// Service is a whole gateway: the S3 server and the backup.
type Service struct {
	*Server
	Backup *backup.Service
}

// Start starts the backup, which has the objects of a store that is being restored, and then the S3 server.
func Start(cfg Config, peers Peers, log zerolog.Logger) (*Service, error) {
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
	if peers.UseBackup != nil {
		peers.UseBackup(backups)
	} else {
		backups.AwaitOffer()
	}
	server, err := Open(cfg, peers.Client, log)
	if err != nil {
		return nil, errors.Join(err, backups.Shutdown())
	}
	return &Service{Server: server, Backup: backups}, nil
}

// Close ends the requests first, so that the final restore point has every acknowledged change. om and the datanodes
// must still be reachable.
func (s *Service) Close() error {
	drained := s.Backup.WhileDraining(s.Server.Close)
	return errors.Join(drained, s.Backup.Shutdown())
}
