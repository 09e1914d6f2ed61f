// Package erasure measures erasure coding beside replicas, in one cluster of processes: the space, the speed of reads
// with all shards and without one, the speed of converting and rebuilding, and what clients lose meanwhile.
//
//	bench erasure [-bin bin] [-scheme rs-4-2-1024k] [-size 512MiB] [-rounds 3] [-time 1s]
//
// Copies and conversions run without their usual limit of bytes per second.
package erasure

import (
	"context"
	"flag"
	"fmt"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
	"github.com/mini-ozone/mini-ozone/internal/client"
)

// The buckets. Both get the same objects.
const (
	replicated = "replicated"
	encoded    = "encoded"
)

// benchmark has the options and the cluster.
type benchmark struct {
	*cluster
	scheme client.Scheme
	size   uint64 // of the large objects in a bucket
	rounds int
	length time.Duration
	copied float64 // bytes per second when replicas are copied
}

// Run runs the benchmark with the arguments of its subcommand.
func Run(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet("erasure", flag.ExitOnError)
	var b benchmark
	bin := flags.String("bin", "bin", "directory with the programs")
	scheme := flags.String("scheme", "rs-4-2-1024k", "scheme of erasure coding")
	size := flags.String("size", "512MiB", "data in each of the two buckets")
	flags.IntVar(&b.rounds, "rounds", 3, "rounds of reads; the medians count")
	flags.DurationVar(&b.length, "time", 500*time.Millisecond, "length of a round")
	_ = flags.Parse(args) // exits after an error
	return b.run(ctx, *bin, *scheme, *size)
}

func (b *benchmark) run(ctx context.Context, bin, scheme, size string) (err error) {
	var ok bool
	if b.scheme, ok = client.ParseScheme(scheme); !ok {
		return fmt.Errorf("invalid scheme %q", scheme)
	}
	if b.size, err = humanize.ParseBytes(size); err != nil {
		return err
	}
	if b.cluster, err = launch(ctx, bin, b.scheme.Shards()+1); err != nil {
		return err
	}
	defer b.stop()
	for _, step := range []func(context.Context) error{
		b.copyReplicas, b.write, b.readHealthy, b.readDegraded, b.encodeUnderLoad, b.rebuild,
	} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// copyReplicas measures how fast the replicas of a lost datanode are replaced.
func (b *benchmark) copyReplicas(ctx context.Context) error {
	if err := b.fill(ctx, replicated, client.SchemeNone, b.size); err != nil {
		return err
	}
	bytes, took, err := b.replaceDatanode(ctx)
	b.copied = float64(bytes) / took.Seconds()
	fmt.Printf("copying replicas: %s in %.2f s, %.0f MB/s\n", humanize.IBytes(bytes), took.Seconds(), b.copied/1e6)
	return err
}

func (b *benchmark) write(ctx context.Context) error {
	if err := b.fill(ctx, encoded, b.scheme.String(), b.size); err != nil {
		return err
	}
	report, err := b.om.Replication(ctx)
	if err != nil {
		return err
	}
	space, err := b.spaceOfShards()
	fmt.Printf("space of %s, with indexes: %.3f times the data\n", b.scheme, float64(space)/float64(report.Encoding.Encoded.Bytes))
	return err
}

func (b *benchmark) printSpeed(what string, bytes uint64, took time.Duration) {
	rate := float64(bytes) / took.Seconds()
	fmt.Printf("%s: %s in %.2f s, %.0f MB/s, %.2f times as fast as copying\n", what, humanize.IBytes(bytes), took.Seconds(),
		rate/1e6, rate/b.copied)
}

func (b *benchmark) readHealthy(ctx context.Context) error {
	for _, size := range []int{meter.Large, meter.Small} {
		var ratios, rates []float64
		for range b.rounds {
			first, err := b.read(ctx, replicated, b.keys[size], size, b.length)
			if err != nil {
				return err
			}
			second, err := b.read(ctx, encoded, b.keys[size], size, b.length)
			if err != nil {
				return err
			}
			ratios, rates = append(ratios, second.rate/first.rate), append(rates, second.rate)
		}
		fmt.Printf("GET of %s, encoded: %.1f/s, %.2f times as fast as replicated\n", humanize.IBytes(uint64(size)),
			meter.Median(rates), meter.Median(ratios))
	}
	return nil
}

// readDegraded reads the same objects before and after the loss of a datanode with a data shard.
func (b *benchmark) readDegraded(ctx context.Context) error {
	if err := b.om.RunReplication(ctx, false); err != nil {
		return err
	}
	groups := []group{{meter.Large, b.keys[meter.Large]}, {meter.Small, b.keys[meter.Small]}}
	victim, err := b.firstShard(ctx)
	if err != nil {
		return err
	}
	before, err := b.readGroups(ctx, groups)
	if err != nil {
		return err
	}
	victim.Kill()
	after, err := b.readGroups(ctx, groups)
	if err != nil {
		return err
	}
	for i, g := range groups {
		fmt.Printf("GET of %s, without a datanode: %.1f/s, %.2f times as fast as with all shards; p99 %.2f times as long\n",
			humanize.IBytes(uint64(g.size)), after[i].rate, after[i].rate/before[i].rate, after[i].p99/before[i].p99)
	}
	return b.restart(ctx, victim)
}

// readGroups returns the medians for each group.
func (b *benchmark) readGroups(ctx context.Context, groups []group) (medians []speed, err error) {
	for _, g := range groups {
		var rates, p99s []float64
		for range b.rounds {
			s, err := b.read(ctx, encoded, g.keys, g.size, b.length)
			if err != nil {
				return nil, err
			}
			rates, p99s = append(rates, s.rate), append(p99s, s.p99)
		}
		medians = append(medians, speed{meter.Median(rates), meter.Median(p99s)})
	}
	return medians, nil
}

// encodeUnderLoad converts the bucket with replicas while clients read the other one.
func (b *benchmark) encodeUnderLoad(ctx context.Context) error {
	small := []group{{keys: b.keys[meter.Small], size: meter.Small}}
	before, err := b.readGroups(ctx, small)
	if err != nil {
		return err
	}
	change := client.BucketChange{ReplicationConfig: &client.ReplicationConfig{Scheme: b.scheme.String()}}
	if _, err := b.om.SetBucket(ctx, client.S3Bucket(replicated), change, ""); err != nil {
		return err
	}
	begun := func(r client.ReplicationReport) bool { return r.Encoding.WaitingFor["turn"] > 0 }
	if err := b.repair(ctx, begun); err != nil {
		return err
	}
	during, err := b.readGroups(ctx, small)
	if err != nil {
		return err
	}
	left, err := b.om.Replication(ctx)
	if err != nil {
		return err
	}
	fmt.Printf("GET of 4 KiB while data are converted: %.2f times as fast as before; %d containers were still waiting\n",
		during[0].rate/before[0].rate, left.Encoding.Waiting.Containers)
	return b.repair(ctx, func(r client.ReplicationReport) bool {
		return r.Encoding.Waiting.Containers == 0
	})
}

// rebuild measures how fast the shards of a lost datanode are rebuilt. Each needs as many bytes as its container has.
func (b *benchmark) rebuild(ctx context.Context) error {
	bytes, took, err := b.replaceDatanode(ctx)
	if err == nil {
		b.printSpeed("rebuilding, by the bytes that are read", bytes, took)
	}
	return err
}
