// Package usage exports the size and the quota of buckets as metrics. It also counts the objects of
// clusters that are older than these counts. Otherwise each change updates them, in om/state.
package usage

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// stepKeys is how many keys one log entry counts.
const stepKeys = 1000

// Count counts objects that are older than the usage counts of this cluster. It stops after about a
// second, and reports whether everything has been counted. Only the leader can call it.
func Count(ctx context.Context, node *raftnode.Node) (complete bool, err error) {
	for began := time.Now(); time.Since(began) < time.Second; {
		op := &ompb.CountUsage{Limit: stepKeys}
		resp, err := node.Change(ctx, ompb.New(op))
		if err != nil || !resp.GetUsage().GetIncomplete() {
			return err == nil, err
		}
	}
	return false, nil
}

// Collector exports the usage and the limits of every bucket. It reads one row for each bucket when
// Prometheus asks.
type Collector struct{ Node *raftnode.Node }

func describe(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("ozone_om_bucket_"+name, help, []string{"volume", "bucket"}, nil)
}

// Describe implements prometheus.Collector. It sends nothing, because the metrics depend on the
// buckets.
func (c Collector) Describe(chan<- *prometheus.Desc) {}

func (c Collector) Collect(out chan<- prometheus.Metric) {
	size := describe("bytes", "Size of all versions in the bucket and of the parts of its unfinished uploads, without "+
		"replicas.")
	objects := describe("objects", "Versions in the bucket, without delete markers.")
	quota := describe("quota_bytes", "Limit of the bucket's size, if it has one.")
	quotaObjects := describe("quota_objects", "Limit of the bucket's objects, if it has one.")
	err := c.Node.View(func(tx *table.Txn) error {
		for _, b := range table.Buckets.Scan(tx, nil, nil) {
			u := state.BucketUsage(tx, b)
			gauge := func(d *prometheus.Desc, n uint64) {
				out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(n), b.Volume, b.Name)
			}
			gauge(size, u.Bytes)
			gauge(objects, u.Objects)
			if u.QuotaBytes > 0 {
				gauge(quota, u.QuotaBytes)
			}
			if u.QuotaObjects > 0 {
				gauge(quotaObjects, u.QuotaObjects)
			}
		}
		return nil
	})
	if err != nil {
		out <- prometheus.NewInvalidMetric(size, err)
	}
}
