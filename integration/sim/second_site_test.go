package sim

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/mini-ozone/mini-ozone/backup"
	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/backup/restore"
	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/om"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
)

// newSite returns a cluster of one om, one gateway and some datanodes, none of which runs yet.
func newSite(t *testing.T, disks int, capacity int64) *cluster {
	c := &cluster{t: t, net: simnet.New(), rng: rand.New(rand.NewPCG(testenv.Seed(t), 0)), root: testenv.FastTempDir(t),
		began: time.Now(), oms: oms[:1], dirs: map[string]string{}, disks: map[string]*disk{}, running: map[string]*process{}}
	for i := range disks {
		c.disks[fmt.Sprint("dn", i+1)] = &disk{files: vfstest.NewMem(capacity)}
	}
	c.changeOM = func(cfg *om.Config) {
		cfg.Blocks.Replication, cfg.Blocks.MinFree, cfg.Lifecycle.Day = max(1, min(disks, 3)), 1<<20, 10*time.Second
	}
	c.admin = c.newClient("admin", c.oms...)
	t.Cleanup(c.close)
	return c
}

// startSite starts all servers of a site, and waits until om serves.
func (c *cluster) startSite() {
	c.t.Helper()
	c.start("om1", "s3g1")
	for name := range c.disks {
		c.start(name)
	}
	c.await("all datanodes are there", time.Minute, func() error {
		status, err := c.admin.Status(c.ctx())
		if err == nil && status.Datanodes < len(c.disks) {
			err = fmt.Errorf("%d datanodes", status.Datanodes)
		}
		return err
	})
}

func (c *cluster) close() {
	for name := range c.running {
		c.end(name, nil)
	}
	c.ending.Wait()
}

// transport reaches the gateways.
func (c *cluster) transport() http.RoundTripper {
	network := c.net.Process("s3 client")
	return &http.Transport{DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) { return network.Dial(ctx, address) }}
}

func (c *cluster) s3() *minio.Client {
	s3, err := minio.New("s3g1:9878", &minio.Options{Creds: credentials.NewStaticV4("key", "secret", ""), Transport: c.transport()})
	c.must(err)
	return s3
}

// vault is the S3 store that has the backup, and the link to it.
type vault struct {
	*cluster
	direct   http.RoundTripper
	attacked time.Time     // for restores
	thief    *minio.Client // of somebody who has stolen the key of the backup

	mu       sync.Mutex
	rate     float64 // bytes a second, 0: no limit
	busy     time.Time
	down     bool
	full     bool
	loses    int // one in so many responses; 0: none
	requests map[string]int
	uploaded int64
}

const (
	vaultAddress = "http://key:secret@s3g1:9878/vault/store"
	password     = "correct horse"
)

func newVault(t *testing.T, locks bool) *vault {
	v := &vault{cluster: newSite(t, 1, 1<<32), requests: map[string]int{}}
	v.open(locks)
	return v
}

// open starts the vault, and creates its bucket.
func (v *vault) open(locks bool) {
	v.startSite()
	v.direct, v.thief = v.transport(), v.s3()
	v.must(v.thief.MakeBucket(v.ctx(), "vault", minio.MakeBucketOptions{ObjectLocking: locks}))
}

// config returns the settings of a gateway that uses the vault.
func (v *vault) config() backup.Config {
	return backup.Config{To: vaultAddress, From: vaultAddress, Password: password, Interval: time.Minute,
		Keep: 30 * 24 * time.Hour, Transport: v}
}

func (v *vault) set(change func()) {
	v.mu.Lock()
	defer v.mu.Unlock()
	change()
}

// sent returns the bytes that were uploaded so far.
func (v *vault) sent() (n int64) {
	v.set(func() { n = v.uploaded })
	return n
}

