// Package convert measures the first start on a folder of MinIO, beside "mc mirror" from the running MinIO.
//
//	bench convert -small 1000000 -large 0 -mirror=false
package convert

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

const (
	bucket    = "bench"
	originals = 200 // how many small objects MinIO writes itself
)

// run is one measurement.
type run struct {
	ozone       string
	withMirror  bool
	count, size int
}

// Run runs the benchmark with the arguments of its subcommand.
func Run(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet("convert", flag.ExitOnError)
	ozone := flags.String("ozone", "bin/ozone", "the program")
	small := flags.Int("small", 100_000, "objects of 4 KiB, all in one folder")
	large := flags.Int("large", 32, "objects of 64 MiB")
	withMirror := flags.Bool("mirror", true, `also measure "mc mirror"`)
	_ = flags.Parse(args) // exits after an error
	for _, r := range []run{{*ozone, *withMirror, *large, meter.Large}, {*ozone, *withMirror, *small, meter.Small}} {
		if r.count == 0 {
			continue
		}
		if err := r.measure(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (r run) measure(ctx context.Context) error {
	dir, err := os.MkdirTemp("", "bench-convert-*")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	source, err := meter.StartStore(ctx, "minio", dir)
	if err != nil {
		return err
	}
	err = r.fill(ctx, source, dir)
	if err == nil && r.withMirror {
		err = r.mirror(ctx, source)
	}
	if err := errors.Join(err, source.Close()); err != nil {
		return err
	}
	return r.convert(ctx, dir)
}

// fill creates the objects. A small one lies wholly in its xl.meta, which does not name the key, so a link copies it.
func (r run) fill(ctx context.Context, source *harness.Store, dir string) error {
	if err := meter.MakeBucket(ctx, source.Endpoint, bucket); err != nil {
		return err
	}
	load := meter.NewLoad(source.Endpoint+"/"+bucket+"/", 1)
	body := make([]byte, r.size)
	key := func(n int) string { return fmt.Sprintf("object-%09d", n) }
	file := func(n int) string { return filepath.Join(dir, bucket, key(n), "xl.meta") }
	for n := range r.count {
		var err error
		if n < originals || r.size == meter.Large {
			rand.Read(body)
			err = load.Put(ctx, key(n), body)
		} else {
			err = errors.Join(ctx.Err(), os.Mkdir(filepath.Dir(file(n)), 0o700), os.Link(file(n%originals), file(n)))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (r run) mirror(ctx context.Context, source *harness.Store) error {
	target, err := meter.StartStore(ctx, r.ozone, meter.Folders(1))
	if err != nil {
		return err
	}
	defer target.Close()
	if err := meter.MakeBucket(ctx, target.Endpoint, bucket); err != nil {
		return err
	}
	withKeys := strings.NewReplacer("://", "://"+harness.RootUser+":"+harness.RootPassword+"@").Replace
	cmd := exec.CommandContext(ctx, "mc", "-C", filepath.Join(target.Dir, "mc"), "mirror", "--quiet",
		"from/"+bucket, "to/"+bucket)
	cmd.Env = append(os.Environ(), "MC_HOST_from="+withKeys(source.Endpoint), "MC_HOST_to="+withKeys(target.Endpoint))
	cmd.Stderr = os.Stderr
	if err := r.report("mc mirror", cmd.Run); err != nil {
		return err
	}
	return r.checkCount(ctx, target)
}

func (r run) convert(ctx context.Context, dir string) error {
	var store *harness.Store
	err := r.report("conversion", func() (err error) {
		if store, err = meter.StartStore(ctx, r.ozone, dir); err != nil {
			return err
		}
		for s3raw.StatusOf(store.Endpoint+"/minio/health/ready") != http.StatusOK {
			if hasEnded := len(meter.ProcessTree(os.Getpid())) == 1; hasEnded || ctx.Err() != nil {
				return errors.New("the server has ended before it was ready")
			}
			time.Sleep(100 * time.Millisecond)
		}
		return nil
	})
	if store != nil {
		defer store.Close()
	}
	if err != nil {
		return err
	}
	return r.checkCount(ctx, store)
}

// report prints the time of some work, and what all programs that the benchmark has started use meanwhile.
func (r run) report(name string, work func() error) error {
	syscall.Sync() // the writes of earlier steps must not slow this one
	self := os.Getpid()
	userBefore, systemBefore, err := meter.ProcessorTime(self)
	if err != nil {
		return err
	}
	stopWatching := meter.WatchChildrenMemory()
	began := time.Now()
	workErr := work()
	elapsed := time.Since(began)
	peak := stopWatching()
	user, system, err := meter.ProcessorTime(self)
	if err := errors.Join(workErr, err); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	fmt.Printf("%d objects of %d KiB, %s: %.1f s, %.1f s of processor time, at most %d MiB\n",
		r.count, r.size>>10, name, elapsed.Seconds(), (user + system - userBefore - systemBefore).Seconds(), peak)
	return nil
}

func (r run) checkCount(ctx context.Context, store *harness.Store) error {
	client, err := meter.NewSDK(store.Endpoint)
	if err != nil {
		return err
	}
	found := 0
	for object := range client.ListObjectsIter(ctx, bucket, minio.ListObjectsOptions{Recursive: true}) {
		if object.Err != nil {
			return object.Err
		}
		if object.Size == int64(r.size) {
			found++
		}
	}
	if found != r.count {
		return fmt.Errorf("%d of %d objects have arrived", found, r.count)
	}
	return nil
}
