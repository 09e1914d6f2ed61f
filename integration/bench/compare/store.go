package compare

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// bucket has all the objects.
const bucket = "compare"

// store is a running server, or a cluster of them.
type store struct {
	path     string
	endpoint string
	sdk      *minio.Client
	pids     []int // the measurements also count their descendants
	stop     func() error
	next     map[int]int64 // by object size: the number of the next key

	otherEndpoints []string // of a cluster in which every machine serves S3

	// For the table of -compose:
	title        string
	inContainers bool
	startTime    time.Duration // including the first upload
}

func startStore(ctx context.Context, binary string, folders int) (*store, error) {
	s, err := meter.StartStore(ctx, binary, meter.Folders(folders))
	if err != nil {
		return nil, err
	}
	return newStore(ctx, binary, s.Endpoint, s.All(), s.Close)
}

func newStore(ctx context.Context, path, endpoint string, servers []*harness.Process,
	stop func() error) (*store, error) {
	sdk, err := meter.NewSDK(endpoint)
	if err = errors.Join(err, meter.MakeBucket(ctx, endpoint, bucket)); err != nil {
		return nil, errors.Join(err, stop())
	}
	s := &store{path: path, endpoint: endpoint, sdk: sdk, stop: stop, next: map[int]int64{}}
	for _, p := range servers {
		s.pids = append(s.pids, p.PID())
	}
	return s, nil
}

// startCluster starts a cluster on a new directory, which stop removes. programs is the directory
// with the programs, and may have settings behind it: DIR,KEY=VALUE,…
func startCluster(ctx context.Context, programs string) (*store, error) {
	bin, settings := splitSettings(programs)
	c, err := harness.Launch(ctx, harness.Options{Kind: harness.Separate, Bin: bin, Conf: settings})
	if err != nil {
		return nil, err
	}
	return newStore(ctx, programs, c.Endpoint, c.All(), c.Close)
}

// splitSettings splits DIR,KEY=VALUE,…
func splitSettings(programs string) (dir string, settings map[string]string) {
	fields := strings.Split(programs, ",")
	settings = map[string]string{}
	for _, s := range fields[1:] {
		key, value, _ := strings.Cut(s, "=")
		settings[key] = value
	}
	return fields[0], settings
}

// keysOf returns how many keys of a size are read. With large objects it is also the number of keys
// that are written, so that they do not fill the disk.
func keysOf(size int) int64 {
	return int64(min(2000, 4*meter.Large/size))
}

func (s *store) key(size int, n int64) string { return fmt.Sprintf("%d/%d", size, n) }

func (s *store) load(callers int) *meter.Load {
	load := meter.NewLoad(s.endpoint+"/"+bucket+"/", callers)
	load.Sign = s3raw.SignAs(harness.RootUser, harness.RootPassword)
	return load
}

// prepare writes the keys that a job reads.
func (s *store) prepare(ctx context.Context, j job) error {
	if j.task != nil || s.next[j.size] > 0 {
		return nil
	}
	load, body := s.load(1), make([]byte, j.size)
	defer load.HTTP.CloseIdleConnections()
	for n := range keysOf(j.size) {
		if err := load.Put(ctx, s.key(j.size, n), body); err != nil {
			return err
		}
	}
	s.next[j.size] = keysOf(j.size)
	return nil
}

// measure does a job for a while and adds the result to r.
func (s *store) measure(ctx context.Context, length time.Duration, j job, r *result) error {
	if j.task != nil {
		return j.task.measure(ctx, s, r)
	}
	load, body, keys := s.load(j.callers), make([]byte, j.size), keysOf(j.size)
	defer load.HTTP.CloseIdleConnections()
	do := func(ctx context.Context, n int64) error {
		n += s.next[j.size]
		if j.size == meter.Large {
			n %= keys
		}
		return load.Put(ctx, s.key(j.size, n), body)
	}
	switch {
	case j.parts:
		do = func(ctx context.Context, n int64) error {
			return meter.PutInParts(ctx, s.sdk, bucket, s.key(j.size, n%keys), body)
		}
	case j.delete:
		do = func(ctx context.Context, n int64) error {
			key := s.key(j.size, n+s.next[j.size])
			return cmp.Or(load.Put(ctx, key, body), load.Delete(ctx, key))
		}
	case j.list:
		do = func(ctx context.Context, _ int64) error {
			return load.Get(ctx, fmt.Sprintf("?list-type=2&max-keys=%d", listed), listed)
		}
	case j.get && j.size == meter.Large:
		do = s.readEverywhere(load, j.size)
	case j.get:
		do = func(ctx context.Context, n int64) error { return load.Get(ctx, s.key(j.size, n%keys), int64(j.size)) }
	}
	user, system, err := meter.ProcessorTime(s.pids...)
	if err != nil {
		return err
	}
	peak, began := meter.WatchMemory(s.pids...), time.Now()
	rate, err := load.Rate(ctx, length, do)
	r.peak = max(r.peak, peak())
	if err != nil {
		return err
	}
	n := rate * time.Since(began).Seconds()
	user2, system2, err := meter.ProcessorTime(s.pids...)
	s.next[j.size] += int64(n) + int64(j.callers)
	u, v := float64((user2-user).Microseconds())/n, float64((system2-system).Microseconds())/n
	r.rate, r.user, r.system, r.total = append(r.rate, rate), append(r.user, u), append(r.system, v), append(r.total, u+v)
	return err
}

// readEverywhere returns an operation that reads each object from each machine in turn. There are few large objects, so
// with one machine, the time would differ by half, depending on whether that machine happens to have their data shards.
func (s *store) readEverywhere(first *meter.Load, size int) func(context.Context, int64) error {
	loads := []*meter.Load{first}
	for _, endpoint := range s.otherEndpoints {
		load := meter.NewLoad(endpoint+"/"+bucket+"/", 1)
		load.HTTP = first.HTTP
		load.Sign = first.Sign
		loads = append(loads, load)
	}
	machines := int64(len(loads))
	return func(ctx context.Context, n int64) error {
		return loads[n%machines].Get(ctx, s.key(size, n/machines%keysOf(size)), int64(size))
	}
}