// RoundTrip is the link, with a delay of 50 ms.
func (v *vault) RoundTrip(r *http.Request) (*http.Response, error) {
	var fails, loses bool
	v.set(func() {
		v.requests[r.Method]++
		fails, loses = v.down || (v.full && r.Method == http.MethodPut), v.loses > 0 && rand.IntN(v.loses) == 0
	})
	if !v.carry(r.Context(), r.ContentLength) || fails {
		return nil, errors.Join(errors.New("the link is down"), r.Context().Err())
	}
	if !strings.HasSuffix(r.URL.Path, "/heartbeat") { // each one replaces the one before
		v.set(func() { v.uploaded += max(r.ContentLength, 0) })
	}
	var direct http.RoundTripper
	v.set(func() { direct = v.direct })
	resp, err := direct.RoundTrip(r)
	if err == nil && (loses || !v.carry(r.Context(), resp.ContentLength)) {
		return nil, errors.Join(errors.New("the response was lost"), resp.Body.Close())
	}
	return resp, err
}

// carry waits until some bytes have passed the link. It shares the link in steps, so an abandoned transfer frees it.
func (v *vault) carry(ctx context.Context, n int64) bool {
	for ; n > 0; n -= 256 << 10 {
		var until time.Time
		v.set(func() {
			if v.rate > 0 {
				until = slices.MaxFunc([]time.Time{v.busy, time.Now()}, time.Time.Compare)
				until = until.Add(time.Duration(float64(min(n, 256<<10)) / v.rate * float64(time.Second)))
				v.busy = until
			}
		})
		if !until.IsZero() && !ticks.Sleep(ctx, time.Until(until)) {
			return false
		}
	}
	return ticks.Sleep(ctx, 25*time.Millisecond)
}

// takeRequests returns the requests by method since the last call.
func (v *vault) takeRequests() (requests map[string]int) {
	v.set(func() { requests, v.requests = v.requests, map[string]int{} })
	return requests
}

// points lists the backup.
func (v *vault) points() (*backend.Backend, []backup.Point) {
	v.t.Helper()
	at, err := backend.Open(v.ctx(), backend.Options{Address: vaultAddress, Password: password, Transport: v.direct,
		Attacked: v.attacked}, false)
	v.must(err)
	points, err := backup.Points(v.ctx(), at)
	v.must(err)
	return at, points
}

// files returns the current files below a folder of the backup, with their sizes.
func (v *vault) files(folder string) map[string]int64 {
	files := map[string]int64{}
	for o := range v.thief.ListObjectsIter(v.ctx(), "vault", minio.ListObjectsOptions{Prefix: "store/" + folder, Recursive: true}) {
		v.must(o.Err)
		files[o.Key] = o.Size
	}
	return files
}

func (v *vault) overwrite(key string, size int64) {
	v.t.Helper()
	_, err := v.thief.PutObject(v.ctx(), "vault", key, bytes.NewReader(make([]byte, size)), size,
		minio.PutObjectOptions{SendContentMd5: true, DisableContentSha256: true})
	v.must(err)
}

// restoreTo does what "ozone backup restore" does with the last of some points, and starts the site.
func (v *vault) restoreTo(c *cluster, at *backend.Backend, points []backup.Point, trial bool) *cluster {
	v.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
	defer cancel()
	point, _, err := backup.Newest(ctx, at, points)
	v.must(err)
	if point == nil {
		v.t.Fatalf("no point can be read, want %s", points[len(points)-1].Name())
	}
	if point.Point != points[len(points)-1] {
		v.t.Fatalf("the newest readable point: got %v, want %v", point.Point, points[len(points)-1])
	}
	c.dirs["om1"] = c.newDir()
	o := restore.Options{OMDir: c.dirs["om1"], OMID: "om1", Points: points, Attacked: v.attacked, Progress: func(int) {}}
	if keys, err := sse.ParseKeyring(point.Files[0].EncryptionKeys); err == nil {
		o.Keyrings = append(o.Keyrings, keys)
		c.changeGateway = func(cfg *s3g.Config) { cfg.ClusterKeys = keys }
	}
	for _, d := range c.disks {
		usage, err := d.files.Usage("/")
		v.must(err)
		o.Free = append(o.Free, usage.Free)
	}
	_, err = restore.Restore(ctx, at, point, o)
	v.must(err)
	c.backup = v.config()
	c.startSite()
	if !trial {
		c.insist(c.admin.FillDisks)
	}
	return c
}

