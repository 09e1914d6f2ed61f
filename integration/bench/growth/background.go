package growth

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

const (
	deletions = 100_000 // objects of one byte that are written and deleted
	parts     = 10_000  // of the object in which ranges are read
)

// background has the measurements of the work that follows many changes.
type background struct {
	backupAge time.Duration // from the last deletion until the next file of the backup of the metadata
	freed     time.Duration // processor time for each block
	firstKey  time.Duration // median time of a listing of the emptied folder
	rangeGet  time.Duration // median time of a GET of one part
}

// measure fills a folder, empties it, and watches what follows.
func (b *background) measure(ctx context.Context, s *store) error {
	folder := fmt.Sprintf("%08x/deleted/", rand.Uint32())
	url := s.Endpoint + "/" + bucket + "/"
	if err := writeAndDelete(ctx, s, folder); err != nil {
		return err
	}
	g, both := errgroup.WithContext(ctx)
	g.Go(func() error { return b.awaitBackup(both, s) })
	g.Go(func() error { return b.awaitFreeing(both, s) })
	err := g.Wait()
	if err != nil {
		return err
	}
	list := meter.NewLoad(url, 1)
	b.firstKey, err = medianTime(func() error { return list.Get(ctx, "?list-type=2&max-keys=1&prefix="+folder, 0) })
	if err != nil {
		return err
	}
	return b.readRanges(ctx, url+folder+"parts")
}

func writeAndDelete(ctx context.Context, s *store, folder string) error {
	const callers = 64
	load := meter.NewLoad(s.Endpoint+"/"+bucket+"/", callers)
	objects := make(chan minio.ObjectInfo, deletions)
	var g errgroup.Group
	g.SetLimit(callers)
	for n := range deletions {
		key := folder + strconv.Itoa(n)
		objects <- minio.ObjectInfo{Key: key}
		g.Go(func() error { return load.Put(ctx, key, []byte{1}) })
	}
	close(objects)
	c, err := minio.New(strings.TrimPrefix(s.Endpoint, "http://"),
		&minio.Options{Creds: credentials.NewStaticV4("any", "any", "")})
	if err = errors.Join(err, g.Wait()); err != nil {
		return err
	}
	for failed := range c.RemoveObjects(ctx, bucket, objects, minio.RemoveObjectsOptions{}) {
		err = failed.Err
	}
	return err
}

// awaitBackup waits for the next file of the datanode's backup of om.
func (b *background) awaitBackup(ctx context.Context, s *store) error {
	changed := time.Now()
	return await(ctx, "the backup of the metadata", time.Second/4, func() (bool, error) {
		bases, _ := filepath.Glob(s.dir + "/datanode-1/om-backup/*.ozbackup") // the patterns are valid
		changes, _ := filepath.Glob(s.dir + "/datanode-1/om-backup/*.changes/*.ozbackup")
		for _, name := range append(changes, bases...) {
			if info, err := os.Stat(name); err == nil {
				b.backupAge = max(b.backupAge, info.ModTime().Sub(changed))
			}
		}
		return b.backupAge > 0, nil
	})
}

// awaitFreeing takes the processor time of the whole store until no block is left to delete. That includes whatever else
// it does meanwhile, such as compactions and the backup.
func (b *background) awaitFreeing(ctx context.Context, s *store) error {
	due := time.Now().Add(grace + time.Second)
	before, err := processorTime(s.Server.PID())
	if err != nil {
		return err
	}
	return await(ctx, "the deletion of all blocks", 2*time.Second, func() (bool, error) {
		backlog, err := metric(s.web, `ozone_om_task_backlog_seconds{task="delete freed blocks"}`)
		after, failed := processorTime(s.Server.PID())
		b.freed = (after - before) / deletions
		return backlog == 0 && time.Now().After(due), errors.Join(err, failed)
	})
}

// readRanges makes an object of many parts, by appends because those may be small, and reads single parts.
func (b *background) readRanges(ctx context.Context, url string) (err error) {
	s3 := s3raw.New(url)
	for n := range parts {
		r := s3.Do(ctx, http.MethodPut, "", []byte("x"), "X-Amz-Write-Offset-Bytes", strconv.Itoa(n))
		if err := r.Expect(http.StatusOK); err != nil {
			return err
		}
	}
	b.rangeGet, err = medianTime(func() error {
		part := fmt.Sprintf("bytes=%d-%[1]d", rand.IntN(parts))
		return s3.Do(ctx, http.MethodGet, "", nil, "Range", part).Expect(http.StatusPartialContent)
	})
	return err
}

func medianTime(do func() error) (time.Duration, error) {
	var times []float64
	for range 201 {
		began := time.Now()
		if err := do(); err != nil {
			return 0, err
		}
		times = append(times, float64(time.Since(began)))
	}
	return time.Duration(meter.Median(times)), nil
}
