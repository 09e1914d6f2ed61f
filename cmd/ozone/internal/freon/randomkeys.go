package freon

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/freon/load"
	"github.com/mini-ozone/mini-ozone/internal/client"
)

// tree holds the flags of randomkeys. It numbers the volumes, buckets and keys that they describe.
type tree struct {
	volumes, buckets, keys int64 // total; per volume; per bucket
	size                   int64
	copies                 string
	prefix                 string // in all names
	threads                int
	validate, asJSON       bool
}

func newRandomKeysCommand(s *cli.Session) *cobra.Command {
	var t tree
	cmd := &cobra.Command{
		Use: "randomkeys", Aliases: []string{"rk"},
		Short: "Create volumes, buckets and keys, and verify them",
		Long: `Create volumes, buckets in each volume and keys in each bucket, all under new names. With
--validate-writes all keys are read back.

  ozone freon randomkeys --num-of-volumes 1 --num-of-buckets 1 --num-of-keys 1000
  ozone freon rk --num-of-keys 100 --validate-writes

Ozone's own numbers (10 volumes of 1000 buckets of 500000 keys) fill a small
cluster; here the defaults are small.`,
		RunE: s.OnCluster(func(ctx context.Context, c cli.Cluster, _ []string) error {
			return t.run(ctx, s, c)
		}),
	}
	f := cmd.Flags()
	cli.PositiveFlag(f, &t.volumes, "num-of-volumes", "", 5, "number of volumes, `N`")
	cli.PositiveFlag(f, &t.buckets, "num-of-buckets", "", 5, "number of buckets in each volume, `N`")
	cli.PositiveFlag(f, &t.keys, "num-of-keys", "", 20, "number of keys in each bucket, `N`")
	f.Var(sizeValue(&t.size), "key-size", "`size` of a key, such as 4096, 10KB or 64MB")
	f.BoolVar(&t.validate, "validate-writes", false, "read every key back and compare")
	cli.PositiveFlag(f, &t.threads, "num-of-threads", "t", 10, "number of concurrent operations, `N`")
	f.StringVarP(&t.prefix, "prefix", "p", "", "`text` in all names (default: random)")
	f.BoolVar(&t.asJSON, "json", false, "print a JSON object")
	copiesFlag(f, &t.copies)
	f.SetNormalizeFunc(olderNames)
	return cmd
}

// olderNames accepts the names that the flags have in Ozone's tutorials.
func olderNames(_ *pflag.FlagSet, name string) pflag.NormalizedName {
	return pflag.NormalizedName(cmp.Or(map[string]string{
		"numOfVolumes": "num-of-volumes", "numOfBuckets": "num-of-buckets", "numOfKeys": "num-of-keys",
		"numOfThreads": "num-of-threads", "keySize": "key-size", "validateWrites": "validate-writes",
		"factor": "replication",
	}[name], name))
}

func (t *tree) run(ctx context.Context, s *cli.Session, c cli.Cluster) error {
	t.prefix = cmp.Or(t.prefix, load.RandomPrefix())
	r := t.create(ctx, s, c)
	if t.asJSON {
		return cmp.Or(cli.PrintJSON(s.Out, r.json(t)), r.err)
	}
	return cmp.Or(r.print(s.Out, t), r.err)
}

// create creates the volumes, the buckets and the keys, and may validate them. A phase that fails is the last one.
func (t *tree) create(ctx context.Context, s *cli.Session, c cli.Cluster) *treeReport {
	r := &treeReport{}
	content := load.NewContent(t.size)
	start := time.Now()
	phase := func(report *load.Report, name string, count int64, task load.Task) {
		if r.err == nil {
			*report = measure(ctx, s, load.Options{Tests: count, Threads: t.threads}, name, task)
			r.err = report.Err
		}
	}
	phase(&r.volumes, "volumes", t.volumes, func(ctx context.Context, n int64) (int64, error) {
		return 0, c.CreateVolume(ctx, t.volume(n), "")
	})
	phase(&r.buckets, "buckets", t.volumes*t.buckets, func(ctx context.Context, n int64) (int64, error) {
		ref := t.bucket(n)
		_, err := c.CreateBucket(ctx, client.CreateBucketOptions{Volume: ref.Volume, Bucket: ref.Bucket})
		return 0, err
	})
	keys := t.volumes * t.buckets * t.keys
	phase(&r.keys, "keys", keys, func(ctx context.Context, n int64) (int64, error) {
		return putKey(ctx, c, t.key(n), content, t.copies)
	})
	if t.validate {
		phase(&r.validated, "validated keys", keys, func(ctx context.Context, n int64) (int64, error) {
			return verifyKey(ctx, c, t.key(n), content)
		})
	}
	r.elapsed = time.Since(start)
	return r
}

func (t *tree) volume(n int64) string { return fmt.Sprintf("vol-%d-%s", n, t.prefix) }

// bucket returns the n-th bucket over all volumes. Its name is unique.
func (t *tree) bucket(n int64) client.BucketRef {
	return client.BucketRef{
		Volume: t.volume(n / t.buckets),
		Bucket: fmt.Sprintf("bucket-%d-%s", n, t.prefix),
	}
}

// key returns the n-th key over all buckets.
func (t *tree) key(n int64) client.KeyRef {
	return client.KeyRef{BucketRef: t.bucket(n / t.keys), Key: fmt.Sprintf("key-%d-%s", n, t.prefix)}
}
