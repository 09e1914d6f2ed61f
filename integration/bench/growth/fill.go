package growth

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/dustin/go-humanize"
	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// writers is the number of keys that are written concurrently. Large log entries are cheaper.
const writers = 1024

// storeWith returns the data directory of a store that has a number of keys. Unless an earlier run has left one in the
// folder stores, it fills a copy of the store with have keys.
func storeWith(ctx context.Context, stores string, have, keys int) (string, error) {
	dir := filepath.Join(stores, strconv.Itoa(keys))
	if _, err := os.Stat(dir); err == nil {
		return dir, nil
	}
	unfinished := dir + ".unfinished"
	if err := errors.Join(os.RemoveAll(unfinished), os.MkdirAll(stores, 0o755)); err != nil {
		return "", err
	}
	if have > 0 {
		if err := copyStore(ctx, filepath.Join(stores, strconv.Itoa(have)), unfinished); err != nil {
			return "", err
		}
	}
	if err := fill(ctx, unfinished, have, keys); err != nil {
		return "", err
	}
	return dir, os.Rename(unfinished, dir)
}

// copyStore copies the data directory of a stopped store, with its hard links and the holes in its files.
func copyStore(ctx context.Context, from, to string) error {
	if output, err := exec.CommandContext(ctx, "cp", "-a", from, to).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, output)
	}
	return nil
}

// fill adds empty objects until the bucket has all keys below to. It runs the store in this
// process, because that needs neither HTTP nor the network.
func fill(ctx context.Context, dir string, from, to int) error {
	c, err := standalone.Start(ctx, standalone.Options{DataDir: dir})
	if err != nil {
		return err
	}
	if from == 0 {
		if err := meter.NewLoad(c.Endpoint()+"/"+bucket, 1).Put(ctx, "", nil); err != nil {
			return errors.Join(err, c.Close())
		}
	}
	var next atomic.Int64
	next.Store(int64(from))
	g, ctx := errgroup.WithContext(ctx)
	for range writers {
		g.Go(func() error {
			for n := int(next.Add(1) - 1); n < to; n = int(next.Add(1) - 1) {
				if err := putEmpty(ctx, c.Client(), keyName(n)); err != nil {
					return err
				}
				if (n+1)%1_000_000 == 0 {
					fmt.Fprintf(os.Stderr, "%s %s keys\n", time.Now().Format(time.TimeOnly), humanize.Comma(int64(n+1)))
				}
			}
			return nil
		})
	}
	return errors.Join(g.Wait(), c.Close())
}

// putEmpty writes an empty object. It tries three times, so that a stall of the machine does not end hours of work.
func putEmpty(ctx context.Context, c *client.Client, key string) (err error) {
	ref := client.KeyRef{BucketRef: client.S3Bucket(bucket), Key: key}
	for range 3 {
		if _, err = c.PutObject(ctx, ref, new(bytes.Reader), client.PutOptions{Finish: empty}); err == nil {
			return nil
		}
		fmt.Fprintln(os.Stderr, "growth:", err)
	}
	return err
}

// empty returns the properties of an empty body.
func empty(int64) (client.Digests, error) {
	return client.Digests{ETag: "d41d8cd98f00b204e9800998ecf8427e"}, nil
}
