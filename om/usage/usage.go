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

// largestBuckets returns the largest buckets found so far, at most maxBuckets, with their usage.
//
// Reading all buckets for every scrape would cost too much. So each call reads only the next page of the bucket table,
// and lets that page compete with the result of the previous call. After a full pass, the largest buckets have won.
func (c *Collector) largestBuckets(tx *table.Txn) []*ompb.BucketInfo {
	c.mu.Lock()
	defer c.mu.Unlock()

	page := c.scanNextPage(tx)
	previousWinners := c.previousLargestExcept(tx, page) // a bucket that is also on the page must not compete twice
	// The previous winners come first, so that they win ties in the stable sort. Otherwise equally large buckets would
	// take turns, and their metrics would come and go.
	candidates := slices.Concat(previousWinners, page)
	for _, bucket := range candidates {
		bucket.Usage = state.BucketUsage(tx, bucket)
	}
	largestFirst := func(a, b *ompb.BucketInfo) int { return cmp.Compare(b.Usage.Bytes, a.Usage.Bytes) }
	slices.SortStableFunc(candidates, largestFirst)
	winners := candidates[:min(len(candidates), maxBuckets)]

	c.largest = nil
	for _, bucket := range winners {
		c.largest = append(c.largest, table.BucketKey(bucket.Volume, bucket.Name))
	}
	return winners
}

// scanNextPage returns up to maxBuckets rows of the bucket table, beginning where the previous call stopped. After the
// last page, the next call starts over. c.mu must be held.
func (c *Collector) scanNextPage(tx *table.Txn) (page []*ompb.BucketInfo) {
	from := c.next
	c.next = nil
	for key, bucket := range table.Buckets.Scan(tx, nil, from) {
		if len(page) == maxBuckets {
			c.next = slices.Clone(key)
			break
		}
		page = append(page, bucket)
	}
	return page
}

// previousLargestExcept reads the buckets that were the largest at the previous scrape. It leaves out those in except,
// and those that have been deleted since. c.mu must be held.
func (c *Collector) previousLargestExcept(tx *table.Txn, except []*ompb.BucketInfo) (buckets []*ompb.BucketInfo) {
	excluded := map[uint64]bool{}
	for _, bucket := range except {
		excluded[bucket.Id] = true
	}
	for _, key := range c.largest {
		if bucket := table.Buckets.Get(tx, key); bucket != nil && !excluded[bucket.Id] {
			buckets = append(buckets, bucket)
		}
	}
	return buckets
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
		for _, b := range c.largestBuckets(tx) {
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
