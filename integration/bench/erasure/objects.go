package erasure

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// smallPerLarge is the number of small objects that are written after each large one.
const smallPerLarge = 50

// fill stops the replication manager, writes objects to a new bucket, and closes their containers.
func (c *cluster) fill(ctx context.Context, bucket, scheme string, bytes uint64) error {
	_, err := c.om.CreateBucket(ctx, client.CreateBucketOptions{Volume: "bench", Bucket: bucket, S3: true, Scheme: scheme})
	if err = errors.Join(err, c.om.RunReplication(ctx, false)); err != nil {
		return err
	}
	load, body := meter.NewLoad(c.Endpoint+"/"+bucket+"/", 1), make([]byte, meter.Large)
	defer load.HTTP.CloseIdleConnections()
	c.keys = map[int][]string{}
	for i := range max(bytes/meter.Large, 1) * (smallPerLarge + 1) {
		key, size := fmt.Sprint(i), meter.Small
		if i%(smallPerLarge+1) == 0 {
			size = meter.Large
		}
		if err := load.Put(ctx, key, body[:size]); err != nil {
			return err
		}
		c.keys[size] = append(c.keys[size], key)
	}
	containers, _, err := c.om.ListContainers(ctx, 0, 0)
	for _, container := range containers {
		if container.State == dnpb.ContainerState_OPEN {
			err = errors.Join(err, c.om.CloseContainer(ctx, container.Id))
		}
	}
	if err != nil {
		return err
	}
	return c.await(ctx, func(r client.ReplicationReport) bool { return r.ByState["CLOSED"] >= uint64(len(containers)) })
}

// speed is the result of reading for a while.
type speed struct {
	rate float64 // requests per second
	p99  float64 // seconds
}

// read reads objects in turn: large ones with one caller, small ones with eight.
func (c *cluster) read(ctx context.Context, bucket string, keys []string, size int, d time.Duration) (speed, error) {
	load := meter.NewLoad(c.Endpoint+"/"+bucket+"/", 8)
	defer load.HTTP.CloseIdleConnections()
	if size == meter.Large {
		load.Callers = 1
	}
	var mu sync.Mutex
	var times []float64
	rate, err := load.Rate(ctx, d, func(ctx context.Context, n int64) error {
		began := time.Now()
		err := load.Get(ctx, keys[int(n)%len(keys)], int64(size))
		mu.Lock()
		defer mu.Unlock()
		times = append(times, time.Since(began).Seconds())
		return err
	})
	if err != nil {
		return speed{}, err
	}
	slices.Sort(times)
	return speed{rate, times[len(times)*99/100]}, nil
}

// group has objects of one size.
type group struct {
	size int
	keys []string
}

// firstShard returns the datanode with the first data shard of an encoded object.
func (c *cluster) firstShard(ctx context.Context) (*harness.Process, error) {
	o, err := c.om.GetObject(ctx, client.KeyRef{BucketRef: client.S3Bucket(encoded), Key: c.keys[meter.Large][0]}, "")
	if err != nil {
		return nil, err
	}
	locations, err := o.Locations(ctx)
	if err != nil {
		return nil, err
	}
	resp, err := c.raw.Submit(ctx, ompb.New(&ompb.GetContainer{Container: locations[0].Container}))
	if err != nil {
		return nil, err
	}
	return c.process(ctx, resp.GetContainer().GetNodes()[0])
}
