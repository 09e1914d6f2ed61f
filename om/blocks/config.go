package blocks

import (
	"errors"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/diskspace"
)

// Config of the allocation and deletion of blocks. internal/conf/settings.go describes the settings.
type Config struct {
	Replication int `conf:"ozone.server.default.replication"`
	MinReplicas int `conf:"ozone.replication.min"` // see LeastReplicas
	// AcrossMachines refuses redundant blocks that would not survive the loss of a machine.
	AcrossMachines bool
	Scheme         string // the default of the cluster, see repair.Config

	BlockSize     uint64        `conf:"ozone.scm.block.size"`
	ContainerSize uint64        `conf:"ozone.scm.container.size"`
	OpenMax       time.Duration `conf:"mini.om.container.open.max"`
	MinFree       uint64        // diskspace.Settings.UploadMargin

	LeaseTTL time.Duration // a client must begin to write a leased block within this time

	// AllocateWait is how long an allocation waits for datanodes. A client gives up an attempt after 5 s, and must hear
	// before then that datanodes are missing.
	AllocateWait time.Duration

	DeleteGrace    time.Duration `conf:"ozone.om.block.deleting.grace"`
	DeleteInterval time.Duration `conf:"ozone.block.deleting.service.interval"`
	DeleteLimit    int           // blocks in one round
	DeleteBacklog  int           // blocks whose deletion datanodes have not confirmed, some 300 bytes each
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config {
	return conf.WithDefaults(Config{
		MinFree:  diskspace.Defaults().UploadMargin,
		LeaseTTL: 10 * time.Minute, AllocateWait: 4 * time.Second, DeleteLimit: 50_000, DeleteBacklog: 200_000,
	})
}

// LeastReplicas returns how many replicas a write needs at a replication factor.
func (c *Config) LeastReplicas(factor int) int {
	if c.MinReplicas > 0 {
		return min(c.MinReplicas, factor)
	}
	return factor/2 + 1
}

// TokenConfig holds the lifetimes of block tokens and of the token keys that sign them.
type TokenConfig struct {
	Expiry           time.Duration `conf:"hdds.block.token.expiry.time"`
	TokenKeyRotation time.Duration `conf:"hdds.secret.key.rotate.duration"`
	TokenKeyExpiry   time.Duration `conf:"hdds.secret.key.expiry.duration"`
}

// Validate checks that the keys that sign block tokens live neither too briefly nor too long.
func (c *TokenConfig) Validate() error {
	// A key signs tokens for one rotation period, and must stay valid until the last of these tokens has expired.
	minKeyLifetime := c.TokenKeyRotation + c.Expiry
	// Each rotation adds a key, and the metadata holds at most 64 of them.
	maxKeyLifetime := 60 * c.TokenKeyRotation

	if c.TokenKeyExpiry < minKeyLifetime || c.TokenKeyExpiry > maxKeyLifetime {
		return errors.New("om: hdds.secret.key.expiry.duration must not be below the sum of " +
			"hdds.secret.key.rotate.duration and " +
			"hdds.block.token.expiry.time, nor above 60 times the first of them")
	}
	return nil
}
