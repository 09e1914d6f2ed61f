package sim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/backup"
	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

type objects = map[string][32]byte

// withBackup runs a test with a vault, and with a site that has one disk and makes backups.
func withBackup(t *testing.T, locks bool, change func(*backup.Config), test func(*cluster, *vault)) {
	t.Parallel()
	simnet.Run(t, func(t *testing.T) {
		v, c := newVault(t, locks), newSite(t, 1, 1<<30)
		c.backup = v.config()
		if change != nil {
			change(&c.backup)
		}
		c.startSite()
		c.createBucket(bucket.Bucket, "", 0)
		test(c, v)
	})
}

func (c *cluster) wantContents(got, want objects) {
	c.t.Helper()
	if !maps.Equal(got, want) {
		c.t.Errorf("the objects differ; found %v, want %v", slices.Sorted(maps.Keys(got)), slices.Sorted(maps.Keys(want)))
	}
}

// churn is one client that writes and deletes, and notes each state that the bucket has had.
type churn struct {
	states []objects
	until  []time.Time // when the change that ends the state was acknowledged
}

func (h *churn) run(ctx context.Context, c *cluster, rng *rand.Rand, pause time.Duration) {
	for h.states = []objects{{}}; ticks.Sleep(ctx, pause); h.until = append(h.until, time.Now()) {
		next, key := maps.Clone(h.states[len(h.states)-1]), fmt.Sprint("key", rng.IntN(12))
		delete(next, key)
		if rng.IntN(4) == 0 {
			c.remove(key)
		} else {
			next[key] = c.store(key, []int{1, 4 << 10, 100 << 10, 700 << 10}[rng.IntN(4)])
		}
		h.states = append(h.states, next)
	}
}

// check fails unless the objects are a state that the bucket had at about the time of the point.
func (h *churn) check(t *testing.T, p backup.Point, got objects) {
	t.Helper()
	for i, state := range h.states {
		// A follower may make the point, at a position that the leader had a little earlier.
		current := i == len(h.until) || h.until[i].After(p.Time.Add(-20*time.Second))
		if current && maps.Equal(state, got) {
			return
		}
	}
	t.Errorf("%s is no state that the bucket had then: %v", p.Name(), slices.Sorted(maps.Keys(got)))
}

// TestFirstBackupIsKilled checks that a kill repeats a minute of work and the packs that were under way, and that an
// idle store only looks for its files.
func TestFirstBackupIsKilled(t *testing.T) {
	testenv.Long(t)
	const size, pack, rate, kills = 256 << 10, 260 << 10, 20e3, 4
	withBackup(t, false, func(cfg *backup.Config) { cfg.PackSize = pack }, func(c *cluster, v *vault) {
		c.kill("s3g1")
		want := objects{}
		for i := range 80 {
			want[fmt.Sprint(i)] = c.store(fmt.Sprint(i), size)
		}
		v.set(func() { v.rate = rate })
		for range kills {
			c.start("s3g1")
			time.Sleep(4 * time.Minute)
			c.kill("s3g1")
		}
		v.set(func() { v.rate = 0 })
		c.start("s3g1")
		c.awaitBackup(2 * time.Minute)
		if most := int64(len(want)*size + kills*(60*rate+4*pack)); v.sent() > most {
			t.Errorf("%d bytes were sent, want at most %d", v.sent(), most)
		}
		time.Sleep(3 * time.Minute)
		v.takeRequests()
		time.Sleep(10 * time.Minute)
		c.awaitBackup(2 * time.Minute)
		if len(v.files("progress/")) > 0 {
			t.Errorf("an idle store has left %v", v.files("progress/"))
		}
		sent := v.takeRequests()
		if len(sent) != 1 {
			t.Errorf("an idle store has sent %v, want requests of one method", sent)
		}
		if sent[http.MethodGet] > 2*12 {
			t.Errorf("in up to 12 rounds, an idle store has sent %d GETs, want at most %d", sent[http.MethodGet], 2*12)
		}
		c.wantContents(v.tryPoint(v.points()), want)
	})
}

