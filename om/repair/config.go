package repair

import (
	"time"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/diskspace"
)

const (
	orderTimeout   = 12 * time.Minute // without progress, after which an order is given up
	inflightFactor = 0.75             // the share of all datanodes' limits that the cluster uses at a time
)

// Config holds the settings for checks and repairs of replicas. internal/conf/settings.go describes those that
// have a key.
type Config struct {
	Replication int           `conf:"ozone.server.default.replication"` // for containers that specify none
	MinFree     uint64        // diskspace.Settings.UploadMargin
	DeleteGrace time.Duration `conf:"ozone.om.block.deleting.grace"` // replicas are kept this long for readers
	StaleAfter  time.Duration `conf:"ozone.scm.stale.node.interval"`

	Interval           time.Duration `conf:"hdds.scm.replication.thread.interval"`
	Settle             time.Duration `conf:"mini.om.replication.settle"`
	Limit              int           // of running orders for each datanode
	MaintenanceMinimum int           `conf:"hdds.scm.replication.maintenance.replica.minimum"`

	CheckInterval time.Duration `conf:"mini.om.container.check.interval"`
	// FenceAfter is how long a container stays closed before it is fenced. No blocks can be committed in a
	// fenced container, so a PUT that wrote to the container and is still in progress fails.
	FenceAfter  time.Duration `conf:"ozone.om.open.key.expire.threshold"`
	ForgetAfter time.Duration `conf:"mini.om.datanode.forget.after"`

	Scheme        string        `conf:"mini.om.encoding.default"`
	EncodeAfter   time.Duration `conf:"mini.om.encoding.after"`
	EncodeMinSize uint64        `conf:"mini.om.encoding.min.size"`

	BalancerThreshold float64       `conf:"hdds.container.balancer.utilization.threshold"` // percent
	BalancerMaxBytes  uint64        `conf:"hdds.container.balancer.size.moved.max.per.iteration"`
	BalancerInterval  time.Duration // between two iterations
	AcrossMachines    bool          // see fleet.Policy
	AlwaysBalance     bool          // the balancer starts by itself even if no datanode is nearly full
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config {
	return conf.WithDefaults(Config{
		MinFree: diskspace.Defaults().UploadMargin, Limit: 20, BalancerInterval: 70 * time.Minute,
	})
}
