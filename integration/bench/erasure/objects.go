package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/client"
	"github.com/mini-ozone/mini-ozone/integration"
	"github.com/mini-ozone/mini-ozone/integration/bench"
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
	load, body := bench.NewLoad(c.Endpoint+"/"+bucket+"/", 1), make([]byte, bench.Large)
	defer load.Client.CloseIdleConnections()
	c.keys = map[int][]string{}
	for i := range max(bytes/bench.Large, 1) * (smallPerLarge + 1) {
		key, size := fmt.Sprint(i), bench.Small
		if i%(smallPerLarge+1) == 0 {
			size = bench.Large
		}
		if err := load.Put(ctx, key, body[:size]); err != nil {
			return err
		}
		c.keys[size] = append(c.keys[size], key)
	}
	containers, _, err := c.om.ListContainers(ctx, 0, 0)
	for _, container := range containers {
		if container.State == "OPEN" {
			err = errors.Join(err, c.om.CloseContainer(ctx, container.ID))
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
	load := bench.NewLoad(c.Endpoint+"/"+bucket+"/", 8)
	defer load.Client.CloseIdleConnections()
	if size == bench.Large {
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
	name string
	size int
	keys []string
}

// groupByHome chooses a datanode, if possible one with large and small objects. It groups the encoded objects by
// whether they begin in one of its shards.
func (c *cluster) groupByHome(ctx context.Context) (_ *integration.Process, groups []group, err error) {
	homes, hasSmall, victim := map[string]string{}, map[string]bool{}, ""
	for _, size := range []int{bench.Small, bench.Large} {
		for _, key := range c.keys[size] {
			if homes[key], err = c.home(ctx, key); err != nil {
				return nil, nil, err
			}
			if size == bench.Small {
				hasSmall[homes[key]] = true
			} else if !hasSmall[victim] {
				victim = homes[key]
			}
		}
	}
	for _, size := range []int{bench.Large, bench.Small} {
		lost, others := group{name: "in the lost shard", size: size}, group{name: "in other shards", size: size}
		for _, key := range c.keys[size] {
			if homes[key] == victim {
				lost.keys = append(lost.keys, key)
			} else {
				others.keys = append(others.keys, key)
			}
		}
		groups = append(groups, lost, others)
	}
	p, err := c.process(ctx, victim)
	return p, slices.DeleteFunc(groups, func(g group) bool { return len(g.keys) == 0 }), err
}

// home returns the datanode with the shard in which an encoded object begins.
func (c *cluster) home(ctx context.Context, key string) (string, error) {
	o, err := c.om.GetObject(ctx, client.KeyRef{BucketRef: client.S3Bucket(encoded), Key: key}, "")
	if err != nil {
		return "", err
	}
	at := o.Locations()[0]
	op := &ompb.GetContainer{Container: at.Container}
	resp, err := c.raw.Submit(ctx, ompb.New(op))
	if err != nil {
		return "", err
	}
	after, _ := slices.BinarySearch(resp.GetContainer().GetEncoding().GetFirstBlocks(), at.Local+1)
	return resp.GetContainer().GetNodes()[max(after-1, 0)], nil
}
