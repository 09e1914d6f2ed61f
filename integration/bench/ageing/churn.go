package ageing

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/lifecycle"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
	"github.com/mini-ozone/mini-ozone/integration/harness"
)

const (
	bucket    = "ageing"
	smallKeys = 2000
	largeKeys = 5
	partSize  = 5 << 20
)

// churn changes a bucket whose size stays about the same.
type churn struct {
	s3        *minio.Client
	random    []byte            // each object is a section of it
	want      map[string][]byte // the objects that do not expire
	steps     int
	written   int       // bytes
	latencies []float64 // of small PUTs, in milliseconds
}

func newChurn(ctx context.Context, server *harness.Store) (*churn, error) {
	if err := meter.MakeBucket(ctx, server.Endpoint, bucket); err != nil {
		return nil, err
	}
	s3, err := minio.New(strings.TrimPrefix(server.Endpoint, "http://"),
		&minio.Options{Region: "us-east-1", MaxRetries: 1})
	if err != nil {
		return nil, err
	}
	c := &churn{s3: s3, random: make([]byte, 2*partSize), want: map[string][]byte{}}
	_, _ = rand.NewChaCha8([32]byte{}).Read(c.random) // never fails
	return c, s3.SetBucketLifecycle(ctx, bucket, &lifecycle.Configuration{Rules: []lifecycle.Rule{{
		ID: "tmp", Status: "Enabled", RuleFilter: lifecycle.Filter{Prefix: "tmp/"},
		Expiration: lifecycle.Expiration{Days: 1},
	}}})
}

// step changes one object.
func (c *churn) step(ctx context.Context) error {
	c.steps++
	key, size := fmt.Sprint("small/", rand.IntN(smallKeys)), 1<<10<<rand.IntN(8)
	switch {
	case c.steps%500 == 0:
		key, size = fmt.Sprint("large/", rand.IntN(largeKeys)), partSize+1<<20
	case c.steps%5 == 0:
		key = fmt.Sprint("tmp/", c.steps)
	case c.steps%5 == 1:
		delete(c.want, key)
		return c.s3.RemoveObject(ctx, bucket, key, minio.RemoveObjectOptions{})
	}
	body := c.random[rand.IntN(1<<20):][:size]
	c.written += size
	if !strings.HasPrefix(key, "tmp/") {
		c.want[key] = body
	}
	began := time.Now()
	_, err := c.s3.PutObject(ctx, bucket, key, bytes.NewReader(body), int64(size),
		minio.PutObjectOptions{PartSize: partSize, DisableContentSha256: true})
	if size < partSize {
		c.latencies = append(c.latencies, time.Since(began).Seconds()*1000)
	}
	return err
}

// verify reads the objects that do not expire, and returns the size of all.
func (c *churn) verify(ctx context.Context) (live int, err error) {
	for key, want := range c.want {
		object, err := c.s3.GetObject(ctx, bucket, key, minio.GetObjectOptions{})
		if err != nil {
			return 0, err
		}
		got, err := io.ReadAll(object)
		_ = object.Close()
		if err != nil || !bytes.Equal(got, want) {
			return 0, fmt.Errorf("%s has other bytes than were written: %v", key, err)
		}
	}
	for object := range c.s3.ListObjectsIter(ctx, bucket, minio.ListObjectsOptions{Recursive: true}) {
		if object.Err != nil {
			return 0, object.Err
		}
		live += int(object.Size)
	}
	return live, nil
}
