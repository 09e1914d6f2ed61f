// Package lifecycle deletes what has expired: objects and uploads by the lifecycle rules of their
// buckets, and uploads that were never completed. It runs on the leader. The gateway parses and checks
// the rules (s3g/buckets/lifecycle.go), and package internal/s3rules/expiration evaluates them.
package lifecycle

import (
	"context"
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/expiration"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/truetime"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	// pageSize is how many versions or uploads are read, and deleted, at once.
	pageSize = 1000
	// maxRest bounds the pause after a page.
	maxRest = time.Second
	// changeTimeout bounds the deletion of one page.
	changeTimeout = 30 * time.Second
	// lifecycleDocument is the kind of the bucket documents with lifecycle rules.
	lifecycleDocument = "lifecycle"
)

// Config of the expiry of objects and uploads. internal/conf/settings.go describes the settings.
type Config struct {
	Enabled  bool          `conf:"ozone.lifecycle.service.enabled"`
	Interval time.Duration `conf:"ozone.lifecycle.service.interval"`
	Day      time.Duration `conf:"ozone.lifecycle.debug.day"` // 0: 24 h

	UploadExpiry   time.Duration `conf:"ozone.om.open.mpu.expire.threshold"`
	UploadInterval time.Duration `conf:"ozone.om.open.mpu.cleanup.service.interval"`
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config { return conf.WithDefaults(Config{}) }

// Period returns the time between two rounds. It is shorter than Interval if the days are shorter than 24 h.
func (c *Config) Period() time.Duration {
	if c.Day > 0 {
		return min(c.Interval, max(c.Day/4, time.Millisecond))
	}
	return c.Interval
}

// Clock is the clock of om.
type Clock interface {
	Now() truetime.Reading
	Good() bool // while it is false, nothing is deleted because of its date
}

// SpaceCheck returns an error if the disk of om has no space for a change.
type SpaceCheck func(*ompb.Request) error

// Service carries out lifecycle rules and aborts expired uploads.
type Service struct {
	cfg        Config
	log        zerolog.Logger
	clock      Clock
	checkSpace SpaceCheck
	outcomes   *prometheus.CounterVec
}

// New returns a Service.
func New(cfg Config, log zerolog.Logger, clock Clock, checkSpace SpaceCheck, registry prometheus.Registerer) *Service {
	outcomes := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "ozone_om_lifecycle_total", Help: "What lifecycle rules did: " +
			"versions marked deleted, removed, found locked or changed; uploads aborted."}, []string{"outcome"})
	registry.MustRegister(outcomes)
	return &Service{cfg: cfg, log: log, clock: clock, checkSpace: checkSpace, outcomes: outcomes}
}

// Round carries out the rules of all buckets once. If it fails for one bucket, it continues with the
// others.
func (s *Service) Round(ctx context.Context, node *raftnode.Node) error {
	if err := node.ReadIndex(ctx); err != nil {
		return err
	}
	var buckets []*ompb.BucketInfo
	scanErr := node.View(func(tx *table.Txn) error {
		for _, b := range table.Buckets.Scan(tx, nil, nil) {
			// Only buckets with a lifecycle document have rules.
			if b.Documents[lifecycleDocument] != 0 {
				buckets = append(buckets, b)
			}
		}
		return tx.Err()
	})
	// Even after a failed scan, the buckets found so far are processed.
	var errs []error
	for _, b := range buckets {
		if ctx.Err() != nil {
			break
		}
		err := s.expirer(node, b).run(ctx)
		errs = append(errs, err)
	}
	return errors.Join(scanErr, errors.Join(errs...))
}

func (s *Service) expirer(node *raftnode.Node, b *ompb.BucketInfo) *expirer {
	return &expirer{Service: s, node: node, calendar: expiration.Calendar{Day: s.cfg.Day},
		id: b.Id, ref: &ompb.BucketRef{Volume: b.Volume, Bucket: b.Name}}
}