// tryPoint returns the objects of a trial restore of the last of some points.
func (v *vault) tryPoint(at *backend.Backend, points []backup.Point) map[string][32]byte {
	v.t.Helper()
	c := v.restoreTo(newSite(v.t, 1, 1<<30), at, points, true)
	defer c.close()
	defer c.wantSoundMetadata()
	return c.contents()
}

// contents reads all objects of the bucket, and returns their hashes.
func (c *cluster) contents() map[string][32]byte {
	c.t.Helper()
	c.await("the backup is served", time.Minute, func() error {
		state, err := c.admin.BackupState(c.ctx(), &ompb.GetBackupState{})
		if state.GetTrouble() != "" {
			return errors.New(state.Trouble)
		}
		return err
	})
	ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
	defer cancel()
	page, err := c.admin.ListObjects(ctx, bucket, client.ListOptions{Limit: 1000})
	c.must(err)
	all := map[string][32]byte{}
	for _, listed := range page.Objects {
		o, err := c.admin.GetObject(ctx, client.KeyRef{BucketRef: bucket, Key: listed.Key}, "")
		c.must(err)
		r := c.admin.ReadObject(ctx, o, 0, -1)
		content, err := io.ReadAll(r)
		c.must(errors.Join(err, r.Close()))
		all[o.Key] = sha256.Sum256(content)
	}
	return all
}

// store writes random bytes, and returns their hash. It tries until it succeeds.
func (c *cluster) store(key string, size int) [32]byte {
	content := make([]byte, size)
	_, _ = rand.NewChaCha8(sha256.Sum256(fmt.Append(nil, key, rand.Int()))).Read(content)
	c.insist(func(ctx context.Context) error {
		_, err := c.admin.PutObject(ctx, client.KeyRef{BucketRef: bucket, Key: key}, bytes.NewReader(content), client.PutOptions{})
		return err
	})
	return sha256.Sum256(content)
}

func (c *cluster) remove(key string) {
	c.insist(func(ctx context.Context) error {
		_, err := c.admin.DeleteObjects(ctx, bucket, []client.DeleteKey{{Key: key}}, "")
		return err
	})
}

// insist repeats a change until it succeeds. The timeout is so long that the first attempt cannot take effect later.
func (c *cluster) insist(change func(context.Context) error) {
	var err error
	for range 100 {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
		err = change(ctx)
		cancel()
		if err == nil {
			return
		}
		time.Sleep(time.Second)
	}
	c.t.Errorf("a change keeps failing: %v", err)
}

// awaitBackup waits until the status says that everything up to now is in the backup.
func (c *cluster) awaitBackup(limit time.Duration) {
	c.t.Helper()
	now := time.Now()
	c.await("the backup is complete", limit, func() error {
		time.Sleep(time.Second)
		status, err := c.admin.Status(c.ctx())
		if err == nil && (len(status.Jobs) != 1 || !status.Jobs[0].Complete.After(now) || status.Jobs[0].Failed > 0) {
			err = fmt.Errorf("%+v", status.Jobs)
		}
		return err
	})
}

// awaitProblem waits until the status has a problem with some text.
func (c *cluster) awaitProblem(limit time.Duration, text string) {
	c.t.Helper()
	c.await("the status says "+text, limit, func() error {
		time.Sleep(time.Second)
		status, err := c.admin.Status(c.ctx())
		if all := fmt.Sprint(status.Problems); err == nil && !strings.Contains(all, text) {
			err = errors.New(all)
		}
		return err
	})
}

// awaitRestore waits until the store does not need the backup any more, and all data are redundant.
func (c *cluster) awaitRestore(limit time.Duration) {
	c.t.Helper()
	c.await("the restore is finished", limit, func() error {
		time.Sleep(time.Second)
		status, err := c.admin.Status(c.ctx())
		all := fmt.Sprint(status.Problems)
		if err == nil && (strings.Contains(all, "being restored") || strings.Contains(all, "backup cannot") ||
			strings.Contains(all, "not copied to the disks") || strings.Contains(all, "container") ||
			strings.Contains(all, "may have too few copies")) {
			err = errors.New(all)
		}
		return err
	})
	c.wantSoundStore()
}