// TestStoppedBackupIsMissed starts a store again without the settings of its backup.
func TestStoppedBackupIsMissed(t *testing.T) {
	testenv.Long(t)
	withBackup(t, false, nil, func(c *cluster, _ *vault) {
		c.awaitBackup(2 * time.Minute)
		c.stop("s3g1", "om1")
		c.backup = backup.Config{}
		c.startSite()
		c.awaitProblem(time.Minute, "ozone backup forget")
		c.must(c.admin.ForgetBackup(c.ctx()))
		if status, err := c.admin.Status(c.ctx()); err != nil {
			t.Errorf("the status after the backup was forgotten: got %v, want no error", err)
		} else if len(status.Jobs) > 0 {
			t.Errorf("after the backup was forgotten: got the jobs %+v, want none", status.Jobs)
		}
	})
}

// TestTwoWriters lets a gateway finish its round long after another one has taken over, pruned and gone on.
func TestTwoWriters(t *testing.T) {
	testenv.Long(t)
	withBackup(t, false, func(cfg *backup.Config) { cfg.Keep = 8 * time.Minute }, func(c *cluster, v *vault) {
		want := objects{"a": c.store("a", 2<<20)}
		c.awaitBackup(2 * time.Minute)
		// An object with the name of the key file does not pass for the backup.
		c.must(c.s3().MakeBucket(c.ctx(), "vault", minio.MakeBucketOptions{}))
		_, err := c.s3().PutObject(c.ctx(), "vault", "store/key", strings.NewReader("x"), 1, minio.PutObjectOptions{})
		c.must(err)
		at, _ := v.points()
		p := &process{network: c.net.Process("frozen")}
		defer p.parts.Close()
		leader, _ := c.connect(p, "frozen", c.oms, false)
		frozen, err := backup.NewWriter(c.ctx(), backup.Store{Client: c.admin, OMs: ombackup.AsSources(leader.OMs())}, at, c.backup)
		c.must(err)
		for i := range 4 {
			want[fmt.Sprint(i)] = c.store(fmt.Sprint(i), 1<<20)
			c.must(frozen.Round(c.ctx(), false))
			_, err := frozen.Check(c.ctx())
			c.must(err)
			want["a"] = c.store("a", 2<<20)
			time.Sleep(5 * time.Minute)
		}
		c.close()
		at, points := v.points()
		if verdict, err := backup.Verify(v.ctx(), at, points, func(int) {}); err != nil {
			t.Errorf("Verify: got %v, want no error", err)
		} else if verdict.Broken != nil {
			t.Errorf("the points %v are broken, want none: %v", verdict.Broken, verdict.Damage)
		}
		c.wantContents(v.tryPoint(at, points), want)
	})
}

// TestDisksTakeTurns swaps the disk with the backup under a running store, also while that is idle.
func TestDisksTakeTurns(t *testing.T) {
	testenv.Long(t)
	withBackup(t, false, nil, func(c *cluster, _ *vault) {
		usb, away := c.root+"/usb", c.root+"/away"
		for _, dir := range []string{usb, away} {
			_, err := backend.Open(c.ctx(), c.backup.BackendOptions(dir), true)
			c.must(err)
		}
		c.kill("s3g1")
		c.backup.To = usb
		c.start("s3g1")
		for i := range 3 {
			c.store(fmt.Sprint(i), 100)
			c.awaitBackup(3 * time.Minute)
			c.must(errors.Join(os.Rename(usb, usb+".hand"), os.Rename(away, usb), os.Rename(usb+".hand", away)))
			swapped := time.Now()
			c.awaitBackup(3 * time.Minute)
			at, err := backend.Open(c.ctx(), c.backup.BackendOptions(usb), false)
			c.must(err)
			points, err := backup.Points(c.ctx(), at)
			c.must(err)
			verdict, err := backup.Verify(c.ctx(), at, points, func(int) {})
			c.must(err)
			if verdict.Broken != nil {
				t.Fatalf("swap %d: got the broken points %v, want none: %v", i, verdict.Broken, verdict.Damage)
			}
			if len(points) == 0 {
				t.Fatalf("swap %d: got no points, want a new one", i)
			}
			if newest := points[len(points)-1].Time; newest.Before(swapped) {
				t.Fatalf("swap %d: the newest point is from %v, want %v or later", i, newest, swapped)
			}
		}
	})
}

func TestBackupIntoItselfIsRefused(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	simnet.Run(t, func(t *testing.T) {
		v := newVault(t, false)
		v.stop("s3g1")
		v.backup = v.config()
		v.start("s3g1")
		v.awaitProblem(2*time.Minute, "is in this store itself")
	})
}
