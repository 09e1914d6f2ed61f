// Package usage reports the size and the quota of buckets, as metrics and for the status. Package state
// keeps the counts.
package usage

import (
	"cmp"
	"slices"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// maxBuckets have metrics of their own. Each collection compares them with as many others.
const maxBuckets = 1000

// Collector exports the size of all buckets together, and the usage and the limits of the 1,000 largest.
type Collector struct {
	Node *raftnode.Node

	mu      sync.Mutex
	largest [][]byte // row keys
	next    []byte   // the row key at which the search for larger buckets goes on
}

// buckets returns the buckets that get metrics of their own, with their usage. Reading all buckets would cost too much.
// So each call compares the largest ones so far with the next maxBuckets rows of the table, and over several calls
// finds the largest of all.
func (c *Collector) buckets(tx *table.Txn) (list []*ompb.BucketInfo) {
	c.mu.Lock()
	defer c.mu.Unlock()
	found := map[uint64]bool{}
	from := c.next
	add := func(b *ompb.BucketInfo) {
		if b != nil && !found[b.Id] {
			found[b.Id] = true
			b.Usage = state.BucketUsage(tx, b)
			list = append(list, b)
		}
	}
	c.next = nil
	for key, b := range table.Buckets.Scan(tx, nil, from) {
		if len(list) == maxBuckets {
			c.next = slices.Clone(key)
			break
		}
		add(b)
	}
	scanned := len(list)
	for _, key := range c.largest {
		add(table.Buckets.Get(tx, key))
	}
	// Move the earlier winners to the front, so that the stable sort prefers them among equally large buckets.
	list = slices.Concat(list[scanned:], list[:scanned])
	slices.SortStableFunc(list, func(a, b *ompb.BucketInfo) int { return cmp.Compare(b.Usage.Bytes, a.Usage.Bytes) })
	list = list[:min(len(list), maxBuckets)]
	c.largest = nil
	for _, b := range list {
		c.largest = append(c.largest, table.BucketKey(b.Volume, b.Name))
	}
	return list
}

func describe(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("ozone_om_bucket_"+name, help, []string{"volume", "bucket"}, nil)
}

// Describe implements prometheus.Collector. It sends nothing, because the metrics depend on the
// buckets.
func (c *Collector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c *Collector) Collect(out chan<- prometheus.Metric) {
	size := describe("bytes", "Size of all versions in the bucket and of the parts of its unfinished uploads, without "+
		"replicas.")
	objects := describe("objects", "Versions in the bucket, without delete markers.")
	quota := describe("quota_bytes", "Limit of the bucket's size, if it has one.")
	quotaObjects := describe("quota_objects", "Limit of the bucket's objects, if it has one.")
	err := c.Node.View(func(tx *table.Txn) error {
		bytes, versions := state.TotalUsage(tx)
		for name, n := range map[string]uint64{"bytes": bytes, "objects": versions} {
			total := prometheus.NewDesc("ozone_om_stored_"+name, "The sum of all buckets.", nil, nil)
			out <- prometheus.MustNewConstMetric(total, prometheus.GaugeValue, float64(n))
		}
		for _, b := range c.buckets(tx) {
			u := b.Usage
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
